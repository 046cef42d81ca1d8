#!/usr/bin/env python3
"""follow_test.py TROUPE TROUPE_POSTGRES NODE LATER_NODE POSTGRES

Three nodes move money in transactions, while an archiver and the three followers copy it. All of
them and PostgreSQL are killed, and every sum must be exact all the time.
"""
import json
import os
import re
import shutil
import signal
import socket
import sqlite3
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from contextlib import closing
from pathlib import Path

TROUPE, TROUPE_POSTGRES, NODE, LATER_NODE, POSTGRES = sys.argv[1:]
LIMIT = 120 * float(os.environ.pop("TROUPE_TEST_SLOWDOWN", 1))  # Nodes would refuse the variable.
PASSWORD = "open-sesame"
TABLES = ["Stall", "Stall_drawers", "Stall_old_receipts"]
# One statement for both databases. It gives 0 unless a transaction shows in part.
UNEVEN = """select abs((select coalesce(sum(cents), 0) from Stall)) + (select count(*) from Stall k where
    cents != (select coalesce(sum(value), 0) from Stall_drawers d where d.key = k.key) or
    cents != (select coalesce(sum(cents), 0) from Stall_old_receipts r where r.key = k.key))"""
ROWS = """select key || ' ' || cents from Stall union all
    select key || ' ' || entry || ' ' || value from Stall_drawers union all
    select key || ' ' || (entry ->> 1) || ' ' || cents from Stall_old_receipts"""
# PostgreSQL does not run as root.
AS_POSTGRES = {"cwd": "/", **({"user": "postgres", "group": "postgres"} if os.geteuid() == 0 else {})}

work = Path(tempfile.mkdtemp())
archive = work / "archive"
commands = {}
running = {}


def free_addresses(count):
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    addresses = [f"127.0.0.1:{one.getsockname()[1]}" for one in sockets]
    for one in sockets:
        one.close()
    return addresses


def start(name, *command):
    command = commands[name] = command or commands[name]
    with open(work / f"{name}.log", "a") as log, open(work / f"{name}.out", "a") as out:
        running[name] = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=log,
                                         **(AS_POSTGRES if name == "database" else {}))


def kill(name):
    process = running.pop(name)
    assert process.poll() is None, f"{name} has ended by itself"
    # This is a crash for PostgreSQL, which also ends its children and frees its shared memory.
    process.send_signal(signal.SIGQUIT if name == "database" else signal.SIGKILL)
    process.wait()


def log_of(name):
    return (work / f"{name}.log").read_text()


def until(what, condition):
    end = time.monotonic() + LIMIT
    while not condition():
        assert not wrong_sums, wrong_sums
        assert time.monotonic() < end, f"waited in vain for {what}"
        time.sleep(0.1)


def run(*command):
    return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=LIMIT)


def call(key, method, **parameters):
    done = run(TROUPE, "call", f"Stall/{key}", method, json.dumps(parameters))
    assert done.returncode == 0, done.stderr


def ask_postgres(sql):
    """Returns the lines of the result, or None after an error."""
    done = run(Path(POSTGRES).with_name("psql"), "-XqAt", url, "-c", sql)
    return done.stdout.splitlines() if done.returncode == 0 else None


def ask_sqlite(sql):
    try:
        with closing(sqlite3.connect(f"file:{work}/copy.db?mode=ro", uri=True)) as database:
            return [str(row[0]) for row in database.execute(sql)]
    except sqlite3.OperationalError:
        return None


def watch_sums():
    while not has_ended.wait(0.1):
        for ask in ask_postgres, ask_sqlite:
            if (answer := ask(UNEVEN)) is not None:
                (right_sums if answer == ["0"] else wrong_sums).append((ask.__name__, answer))


def replay_changes():
    """Applies the lines, checks the sums at each point, and returns the last point and its rows."""
    tables, last = {}, ("", [])
    for line in map(json.loads, (work / "changes.out").read_text().split("\n")[:-1]):
        if "reset" in line:
            tables = {name: {} for name in line["tables"]}
        elif "point" in line:
            stalls, drawers, receipts = (tables[name] for name in TABLES)
            assert sum(row["cents"] for row in stalls.values()) == 0, line
            for (key, _), row in stalls.items():
                for entries, column in (drawers, "value"), (receipts, "cents"):
                    assert row["cents"] == sum(one[column] for (its, _), one in entries.items() if its == key), line
            last = line["point"], [f"{key} {row['cents']}" for (key, _), row in stalls.items()] + [
                f"{key} {entry} {row['value']}" for (key, entry), row in drawers.items()] + [
                f"{key} {entry[1]} {row['cents']}" for (key, entry), row in receipts.items()]
        else:
            entry = line.get("entry")
            key = line["key"], tuple(entry) if isinstance(entry, list) else entry
            if "deleted" in line:
                tables[line["table"]].pop(key, None)
            else:
                tables[line["table"]][key] = line["row"]
    return last


