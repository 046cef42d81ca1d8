"""ledger.py URL CERTS: calls actors of the sample hello all the time, and keeps its own count for each.

An answer that differs from this count shows a call that was lost or has run twice. Such an answer, or
an error, ends the program. For each line of its input, the program waits until each actor has answered
a new call, and then prints a line.
"""

import os
import sys
import threading
import time

from troupe_client import Client

CALLERS = 4
ACTORS = 48  # Enough that each of five nodes has some.
TIMEOUT_SECONDS = 240  # A call waits for the cluster even when all pods are gone.

client = Client(sys.argv[1], certs=sys.argv[2], timeout=TIMEOUT_SECONDS)
counts = [0] * ACTORS
waits = []


def call(keys):
    while True:
        for key in keys:
            start = time.monotonic()
            times = client.actor("Greeter", str(key)).greet(name="ledger").times
            if times != counts[key] + 1:
                raise AssertionError(f"Greeter/{key} has counted {times} calls of {counts[key] + 1}")
            waits.append(time.monotonic() - start)
            counts[key] = times
            time.sleep(0.05)


def fail(failure):
    print(f"ledger: {failure.exc_value!r}", file=sys.stderr, flush=True)
    os._exit(1)


threading.excepthook = fail
for first in range(CALLERS):
    threading.Thread(target=call, args=[range(first, ACTORS, CALLERS)], daemon=True).start()
for _ in sys.stdin:
    wanted = [count + 2 for count in counts]  # One call may be under way already.
    while any(count < least for count, least in zip(counts, wanted)):
        time.sleep(0.1)
    done, waits = waits, []
    print(f"{len(done)} calls, each counted once; the longest took {max(done):.1f} s", flush=True)
