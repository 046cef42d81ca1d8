"""The clusters that measure.py compares. Each has three nodes, with default settings unless it says otherwise.

The nodes listen on fixed ports, so they need a network namespace of their own.
"""

import http.client
import json
import os
import platform
import re
import shutil
import subprocess
import time

IPS = ["127.0.0.1", "127.0.0.2", "127.0.0.3"]
START_SECONDS = 120  # Restate needs about 20 s on a quiet machine.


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


def output(*command):
    return subprocess.run(command, capture_output=True, text=True).stdout


def version_of(*command):
    return re.search(r"\d+\.\d+\.\d+", output(*command))[0]


class Cluster:
    """A context manager that starts the nodes on entry, waits until they are ready, and kills them on exit."""

    port = 0
    # For each kind of call, the flags of troupe-bench-load. A "write" adds 1 to a counter, and a "value" reads it.
    calls = {}
    rows = ()  # What is measured, as (kind of call, callers), in this order.
    answers_count = True  # Whether a write is answered with the counter's new value.
    kill_flags = None  # More flags for the writes during a kill. None if no kill is measured.

    def __init__(self, folder, programs, npm):
        self.folder, self.programs, self.npm = folder, programs, npm
        self.nodes = []
        self.helpers = []  # Processes that store nothing.
        self.servers = [f"{ip}:{self.port}" for ip in IPS]  # Where the callers connect.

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
            process.kill()
            process.wait()
        for path in self.folder.iterdir():  # The logs stay.
            if path.is_dir():
                shutil.rmtree(path)
        os.sync()  # Otherwise the next cluster would pay for these writes.

    def spawn(self, group, *command, **environment):
        with open(self.folder / f"{len(self.nodes + self.helpers)}.log", "w") as log:
            group.append(subprocess.Popen(command, stdout=log, stderr=log, env={**os.environ, **environment}))

    def wait_until(self, ready):
        limit = time.monotonic() + START_SECONDS
        while not ready():
            if time.monotonic() > limit or any(p.poll() is not None for p in self.nodes + self.helpers):
                raise RuntimeError("the cluster has not started")
            time.sleep(0.3)

    def start(self):
        raise NotImplementedError

    def version(self):
        return ""

    def victim(self):
        """Returns the number of the node to kill. In troupe and Restate, each node leads a third of the keys."""
        return 0


class Troupe(Cluster):
    """Durable actors: all three nodes flush a write before it is answered."""

    port = 7100
    calls = {
        "write": ["--request", 'POST /actors/DurableCounter/{key}/add {"by":1}'],
        "value": ["--request", "GET /actors/DurableCounter/{key}/value"],
        "client-write": ["--client", "--request", "DurableCounter.add"],
        "client-value": ["--client", "--request", "DurableCounter.value"],
        # The call only starts the workflow, so the caller polls for its end.
        "workflow": ["--request", 'POST /actors/Shop/{key}/sellThree {"id":"{id}"}',
                     "--poll", "GET /actors/Shop/{key}/describeWorkflow?id={id}", "--until", '"completed"'],
        "sold": ["--request", "GET /actors/Shop/{key}/sold"],
    }
    # Writes come first, because shards that have been read or polled renew leases for a minute.
    rows = (("write", 1), ("client-write", 1), ("write", 64), ("client-write", 64), ("workflow", 64),
            ("value", 64), ("client-value", 64))
    kill_flags = ["--idempotency-key"]

    def node_command(self, name):
        return [self.programs / "troupe-bench-orders", "--data-dir", self.folder / name]

    def start(self):
        for ip, address in zip(IPS, self.servers):
            name = "n" + ip[-1]
            self.spawn(self.nodes, *self.node_command(name), "--name", name, "--listen", address,
                       "--join", ",".join(self.servers), "--expect", "3")
        status = [self.programs / "troupe", "status", "--json", "--nodes", self.servers[0]]
        self.wait_until(lambda: '"healthy":true' in output(*status))


class TroupeInMemory(Troupe):
    """The sample `counter`: a write is in the memory of all three nodes before it is answered."""

    calls = {
        "write": ["--request", 'POST /actors/Counter/{key}/add {"by":1}'],
        "value": ["--request", "GET /actors/Counter/{key}/value"],
        "client-write": ["--client", "--request", "Counter.add"],
    }
    rows = (("client-write", 1), ("client-write", 64), ("client-write", 256))
    kill_flags = None

    def node_command(self, name):
        return [self.programs / "troupe-counter"]


