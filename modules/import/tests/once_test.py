#!/usr/bin/env -S python3 -B
"""once_test.py TROUPE BANK

Imports deposits into three durable nodes, through kills, edits of the file and a restore. No balance may be wrong.
"""
import json
import re
import signal
import struct
import subprocess
import sys
import time

from import_cluster import LIMIT, Cluster, run_tests, started, until

TROUPE, BANK = sys.argv[1:]
FLAGS = ["--shards", "8", "--profile", "ci", "--scale", "4", "--trust-refused"]
OPEN, IMPORTED = 1, 2  # RowState


def deposits(cluster: Cluster, name: str, rows: list[tuple[str, object]]) -> list[str]:
    """Writes the file, and returns the command that imports it."""
    cluster.write(name, "key,amount\n" + "".join(f"{key},{amount}\n" for key, amount in rows))
    return ["import", name, "Account", "deposit"]


def balances(cluster: Cluster, prefix: str) -> dict[str, int]:
    rows = map(json.loads, cluster.sql("--json", f"select * from Account where key like '{prefix}%'").splitlines())
    return {row["key"]: row["balance"] for row in rows}


def count(cluster: Cluster, name: str, state: int) -> int:
    record = cluster.folder / f"{name}.Account-deposit.import"
    entries = record.read_bytes()[128:] if record.exists() else b""
    return sum(byte & 7 == state for byte in entries[12::16])


def await_progress(cluster: Cluster, name: str, process: "subprocess.Popen[str]") -> None:
    before = count(cluster, name, IMPORTED)
    until("progress", lambda: count(cluster, name, IMPORTED) > before + 200 or process.poll() is not None)


def kill_with_open_rows(cluster: Cluster, command: list[str]) -> None:
    while True:
        process = cluster.spawn(*command)
        await_progress(cluster, command[1], process)
        process.kill()
        assert process.wait() != 0, "the import has ended too soon"
        if count(cluster, command[1], OPEN) > 0:
            return


def test_kills(cluster: Cluster) -> None:
    rows: list[tuple[str, object]] = [(f"kills{i % 500}", 1 + i % 500) for i in range(20_000)]
    command = [*deposits(cluster, "kills.csv", rows), "--calls", "100"]
    for _ in range(3):
        kill_with_open_rows(cluster, command)
    cluster.run(*command, "--token", "other", code=1, says="only its own token")
    cluster.kill(0, 1, 2)
    cluster.start(0, 1, 2)

    process = cluster.spawn(*command)
    await_progress(cluster, "kills.csv", process)
    process.send_signal(signal.SIGINT)
    assert "interrupted by a signal" in process.communicate(timeout=LIMIT)[0] and process.returncode == 1
    assert count(cluster, "kills.csv", OPEN) == 0

    process = cluster.spawn(*command)
    await_progress(cluster, "kills.csv", process)
    process.send_signal(signal.SIGSTOP)
    cluster.run(*command, code=1, says="another `troupe import` of this file is running")
    cluster.kill(0)
    process.send_signal(signal.SIGCONT)
    await_progress(cluster, "kills.csv", process)
    process.send_signal(signal.SIGSTOP)
    cluster.start(0)
    process.send_signal(signal.SIGCONT)
    cluster.kill(1)
    cluster.start(1)
    output = process.communicate(timeout=LIMIT)[0]
    assert process.returncode == 0, output
    cluster.run(*command, says="nothing to do; 20000 rows had been imported before")
    assert balances(cluster, "kills") == {f"kills{i}": 40 * (1 + i) for i in range(500)}


def test_a_late_run_guesses_nothing(cluster: Cluster) -> None:
    command = [*deposits(cluster, "late.csv", [(f"late{i + 2}", 5) for i in range(5000)]), "--calls", "50"]
    kill_with_open_rows(cluster, command)
    # A day passes: no call is under way any more, and the record says that the import began so long ago.
    cluster.kill(0, 1, 2)
    cluster.start(0, 1, 2)
    with (cluster.folder / "late.csv.Account-deposit.import").open("r+b") as record:
        record.seek(64)
        record.write(struct.pack("<q", int((time.time() - 86400) * 1e6)))
    report = json.loads(cluster.run(*command, "--json", code=4, says="may have run: Account/late").splitlines()[-1])
    lines = report["unknownLines"]
    assert len(lines) == count(cluster, "late.csv", OPEN) > 0 and report["imported"] == 0
    found = balances(cluster, "late")
    ran = [str(line) for line in lines if f"late{line}" in found]
    cluster.run(*command, "--resend", "all", "--assume-ran", "all", code=4)
    cluster.run(*command, "--resend", "all", "--assume-ran", ",".join(["0", *ran]))
    assert balances(cluster, "late") == {f"late{i + 2}": 5 for i in range(5000)}


