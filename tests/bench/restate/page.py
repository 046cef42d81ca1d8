"""Makes the tables and plots of docs/performance.md from results.json.

A part of the page that begins with the line `<!-- page.py: NAME -->` and ends with `<!-- end -->` is replaced by what
the function NAME of the class Page returns.
"""

import json
import re
import statistics
import textwrap
from pathlib import Path

import plots

RESULTS = Path(__file__).resolve().with_name("results.json")
DOCS = RESULTS.parents[3] / "docs"

# For each label, the system in results.json, and what its kinds of calls begin with.
CONTENDERS = {
    "troupe, C++ client": ("troupe", "client-"),
    "troupe, HTTP": ("troupe", ""),
    "Redis with fsync": ("redis-fsync", ""),
    "etcd": ("etcd", ""),
    "Restate, tuned": ("restate-tuned", ""),
    "Restate": ("restate", ""),
    "troupe in memory, C++ client": ("troupe-memory", "client-"),
    "Redis without fsync": ("redis-memory", ""),
}
DURABLE, IN_MEMORY = list(CONTENDERS)[:6], list(CONTENDERS)[6:]
KILLED = ["troupe, HTTP", "etcd", "Restate, tuned", "Restate"]
LIMITS = {"round_trip": "TCP round trip", "overwrite": "overwrite and flush", "append": "append and flush"}
DISTURBED_CORES = 0.5  # The page warns if other programs have used more while a system was measured.
COLUMNS = ["callers", "per second", "slowest and fastest round", "median latency", "p99", "processor time"]


def number(value, digits=3):
    """Rounds to so many significant digits, and writes no exponent."""
    rounded = float(f"{value:.{digits}g}")
    return f"{rounded:,.0f}" if rounded >= 10 else f"{rounded:#.{digits}g}"


def duration(milliseconds):
    return f"{number(milliseconds / 1e3, 2)} s" if milliseconds >= 1e3 else f"{number(milliseconds, 2)} ms"


def table(head, rows):
    lines = ["| " + " | ".join(map(str, row)) + " |" for row in [head, *rows]]
    return "\n".join([lines[0], "|---" * len(head) + "|", *lines[1:]])


def paragraph(words):
    return textwrap.fill(words, 120, break_on_hyphens=False)


def colour_of(label):
    return plots.OURS if label.startswith("troupe") else plots.THEIRS


