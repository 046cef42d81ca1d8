"""Starts troupe and its peers. A cluster has three nodes, with default settings unless it says otherwise.

The nodes listen on fixed ports, so they need a network namespace of their own.
"""

import base64
import hmac
import http.client
import itertools
import json
import os
import re
import secrets
import shutil
import signal
import socket
import subprocess
import time
from pathlib import Path

import wire

HERE = Path(__file__).resolve().parent
IPS = ["127.0.0.1", "127.0.0.2", "127.0.0.3"]
START_SECONDS = 120  # Restate needs about 20 s on a quiet machine.
PORTS = itertools.count(7100, 2)  # Each cluster may also use the port after its own.


def ask(ip, port, request):
    """Sends "METHOD PATH BODY" by HTTP. Returns the body of the answer, or None after any error."""
    method, path, body = request.split(" ", 2)
    connection = http.client.HTTPConnection(ip, port, timeout=5)
    try:
        connection.request(method, path, body, {"Content-Type": "application/json"})
        response = connection.getresponse()
        return response.read().decode() if response.status // 100 == 2 else None
    except (OSError, http.client.HTTPException):
        return None
    finally:
        connection.close()


def output(*command, check=False, **options):
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, **options)
    if check and done.returncode != 0:
        raise RuntimeError(f"{command[0]} has failed: {done.stderr.strip() or done.stdout.strip()}")
    return done.stdout


def version_of(*command):
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return re.search(r"\d+(\.\d+)+", done.stdout)[0]


class Cluster:
    """A context manager that starts the nodes on entry, waits until they are ready, and kills them on exit."""

    label = ""
    port = None  # By default, each cluster gets a new one.
    stop_signal = signal.SIGKILL
    account = {}  # Arguments of Popen that choose the user of the nodes.

    def __init__(self, folder, programs):
        self.folder, self.programs = folder, programs
        self.port = self.port or next(PORTS)
        self.nodes = []
        self.helpers = []  # Processes that store nothing.
        self.servers = [f"{ip}:{self.port}" for ip in IPS]  # Where the callers connect.
        self.numbers = itertools.count()  # Of its logs and files.
        self.expected_total = 0  # What the counts in its data must add up to.

    def __enter__(self):
        shutil.rmtree(self.folder, ignore_errors=True)
        self.folder.mkdir(parents=True)
        try:
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for process in self.nodes + self.helpers:
            process.send_signal(self.stop_signal)
            process.wait()
        for path in self.folder.iterdir():  # The logs stay.
            if path.is_dir():
                shutil.rmtree(path)
        os.sync()  # Otherwise the next cluster would pay for these writes.

    def spawn(self, group, *command, **environment):
        with open(self.folder / f"{next(self.numbers)}.log", "w") as log:
            group.append(subprocess.Popen(list(map(str, command)), stdout=log, stderr=log,
                                          env={**os.environ, **environment}, **self.account))

    def file(self, data):
        """Returns the path of a new file with these bytes."""
        path = self.folder / "files" / str(next(self.numbers))
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(data)
        return path

    def wait_until(self, ready):
        limit = time.monotonic() + START_SECONDS
        while not ready():
            if time.monotonic() > limit or any(p.poll() is not None for p in self.nodes + self.helpers):
                raise RuntimeError(f"{self.label} has not become ready")
            time.sleep(0.05)

    def start(self):
        raise NotImplementedError

    def version(self):
        return ""


class Troupe(Cluster):
    """Durable actors: all three nodes flush a write before it is answered."""

    label = "troupe"
    durable = True
    flags = ()
    client_flags = ()  # For the command and for the load generator.

    def start(self):
        self.secret = secrets.token_hex(32)
        self.public_servers = [f"{ip}:{self.port + 1}" for ip in IPS]
        for number in range(len(IPS)):
            self.start_node(number)
        self.wait_until(self.is_healthy)

    def start_node(self, number):
        # One user stands for many, so the quotas of the public port must not slow it down.
        quotas = [f"--public-{quota}=1000000000" for quota in ("user-rate", "fan-out-rate", "user-connections")]
        self.spawn(self.nodes, self.programs / "troupe-bench-features", "--name", f"n{number}",
                   "--listen", self.servers[number], "--join", ",".join(self.servers), "--expect", 3,
                   "--public-listen", self.public_servers[number], *quotas,
                   "--public-jwt-secret-file", self.file(self.secret.encode()),
                   *["--data-dir", self.folder / f"n{number}"] * self.durable, *self.flags)

    def command(self, *words):
        return [self.programs / "troupe", *words, "--nodes", self.servers[0], *self.client_flags]

    def is_healthy(self):
        return '"healthy":true' in output(*self.command("status", "--json"))

    def token(self):
        """Returns a JWT for the public port."""
        def encoded(data):
            return base64.urlsafe_b64encode(data).rstrip(b"=")

        parts = {"alg": "HS256"}, {"sub": "reader", "exp": int(time.time()) + 3000}
        signed = b".".join(encoded(json.dumps(part).encode()) for part in parts)
        return (signed + b"." + encoded(hmac.digest(self.secret.encode(), signed, "sha256"))).decode()


class TroupeInMemory(Troupe):
    """A write is in the memory of all three nodes before it is answered."""

    durable = False


class SmallTroupe(TroupeInMemory):
    flags = ("--memory", "512M")


class EncryptedTroupe(TroupeInMemory):
    def start(self):
        certs = self.folder / "certs"
        output(self.programs / "troupe", "certs", certs, check=True)
        self.flags, self.client_flags = ("--certs", certs / "node"), ("--certs", certs / "client")
        super().start()