def test_order(cluster: Cluster) -> None:
    """Of each account's three transfers, only the second is more than it has left."""
    cluster.run(*deposits(cluster, "open.csv", [(f"order{i}", 10) for i in range(300)]))
    cluster.write("pay.csv", "key,to,amount\n" + "".join(f"order{i},sink,{n}\n" for i in range(300) for n in (6, 5, 4)))
    command = ["import", "pay.csv", "Account", "transfer"]
    cluster.run(*command, code=3, says="imported 600 rows; 300 rows rejected")
    rejected = cluster.read("pay.Account-transfer.rejected.csv")
    assert rejected.splitlines()[1:] == [
        f'"line {3 * i + 3}: Overdrawn(missing = 1)",order{i},sink,5' for i in range(300)]
    # A rejected row may have had effects, so it is not sent again while it stays as it is.
    cluster.run("call", "Account/order0", "deposit", '{"amount": 5}')
    cluster.write("pay.csv", cluster.read("pay.csv") + "order0,sink,1\n")
    cluster.run(*command, code=3, says="imported 1 row; 600 rows had been imported before; 300 rows rejected")
    assert cluster.read("pay.Account-transfer.rejected.csv") == rejected
    cluster.write("one.csv", "amount\n" + "1\n" * 2000)
    cluster.run("import", "one.csv", "Account/one", "deposit", "--any-order", says="imported 2000 rows")
    assert balances(cluster, "one") == {"one": 2000}


def name_in(refusal: str) -> str:
    return str(re.findall(r"--again (\w+)", refusal)[0])


def test_fixed_files(cluster: Cluster) -> None:
    command = deposits(cluster, "m.csv", [("m1", 1), ("m1", "x"), ("m1", 1), ("m2", "y"), ("m3", 7)])
    cluster.run(*command, code=3, says="m.csv:3: ")
    cluster.run(*command, code=3, says="nothing to do")
    # A spreadsheet saves the fixed file in its own way, and the fixed row equals its neighbours.
    cluster.write("m.csv", "Amount;Key\r\n1,00;m1\r\n1,00;m1\r\n1,00;m1\r\ny;m2\r\n7,00;m3\r\n")
    cluster.run(*command, code=3, says="imported 1 row; 3 rows had been imported before; 1 row rejected")
    cluster.write("copy.csv", cluster.read("m.csv").replace("y;m2", "2;m2"))
    cluster.run("import", "copy.csv", "Account", "deposit", code=1, says="rename it to m.csv")

    rejected = "m.Account-deposit.rejected.csv"
    cluster.write(rejected, cluster.read(rejected).replace(";y;m2", ";2;m2"))
    cluster.run("import", rejected, "Account", "deposit", says="imported 1 row")
    cluster.run(*command, code=3, says="nothing to do")
    cluster.write("m.csv", cluster.read("copy.csv"))
    cluster.run(*command, code=1, says="would double them")
    assert balances(cluster, "m") == {"m1": 3, "m2": 2, "m3": 7}

    deposits(cluster, "m.csv", [("m1", 1), ("m1", 1), ("m3", 7)])
    name = name_in(cluster.run(*command, code=1, says="after line 3 is changed, moved or gone"))
    cluster.run(*command, "--again", name, says="imported 3 rows")
    cluster.run(*command, "--again", name, says="nothing to do")
    assert balances(cluster, "m") == {"m1": 5, "m2": 2, "m3": 14}
    assert ";2;m2" in cluster.read(rejected + "~")
    cluster.write("m.csv.Account-deposit.import", "")
    cluster.run(*command, code=1, says="is damaged")


def test_another_cluster(cluster: Cluster) -> None:
    """The other cluster has certificates, and later gets a backup."""
    command = deposits(cluster, "r.csv", [("r", 1)])
    command[1] = str(cluster.folder / "r.csv")
    cluster.run(*command)
    certs = cluster.folder / "certs"
    subprocess.run([TROUPE, "certs", certs], check=True, stdout=subprocess.DEVNULL)
    with started(TROUPE, BANK, 1, *FLAGS, "--certs", str(certs / "node")) as other:
        other.access += ["--certs", str(certs / "client")]
        other.run(*command, "--again", name_in(other.run(*command, code=1, says="went to another cluster")))
        other.run("backup", "backup", "--hold-ms", "5000")
        other.run("actors", "rm", "Account/r")
        other.run("restore", "backup")
        other.run(*command, code=1, says="has lost or restored actors since")
        other.run(*command, "--trust-record", code=1, says="troupe release")
        other.run("release", "--as-service")
        deposits(cluster, "r.csv", [("r", 1), ("r", 10)])
        other.run(*command, "--trust-record", says="imported 1 row; 1 row had been imported before")
        assert balances(other, "r") == {"r": 11}


with started(TROUPE, BANK, 3, *FLAGS) as three:
    run_tests(three, test_fixed_files, test_order, test_another_cluster, test_a_late_run_guesses_nothing, test_kills)