class Page:
    def __init__(self, results):
        self.results = results

    def row(self, label, kind, callers):
        """Returns None if the contender has no such row."""
        system, prefix = CONTENDERS[label]
        return self.results[system]["rows"].get(f"{prefix}{kind}/{callers}")

    def rows(self, labels, kind, callers):
        return [(label, row) for label in labels if (row := self.row(label, kind, callers))]

    def kill_of(self, label):
        return self.results[CONTENDERS[label][0]]["kill"]

    def table_of(self, title, labels, kind, callers, on_disk=True):
        return table([title, *COLUMNS] + ["to disk"] * on_disk, [
            [label, count, number(row["rate"]), f"{number(min(row['rates']))} to {number(max(row['rates']))}",
             duration(row["p50_ms"]), duration(row["p99_ms"]), f"{number(row['processor_us'], 2)} µs"]
            + [f"{number(row['bytes'] / 1e3, 2)} kB"] * on_disk
            for count in callers for label, row in self.rows(labels, kind, count)])

    # ---- The parts of the page

    def summary(self):
        durable, alone = (self.row("troupe, C++ client", "write", callers) for callers in (64, 1))
        in_memory = self.row("troupe in memory, C++ client", "write", 256)
        foreign_cores = max(statistics.median(row["foreign_cores"] for row in self.results[system]["rows"].values())
                            for system, _ in CONTENDERS.values())
        return paragraph(
            "**Other programs disturbed these measurements, so they are not valid.** " * (foreign_cores > DISTURBED_CORES)
            + f"Three nodes of troupe do about {number(durable['rate'], 2)} durable writes per second for 64 callers, or "
            f"{number(in_memory['rate'], 2)} replicated writes in memory for 256. A single durable write takes "
            f"{duration(alone['p50_ms'])}. When a node was killed under load, the longest write took "
            f"{duration(self.kill_of('troupe, HTTP')['longest_ms'])}.")

    def ratios(self):
        def line(title, kind, callers, ours, *peers):
            rate = self.row(ours, kind, callers)["rate"]
            return [title, callers, ours, "; ".join(f"{peer}: **{number(rate / row['rate'], 2)}**"
                                                    for peer, row in self.rows(peers, kind, callers))]

        restates = "Restate", "Restate, tuned"
        return table(["work", "callers", "throughput of", "over that of"], [
            line("durable writes", "write", 64, "troupe, HTTP", *restates, "etcd"),
            line("durable writes", "write", 64, "troupe, C++ client", "Redis with fsync"),
            line("writes in memory", "write", 64, *IN_MEMORY),
            line("workflows of three effects", "workflow", 64, "troupe, HTTP", *restates)])

    def method(self):
        settings, version = self.results["troupe"]["settings"], lambda system: self.results[system]["version"]
        return paragraph(
            f"The peers are Restate {version('restate')}, etcd {version('etcd')} and Redis {version('redis-fsync')}. "
            f"Each call goes to a random one of {settings['keys']:,} keys. A rate is the median of "
            f"{settings['rounds']} rounds of {settings['seconds']:g} s.")

    def machine(self):
        limits = self.results["machine"]
        return table(["200 bytes, one at a time", "per second", "median latency", "p99"],
                     [[label, number(limits[name]["rate"]), duration(limits[name]["p50_ms"]),
                       duration(limits[name]["p99_ms"])] for name, label in LIMITS.items()])

    def durable(self):
        return self.table_of("durable writes", DURABLE, "write", [64, 1])

    def in_memory(self):
        return self.table_of("writes in memory", IN_MEMORY, "write", [256, 64, 1], on_disk=False)

    def workflows(self):
        return self.table_of("workflows", DURABLE, "workflow", [64])

    def reads(self):
        return self.table_of("reads", DURABLE, "value", [64], on_disk=False)

    def kills(self):
        return table(["through a kill", "longest call", "answered writes", "lost", "doubled"],
                     [[label, duration(kill["longest_ms"]), f"{kill['writes']:,}", kill["lost"], kill["doubled"]]
                      for label, kill in zip(KILLED, map(self.kill_of, KILLED))])

    # ---- The plots

    def throughput_plot(self):
        def panel(title, labels, kind):
            return title, [(label, colour_of(label), row["rate"], number(row["rate"]))
                           for label, row in self.rows(labels, kind, 64)]

        return plots.bars([panel("Durable writes per second, 64 callers", DURABLE, "write"),
                           panel("Replicated writes in memory per second, 64 callers", IN_MEMORY, "write"),
                           panel("Workflows of three effects per second, 64 callers", DURABLE, "workflow")])

    def latency_plot(self):
        def panel(title, limits, labels):
            rows = [(f"the machine: {LIMITS[name]}", plots.LIMIT, self.results["machine"][name]) for name in limits]
            rows += [(label, colour_of(label), row) for label, row in self.rows(labels, "write", 1)]
            return title, [(label, colour, row["p50_ms"], duration(row["p50_ms"])) for label, colour, row in rows]

        return plots.bars([panel("Median latency of a durable write, one caller", ["overwrite", "append"], DURABLE),
                           panel("Median latency of a write in memory, one caller", ["round_trip"], IN_MEMORY)])

    def kill_plot(self):
        step = self.kill_of(KILLED[0])["bin_seconds"]
        return plots.timelines([(f"{label}: durable writes per second", colour_of(label), kill["first_bin"] * step,
                                 kill["rates"]) for label, kill in zip(KILLED, map(self.kill_of, KILLED))], step)


def main():
    page, file = Page(json.loads(RESULTS.read_text())), DOCS / "performance.md"
    file.write_text(re.sub(r"(<!-- page\.py: (\w+) -->\n).*?(<!-- end -->)",
                           lambda part: f"{part[1]}\n{getattr(page, part[2])()}\n\n{part[3]}",
                           file.read_text("utf-8"), flags=re.S), "utf-8")
    (DOCS / "pictures").mkdir(exist_ok=True)
    for name, plot in ("throughput", page.throughput_plot), ("latency", page.latency_plot), ("kill", page.kill_plot):
        (DOCS / "pictures" / f"{name}.svg").write_text(plot(), "utf-8")
    print(f"{file} and its plots now show the figures of {RESULTS}")


if __name__ == "__main__":
    main()
