"""Runner: runs the checks that have not passed before, and prints what they find."""
import os
import subprocess
import sys
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from cache import Cache, key_of
from tree import LintError

HERE = Path(__file__).resolve().parent


def say(message: str) -> None:
    print(f"lint: {message}", file=sys.stderr, flush=True)


def run(command: Sequence[str], folder: Path = Path(), **variables: str) -> tuple[int, str]:
    """Returns the exit status and the whole output of a command."""
    try:
        result = subprocess.run(command, cwd=folder, env={**os.environ, **variables}, stdin=subprocess.DEVNULL,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    except FileNotFoundError as error:
        raise LintError(f"{command[0]} is missing; ./dev lint installs it") from error
    return result.returncode, result.stdout.decode(errors="replace")


def faults_of(command: Sequence[str], folder: Path = Path(), **variables: str) -> str:
    """Returns the output of a command that fails, and nothing for one that succeeds."""
    status, output = run(command, folder, **variables)
    return (output or f"{command[0]} ended with status {status}") if status else ""


def output_of(command: Sequence[str]) -> str:
    """Returns the output of a command that must succeed."""
    status, output = run(command)
    if status:
        raise LintError(f"{command[0]} failed:\n{output}")
    return output


@cache
def version_of(program: str) -> str:
    """The first line has the version. Later ones may name the machine's processor."""
    lines = output_of([program, "--version"]).splitlines()
    return " ".join(lines[:1] + [line for line in lines[1:] if "version" in line])


@dataclass(frozen=True)
class Check:
    title: str  # The tool and its files.
    words: list[str]  # The versions and options on which the result depends.
    inputs: list[Path]  # The files on which it depends.
    find_faults: Callable[[], str]  # Returns nothing if the check passes.

    def key(self) -> str:
        return key_of([self.title, *self.words], self.inputs)


class Runner:
    def __init__(self, jobs: int) -> None:
        self.jobs = jobs
        self.cache = Cache()
        self.passed = self.cached = self.failed = 0

    def fail(self, title: str, faults: str) -> None:
        self.failed += 1
        say(f"FAILED {title}\n{faults.rstrip()}")

    def not_cached(self, checks: Iterable[Check]) -> list[Check]:
        left = []
        for check in checks:
            if self.cache.has(check.key()):
                self.cached += 1
            else:
                left.append(check)
        return left

    def run(self, checks: list[Check]) -> None:
        pool = ThreadPoolExecutor(self.jobs)
        try:
            for check, faults in zip(checks, pool.map(self.run_one, checks)):
                if faults:
                    self.fail(check.title, faults)
                else:
                    self.passed += 1
                    say(f"passed {check.title}")
        finally:
            pool.shutdown(cancel_futures=True)

    def run_one(self, check: Check) -> str:
        key = check.key()
        faults = check.find_faults()
        if not faults and check.key() == key:  # Otherwise somebody has edited an input meanwhile.
            self.cache.put(key)
        return faults
