#!/usr/bin/env -S python3 -B
"""Times `troupe import` of deposits, each into an account of its own, on three durable nodes, beside PostgreSQL's
\\copy into a table with a primary key. Exits with 1 if a sum is wrong."""
import argparse
import json
import os
import shutil
import subprocess
import time
from pathlib import Path

from import_cluster import Cluster, free_addresses, started


def time_import(cluster: Cluster, rows: int, flags: list[str]) -> str:
    began = time.monotonic()
    process = cluster.spawn("import", "rows.csv", "Account", "deposit", *flags)
    _, status, usage = os.wait4(process.pid, 0)
    seconds = time.monotonic() - began
    assert status == 0, process.communicate()[0]
    if "--dry-run" not in flags:
        assert json.loads(cluster.sql("--json", "select sum(balance) n from Account")) == {"n": 7 * rows}
    return (f"{seconds:.1f} s, {rows / seconds:,.0f} rows/s; the command took {usage.ru_utime + usage.ru_stime:.1f} s "
            f"of processor time and {usage.ru_maxrss // 1024} MiB")


def time_postgres(folder: Path) -> str:
    servers = sorted(Path("/usr/lib/postgresql").glob("*/bin"))
    if not servers:
        return "not installed"
    data, port = folder / "postgres", free_addresses(1)[0].split(":")[1]
    user = "postgres" if os.geteuid() == 0 else None  # It does not run as root.
    folder.chmod(0o755)
    data.mkdir()
    shutil.chown(data, user or os.geteuid())

    def run(program: str, *arguments: str) -> None:
        subprocess.run([str(servers[-1] / program), *arguments], check=True, cwd=folder, user=user,
                       stdout=subprocess.DEVNULL)

    run("initdb", "--username", "postgres", "--auth", "trust", "--no-locale", str(data))
    run("pg_ctl", "start", "-D", str(data), "-o", f"-h 127.0.0.1 -p {port} -k ''")
    try:
        began = time.monotonic()
        run("psql", "-X", f"postgres://postgres@127.0.0.1:{port}/postgres", "-v", "ON_ERROR_STOP=1", "-c",
            "create table account (key text primary key, amount bigint)",
            "-c", "\\copy account from rows.csv csv header")
        return f"{time.monotonic() - began:.1f} s"
    finally:
        run("pg_ctl", "stop", "-D", str(data), "-m", "immediate")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, epilog="Other flags go to `troupe import`.")
    parser.add_argument("programs", type=Path, help="the folder with troupe and troupe-bank")
    parser.add_argument("--rows", type=int, nargs="+", default=[200_000, 2_000_000])
    parser.add_argument("--actors", type=int, help="spreads the rows over only so many accounts")
    options, flags = parser.parse_known_args()
    for rows in options.rows:
        with started(options.programs / "troupe", options.programs / "troupe-bank", 3) as cluster:
            with (cluster.folder / "rows.csv").open("w") as file:
                file.write("key,amount\n")
                file.writelines(f"customer-{i % (options.actors or rows)},7\n" for i in range(rows))
            print(f"{rows:,} rows, dry run: {time_import(cluster, rows, ['--dry-run'])}", flush=True)
            print(f"{rows:,} rows, troupe: {time_import(cluster, rows, flags)}", flush=True)
            cluster.kill(0, 1, 2)
            if not options.actors:
                print(f"{rows:,} rows, PostgreSQL: {time_postgres(cluster.folder)}", flush=True)


if __name__ == "__main__":
    main()
