"""Cluster: real nodes for tests, which can be killed and started again."""

import itertools
import os
import random
import shutil
import signal
import socket
import subprocess
import tempfile
import unittest
from pathlib import Path
from typing import Any
from unittest import mock

# Used in turn, because the port of a node that is still starting seems to be free.
_PORTS = itertools.cycle(random.sample(range(21100, 22000), 900))


def program(name: str) -> str:
    """Returns the path of a program of troupe. Skips the test if NODE_BIN is not set."""
    folder = os.environ.get("NODE_BIN")
    if not folder:
        raise unittest.SkipTest("set NODE_BIN to the folder with troupe-counter and other nodes")
    return str(Path(folder, name))


def free_ports(count: int) -> list:
    """Returns ports below those that the system gives to outgoing connections."""
    out = []
    while len(out) < count:
        port = next(_PORTS)
        with socket.socket() as tcp, socket.socket(type=socket.SOCK_DGRAM) as udp:
            try:
                tcp.bind(("127.0.0.1", port))
                udp.bind(("127.0.0.1", port))
            except OSError:
                continue
        out.append(port)
    return out


class Cluster:
    """Nodes of one program. Use it in a `with` statement."""

    def __init__(
        self,
        name: str,
        nodes: int = 1,
        certs: str = "",
        patient: bool = True,
        public: tuple = (),
        settings: tuple = (),
    ) -> None:
        """With the settings in `public`, the nodes also have public ports, at `public_urls`."""
        self._public = public
        self._settings = settings
        self._public_ports = free_ports(nodes if public else 0)
        self.public_urls = [f"http://127.0.0.1:{port}" for port in self._public_ports]
        self._patient = patient
        self._program = program(name)
        self._certs = certs
        self._ports = free_ports(nodes)
        self._logs = Path(tempfile.mkdtemp())
        self._processes = [self._start(i) for i in range(nodes)]
        scheme = "https" if certs else "http"
        self.urls = [f"{scheme}://127.0.0.1:{port}" for port in self._ports]

    def _start(self, i: int) -> subprocess.Popen:
        addresses = [f"127.0.0.1:{port}" for port in self._ports]
        command = [self._program, "--name", f"n{i}", "--listen", addresses[i]]
        command += ["--join", ",".join(addresses), "--expect", str(len(addresses)), *self._settings]
        if self._patient:
            # Busy machines do not cause false alarms, and killed nodes are noticed at once.
            command += ["--profile", "ci", "--scale", "4", "--trust-refused"]
        if self._public:
            command += [*self._public, "--public-listen", f"127.0.0.1:{self._public_ports[i]}"]
        if self._certs:
            command += ["--certs", f"{self._certs}/node"]
        # Nodes refuse variables such as NODE_BIN, which are not settings of theirs.
        environment = {k: v for k, v in os.environ.items() if not k.startswith("TROUPE_")}
        with open(self._logs / f"n{i}.log", "ab") as log:
            return subprocess.Popen(command, stdout=log, stderr=log, env=environment)

    def kill(self, i: int) -> None:
        """Ends a node with kill -9."""
        self._processes[i].kill()
        self._processes[i].wait()

    def freeze(self, i: int) -> None:
        """Stops a node, which keeps its connections and answers nothing."""
        self._processes[i].send_signal(signal.SIGSTOP)

    def restart(self, i: int) -> None:
        self._processes[i] = self._start(i)

    def client(self, kind: type) -> Any:
        """Returns a Client or an AsyncClient that uses the first node as long as this is alive."""
        with mock.patch("random.randrange", return_value=0):
            return kind(*self.urls)

    def __enter__(self) -> "Cluster":
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def stop(self) -> None:
        for i in range(len(self._processes)):
            self.kill(i)
        shutil.rmtree(self._logs)
