"""The two sides of a row: how each system is called, and how its work is checked.

A side has a `label`, and a context manager `open(lab, shape)`. That prepares the data, warms the callers up, gives a
Contender, and checks the work on exit. Errors are RuntimeError.

Callers are programs. Each prints "ready", and then reads a number of seconds from each line of its input. It calls for
that long, and prints a Round. The programs caller.py and caller.mjs take their plan from a file of JSON.
"""

import collections
import contextlib
import dataclasses
import json
import subprocess
import sys
import time
from collections.abc import Callable

import machine
import wire
from clusters import HERE, Nats, Nginx, NodeJs, Postgres, output

# `callers` calls are open at a time. Each goes to a random one of `keys` actors, and may choose among `picks` things.
# `size` is the number of items, counters or effects in a call, or of entries in a collection.
Shape = collections.namedtuple("Shape", "callers keys size picks", defaults=[64, 2000, 1, 2000])
# Latencies are in seconds. `values` is the sum of the numbers in the answers.
Round = collections.namedtuple("Round", "calls seconds p50 p99 values", defaults=[0, 0, 0])
# `run(seconds)` returns a Round. `callers` are processes. `facts` go into the result of the row.
Contender = collections.namedtuple("Contender", "run clusters callers facts", defaults=[(), {}])
# The data of a system. Both functions take the cluster and the shape. `total` returns the sum of all counts.
Data = collections.namedtuple("Data", "fill total", defaults=[None])
NO_DATA = Data(lambda cluster, shape: None)

WARM_UP_SECONDS = 0.2
V8_WARM_UP_SECONDS = 2  # JavaScript is compiled while it runs.
SETTLE_SECONDS = 10  # How long work may go on after its calls have been answered.
QUIET_CORES = 0.25  # A cluster that uses less has done that work.
TEXT = "x" * 100  # Of a message in a topic.


@contextlib.contextmanager
def started(commands):
    """Starts callers. Gives their processes, and a function that lets them all run one round."""
    def line_of(process):
        if line := process.stdout.readline():
            return line
        raise RuntimeError("a caller has failed")

    def run(seconds):
        for process in processes:
            print(seconds, file=process.stdin, flush=True)
        calls, lengths, p50, p99, values = zip(*(map(float, line_of(process).split()) for process in processes))
        return Round(sum(calls), max(lengths), max(p50), max(p99), sum(values))

    with contextlib.ExitStack() as stack:
        processes = []
        for command in commands:
            processes.append(stack.enter_context(
                subprocess.Popen(list(map(str, command)), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)))
            stack.callback(processes[-1].kill)
            line_of(processes[-1])
        yield processes, run


def seconds_until_quiet(cluster):
    began = busy_until = time.monotonic()
    while busy_until < began + SETTLE_SECONDS:
        used = machine.seconds_of(cluster.nodes)
        time.sleep(0.02)
        if machine.seconds_of(cluster.nodes) - used < 0.02 * QUIET_CORES:
            break
        busy_until = time.monotonic()
    return busy_until - began


@dataclasses.dataclass(frozen=True)
class Calls:
    """A side whose callers call a cluster again and again."""

    system: type
    commands: Callable  # Takes the lab, the cluster and the shape, and returns the command line of each caller.
    data: Data = NO_DATA
    adds: int = 0  # What each call adds to the total of the data.
    answer: int | None = None  # The number in each answer.
    per: int = 1  # How many operations a call stands for.
    lingers: bool = False  # Whether work goes on after the answer. A round then lasts until that is done.
    warm_up: float = WARM_UP_SECONDS
    pause: float = 0  # Seconds between the start of the callers and their first call.
    others: tuple = ()  # Further systems that work for a call.
    name: str = ""

    @property
    def label(self):
        return self.name or self.system.label

    @contextlib.contextmanager
    def open(self, lab, shape):
        cluster, rounds = lab.cluster(self.system), []
        self.data.fill(cluster, shape)
        # The cluster keeps this book, because both sides of a row may write to the same data.
        cluster.expected_total = self.data.total(cluster, shape) if self.adds else 0
        with self.callers(lab, cluster, shape) as (processes, call):
            def run(seconds):
                rounds.append(done := call(seconds))
                cluster.expected_total += done.calls * self.adds
                lingered = seconds_until_quiet(cluster) if self.lingers else 0
                return done._replace(calls=done.calls * self.per, seconds=done.seconds + lingered)

            time.sleep(self.pause)
            run(self.warm_up)
            yield Contender(run, [cluster, *map(lab.cluster, self.others)], processes)
        calls, values = sum(done.calls for done in rounds), sum(done.values for done in rounds)
        if self.answer is not None and values != calls * self.answer:
            raise RuntimeError(f"{self.label} has answered {values / calls:g} on average, and not {self.answer}")
        limit = time.monotonic() + SETTLE_SECONDS * self.lingers
        while self.adds and (total := self.data.total(cluster, shape)) != cluster.expected_total:
            if time.monotonic() > limit:
                raise RuntimeError(f"{self.label} has a total of {total:.0f}, and not {cluster.expected_total:.0f}")

    def callers(self, lab, cluster, shape):
        return started(self.commands(lab, cluster, shape))


