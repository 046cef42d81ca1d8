"""The sides that go through all data once: backup, catch-up, restore and indexing. sides.py says what a side is."""

import collections
import contextlib
import json
import re
import shutil
import time

import data
from clusters import IPS, Postgres, Troupe, ask, output
from sides import Contender, Round, client_load, seconds_until_quiet, started

Copy = collections.namedtuple("Copy", "label open")


def side(system, profiles):
    """Makes a side from a generator that takes the lab, a filled cluster and the shape, and yields a Contender."""
    def make(generator):
        @contextlib.contextmanager
        def open_side(lab, shape):
            cluster = lab.cluster(system)
            profiles.fill(cluster, shape)
            seconds_until_quiet(cluster)
            yield from generator(lab, cluster, shape)

        return Copy(system.label, open_side)

    return make


def timed(work, cluster, shape, **facts):
    def run(_):
        began = time.monotonic()
        work()
        return Round(shape.keys, time.monotonic() - began)

    return Contender(run, [cluster], facts=facts)


def expect_all(found, shape):
    if int(found) != shape.keys:
        raise RuntimeError(f"the copy has {found} profiles, and not {shape.keys}")


def back_up(cluster):
    # No calls wait here. With the default, the backup of a cluster that has just been flooded may not get its cut.
    output(*cluster.command("backup", cluster.folder / "backup", "--hold-ms", 2000, "--patience", 60), check=True)


def size_of_backup(cluster):
    """Makes a backup if there is none. Its size is the measure of the data in the goals."""
    if not (cluster.folder / "backup").exists():
        back_up(cluster)
    return {"backup_bytes": sum(file.stat().st_size for file in (cluster.folder / "backup").rglob("*"))}


@side(Troupe, data.many_profiles)
def troupe_backup(lab, cluster, shape):
    yield timed(lambda: back_up(cluster), cluster, shape)
    output(cluster.programs / "troupe", "backup", cluster.folder / "backup", "--verify", check=True)


@side(Troupe, data.many_profiles)
def troupe_catch_up(lab, cluster, shape):
    def stored():
        found = re.search(r"^troupe_actors_stored\S* (\S+)", ask(IPS[-1], cluster.port, "GET /metrics ") or "", re.M)
        return float(found[1]) if found else 0

    def catch_up():
        cluster.start_node(len(IPS) - 1)
        cluster.wait_until(lambda: stored() >= shape.keys)  # This costs less than the command below.
        cluster.wait_until(cluster.is_healthy)

    facts = size_of_backup(cluster)
    with cluster.nodes.pop() as node:
        node.kill()
    shutil.rmtree(cluster.folder / f"n{len(IPS) - 1}")
    cluster.wait_until(lambda: not cluster.is_healthy())
    yield timed(catch_up, cluster, shape, **facts)
    expect_all(stored(), shape)


@side(Troupe, data.many_profiles)
def troupe_restore(lab, cluster, shape):
    facts = size_of_backup(cluster)
    with lab.new_cluster(Troupe) as new:
        yield timed(lambda: output(*new.command("restore", cluster.folder / "backup"), check=True), new, shape, **facts)
        with started([client_load(new, shape._replace(callers=1, keys=1), "Profile.count", "--each-key")]) as (_, run):
            expect_all(run(0).values, shape)


def dump(cluster):
    cluster.run("pg_dump", "--format=custom", "--compress=0", "--file", cluster.folder / "dump")


@side(Postgres, data.postgres_many_profiles)
def postgres_backup(lab, cluster, shape):
    yield timed(lambda: dump(cluster), cluster, shape)
    cluster.run("pg_restore", "--list", cluster.folder / "dump")


@side(Postgres, data.postgres_many_profiles)
def postgres_catch_up(lab, cluster, shape):
    copy = cluster.folder / "copy"
    cluster.ask("checkpoint")  # Otherwise the copy would begin with one.
    yield timed(lambda: cluster.run("pg_basebackup", "--checkpoint=fast", "--pgdata", copy), cluster, shape)
    output(cluster.program("pg_verifybackup"), copy, check=True)


@side(Postgres, data.postgres_many_profiles)
def postgres_restore(lab, cluster, shape):
    dump(cluster)
    cluster.ask("drop table profiles")
    yield timed(lambda: cluster.run("pg_restore", "--dbname=postgres", cluster.folder / "dump"), cluster, shape)
    expect_all(cluster.ask("select count(*) from profiles"), shape)
    (cluster.folder / "dump").unlink()


@side(Troupe, data.parcels)
def troupe_indexing(lab, cluster, shape):
    def is_complete():
        return json.loads(output(*cluster.command("indexes", "--json"), check=True))["complete"]

    def fill():
        output(*cluster.command("indexes", "rebuild", "--yes"), check=True)
        while not is_complete():
            time.sleep(0.5)

    yield timed(fill, cluster, shape)
    found = output(*cluster.command("find", "Parcel", "byDepot", '{"depot": 7}'), check=True)
    expect_all(2000 * len(found.split()), shape)
    cluster.wait_until(lambda: seconds_until_quiet(cluster) < 0.1)  # The former entries are being deleted.


@side(Postgres, data.postgres_parcels)
def postgres_indexing(lab, cluster, shape):
    cluster.ask("drop index by_depot")
    yield timed(lambda: cluster.ask(data.POSTGRES_INDEX), cluster, shape)
