"""Measures the archive on three durable nodes: what it costs the cluster, how old its newest point is through
kills and a rolling update, and how long a million actors take. Exits with 1 if a figure misses its goal, or if the
archive has another sum than the callers."""

import argparse
import contextlib
import json
import re
import shutil
import statistics
import sys
import tempfile
import threading
import time
from pathlib import Path

import data
import machine
import page
from clusters import IPS, Troupe, ask, output
from sides import Shape, client_load, on_each_key, seconds_until_quiet, started

ROUNDS, ROUND_SECONDS = 5, 2
OLD_SECONDS = 5  # A point that is older counts as a miss.


class ManyShards(Troupe):
    flags = ("--shards", 4096)


class Archiver:
    """Runs `troupe archive` beside a cluster, which ends it."""

    def __init__(self, cluster):
        self.cluster, self.place = cluster, cluster.folder / "archive"
        cluster.spawn(cluster.helpers, *cluster.command("archive", self.place),
                      "--metrics", f"127.0.0.4:{cluster.port}")
        self.catch_up()

    def metric(self, name):
        found = re.search(rf"^troupe_{name} (\S+)", ask("127.0.0.4", self.cluster.port, "GET /metrics ") or "", re.M)
        return float(found[1]) if found else 0

    def age(self):
        return time.time() - self.metric("newest_point_timestamp_seconds")

    def catch_up(self):
        now = time.time()
        self.cluster.wait_until(lambda: self.metric("newest_point_timestamp_seconds") > now)

    def sum_of(self, column, table):
        self.catch_up()
        return json.loads(output(self.cluster.programs / "troupe", "sql", "--json", "--from", self.place,
                                 f"select sum({column}) n from {table}", check=True))["n"]

    @contextlib.contextmanager
    def ages(self):
        """Gives a list, which gets the age of the newest point ten times a second."""
        seen, done = [], threading.Event()

        def look():
            while not done.wait(0.1):
                seen.append(self.age())

        thread = threading.Thread(target=look)
        thread.start()
        try:
            yield seen
        finally:
            done.set()
            thread.join()


