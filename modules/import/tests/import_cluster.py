"""Real nodes on loopback, and the command `troupe` beside them."""
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

LIMIT = 120 * float(os.environ.pop("TROUPE_TEST_SLOWDOWN", 1))  # Nodes would refuse the variable.


def until(what: str, condition: Callable[[], object]) -> None:
    end = time.monotonic() + LIMIT
    while not condition():
        assert time.monotonic() < end, f"waited in vain for {what}"
        time.sleep(0.01)


def free_addresses(count: int) -> list[str]:
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    addresses = [f"127.0.0.1:{one.getsockname()[1]}" for one in sockets]
    for one in sockets:
        one.close()
    return addresses


class Cluster:
    def __init__(self, troupe: str, program: str, count: int, flags: list[str]) -> None:
        self.troupe, self.program, self.flags = os.path.abspath(troupe), os.path.abspath(program), flags
        self.addresses = free_addresses(count)
        self.folder = Path(tempfile.mkdtemp())
        self.nodes: dict[int, subprocess.Popen[bytes]] = {}
        self.commands: list[subprocess.Popen[str]] = []
        self.access = ["--nodes", ",".join(self.addresses)]

    def log(self, index: int) -> Path:
        return self.folder / f"n{index}.log"

    def start(self, *indexes: int) -> None:
        for index in indexes:
            with self.log(index).open("w") as log:
                self.nodes[index] = subprocess.Popen(
                    [self.program, "--name", f"n{index}", "--listen", self.addresses[index], "--join",
                     ",".join(self.addresses), "--expect", str(len(self.addresses)), "--data-dir",
                     str(self.folder / f"n{index}"), "--workers", "1", *self.flags], stderr=log)
        until("the nodes", lambda: all(" ready " in self.log(index).read_text() for index in indexes))

    def kill(self, *indexes: int) -> None:
        for index in indexes:
            self.nodes[index].kill()
            self.nodes.pop(index).wait()

    def spawn(self, *arguments: str) -> "subprocess.Popen[str]":
        """Starts `troupe` in the cluster's folder. Its standard error goes to its output."""
        self.commands.append(subprocess.Popen(
            [self.troupe, *arguments, *self.access], cwd=self.folder, text=True, stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
        return self.commands[-1]

    def run(self, *arguments: str, code: int = 0, says: str = "") -> str:
        process = self.spawn(*arguments)
        output = process.communicate(timeout=LIMIT)[0]
        assert process.returncode == code and says in output, (arguments, process.returncode, says, output[-3000:])
        return output

    def sql(self, *arguments: str) -> bytes:
        return subprocess.check_output([self.troupe, "sql", "--hold-ms", "5000", *arguments, *self.access],
                                       timeout=LIMIT)

    def write(self, name: str, content: str | bytes) -> str:
        (self.folder / name).write_bytes(content.encode() if isinstance(content, str) else content)
        return name

    def read(self, name: str) -> str:
        return (self.folder / name).read_bytes().decode()


@contextmanager
def started(troupe: str, program: str, count: int, *flags: str) -> Iterator[Cluster]:
    cluster = Cluster(troupe, program, count, list(flags))
    try:
        cluster.start(*range(count))
        yield cluster
    except BaseException:
        for index in range(count):
            print(f"---- n{index}", *cluster.log(index).read_text().splitlines()[-8:], sep="\n", file=sys.stderr)
        raise
    finally:
        for command in cluster.commands:
            command.kill()
            command.wait()
        cluster.kill(*cluster.nodes)
        shutil.rmtree(cluster.folder)


def run_tests(cluster: Cluster, *tests: Callable[[Cluster], None]) -> None:
    for test in tests:
        began = time.monotonic()
        test(cluster)
        print(f"{test.__name__}: {time.monotonic() - began:.1f} s", flush=True)
