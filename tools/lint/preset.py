"""CheckPreset: the build of the preset `check`, which knows the options for each C++ file.

It also makes the generated and the precompiled headers that a file needs, and nothing else.
"""
import json
import os
import re
import shlex
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from functools import cache, cached_property
from pathlib import Path

from runner import output_of, say
from tree import HEADER_SUFFIXES

BUILD = Path("build/check")
INCLUDE = re.compile(r'^\s*#\s*include\s*["<]([^">]+)[">]', re.M)
# These benchmarks need valgrind or CAF, which only `./dev bench` installs.
NOT_CHECKED = re.compile(r"/troupe-bench-(caf|callgrind)\.dir/")
# The targets that must be built before a generated or precompiled header, in build.ninja.
ORDER_ONLY = re.compile(r"^(build .*(?:: CUSTOM_COMMAND|\.gch: ).*?) \|\| .*", re.M)


@cache
def real_path(path: str) -> Path:
    """Follows the links by which layers are included. Returns a relative path for a file in the tree."""
    real = Path(path).resolve()
    return real.relative_to(Path.cwd()) if real.is_relative_to(Path.cwd()) else real


@cache
def find_in(folder: str, name: str) -> Path | None:
    path = os.path.join(folder, name)
    return real_path(path) if os.path.isfile(path) else None


@cache
def includes_of(path: Path) -> list[str]:
    return INCLUDE.findall(path.read_text(errors="replace")) if path.is_file() else []


@dataclass(frozen=True)
class Command:
    """How the preset compiles a source, without the names of the source and of its object file."""

    compiler: str
    options: tuple[str, ...]
    precompiled: str | None  # The header that is included first.

    @staticmethod
    def parse(line: str) -> "Command":
        words = iter(shlex.split(line))
        compiler = next(words)
        options: list[str] = []
        named: dict[str, str] = {}
        for word in words:
            if word in ("-o", "-c", "-include"):
                named[word] = next(words)
            else:
                options.append(word)
        return Command(compiler, tuple(options), named.get("-include"))

    @cached_property
    def include_folders(self) -> tuple[str, ...]:
        return tuple(option[2:] for option in self.options if option.startswith("-I"))


class CheckPreset:
    def __init__(self, jobs: int) -> None:
        self.jobs = jobs
        if (BUILD / "build.ninja").exists():
            output_of(["ninja", "-C", str(BUILD), "build.ninja"])  # Finds the files that were added or removed.
        else:
            say(f"configuring {BUILD}")
            output_of(["cmake", "--preset", "check"])
        self.commands: dict[Path, Command] = {}
        for entry in json.loads((BUILD / "compile_commands.json").read_text()):
            if NOT_CHECKED.search(entry["command"]):
                continue
            source = real_path(entry["file"])
            # The build has files that only include others: joined sources, and one for each public header.
            wraps = source.is_relative_to(BUILD) and (source.parent.name == "Unity" or source.name.endswith(".h.cc"))
            command = Command.parse(entry["command"])
            for name in includes_of(source) if wraps else [str(source)]:
                if path := self.find(name, Path(), command):
                    self.commands.setdefault(path, command)
        # CMake lets a target's headers wait for all libraries that it links. In this preset, building
        # those means checking all their sources. So we use a copy of the rules without that order.
        (BUILD / "lint.ninja").write_text(ORDER_ONLY.sub(r"\1", (BUILD / "build.ninja").read_text()))

    @staticmethod
    def find(name: str, beside: Path, command: Command) -> Path | None:
        """Returns the file that `#include "name"` means in the folder `beside`, unless it is the system's."""
        return next(filter(None, (find_in(folder, name) for folder in (str(beside), *command.include_folders))), None)

    def command_for(self, path: Path) -> Command | None:
        """A header without a command of its own gets that of the nearest file that includes it."""
        if path in self.commands or path.suffix not in HEADER_SUFFIXES:
            return self.commands.get(path)

        def distance(source: Path) -> tuple[int, bool, Path]:
            return -len(os.path.commonprefix([source.parts, path.parts])), source.parent != path.parent, source

        searched: defaultdict[tuple[str, ...], set[Path]] = defaultdict(set)
        for source in sorted(self.commands, key=distance):
            command = self.commands[source]
            seen, waiting = searched[command.include_folders], [source]
            while waiting:
                file = waiting.pop()
                if file == path:
                    return command
                if file not in seen:
                    seen.add(file)
                    waiting += filter(None, (self.find(name, file.parent, command) for name in includes_of(file)))
        return None

    def generate_headers(self, commands: Iterable[Command]) -> None:
        """Makes the generated headers that these commands can include."""
        folders = {real_path(folder) for command in commands for folder in command.include_folders}
        targets = output_of(["ninja", "-C", str(BUILD), "-t", "targets", "all"])
        headers = re.findall(r"^([^/\n].*\.(?:h|inc)): CUSTOM_COMMAND$", targets, re.M)
        self.make([header for header in headers if folders.intersection(real_path(str(BUILD / header)).parents)])

    def precompile_headers(self, commands: Iterable[Command]) -> None:
        headers = {real_path(command.precompiled) for command in commands if command.precompiled}
        self.make([os.path.relpath(f"{header}.gch", BUILD.resolve()) for header in sorted(headers)])

    def make(self, targets: list[str]) -> None:
        if targets:
            output_of(["ninja", "-C", str(BUILD), "-f", "lint.ninja", "--quiet", "-j", str(self.jobs), *targets])