class Redis(Cluster):
    """A primary with two replicas, which take no snapshots."""

    label = "Redis"
    flags = ()

    def version(self):
        return version_of("redis-server", "--version")

    def start(self):
        del self.servers[1:]
        for ip in IPS:
            (self.folder / ip).mkdir()
            role = [] if ip == IPS[0] else ["--replicaof", IPS[0], self.port]
            # By default, the primary would wait for 5 s before it serves a new replica.
            self.spawn(self.nodes, "redis-server", "--bind", ip, "--port", self.port, "--dir", self.folder / ip,
                       "--save", "", "--repl-diskless-sync-delay", 0, *role, *self.flags)
        self.wait_until(lambda: self.ask("info", "replication").count("state=online") == 2)

    def command(self, *words, ip=IPS[0]):
        return ["redis-cli", "-h", ip, "-p", self.port, *words]

    def ask(self, *words, ip=IPS[0]):
        return output(*self.command(*words, ip=ip))


class DurableRedis(Redis):
    """Each server flushes a write before it answers or confirms it."""

    label = "Redis with fsync"
    flags = ("--appendonly", "yes", "--appendfsync", "always")

    def start(self):
        super().start()
        # A replica rewrites its file after the first synchronization, and flushes no write until that is done.
        for ip in IPS:
            self.wait_until(lambda: re.search(r"aof_enabled:1\s+aof_rewrite_in_progress:0\s+aof_rewrite_scheduled:0",
                                              self.ask("info", "persistence", ip=ip)))


class Postgres(Cluster):
    """A primary whose commits wait until two standbys have flushed them."""

    label = "PostgreSQL"
    most_callers = 256  # Each is a process.
    stop_signal = signal.SIGQUIT  # This also ends its children, and frees its shared memory.
    # PostgreSQL does not run as root.
    account = {"cwd": "/", **({"user": "postgres", "group": "postgres"} if os.geteuid() == 0 else {})}

    @staticmethod
    def program(name):
        return max(Path("/usr/lib/postgresql").glob(f"*/bin/{name}"))

    def version(self):
        return version_of(self.program("postgres"), "--version")

    def start(self):
        del self.servers[1:]
        if "user" in self.account:
            shutil.chown(self.folder, self.account["user"])
        output(self.program("initdb"), "--username", "postgres", "--no-locale", "--no-sync", self.folder / IPS[0],
               check=True, **self.account)
        for ip in IPS:
            if self.nodes:
                self.run("pg_basebackup", "--write-recovery-conf", "--checkpoint=fast", "--no-sync",
                         "--pgdata", self.folder / ip)
            self.spawn(self.nodes, self.program("postgres"), "-D", self.folder / ip, "-h", ip, "-p", self.port,
                       "-k", "", f"--max_connections={self.most_callers + 10}", "--synchronous_standby_names=2 (*)")
            self.wait_until(lambda: "accepting" in output(self.program("pg_isready"), "-h", ip, "-p", self.port))
        self.wait_until(lambda: self.ask("select count(*) from pg_stat_replication where sync_state = 'sync'") == "2")

    def run(self, name, *words):
        return output(self.program(name), "-h", IPS[0], "-p", self.port, "-U", "postgres", *words,
                      check=True, **self.account)

    def ask(self, sql):
        return self.run("psql", "--no-psqlrc", "--quiet", "--tuples-only", "--command", sql).strip()


class Nats(Cluster):
    """JetStream stores what is sent to `stored.NAME` on three nodes, and then publishes it as `read.NAME`."""

    label = "NATS JetStream"

    def version(self):
        return version_of("nats-server", "--version")

    def start(self):
        routes = [f"nats://{ip}:{self.port + 1}" for ip in IPS]
        for ip, route in zip(IPS, routes):
            self.spawn(self.nodes, "nats-server", "--addr", ip, "--port", self.port, "--name", f"n{ip[-1]}",
                       "--jetstream", "--store_dir", self.folder / ip,
                       "--cluster_name", "bench", "--cluster", route, "--routes", ",".join(routes))
        self.wait_until(self.has_stream)

    def has_stream(self):
        stream = {"name": "news", "subjects": ["stored.>"], "num_replicas": 3,
                  "republish": {"src": "stored.>", "dest": "read.>"}}
        try:
            with socket.create_connection((IPS[0], self.port), timeout=0.5) as connection:
                connection.sendall(wire.nats_greeting("answer")
                                   + wire.nats_publication("$JS.API.STREAM.CREATE.news", "answer", json.dumps(stream)))
                return b'"created"' in next(line for line in connection.makefile("rb") if line.startswith(b"{"))
        except (OSError, StopIteration):
            return False


class Nginx(Cluster):
    """One process that gives a fixed answer."""

    label = "nginx"
    value = 1_000_000

    def version(self):
        return version_of("nginx", "-v")

    def start(self):
        del self.servers[1:]
        paths = "".join(f"{kind}_temp_path temp;" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        config = f"""
            daemon off; master_process off; pid nginx.pid; events {{}}
            http {{
                access_log off; keepalive_requests 1000000000; {paths}
                server {{ listen {self.servers[0]}; return 200 '{{"value":{self.value}}}'; }}
            }}"""
        self.spawn(self.nodes, "nginx", "-e", "stderr", "-p", self.folder, "-c", self.file(config.encode()))
        self.wait_until(lambda: ask(IPS[0], self.port, "GET / "))


class NodeJs(Cluster):
    """One process that runs server.mjs."""

    label = "Node.js"

    def version(self):
        return version_of("node", "--version")

    def start(self):
        del self.servers[1:]
        self.spawn(self.nodes, "node", HERE / "server.mjs", self.port)
        self.wait_until(lambda: ask(IPS[0], self.port, "GET /list "))