class Command(Calls):
    """Runs a command for each call. `commands` returns that command."""

    @contextlib.contextmanager
    def callers(self, lab, cluster, shape):
        def run(seconds):
            times = [time.monotonic()]
            while times[-1] < times[0] + seconds:
                output(*self.commands(lab, cluster, shape), check=True)
                times.append(time.monotonic())
            latencies = sorted(later - earlier for earlier, later in zip(times, times[1:]))
            return Round(len(latencies), times[-1] - times[0], latencies[len(latencies) // 2], latencies[-1])

        yield [], run


# ---- Command lines of troupe-bench-load

def load(cluster, shape, *flags, servers=None):
    return [cluster.programs / "troupe-bench-load", "--rounds", "--callers", shape.callers, "--keys", shape.keys,
            "--picks", shape.picks, *flags, *(servers or cluster.servers)]


def client_load(cluster, shape, work, *flags):
    return load(cluster, shape, "--work", work, "--size", shape.size, *cluster.client_flags, *flags)


def socket_load(cluster, shape, protocol, request, *flags, greetings=(), reader_greetings=(), servers=None):
    files = [f"--request={cluster.file(request)}", *(f"--greeting={cluster.file(one)}" for one in greetings),
             *(f"--reader-greeting={cluster.file(one)}" for one in reader_greetings)]
    return load(cluster, shape, "--protocol", protocol, *files, *flags, servers=servers)


def on_each_key(cluster, shape, work, *flags):
    """Returns the sum of the answers."""
    with started([client_load(cluster, shape, work, "--each-key", *flags)]) as (_, run):
        return run(0).values


# ---- troupe

def client(system, work, data, *flags, **more):
    return Calls(system, lambda lab, cluster, shape: [client_load(cluster, shape, work, *flags)], data, **more)


def fetching(system, data):
    def commands(lab, cluster, shape):
        return [client_load(cluster, shape, "Teller.post", "--text", f"http://{lab.cluster(Nginx).servers[0]}/")]

    return Calls(system, commands, data, adds=1, others=(Nginx,))


def http(system, request, data, *headers, value_after="", public=False, **more):
    """Also calls nginx and Node.js."""
    def commands(lab, cluster, shape):
        signed = [f"Authorization: Bearer {cluster.token()}"] if public else []
        return [socket_load(cluster, shape, "http", wire.http(request, *headers, *signed),
                            f"--value-after={value_after}", servers=cluster.public_servers if public else None)]

    return Calls(system, commands, data, warm_up=V8_WARM_UP_SECONDS if system is NodeJs else WARM_UP_SECONDS, **more)


def websocket(system, path, params, data, **more):
    def commands(lab, cluster, shape):
        return [socket_load(cluster, shape, "websocket", wire.websocket("call", id=wire.ID, path=path, params=params),
                            '--value-after="value"', greetings=wire.websocket_greetings(cluster.token()),
                            servers=cluster.public_servers)]

    return Calls(system, commands, data, **more)


def topic_of_sockets(system, readers):
    """A call ends when all readers have its message, which also proves the work."""
    def commands(lab, cluster, shape):
        topic, greetings = f"/topics/News/{readers}-sockets", wire.websocket_greetings(cluster.token())
        request = wire.websocket("publish", id=wire.ID, path=f"{topic}/said", params={"text": TEXT})
        return [socket_load(cluster, shape, "websocket", request, "--readers", readers, "--answers", 1 + readers,
                            greetings=greetings, servers=cluster.public_servers,
                            reader_greetings=[*greetings, wire.websocket("subscribe", id=1, path=topic)])]

    return Calls(system, commands, per=readers)


PROGRAMS = {"Python": [sys.executable, "-B", HERE / "caller.py"], "JavaScript": ["node", HERE / "caller.mjs"]}


def scripts(system, languages, way, call, params, data, **more):
    """Starts one process for each of the languages. Each prefers another node."""
    def command(cluster, shape, number, language):
        servers = cluster.public_servers if way == "socket" else cluster.servers
        first = number % len(servers)
        plan = {"way": way, "servers": servers[first:] + servers[:first], "token": cluster.token(), "params": params,
                **dict(zip(("type", "method"), call.split("."))), **shape._asdict()}
        return [*PROGRAMS[language], cluster.file(json.dumps(plan).encode())]

    return Calls(system, lambda lab, cluster, shape: [command(cluster, shape, *one) for one in enumerate(languages)],
                 data, warm_up=V8_WARM_UP_SECONDS if "JavaScript" in languages else WARM_UP_SECONDS, **more)


# ---- The peers

def redis(system, commands, data, connections=None, **more):
    """Sends the commands at once. If they write, a WAIT for both replicas follows them, with no timeout."""
    commands = commands + ["WAIT 2 0"] * ("adds" in more)
    request = b"".join(map(wire.redis, commands))
    return Calls(system, lambda lab, cluster, shape: [socket_load(
        cluster, shape._replace(callers=connections or shape.callers), "redis", request, "--answers", len(commands))],
        data, **more)


def postgres(statement, transactions, data, **more):
    """Each transaction is a list with the parameters for each run of the statement. All are sent at once."""
    request = b"".join(wire.postgres_transaction(*runs) for runs in transactions)
    return Calls(Postgres, lambda lab, cluster, shape: [socket_load(
        cluster, shape._replace(callers=min(shape.callers, Postgres.most_callers)), "postgres", request,
        "--answers", len(transactions), greetings=wire.postgres_greetings(statement))], data, **more)


def nats(readers):
    def commands(lab, cluster, shape):
        return [socket_load(cluster, shape, "nats", wire.nats_publication(f"stored.{readers}", "stored", TEXT),
                            "--readers", readers, "--answers", 1 + readers, greetings=[wire.nats_greeting("stored")],
                            reader_greetings=[wire.nats_greeting(f"read.{readers}")])]

    # A server confirms a subscription before the other servers know it, and these would drop its messages.
    return Calls(Nats, commands, per=readers, pause=0.5)