def await_present():
    """Waits until each copy has a point from after this call."""
    now = time.time()
    text = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(now)) + f"{now % 1:.6f}"[1:]
    until("PostgreSQL", lambda: ask_postgres(f"select 1 from troupe_point where time > '{text}Z'"))
    until("SQLite", lambda: ask_sqlite(f"select 1 from troupe_point where time > '{text}'"))
    until("the lines", lambda: replay_changes()[0] > text.replace(" ", "T"))


def start_node(index, program):
    start(f"n{index}", program, "--name", f"n{index}", "--listen", nodes[index], "--join", ",".join(nodes),
          "--expect", "3", "--data-dir", work / f"n{index}", "--workers", "1", "--shards", "8",
          "--profile", "ci", "--scale", "4", "--trust-refused")


def start_all():
    work.chmod(0o755)
    data = work / "database"
    data.mkdir()
    (work / "password").write_text(PASSWORD)
    if "user" in AS_POSTGRES:
        shutil.chown(data, "postgres")
    for index in range(3):
        start_node(index, NODE)
    subprocess.run([Path(POSTGRES).with_name("initdb"), "--username", "postgres", "--no-locale", "--no-sync",
                    "--encoding", "UTF8", "--auth", "password", "--pwfile", work / "password", data],
                   check=True, stdout=subprocess.DEVNULL, **AS_POSTGRES)
    start("database", POSTGRES, "-D", data, "-h", "127.0.0.1", "-p", database.split(":")[1], "-k", "", "-F")
    until("the nodes", lambda: all(" ready " in log_of(f"n{index}") for index in range(3)))
    for key in range(6):
        call(key, "stock", receipts=150)
    call("odd", "decorate", partner="Stall/0")
    start("archiver", TROUPE, "archive", archive)
    start("mover", NODE, "move", *nodes)
    until("the archive", (archive / "archivers").exists)
    start("postgres", TROUPE_POSTGRES, archive, url, "--metrics", "127.0.0.1:0")
    start("sqlite", TROUPE, "sql", "--from", archive, "--follow", "--db", work / "copy.db")
    start("changes", TROUPE, "changes", archive, "--state", work / "state")
    await_present()


def test_types():
    assert ask_postgres("""select key_, pin, serial + 1, debt, share, open, since = '1970-01-02T00:00:00.5Z', pause,
                           "limit", last ->> 'card', partner, "order" -> 1, tags from Stall where key = 'odd'""") == [
        r'="a"\x00b|<secret>|18446744073709551616|-9223372036854775807|0.30000000000000004|t|t|1.5||<secret>|'
        r'Stall/0|2|["\\x00\t\\u0000"]']
    assert ask_postgres("select count(*) from pg_constraint where contype = 'p' and conname like 'stall%'") == ["5"]
    port = re.findall(r"metrics are on port (\d+)", log_of("postgres"))[-1]
    without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    until("the metric", lambda: re.search(r"\ntroupe_newest_point_timestamp_seconds [1-9]",
                                          without_proxy.open(f"http://127.0.0.1:{port}/metrics").read().decode()))


def test_kills():
    for names in ["n0", "postgres"], ["database", "sqlite", "changes"], ["archiver", "n1", "postgres", "changes"]:
        for name in names:
            kill(name)
            start(name)
        await_present()
    kill("sqlite")
    # After a kill, a reader may be recovering the file just when the follower starts.
    with closing(sqlite3.connect(work / "copy.db", timeout=LIMIT)) as other:
        other.executescript("pragma locking_mode = exclusive; begin exclusive; commit")
        start("sqlite")
        time.sleep(0.5)
    await_present()
    for name in "postgres", "sqlite":
        assert "copying all rows" not in log_of(name), name


def test_refusals():
    assert ask_postgres("""
        create function refuse() returns trigger language plpgsql as $$ begin raise 'no way'; end $$;
        create trigger own before insert on Stall for each row when (new.key = 'bad') execute function refuse()
        """) == []
    start("second", TROUPE_POSTGRES, archive, url)  # It has reported no earlier trouble.
    call("bad", "book", cents=0, drawer="a", number=1)
    until("the refusal", lambda: re.search(r"cannot write the row \(bad\) of stall: .*no way", log_of("second")))
    assert ask_postgres("drop trigger own on Stall") == []
    await_present()
    kill("second")
    assert ask_postgres("create schema other; create table other.stall (own text)") == []
    for arguments, words in [([url + "?options=-csearch_path%3Dother"], "a table stall that no follower has made"),
                             ([url, "--types", "Stal"], "the nearest known is Stall"),
                             ([url.replace(PASSWORD, PASSWORD + "2")], "password authentication failed"),
                             ([url.replace(PASSWORD, PASSWORD + "%zz")], "expected a URL"),
                             ([url.replace(PASSWORD, "a@" + PASSWORD)], "expected a URL"),
                             ([url, url], "expected an archive")]:
        done = run(TROUPE_POSTGRES, archive, "--once", *arguments)
        assert done.returncode != 0 and words in done.stderr and PASSWORD not in done.stderr, done.stderr


