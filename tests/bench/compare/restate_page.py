"""Makes the tables and plots of `./dev bench restate`. Run by itself, it rewrites the documents from restate.json."""

import statistics
from pathlib import Path

import page
import plots
from page import duration, number, paragraph, table

RESULTS = Path(__file__).resolve().with_name("restate.json")

# For each label, the system in restate.json.
CONTENDERS = {"troupe, HTTP": "troupe", "etcd": "etcd", "Restate, tuned": "restate-tuned", "Restate": "restate"}
LIMITS = {"round_trip": "TCP round trip", "overwrite": "overwrite and flush", "append": "append and flush"}
COLUMNS = ["callers", "per second", "slowest and fastest round", "median latency", "p99", "processor time"]


def colour_of(label):
    return plots.OURS if label.startswith("troupe") else plots.THEIRS


class Page:
    def __init__(self, results):
        self.results = results

    def row(self, label, kind, callers):
        """Returns None if the contender has no such row."""
        return self.results[CONTENDERS[label]]["rows"].get(f"{kind}/{callers}")

    def rows(self, kind, callers):
        return [(label, row) for label in CONTENDERS if (row := self.row(label, kind, callers))]

    def kill_of(self, label):
        return self.results[CONTENDERS[label]]["kill"]

    def all_kills(self):
        return [(label, self.kill_of(label)) for label in CONTENDERS]

    def table_of(self, title, kind, callers, on_disk=True):
        return table([title, *COLUMNS] + ["to disk"] * on_disk, [
            [label, count, number(row["rate"]), f"{number(min(row['rates']))} to {number(max(row['rates']))}",
             duration(row["p50_ms"]), duration(row["p99_ms"]), f"{number(row['processor_us'], 2)} µs"]
            + [f"{number(row['bytes'] / 1e3, 2)} kB"] * on_disk
            for count in callers for label, row in self.rows(kind, count)])

    # ---- The parts of the page

    def longest(self):
        return paragraph(
            "Here, 64 callers write by HTTP with idempotency keys, and one of three nodes is killed at the red line. "
            f"troupe's longest call took {duration(self.kill_of('troupe, HTTP')['longest_ms'])}, and no write was lost "
            "or doubled.")  # Otherwise restate.py would have failed.

    def method(self):
        settings, version = self.results["troupe"]["settings"], lambda system: self.results[system]["version"]
        foreign_cores = max(statistics.median(row["foreign_cores"] for row in self.results[system]["rows"].values())
                            for system in CONTENDERS.values())
        return paragraph(
            page.DISTURBED * (foreign_cores > page.DISTURBED_CORES)
            + f"The peers are Restate {version('restate')} and etcd {version('etcd')}. "
            f"Each call goes to a random one of {settings['keys']:,} keys. A rate is the median of "
            f"{settings['rounds']} rounds of {settings['seconds']:g} s.")

    def machine(self):
        limits = self.results["machine"]
        return table(["200 bytes, one at a time", "per second", "median latency", "p99"],
                     [[label, number(limits[name]["rate"]), duration(limits[name]["p50_ms"]),
                       duration(limits[name]["p99_ms"])] for name, label in LIMITS.items()])

    def durable(self):
        return self.table_of("durable writes", "write", [64, 1])

    def workflows(self):
        return self.table_of("workflows", "workflow", [64])

    def reads(self):
        return self.table_of("reads", "value", [64], on_disk=False)

    def kills(self):
        return table(["through a kill", "longest call", "answered writes", "lost", "doubled"],
                     [[label, duration(kill["longest_ms"]), f"{kill['writes']:,}", kill["lost"], kill["doubled"]]
                      for label, kill in self.all_kills()])

    # ---- The plots

    def throughput_plot(self):
        def panel(title, kind):
            return title, [(label, colour_of(label), row["rate"], number(row["rate"]))
                           for label, row in self.rows(kind, 64)]

        return plots.bars([panel("Durable writes per second, 64 callers", "write"),
                           panel("Workflows of three effects per second, 64 callers", "workflow")])

    def latency_plot(self):
        rows = [(f"the machine: {label}", plots.LIMIT, self.results["machine"][name]) for name, label in LIMITS.items()]
        rows += [(label, colour_of(label), row) for label, row in self.rows("write", 1)]
        return plots.bars([("Median latency of a durable write, one caller",
                            [(label, colour, row["p50_ms"], duration(row["p50_ms"])) for label, colour, row in rows])])

    def kill_plot(self):
        step = self.kill_of("troupe, HTTP")["bin_seconds"]
        return plots.timelines([(f"{label}: durable writes per second", colour_of(label), kill["first_bin"] * step,
                                 kill["rates"]) for label, kill in self.all_kills()], step)


def main():
    stored = Page(page.load(RESULTS))
    page.rewrite("restate_page.py", stored,
                 {"throughput": stored.throughput_plot(), "latency": stored.latency_plot(), "kill": stored.kill_plot()})


if __name__ == "__main__":
    main()
