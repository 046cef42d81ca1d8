"""Makes the tables and the plot of `./dev bench`. Run by itself, it rewrites the documents from matrix.json."""

import contextlib
import statistics
from pathlib import Path

import page
import plots
import rows
from page import duration, number, paragraph, table

RESULTS = Path(__file__).resolve().with_name("matrix.json")
MEASURES = {"cost": "time", "own": "own time", "rate": "rate"}


def gap_of(row, result):
    """Returns how many times as good as troupe the peer is."""
    return 1 / result["ratios"]["rate"] if row.by == "rate" else result["ratios"][row.by]


def time_of(row, side):
    return f"{number(side['caller_us' if row.by == 'own' else 'processor_us'], 2)} µs"


def in_brief(row, result):
    if row.kind == "lasting":
        return f"{number(result['rate'])}/s"
    return " | ".join(f"{side['label']} {number(side['rate'])}/s {time_of(row, side)}" for side in result["sides"])


class MatrixPage:
    def __init__(self, results):
        self.results = results
        self.measured = [(row, results[row.name]) for row in rows.ALL if row.name in results]
        self.ranked = sorted(((row, result) for row, result in self.measured if row.kind in ("table", "once")),
                             key=lambda pair: -gap_of(*pair))

    def ours(self, name):
        return self.results[name]["sides"][0]

    def warning(self):
        foreign = [result["foreign_cores"] for _, result in self.measured]
        return page.DISTURBED * (statistics.median(foreign or [0]) > page.DISTURBED_CORES)

    def verdicts(self):
        """Yields row, goal, figure and whether the goal is met, for each goal that has been measured."""
        for row, result in self.measured:
            for goal in row.goals:
                with contextlib.suppress(KeyError):
                    figure = goal.figure(result, self.results)
                    yield row, goal, figure, figure <= goal.bound if goal.relation == "≤" else figure >= goal.bound

    def report(self):
        """Returns the results for a terminal."""
        gaps = [f"{number(gap_of(row, result), 2):>6} {MEASURES[row.by]:<9}{row.name:<56}{in_brief(row, result)}"
                for row, result in self.ranked]
        goals = [f"{'met' if met else 'MISSED':>6} {row.name}: {goal.words} {goal.relation} {goal.bound:,}, "
                 f"is {number(figure)}" for row, goal, figure, met in self.verdicts()]
        return "\n".join([self.warning().strip("* "), "   gap by", *gaps, "", *goals])

    def table_of(self, ranked):
        def cells(row, result):
            ours, theirs = result["sides"]
            latencies = "" if row.kind == "once" else f"{duration(ours['p50_ms'])}; {duration(theirs['p50_ms'])}"
            return [row.name, "" if row.kind == "once" else f"{row.shape.callers:,}", theirs["label"],
                    f"**{number(gap_of(row, result), 2)}** in {MEASURES[row.by]}",
                    f"{number(ours['rate'])}; {number(theirs['rate'])}",
                    f"{time_of(row, ours)}; {time_of(row, theirs)}", latencies]

        return table(["row", "callers", "peer", "gap", "per second", "processor time", "median latency"],
                     [cells(*pair) for pair in ranked])

    # ---- The parts of the documents

    def headline(self):
        durable, memory = self.ours("write on disk, C++, 64 callers"), self.ours("write in memory, C++, 256 callers")
        alone = self.ours("write on disk, C++, 1 caller")
        return paragraph(
            f"{self.warning()}With the C++ client, three nodes do about {number(durable['rate'], 2)} writes per second "
            f"for 64 callers, each flushed to three disks. A single such write takes {duration(alone['p50_ms'])}. "
            f"With 256 callers and replication only in memory, they do {number(memory['rate'], 2)}.")

    def method(self):
        def all_of(name):
            return " or ".join(sorted({result[name] for _, result in self.measured if name in result}))

        versions = {name: version for _, result in self.measured for name, version in result["versions"].items()}
        missing = [row.name for row in rows.ALL if row.name not in self.results]
        return paragraph(
            f"{self.warning()}The machine has {all_of('machine')}. Each side of a row has run {all_of('rounds')}. "
            f"The peers are {', '.join(f'{name} {version}' for name, version in sorted(versions.items()))}."
            + f" These rows have not been measured: {'; '.join(missing)}." * bool(missing))

    def lost(self):
        lost = [pair for pair in self.ranked if gap_of(*pair) > 1]
        return f"troupe loses {len(lost)} of {len(self.ranked)} rows:\n\n{self.table_of(lost)}"

    def won(self):
        return self.table_of([pair for pair in self.ranked if gap_of(*pair) <= 1])

    def goals(self):
        return table(["row", "figure", "goal", "measured", "met"], [
            [row.name, goal.words, f"{goal.relation} {goal.bound:,}", number(figure), "yes" if met else "**no**"]
            for row, goal, figure, met in self.verdicts()])

    def lasting(self):
        if not (result := self.results.get(rows.LASTING.name)):
            return "This row has not been measured."
        rates, mebibytes, period = result["rates"], result["mebibytes"], f"{result['minutes'] * 2:g} s"
        return table([f"{result['minutes'] * 60:g} s of writes", f"first {period}", f"last {period}", "worst"], [
            ["per second", *map(number, (rates[0], rates[-1], min(rates)))],
            ["resident size of the largest node",
             *(f"{number(size)} MiB" for size in (mebibytes[0], mebibytes[-1], max(mebibytes)))]])

    def costs(self):
        calls = {"a read": "read, C++", "a write in memory": "write in memory, C++, 64 callers",
                 "a durable write": "write on disk, C++, 64 callers", "a durable write by HTTP": "write on disk, HTTP",
                 "a workflow with three [effects](../guarantee.md)": "workflow of 3 effects"}
        return table(["one call", "processor time, summed over three nodes and the caller"],
                     [[call, f"{number(self.ours(name)['processor_us'], 2)} µs"] for call, name in calls.items()])

    def curves(self):
        """Returns, for each side, its points as (callers, rate, median latency in ms)."""
        curves = {}
        for row, result in self.measured:
            for side in result["sides"] if row.kind == "curve" else ():
                curves.setdefault(side["label"], []).append((row.shape.callers, side["rate"], side["p50_ms"]))
        return curves

    def peaks(self):
        peaks = {label: max(points, key=lambda point: point[1]) for label, points in self.curves().items()}
        return table(["highest rate", "callers", "per second", "median latency"], [
            [label, f"{callers:,}", number(rate), duration(p50)] for label, (callers, rate, p50) in peaks.items()])


def main():
    stored = MatrixPage(page.load(RESULTS))
    plot = plots.curves("Durable writes: each point is labelled with its number of callers", "writes per second",
                        "median latency in ms", stored.curves())
    page.rewrite("matrix_page.py", stored, {"rate-and-latency": plot})


if __name__ == "__main__":
    main()
