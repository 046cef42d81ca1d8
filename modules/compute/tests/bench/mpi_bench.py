#!/usr/bin/env python3
"""Measures `troupe run` with two ranks of MPICH and of Open MPI, beside their own mpiexec.

Prints medians, with the least and the greatest value in brackets.
"""

import argparse
import os
import signal
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

SOURCE = str(Path(__file__).with_name("mpi_loops.cc"))
OPEN_MPI = {"OMPI_ALLOW_RUN_AS_ROOT": "1", "OMPI_ALLOW_RUN_AS_ROOT_CONFIRM": "1",
            "OMPI_MCA_rmaps_base_oversubscribe": "1"}


def show(name: str, values: list[float], unit: str) -> None:
    print(f"  {name:48} {statistics.median(values):.3f} {unit} [{min(values):.3f}, {max(values):.3f}]", flush=True)


def timed(command: list[str]) -> tuple[float, float]:
    """Returns the seconds of the loop, and those of the start and the end around it."""
    began = time.monotonic()
    lines = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, check=True,
                           env={**os.environ, **OPEN_MPI}).stdout.splitlines()
    whole = time.monotonic() - began
    loop = float(lines[1].split()[1]) - float(lines[0].split()[1])
    return loop, whole - loop


def restart(command: list[str], victim: int) -> float:
    """Kills rank 0 (victim 0) or its node (1). Returns the seconds until all ranks have done a step."""
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.DEVNULL, text=True) as run:
        assert run.stdout is not None
        pid = int(run.stdout.readline().split()[2 + victim])
        time.sleep(1.5)
        killed = time.monotonic()
        os.kill(pid, signal.SIGKILL)
        again = float(run.stdout.readline().split()[1])
        run.send_signal(signal.SIGINT)
        return again - killed


def measure(mpi: str, programs: Path, work: Path, steps: str, rounds: int) -> None:
    plain, saving = str(work / "plain"), str(work / "saving")
    subprocess.run([f"mpicxx.{mpi}", "-O2", SOURCE, "-o", plain], check=True)
    subprocess.run([str(programs / "troupe-mpicxx"), "-O2", SOURCE, "-o", saving], check=True,
                   env={**os.environ, "TROUPE_MPI": mpi})
    troupe = [str(programs / "troupe"), "run", "--quiet", "-n", "2"]
    ways = {"mpiexec": [f"mpiexec.{mpi}", "-n", "2", plain, steps], "troupe run": [*troupe, plain, steps],
            "troupe run, with checkpoints": [*troupe, saving, steps]}
    times = [{way: timed(command) for way, command in ways.items()} for _ in range(rounds)]
    print(mpi)
    show("loop, mpiexec", [one["mpiexec"][0] for one in times], "s")
    for way in list(ways)[1:]:
        show(f"loop, {way}, over mpiexec", [one[way][0] / one["mpiexec"][0] for one in times], "x")
    for way in ways:
        show(f"start and end, {way}", [one[way][1] for one in times], "s")
    for victim, name in enumerate(["rank", "node"]):
        show(f"from the kill of a {name} to the next step",
             [restart([*troupe, saving, "1000000000"], victim) for _ in range(rounds)], "s")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, help="the directory of troupe and troupe-mpicxx")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--steps", default="20000")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as work:
        for mpi in ("mpich", "openmpi"):
            measure(mpi, arguments.programs.resolve(), Path(work), arguments.steps, arguments.rounds)


if __name__ == "__main__":
    main()
