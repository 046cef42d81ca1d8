"""Times each feature of troupe through each interface, beside a peer, and lists the worst gap first.

`./dev bench` runs this script in a network namespace. With the defaults, it takes about twelve minutes, in which the
machine should do nothing else. It exits with 1 if a row has failed, has miscounted its work, or has missed a goal.
`./dev help` lists the other benchmarks.
"""

import argparse
import contextlib
import itertools
import re
import resource
import shutil
import statistics
import sys
import tempfile
import time
from pathlib import Path

import machine
import matrix_page
import page
import rows

LASTING_ROUNDS = 30
FIGURES = {"cost": "processor_us", "own": "caller_us", "rate": "rate"}  # Of which each ratio is taken.


class Lab(contextlib.ExitStack):
    """Starts each system when it is first needed, and ends them all on exit."""

    numbers = itertools.count()

    def __init__(self, options):
        super().__init__()
        self.options, self.clusters = options, {}

    def new_cluster(self, system):
        return system(self.options.folder / f"{next(self.numbers)}-{system.__name__}", self.options.programs)

    def cluster(self, system):
        if system not in self.clusters:
            self.clusters[system] = self.enter_context(self.new_cluster(system))
        return self.clusters[system]


def measure_round(contender, seconds):
    def clocks():
        return (machine.seconds_of(contender.callers) + machine.ended_seconds(),
                sum(machine.seconds_of(cluster.nodes) for cluster in contender.clusters),
                machine.busy_seconds(), time.monotonic())

    before = clocks()
    done = contender.run(seconds)
    callers, servers, busy, elapsed = (later - earlier for earlier, later in zip(before, clocks()))
    return {"rate": done.calls / done.seconds, "seconds": done.seconds, "p50_ms": done.p50 * 1e3,
            "p99_ms": done.p99 * 1e3, "processor_us": (callers + servers) / done.calls * 1e6,
            "caller_us": callers / done.calls * 1e6, "foreign_cores": (busy - callers - servers) / elapsed}


def medians(figures):
    return {name: statistics.median(one[name] for one in figures) for name in figures[0]}


def measure_in_turns(row, contenders, options):
    """The sides take turns, because the speed of a shared machine changes from second to second."""
    rounds = [[measure_round(contender, options.seconds) for contender in contenders]
              for _ in range(1 if row.kind == "once" else options.rounds)]
    sides = [{"label": side.label, **medians(figures)} for side, figures in zip(row.sides, zip(*rounds))]
    ratios = medians([{ratio: ours[name] / theirs[name] for ratio, name in FIGURES.items()}
                      for ours, theirs, *_ in rounds])
    result = {"sides": sides, "ratios": ratios, "seconds": sides[0]["seconds"], **contenders[0].facts,
              "foreign_cores": statistics.median(side["foreign_cores"] for side in sides)}
    if row.kind != "once":
        result["rounds"] = f"{options.rounds} round{'s' * (options.rounds > 1)} of {options.seconds:g} s"
    return result


def measure_lasting(contender, options):
    rounds, mebibytes = [], []
    for _ in range(LASTING_ROUNDS):
        rounds.append(measure_round(contender, options.minutes * 60 / LASTING_ROUNDS))
        mebibytes.append(max(map(machine.resident_mebibytes, contender.clusters[0].nodes)))
        print(f"  {rounds[-1]['rate']:9,.0f}/s {mebibytes[-1]:5.0f} MiB")
    rates = [figures["rate"] for figures in rounds]
    return {**medians(rounds), "minutes": options.minutes, "rate": statistics.mean(rates), "rates": rates,
            "mebibytes": mebibytes}


def measure(row, lab):
    with contextlib.ExitStack() as stack:
        contenders = [stack.enter_context(side.open(lab, row.shape)) for side in row.sides]
        result = (measure_lasting(*contenders, lab.options) if row.kind == "lasting"
                  else measure_in_turns(row, contenders, lab.options))
        versions = {cluster.label.split(" with ")[0]: version for contender in contenders
                    for cluster in contender.clusters if (version := cluster.version())}
    return {**result, "versions": versions, "machine": machine.description()}


def measure_group(group, options, results):
    """Returns the names of the rows that have failed. After a failure, the clusters start again."""
    with Lab(options) as lab:
        for number, row in enumerate(group):
            began = time.monotonic()
            try:
                results[row.name] = measure(row, lab)
            except (RuntimeError, OSError) as error:
                print(f"{row.name}: FAILED: {error}")
                lab.close()
                return [row.name, *measure_group(group[number + 1:], options, results)]
            print(f"{row.name}: {matrix_page.in_brief(row, results[row.name])} ({time.monotonic() - began:.0f} s)")
            if options.rewrite:
                page.store(matrix_page.RESULTS, row.name, results[row.name])
    return []


def read_options():
    parser = argparse.ArgumentParser("./dev bench", description=__doc__,
                                     formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--only", type=re.compile, default="", metavar="REGEX",
                        help="measures only the rows with a match in their name")
    parser.add_argument("--list", action="store_true", help="only prints the names of the rows")
    parser.add_argument("--lasting", action="store_true",
                        help="measures only the long row, in which Python and JavaScript write to nodes of 512 MiB")
    parser.add_argument("--minutes", type=float, default=15, help="length of the long row")
    parser.add_argument("--seconds", type=float, default=0.3, help="length of a round")
    parser.add_argument("--rounds", type=int, default=3, help="rounds of each side of a row")
    parser.add_argument("--rewrite", action="store_true",
                        help="stores the figures in matrix.json beside this script, and updates the documents that "
                        "show them; a row that fails or is not measured keeps its old figures")
    parser.add_argument("--programs", type=Path, default=page.ROOT / "build/release/bin", help="has troupe's programs")
    parser.add_argument("--folder", type=Path, default=Path("/var/tmp"),
                        help="gets a folder for the logs and the nodes' data; must be on a disk, with 10 GB of room")
    return parser.parse_args()


def main():
    options = read_options()
    sys.stdout.reconfigure(line_buffering=True)
    groups = [[row for row in group if options.only.search(row.name)] for group in rows.GROUPS]
    if options.lasting:
        groups = [[rows.LASTING]]
    if options.list:
        return print("\n".join(row.name for group in groups for row in group))
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    options.folder = Path(tempfile.mkdtemp(prefix="troupe-bench-", dir=options.folder))
    options.folder.chmod(0o711)  # PostgreSQL may run as another user.
    results = {}
    failed = [name for group in groups for name in measure_group(group, options, results)]
    measured = matrix_page.MatrixPage(results)
    print("", measured.report(), sep="\n")
    if options.rewrite:
        matrix_page.main()
    if failed:
        sys.exit(f"These rows have failed: {'; '.join(failed)}. The logs are in {options.folder}.")
    shutil.rmtree(options.folder)
    if not results:
        sys.exit("No row has a match in its name. --list prints the names.")
    sys.exit(0 if all(met for *_, met in measured.verdicts()) else "Some goals were missed.")


if __name__ == "__main__":
    main()