class Bench:
    def __init__(self, options):
        self.options, self.misses, self.clusters = options, [], 0

    def cluster(self, system=Troupe):
        self.clusters += 1
        return system(self.options.folder / str(self.clusters), self.options.programs)

    def report(self, name, value, unit="", at_most=None):
        missed = at_most is not None and value > at_most
        goal = "" if at_most is None else f"   goal: at most {at_most:g}" + "   MISSED" * missed
        print(f"  {name:58} {value:12,.2f} {unit}{goal}", flush=True)
        self.misses += [name] * missed

    def report_cuts(self, archiver):
        holds = archiver.metric("archive_holds_total")
        self.report("mean hold", 1e3 * archiver.metric("archive_held_seconds_total") / holds, "ms")

    def cost(self, name, work, shape, fill, system=Troupe):
        """Notes last ten minutes, so the cluster without an archiver is a second one. They take turns."""
        print(name, flush=True)
        with self.cluster(system) as plain, self.cluster(system) as archived, contextlib.ExitStack() as stack:
            for cluster in plain, archived:
                fill(cluster, shape)
                seconds_until_quiet(cluster)
            archiver = Archiver(archived)
            runs = [stack.enter_context(started([client_load(one, shape, work)]))[1] for one in (plain, archived)]
            with archiver.ages() as ages:
                rounds = [[run(ROUND_SECONDS) for run in runs] for _ in range(ROUNDS + 1)][1:]
            rates = [[one.calls / one.seconds for one in both] for both in rounds]
            self.report("writes without an archiver", statistics.median(both[0] for both in rates), "/s")
            self.report("fall of the throughput", statistics.median(100 - 100 * b / a for a, b in rates), "%", 10)
            self.report("rise of p99", statistics.median(1e3 * (b.p99 - a.p99) for a, b in rounds), "ms", 2)
            self.report("highest age of the newest point", max(ages), "s")
            self.report_cuts(archiver)

    def hot(self):
        self.cost("2,000 counters", "Counter.add", Shape(self.options.callers), data.counters.fill)

    def cold(self):
        self.cost("200,000 profiles, mostly on disk", "Profile.login", Shape(self.options.callers, 200_000),
                  data.profiles.fill)

    def map(self):
        self.cost("a DiskMap with 200,000 entries", "Archive.change", Shape(self.options.callers, 1, 200_000, 200_000),
                  data.actors("Archive").fill)

    def idle(self):
        print("4,096 shards without calls", flush=True)
        with self.cluster(ManyShards) as cluster:
            def cores(processes):
                before = machine.seconds_of(processes)
                time.sleep(10)
                return (machine.seconds_of(processes) - before) * 10

            seconds_until_quiet(cluster)
            self.report("three nodes without an archiver", cores(cluster.nodes), "% of a core")
            archiver = Archiver(cluster)
            seconds_until_quiet(cluster)
            self.report("three nodes and their archiver", cores(cluster.nodes + cluster.helpers), "% of a core")
            self.report_cuts(archiver)

    def faults(self):
        print("200,000 profiles through three kills and a rolling update", flush=True)
        shape = Shape(self.options.callers, 200_000)
        with self.cluster() as cluster:
            data.profiles.fill(cluster, shape)
            archiver = Archiver(cluster)
            before, scans = archiver.sum_of("logins", "Profile"), archiver.metric("archive_scans_total")
            rounds, done = [], threading.Event()
            with started([client_load(cluster, shape, "Profile.login")]) as (_, run), archiver.ages() as ages:
                def call():
                    while not done.is_set():
                        rounds.append(run(1))

                caller = threading.Thread(target=call)
                caller.start()
                try:
                    for end in "kill", "terminate":
                        for number in range(len(IPS)):
                            time.sleep(8)
                            getattr(cluster.nodes[0], end)()
                            cluster.nodes.pop(0).wait()
                            time.sleep(2 * (end == "kill"))
                            cluster.start_node(number)
                            cluster.wait_until(cluster.is_healthy)
                finally:
                    done.set()
                    caller.join()
            calls = sum(one.calls for one in rounds)
            self.report("writes", calls / sum(one.seconds for one in rounds), "/s")
            self.report(f"share of the time with no point of the last {OLD_SECONDS} s",
                        100 * statistics.mean(age >= OLD_SECONDS for age in ages), "%", 1)
            self.report("highest age of the newest point", max(ages), "s")
            self.report("shards that were scanned", archiver.metric("archive_scans_total") - scans)
            self.report_cuts(archiver)
            self.report("writes that the archive miscounts", abs(archiver.sum_of("logins", "Profile") - before - calls),
                        at_most=0)

    def million(self):
        shape = Shape(256, self.options.actors)
        print(f"{shape.keys:,} profiles", flush=True)
        kept = self.options.folder / "kept"
        with self.cluster() as cluster:
            data.profiles.fill(cluster, shape)
            seconds_until_quiet(cluster)
            with self.timed("troupe sql on the cluster"):
                output(*cluster.command("sql", "select sum(cents) from Profile"), check=True)
            with self.timed("the first point"):
                archiver = Archiver(cluster)
            self.report("its size", sum(file.stat().st_size for file in archiver.place.rglob("*.base")) / 1e6, "MB")
            with self.timed("troupe sql on the archive"):
                archiver.sum_of("cents", "Profile")
            shutil.copytree(archiver.place, kept, ignore=shutil.ignore_patterns("unfinished-*"))
        with self.cluster() as new:
            with self.timed("troupe restore, until the actors answer", 60):
                output(*new.command("restore", kept, "--release-as-service"), check=True)
                on_each_key(new, Shape(keys=1000), "Profile.login")
            with started([client_load(new, Shape(1, 1), "Profile.count", "--each-key")]) as (_, run):
                self.report("actors that the restore lacks", abs(shape.keys - run(0).values), at_most=0)

    @contextlib.contextmanager
    def timed(self, name, at_most=None):
        began = time.monotonic()
        yield
        self.report(name, time.monotonic() - began, "s", at_most)


def main():
    parts = ["hot", "cold", "map", "idle", "faults", "million"]
    parser = argparse.ArgumentParser("./dev bench archive", description=__doc__)
    parser.add_argument("--only", nargs="+", choices=parts, default=parts, help="measures only these parts")
    parser.add_argument("--callers", type=int, default=64, help="how many calls are open at a time")
    parser.add_argument("--actors", type=int, default=1_000_000, help="for the part `million`")
    parser.add_argument("--programs", type=Path, default=page.ROOT / "build/release/bin", help="has troupe's programs")
    parser.add_argument("--folder", type=Path, default=Path("/var/tmp"), help="must be on a disk, with 10 GB of room")
    options = parser.parse_args()
    options.folder = Path(tempfile.mkdtemp(prefix="troupe-bench-", dir=options.folder))
    bench = Bench(options)
    print(machine.description())
    for part in options.only:
        getattr(bench, part)()
    if bench.misses:
        sys.exit(f"Missed: {'; '.join(bench.misses)}. The logs are in {options.folder}.")
    shutil.rmtree(options.folder)


if __name__ == "__main__":
    main()