def test_absence():
    """The archive no longer has the points of the copies."""
    call("gone", "book", cents=0, drawer="a", number=1)
    await_present()
    names = ["archiver", "postgres", "sqlite", "changes"]
    for name in names:
        kill(name)
    erased = run(TROUPE, "actors", "rm", "Stall/gone")
    assert erased.returncode == 0, erased.stderr
    for folder in archive.iterdir():
        if folder.is_dir() and folder.name != "archivers":
            shutil.rmtree(folder)
    for name in names:
        start(name)
    await_present()
    assert ask_postgres("select 1 from Stall_old_receipts where key = 'gone'") == []


def test_later_schema():
    own = ["create index own on Stall (cents)", 'create view own_view as select key, "limit" as most from Stall']
    with closing(sqlite3.connect(work / "copy.db", timeout=LIMIT)) as file:
        for sql in own:
            assert ask_postgres(sql) == []
            file.execute(sql)
    for index in range(3):
        kill(f"n{index}")
    for index in range(3):
        start_node(index, LATER_NODE)
    until("the new column", lambda: ask_postgres("select min(xmin_), count(ceiling) from Stall") == ["7|0"])
    until("the new column", lambda: ask_sqlite("select min(xmin) + count(ceiling) from Stall") == ["7"])
    for ask in ask_postgres, ask_sqlite:
        assert ask("select key from own_view where most is null and key = 'odd'") == ["odd"]
    assert ask_postgres("select 1 from pg_indexes where indexname = 'own'") == ["1"]
    await_present()


def test_end():
    for name in "mover", "archiver":
        kill(name)
    queried = run(TROUPE, "sql", "--from", archive, "--json", f"with rows(line) as ({ROWS}) select * from rows")
    rows = sorted(json.loads(line)["line"] for line in queried.stdout.splitlines())
    assert queried.returncode == 0 and len(rows) > 900 and any(not row.endswith(" 0") for row in rows)
    until("the same rows in PostgreSQL", lambda: sorted(ask_postgres(ROWS)) == rows)
    until("the same rows in SQLite", lambda: sorted(ask_sqlite(ROWS)) == rows)
    until("the same rows in the lines", lambda: sorted(replay_changes()[1]) == rows)
    for name in "postgres", "sqlite", "changes":
        running[name].terminate()
        assert running.pop(name).wait() == 0, name
    assert PASSWORD not in log_of("postgres")
    assert ask_postgres("select s from Stall s where s::text like '%-secret%'") == []
    assert not any(b"-secret" in path.read_bytes() for path in [work / "changes.out", *work.glob("copy.db*")])
    # From an earlier point on, there is a line for each point.
    points = re.findall(r'"point":"(.*?)"', (work / "changes.out").read_text())[-2:]
    again = run(TROUPE, "changes", archive, "--at", points[0], "--only-changes", "--once").stdout
    assert again.startswith(f'{{"point":"{points[0]}"}}\n') and f'{{"point":"{points[1]}"}}\n' in again


*nodes, database = free_addresses(4)
os.environ["TROUPE_NODES"] = ",".join(nodes)
url = f"postgres://postgres:{PASSWORD}@{database}/postgres"
right_sums, wrong_sums = [], []
has_ended = threading.Event()
try:
    threading.Thread(target=watch_sums, daemon=True).start()
    for part in start_all, test_types, test_kills, test_refusals, test_absence, test_later_schema, test_end:
        began = time.monotonic()
        part()
        print(f"{part.__name__}: {time.monotonic() - began:.1f} s, {len(right_sums)} sums so far", flush=True)
    assert not wrong_sums and len({name for name, _ in right_sums}) == 2, wrong_sums
except BaseException:
    for name in commands:
        print(f"---- {name}", *log_of(name).splitlines()[-12:], sep="\n", file=sys.stderr)
    raise
finally:
    has_ended.set()
    for name in [name for name, process in running.items() if process.poll() is None]:
        kill(name)
    shutil.rmtree(work, ignore_errors=True)
