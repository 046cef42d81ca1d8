"""Reads processor time and memory from the kernel. Times are in seconds."""

import contextlib
import ctypes
import os
import re
import resource
import time
from pathlib import Path

TICKS = os.sysconf("SC_CLK_TCK")
LIBC = ctypes.CDLL(None)


def process_seconds(pid):
    """Returns the processor time of a process with all its threads and descendants, living or not."""
    clock, seconds = ctypes.c_int(), 0
    with contextlib.suppress(OSError):  # A child may end meanwhile. Its parent then has its time.
        # /proc counts in ticks of 10 ms, which is too coarse for a short round of many processes.
        if LIBC.clock_getcpuclockid(pid, ctypes.byref(clock)) == 0:
            seconds += time.clock_gettime(clock.value)
        seconds += sum(map(int, Path(f"/proc/{pid}/stat").read_text().rsplit(")")[-1].split()[13:15])) / TICKS
        seconds += sum(map(process_seconds, map(int, Path(f"/proc/{pid}/task/{pid}/children").read_text().split())))
    return seconds


def seconds_of(processes):
    return sum(process_seconds(process.pid) for process in processes)


def ended_seconds():
    """Returns the processor time of the children of this script that have ended."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def busy_seconds():
    """Returns the processor time of the whole machine, less that of this script."""
    user, nice, system, _, _, interrupts, soft_interrupts, stolen = map(
        int, Path("/proc/stat").read_text().split()[1:9])
    return (user + nice + system + interrupts + soft_interrupts + stolen) / TICKS - time.process_time()


def resident_mebibytes(process):
    return int(re.search(r"VmRSS:\s*(\d+)", Path(f"/proc/{process.pid}/status").read_text())[1]) / 1024


def description():
    model = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    return f"{len(os.sched_getaffinity(0))} cores" + (f" of {model[1]}" if model else "")
