"""Measures three nodes of troupe beside three of Restate and etcd, and the limits of the machine.

`./dev bench restate` runs this script in a network namespace. With the defaults, it takes about five minutes, in
which the machine should do nothing else. It exits with 1 if a system has not started, or has lost or doubled a call.
"""

import argparse
import array
import collections
import os
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import machine
import page
import restate_page
import wire
from restate_clusters import NPM, SYSTEMS

EFFECTS = 3  # Of a workflow. Each returns 1, and the workflow adds them up.
KILL_BIN_SECONDS = 0.1  # The rate through a kill is counted in bins of this length.
DISTURBED_CORES = 0.2  # A row gets a warning if other programs have used more of the processor.

# Workload::Call in workload.h.
Call = collections.namedtuple("Call", "key began ended value retries")


def latencies(seconds):
    ordered = sorted(seconds)
    return {f"p{part}_ms": round(ordered[len(ordered) * part // 100] * 1e3, 4) for part in (50, 99)}


def rate_of(calls):
    return len(calls) / (max(call.ended for call in calls) - min(call.began for call in calls))


def repeat(operation, seconds):
    """Returns the latencies of an operation that is repeated for so many seconds."""
    times = [time.monotonic()]
    while times[-1] < times[0] + seconds:
        operation()
        times.append(time.monotonic())
    return {"rate": round((len(times) - 1) / (times[-1] - times[0])),
            **latencies(later - earlier for earlier, later in zip(times, times[1:]))}


def measure_machine(folder, seconds):
    """Returns the latencies that no system can avoid: of a flush, and of a round trip between two processes."""
    record = bytes(200)
    with tempfile.TemporaryFile(dir=folder, buffering=0) as file:
        def append():
            file.write(record)
            os.fdatasync(file.fileno())

        def overwrite():  # This needs no change of the file system's own data.
            os.pwrite(file.fileno(), record, 0)
            os.fdatasync(file.fileno())

        results = {"append": repeat(append, seconds), "overwrite": repeat(overwrite, seconds)}
    with socket.create_server(("127.0.0.1", 0)) as server:
        echo = os.fork()
        if echo == 0:
            connection, _ = server.accept()
            while data := connection.recv(len(record)):
                connection.send(data)
            os._exit(0)
        with socket.create_connection(server.getsockname()) as client:
            results["round_trip"] = repeat(lambda: (client.send(record), client.recv(len(record))), seconds)
        os.waitpid(echo, 0)
    for operation, figures in results.items():
        print(f"  {operation:<17}{figures['rate']:>9,}/s   p50 {figures['p50_ms']:7.3f} ms")
    return results


def written_bytes(cluster):
    """Returns what the kernel has counted as written to disk by the nodes. It counts whole pages."""
    return sum(int(line.split()[1]) for node in cluster.nodes
               for line in Path(f"/proc/{node.pid}/io").read_text().splitlines() if line.startswith("write_bytes:"))


def own_seconds(cluster):
    """Returns the processor time of the cluster, and of the load generators that have ended."""
    return machine.seconds_of(cluster.nodes + cluster.helpers) + machine.ended_seconds()


def foreign_seconds(cluster):
    """Returns the processor time of the machine, less that of the cluster, the load generators and this script."""
    return machine.busy_seconds() - own_seconds(cluster)


class Load:
    """Makes calls to one cluster, and keeps the books by which check() finds lost and doubled calls."""

    def __init__(self, cluster, options):
        self.cluster, self.options = cluster, options
        self.writes = collections.defaultdict(list)  # For each key, the answers of its writes.
        self.unsure = collections.Counter()  # For each key, the failed attempts that may have had an effect.
        self.workflows = []

    def run(self, kind, *flags, headers=(), meanwhile=lambda: None):
        """`headers` has an idempotency key, or is empty."""
        cluster, call = self.cluster, self.cluster.calls[kind]
        command = [self.options.programs / "troupe-bench-load", "--retry", "--keys", self.options.keys,
                   "--request", cluster.file(wire.http(call.request, *headers)),
                   *(["--poll", cluster.file(wire.http(call.poll))] if call.poll else []),
                   *call.flags, *flags, *cluster.servers]
        with subprocess.Popen(map(str, command), stdout=subprocess.PIPE) as generator:
            meanwhile()
            numbers = array.array("d", generator.stdout.read())
        if generator.returncode != 0:
            raise RuntimeError(f'the calls of the kind "{kind}" have failed')
        calls = list(map(Call._make, zip(*[iter(numbers)] * len(Call._fields))))
        if kind == "workflow":
            self.workflows += calls
        elif kind == "write":
            for call in calls:
                self.writes[call.key].append(call.value)
                if call.retries and not headers:
                    self.unsure[call.key] += call.retries
        return calls

    def check(self):
        """Reads all counters. Throws unless they agree with the answers. Returns the numbers of wrong writes."""
        lost = doubled = 0
        for call in self.run("value", "--each-key"):
            answers = self.writes[call.key]
            surplus = int(call.value) - len(answers)
            lost, doubled = lost + max(-surplus, 0), doubled + max(surplus, 0)
            if not 0 <= surplus <= self.unsure[call.key]:
                raise RuntimeError(f"key {call.key:.0f} is {call.value:.0f} after {len(answers)} answered writes")
            if self.cluster.answers_count and len(set(answers)) < len(answers):
                raise RuntimeError(f"two writes of key {call.key:.0f} had the same answer")
        if self.workflows:
            # A workflow of Restate answers with its sum. One of troupe adds it to its actor.
            sums = self.run("sold", "--each-key") if "sold" in self.cluster.calls else self.workflows
            effects = sum(call.value for call in sums)
            if effects != EFFECTS * len(self.workflows):
                raise RuntimeError(f"{len(self.workflows)} workflows had {effects:.0f} effects")
        return {"writes": sum(map(len, self.writes.values())), "lost": lost, "doubled": doubled}


def measure_row(load, kind, callers):
    """Returns the median rate of the rounds, and the latencies and costs of all their calls."""
    seconds, cluster = load.options.seconds, load.cluster
    warm_up = load.run(kind, "--seconds", seconds / 4)
    began, written = time.monotonic(), written_bytes(cluster)
    own, foreign = own_seconds(cluster), foreign_seconds(cluster)
    rounds = [load.run(kind, "--callers", callers, "--seconds", seconds) for _ in range(load.options.rounds)]
    calls = [call for one_round in rounds for call in one_round]
    rates = [round(rate_of(one_round)) for one_round in rounds]
    return {"rate": statistics.median(rates), "rates": rates, **latencies(call.ended - call.began for call in calls),
            "bytes": (written_bytes(cluster) - written) // len(calls),
            "processor_us": round((own_seconds(cluster) - own) / len(calls) * 1e6, 1),
            "retries": int(sum(call.retries for call in warm_up + calls)),
            "foreign_cores": round((foreign_seconds(cluster) - foreign) / (time.monotonic() - began), 2)}


def measure_rows(load):
    load.run("write", "--each-key")  # Creates the counters.
    rows = {}
    for kind, callers in load.cluster.rows:
        row = rows[f"{kind}/{callers}"] = measure_row(load, kind, callers)
        print(f"  {kind + '/' + str(callers):<17}{row['rate']:>9,.0f}/s   p50 {row['p50_ms']:7.2f} ms   "
              f"p99 {row['p99_ms']:7.2f} ms {row['processor_us']:>8,.0f} us {row['bytes']:>7,} bytes"
              + f"   {row['retries']} attempts were retried" * (row["retries"] > 0)
              + f"   disturbed by {row['foreign_cores']} cores" * (row["foreign_cores"] > DISTURBED_CORES))
    return {"rows": rows, "check": load.check()}


def measure_kill(load):
    """Kills a node while 64 callers write. The load lasts one round before the kill, and five after it."""
    cluster, seconds = load.cluster, load.options.seconds
    load.run("write", "--each-key")
    victim, killed = cluster.victim(), None

    def kill():
        nonlocal killed
        time.sleep(seconds)
        killed = time.monotonic()
        cluster.nodes[victim].kill()

    calls = load.run("write", "--seconds", 6 * seconds, *cluster.kill_flags, meanwhile=kill,
                     headers=[f"Idempotency-Key: {wire.ID}"] * cluster.knows_retries)
    del cluster.servers[victim]
    bins = collections.Counter((call.ended - killed) // KILL_BIN_SECONDS for call in calls)
    # The first and the last bin are left out, because the load has covered only a part of each.
    first, last = 1 - round(seconds / KILL_BIN_SECONDS), round(5 * seconds / KILL_BIN_SECONDS) - 2
    result = {"longest_ms": round(max(call.ended - call.began for call in calls if call.ended > killed) * 1e3),
              "retries": int(sum(call.retries for call in calls)), **load.check()}
    print("  kill -9:", ", ".join(f"{name} {value:,}" for name, value in result.items()))
    return {**result, "first_bin": first, "bin_seconds": KILL_BIN_SECONDS,
            "rates": [round(bins[number] / KILL_BIN_SECONDS) for number in range(first, last + 1)]}


def measure_system(name, options):
    """Returns the figures of a system. The kill has a new cluster, so that it does not depend on the rows."""
    def new_cluster(purpose):
        return SYSTEMS[name](options.folder / "logs" / f"{name}-{purpose}", options.programs)

    with new_cluster("rows") as cluster:
        result = {"version": cluster.version(), **measure_rows(Load(cluster, options))}
    with new_cluster("kill") as cluster:
        result["kill"] = measure_kill(Load(cluster, options))
    return result


def read_options():
    names = ["machine", *SYSTEMS]
    parser = argparse.ArgumentParser("./dev bench restate", description=__doc__,
                                     formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--seconds", type=float, default=2, help="length of a round; a kill takes six times as long")
    parser.add_argument("--rounds", type=int, default=3, help="rounds of each row")
    parser.add_argument("--keys", type=int, default=2000, help="number of counters")
    parser.add_argument("--only", nargs="+", choices=names, metavar="NAME",
                        help="measures only these; NAME is one of " + ", ".join(names))
    parser.add_argument("--rewrite", action="store_true",
                        help="stores the figures in restate.json beside this script, and updates the tables and plots "
                        "of docs/performance.md; a system that fails or is not measured keeps its old figures")
    parser.add_argument("--programs", type=Path, default=page.ROOT / "build/release/bin", help="has troupe's programs")
    parser.add_argument("--folder", type=Path, default=NPM, help="gets the logs and the nodes' data")
    return parser.parse_args()


def main():
    options = read_options()
    sys.stdout.reconfigure(line_buffering=True)
    settings = {"cores": len(os.sched_getaffinity(0)), "seconds": options.seconds, "rounds": options.rounds,
                "keys": options.keys}
    failed = []
    for name in options.only or ["machine", *SYSTEMS]:
        print(name)
        began = time.monotonic()
        try:
            if name == "machine":
                result = measure_machine(options.folder, options.seconds / 2)
            else:
                result = measure_system(name, options)
        except (RuntimeError, OSError) as error:
            print(f"  FAILED: {error}; the logs are in {options.folder / 'logs'}")
            failed.append(name)
            continue
        print(f"  took {time.monotonic() - began:.0f} s")
        if options.rewrite:
            page.store(restate_page.RESULTS, name, {"settings": settings, **result})
    if failed:
        sys.exit("To repeat what has failed, add: --only " + " ".join(failed))
    if options.rewrite:
        restate_page.main()


if __name__ == "__main__":
    main()
