"""bank.py open|run|check NODES TICKS [POINT]: a load for troupe-bank whose past can be checked.

`open` fills the accounts. `run` transfers money between them until it is killed. It also counts in
Account/clock, and notes in the file TICKS when each of these calls began and ended. `check` fails
unless a restored cluster has all the money, and the count that the time POINT must have.
"""
import datetime
import http.client
import json
import os
import random
import sys
import threading
import time
import uuid

ACCOUNTS = 50
OPENING = 1_000_000
CLOCK_ERROR = 0.1  # Seconds by which the cluster's time may differ from this machine's.


class Caller:
    def __init__(self, nodes: list[str]) -> None:
        self.nodes = nodes
        self.link = http.client.HTTPConnection(random.choice(nodes), timeout=10)

    def call(self, account: object, method: str, params: dict[str, object]) -> int:
        """Returns the balance. Tries again through kills, and yet has its effect once."""
        headers = {"Content-Type": "application/json", "Idempotency-Key": str(uuid.uuid4())}
        if method == "balance":
            del headers["Idempotency-Key"]
        late = time.monotonic() + 120
        while time.monotonic() < late:
            try:
                self.link.request("POST", f"/actors/Account/{account}/{method}", json.dumps(params), headers)
                response = self.link.getresponse()
                answer = response.read()
                if response.status == 200:
                    return int(json.loads(answer)["balance"])
            except (OSError, http.client.HTTPException) as error:
                answer = str(error).encode()
                self.link.close()
                self.link = http.client.HTTPConnection(random.choice(self.nodes), timeout=10)
            time.sleep(0.05)
        print(f"{method} of Account/{account} has failed: {answer!r}", flush=True)
        os._exit(1)


def transfer(caller: Caller) -> None:
    while True:
        source, target = random.sample(range(ACCOUNTS), 2)
        caller.call(source, "transfer", {"to": f"Account/{target}", "amount": random.randint(1, 9)})


def count(caller: Caller, path: str) -> None:
    with open(path, "w", buffering=1) as ticks:
        while True:
            ticks.write(f"began {time.time()}\n")
            caller.call("clock", "deposit", {"amount": 1})
            ticks.write(f"ended {time.time()}\n")
            time.sleep(0.02)


def check(caller: Caller, path: str, point: str) -> None:
    at = datetime.datetime.fromisoformat(point.replace("Z", "+00:00")).timestamp()
    with open(path) as lines:
        ticks = [(kind, float(when)) for kind, when in map(str.split, lines)]
    least = sum(kind == "ended" and when < at - CLOCK_ERROR for kind, when in ticks)
    most = sum(kind == "began" and when < at + CLOCK_ERROR for kind, when in ticks)
    counted = caller.call("clock", "balance", {})
    assert least <= counted <= most, f"at {point}, the count is {counted}, and not {least} to {most}"

    def surplus() -> int:
        return sum(caller.call(account, "balance", {}) for account in range(ACCOUNTS)) - ACCOUNTS * OPENING

    late = time.monotonic() + 60
    while surplus() < 0 and time.monotonic() < late:  # The deposits that were under way arrive now.
        time.sleep(0.05)
    assert surplus() == 0, f"at {point}, the sum is wrong by {surplus()}"


def main(mode: str, addresses: str, ticks: str, point: str = "") -> None:
    nodes = addresses.split(",")
    caller = Caller(nodes)
    if mode == "open":
        for account in range(ACCOUNTS):
            caller.call(account, "deposit", {"amount": OPENING})
    elif mode == "run":
        for _ in range(6):
            threading.Thread(target=transfer, args=[Caller(nodes)], daemon=True).start()
        count(caller, ticks)
    else:
        check(caller, ticks, point)


if __name__ == "__main__":
    main(*sys.argv[1:])