class Restate(Cluster):
    """Has the replication of 2 that Restate's guide gives for three nodes. One process runs all handlers."""

    port = 8080
    calls = {
        "write": ["--request", 'POST /Counter/{key}/add {"by":1}'],
        "value": ["--request", "GET /Counter/{key}/value"],
        "workflow": ["--request", "POST /SellThree/{id}/run {}"],
    }
    rows = (("write", 1), ("write", 64), ("workflow", 64), ("value", 64))
    kill_flags = ["--idempotency-key"]
    tuning = ""

    def program(self, name):
        processor = {"x86_64": "x64", "aarch64": "arm64"}[platform.machine()]
        return self.npm / f"node_modules/@restatedev/{name}-linux-{processor}/bin/{name}"

    def version(self):
        return version_of(self.program("restate-server"), "--version")

    def start(self):
        service = shutil.copy(os.path.join(os.path.dirname(__file__), "service.mjs"), self.npm)
        # Without RESTATE_LOGGING, the SDK would log each call.
        self.spawn(self.helpers, "node", service, RESTATE_LOGGING="WARN", NODE_ENV="production")
        for ip in IPS:
            config = self.folder / f"{ip}.toml"
            config.write_text(f"""
                node-name = "n{ip[-1]}"
                base-dir = "{self.folder}"
                listen-mode = "tcp"
                bind-address = "{ip}:5122"
                advertised-address = "http://{ip}:5122"
                auto-provision = {json.dumps(ip == IPS[0])}
                default-replication = 2
                disable-telemetry = true
                {self.tuning}
                [metadata-client]
                addresses = {json.dumps([f"http://{other}:5122" for other in IPS])}
                [admin]
                bind-address = "{ip}:9070"
                [ingress]
                bind-address = "{ip}:{self.port}"
            """)
            self.spawn(self.nodes, self.program("restate-server"), "--config-file", config)
        self.wait_until(lambda: ask(IPS[0], 9070, 'POST /deployments {"uri":"http://127.0.0.1:9080"}'))
        self.wait_until(self.has_spread)
        for ip in IPS:
            self.wait_until(lambda: ask(ip, self.port, 'POST /Counter/ready/add {"by":1}'))

    def has_spread(self):
        """Returns whether each node votes, leads partitions, and runs as many sequencers of logs as it leads."""
        status = output(self.program("restatectl"), "--address", f"http://{IPS[0]}:5122", "status")
        nodes = [line.split("Member")[1].split() for line in status.splitlines() if "Member" in line]
        return len(nodes) == 3 and all(columns[0] == columns[3] != "0" for columns in nodes)


class TunedRestate(Restate):
    """Suits a small machine: has 6 partitions instead of 24, and keeps no journals of finished calls."""

    tuning = 'default-num-partitions = 6\ndefault-journal-retention = "0s"\nlog-filter = "warn"'


class Etcd(Cluster):
    """Is called through its JSON gateway. A write is a put, and the key's version counts the puts."""

    port = 2379
    calls = {
        "write": ["--request", 'POST /v3/kv/put {"key":"{key}","value":"MQ=="}'],
        "value": ["--request", 'POST /v3/kv/range {"key":"{key}"}', "--value-after", '"version"'],
    }
    rows = (("write", 1), ("write", 64), ("value", 64))
    answers_count = False
    # A put that was forwarded to the dead leader would wait for 7 s, long after the election.
    kill_flags = ["--attempt-seconds", "0.5"]

    def version(self):
        return version_of("etcd", "--version")

    def start(self):
        for ip in IPS:
            client, peer = f"http://{ip}:{self.port}", f"http://{ip}:2380"
            self.spawn(self.nodes, "etcd", "--name", ip, "--data-dir", self.folder / ip,
                       "--listen-client-urls", client, "--advertise-client-urls", client,
                       "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
                       "--initial-cluster", ",".join(f"{other}=http://{other}:2380" for other in IPS))
        for ip in IPS:
            self.wait_until(lambda: ask(ip, self.port, 'POST /v3/kv/put {"key":"MQ==","value":"MQ=="}'))

    def victim(self):
        """Returns the leader, because the death of a follower would show no failover."""
        statuses = [json.loads(ask(ip, self.port, "POST /v3/maintenance/status {}")) for ip in IPS]
        return [status["header"]["member_id"] for status in statuses].index(statuses[0]["leader"])


class Redis(Cluster):
    """A primary with two replicas. A write waits until both have it in memory.

    No kill is measured, because these three servers have no failover.
    """

    port = 6379
    calls = {
        "write": ["--redis", "--request", "INCR {key};WAIT 2 0"],  # 0 means that WAIT has no timeout.
        "value": ["--redis", "--request", "INCRBY {key} 0"],  # GET would return a string.
    }
    rows = (("write", 1), ("write", 64), ("write", 256))
    flags = ()

    def version(self):
        return version_of("redis-server", "--version")

    def start(self):
        del self.servers[1:]
        for ip in IPS:
            (self.folder / ip).mkdir()
            role = [] if ip == IPS[0] else ["--replicaof", IPS[0], str(self.port)]
            # By default, the primary would wait for 5 s before it serves a new replica.
            self.spawn(self.nodes, "redis-server", "--bind", ip, "--port", str(self.port), "--dir", self.folder / ip,
                       "--repl-diskless-sync-delay", "0", *role, *self.flags)
        self.wait_until(lambda: output("redis-cli", "info", "replication").count("state=online") == 2)


class DurableRedis(Redis):
    """Each server flushes a write before it answers or confirms it."""

    rows = (("write", 1), ("write", 64))
    flags = ("--appendonly", "yes", "--appendfsync", "always")

    def start(self):
        super().start()
        # A replica rewrites its file after the first synchronization, and flushes no write until that is done.
        for ip in IPS:
            self.wait_until(lambda: re.search(r"aof_enabled:1\s+aof_rewrite_in_progress:0\s+aof_rewrite_scheduled:0",
                                              output("redis-cli", "-h", ip, "info", "persistence")))


SYSTEMS = {"troupe": Troupe, "troupe-memory": TroupeInMemory, "redis-fsync": DurableRedis, "redis-memory": Redis,
           "etcd": Etcd, "restate": Restate, "restate-tuned": TunedRestate}
