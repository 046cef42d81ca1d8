"""The clusters that restate.py compares, and how it calls them."""

import collections
import json
import platform
import shutil

from clusters import HERE, IPS, Cluster, Troupe, ask, output, version_of
from page import ROOT
from wire import ID, KEY

NPM = ROOT / "build/restate"  # Has Restate's node_modules.

# `request` and `poll` are for wire.http(), and `flags` for troupe-bench-load.
Request = collections.namedtuple("Request", "request flags poll", defaults=[(), ""])


class Compared(Cluster):
    calls = {}  # The Request for each kind of call. A "write" adds 1 to a counter, and a "value" reads it.
    # What is measured, as (kind of call, callers). Writes come first, because troupe's shards renew leases for a
    # minute after a read or a poll.
    rows = (("write", 1), ("write", 64), ("workflow", 64), ("value", 64))
    answers_count = True  # Whether a write is answered with the counter's new value.
    knows_retries = True  # Whether it has idempotency keys, which the writes during a kill then carry.
    kill_flags = ()  # More flags for those writes.

    def victim(self):
        """Returns the number of the node to kill. In troupe and Restate, each node leads a third of the keys."""
        return 0


class TroupeByHttp(Troupe, Compared):
    calls = {
        "write": Request(f'POST /actors/Counter/{KEY}/add {{"by":1}}'),
        "value": Request(f"GET /actors/Counter/{KEY}/value"),
        # The call only starts the workflow, so the caller polls for its end.
        "workflow": Request(f'POST /actors/Teller/{KEY}/sell {{"id":"{ID}","effects":3}}', ["--until", '"completed"'],
                            poll=f"GET /actors/Teller/{KEY}/describeWorkflow?id={ID}"),
        "sold": Request(f"POST /actors/Teller/{KEY}/total {{}}"),
    }


class Restate(Compared):
    """Has the replication of 2 that Restate's guide gives for three nodes. One process runs all handlers."""

    label = "Restate"
    port = 8080
    calls = {
        "write": Request(f'POST /Counter/{KEY}/add {{"by":1}}'),
        "value": Request(f"GET /Counter/{KEY}/value"),
        "workflow": Request(f"POST /SellThree/{ID}/run {{}}"),
    }
    tuning = ""

    def program(self, name):
        processor = {"x86_64": "x64", "aarch64": "arm64"}[platform.machine()]
        return NPM / f"node_modules/@restatedev/{name}-linux-{processor}/bin/{name}"

    def version(self):
        return version_of(self.program("restate-server"), "--version")

    def start(self):
        service = shutil.copy(HERE / "restate_service.mjs", NPM)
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


class Etcd(Compared):
    """Is called through its JSON gateway. A write is a put, and the key's version counts the puts."""

    label = "etcd"
    port = 2379
    calls = {
        "write": Request(f'POST /v3/kv/put {{"key":"{KEY}","value":"MQ=="}}'),
        "value": Request(f'POST /v3/kv/range {{"key":"{KEY}"}}', ["--value-after", '"version"']),
    }
    rows = (("write", 1), ("write", 64), ("value", 64))
    answers_count = knows_retries = False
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


SYSTEMS = {"troupe": TroupeByHttp, "etcd": Etcd, "restate": Restate, "restate-tuned": TunedRestate}
