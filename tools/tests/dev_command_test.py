#!/usr/bin/env python3
"""dev_command_test.py TROUPE COUNTER OTHER [TEST...]: `troupe dev` with real nodes.

COUNTER is the sample. OTHER is a node that does not host its type.
"""

import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import termios
import time
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

TROUPE, COUNTER, OTHER = (Path(name).resolve() for name in sys.argv[1:4])
PATIENCE_SECONDS = 60 * float(os.environ.pop("TROUPE_TEST_SLOWDOWN", "1"))  # Nodes would refuse the variable.
# A loopback address of this process alone, so that the ports are free.
HOST = f"127.{1 + os.getpid() // 256 % 250}.{os.getpid() % 256}.250"
NODES = ",".join(f"{HOST}:{port}" for port in (7100, 7101, 7102))
DEV = [str(TROUPE), "dev", "--listen", f"{HOST}:7100"]
SMALL = ["--shards", "8", "--workers", "1", "--profile", "ci"]


def is_running(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
    except OSError:
        return False


class DevTest(unittest.TestCase):
    def setUp(self) -> None:
        self.project = Path(tempfile.mkdtemp(), "shop")
        self.addCleanup(shutil.rmtree, self.project.parent)
        self.program = self.project / "build/shop"
        self.program.parent.mkdir(parents=True)
        self.log = self.project / "dev.log"
        self.build(COUNTER.read_bytes())

    def build(self, content: bytes) -> None:
        self.program.write_bytes(content)  # In place, which fails while a process runs this file.
        self.program.chmod(0o755)

    def build_script(self, text: str) -> None:
        self.build(f'#!/bin/bash\n{text}\nexec "{COUNTER}" "$@"\n'.encode())

    def start(self, *arguments: str, flags: tuple[str, ...] = (), terminal: int | None = None) -> None:
        with self.log.open("a" if terminal else "w") as log:
            self.dev = subprocess.Popen([*DEV, *arguments, "--", *SMALL, *flags], cwd=self.project,
                                        stdout=terminal or log)
        self.addCleanup(self.dev.wait)
        self.addCleanup(self.dev.kill)
        self.read_to = 0
        self.expect(f"build 1 runs on all nodes. Dashboard: http://{HOST}:7100/")

    def wait_until(self, holds: Callable[[], bool], what: str) -> None:
        deadline = time.monotonic() + PATIENCE_SECONDS
        while not holds():
            self.assertLess(time.monotonic(), deadline, f"expected {what}, got:\n{self.log.read_text()}")
            time.sleep(0.05)

    def expect(self, text: str) -> None:
        """Waits for this text, after the one that was expected last."""
        self.wait_until(lambda: text in self.log.read_text()[self.read_to:], text)
        self.read_to = self.log.read_text().index(text, self.read_to) + len(text)

    def expect_refusal(self, text: str, *arguments: str, code: int = 1) -> str:
        done = subprocess.run([*DEV, *arguments], cwd=self.project, capture_output=True, text=True,
                              timeout=PATIENCE_SECONDS)
        self.assertIn(text, done.stderr)
        self.assertEqual(done.returncode, code)
        return done.stdout

    def troupe(self, *arguments: str) -> str:
        return subprocess.check_output([TROUPE, *arguments, "--nodes", NODES], text=True, timeout=PATIENCE_SECONDS)

    def add(self) -> int:
        return int(json.loads(self.troupe("call", "Counter/visits", "add"))["value"])

    def pids(self) -> list[int]:
        return [int((self.project / f".troupe/n{n}.pid").read_text()) for n in (1, 2, 3)]

    def stop(self) -> None:
        pids = self.pids()
        self.dev.send_signal(signal.SIGINT)
        self.assertEqual(self.dev.wait(PATIENCE_SECONDS), 0)
        self.assertFalse(any(map(is_running, pids)))
        self.assertEqual(list(self.project.glob(".troupe/*.pid")), [])

    def test_nodes_come_back_and_data_stays_until_a_reset(self) -> None:
        self.start(flags=("--zone", "rack{n}"))
        self.assertRegex(self.troupe("status"), r"n2 .* rack2 ")
        for node in ("n1", "n2", "n3"):
            self.assertIn(f" {node} ready ", self.log.read_text())
        self.assertEqual(self.add(), 1)
        self.expect_refusal(f"runs in this folder already, as process {self.dev.pid}", "--reset")
        for number, how in ((2, signal.SIGKILL), (1, signal.SIGABRT)):
            os.kill(self.pids()[number - 1], how)
            self.expect(f"n{number} got {how.name}; it starts again")
            self.expect(f" n{number} ready ")
        self.assertEqual(self.add(), 2)
        self.stop()
        self.start()
        self.assertEqual(self.add(), 3)
        pids = self.pids()
        self.dev.kill()
        self.wait_until(lambda: not any(map(is_running, pids)), "the end of all nodes")
        self.start("--reset")
        self.assertEqual(self.add(), 1)

    def test_a_new_build_replaces_the_nodes_without_a_failed_call(self) -> None:
        self.start()
        old = self.pids()
        values: list[int] = []

        def call() -> None:
            while not values or "build 2 runs on all" not in self.log.read_text() and self.dev.poll() is None:
                values.append(self.add())
                time.sleep(0.1)

        with ThreadPoolExecutor() as pool:
            calls = pool.submit(call)
            self.build(COUNTER.read_bytes())
            try:
                self.expect("this build fits")
                for node in ("n1", "n2", "n3"):
                    self.expect(f"{node} starts with build 2")
                    self.expect(f" {node} joined ")
                self.expect("build 2 runs on all nodes")
            except AssertionError:
                self.dev.kill()
                raise
            calls.result()
        self.assertEqual(values, list(range(1, len(values) + 1)))
        self.assertFalse(set(old) & set(self.pids()))

    def test_bad_builds_leave_the_old_one_serving(self) -> None:
        self.start()
        self.add()
        pids = self.pids()
        self.build(OTHER.read_bytes())
        self.expect("problem: Counter: the cluster has this type")
        self.expect("build 2 is refused, and build 1 goes on")

        # Neither a slow linker nor an interrupted one gets its file started.
        whole = COUNTER.read_bytes()
        with self.program.open("wb") as linker:
            linker.write(whole[:4096])
            linker.truncate(len(whole))
            time.sleep(1.5)
            linker.truncate(len(whole) // 2)
        self.expect("build/shop is not a whole program")
        self.assertNotIn("build 3", self.log.read_text())
        self.assertEqual(self.pids(), pids)
        os.kill(pids[2], signal.SIGKILL)
        self.expect("n3 starts with build 1")

        self.build_script('[[ $1 != --check-backup ]] || { echo hangs; sleep 1000; }')
        self.expect("hangs")
        self.build_script('[[ $1 == --check-backup ]] || exit 7')
        self.expect("skips build 3")
        self.expect("build 4 is refused, and build 1 goes on: n1 exited with code 7")
        self.expect("build 1 runs on all nodes")
        self.assertEqual(self.pids()[1], pids[1])
        self.assertEqual(self.add(), 2)

        self.stop()
        self.build(OTHER.read_bytes())
        self.assertIn("Counter", self.expect_refusal("`troupe dev --reset` deletes the data"))

    def test_a_new_build_replaces_nodes_that_keep_crashing(self) -> None:
        self.build_script("[[ ! -e broken ]] || kill -ABRT $$")
        self.start()
        self.add()
        (self.project / "broken").touch()
        for pid in self.pids():
            os.kill(pid, signal.SIGKILL)
        self.expect("got SIGABRT; it starts again in 4 s")
        self.build(COUNTER.read_bytes())
        self.expect("cannot check build 2")
        self.expect("build 2 runs on all nodes")
        self.assertEqual(self.add(), 2)

    def test_a_busy_terminal_loses_no_line(self) -> None:
        screen, terminal = os.openpty()
        with self.log.open("w") as log:
            reader = subprocess.Popen(["cat"], stdin=screen, stdout=log)
        self.addCleanup(reader.wait)
        self.addCleanup(reader.kill)
        self.start(terminal=terminal)
        self.expect("Ctrl-C stops the nodes")
        termios.tcflow(terminal, termios.TCOOFF)
        pid = self.pids()[2]
        os.kill(pid, signal.SIGTERM)
        self.wait_until(lambda: not is_running(pid), "the end of n3")
        termios.tcflow(terminal, termios.TCOON)
        self.expect("n3 told to end")

    def test_mistakes_are_explained(self) -> None:
        for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
            with socket.socket(type=kind) as other:
                other.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                other.bind((HOST, 7101))
                if kind == socket.SOCK_STREAM:
                    other.listen()
                self.assertEqual(self.expect_refusal(f"cannot listen at {HOST}:7101: Address already in use"), "")
        self.expect_refusal("there is no program build/other", "build/other")
        self.expect_refusal("expected a loopback address", "--listen", f"{HOST}:65534", code=2)
        self.expect_refusal("sets --data-dir of each node itself", "--", "--data-dir=x", code=2)
        log = self.expect_refusal("exited with code 2 before the cluster was up", "--", "--colour", "red")
        self.assertIn("colour", log)
        self.assertFalse(any(is_running(int(pid)) for pid in re.findall(r"as process (\d+)", log)))


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], *sys.argv[4:]])
