"""The rows of `./dev bench`, with their goals.

The rows of a group share their clusters, which start when a row first needs them. Reads come last in a group, because a
shard that has been read renews leases for a minute.
"""

import collections
import json

import copies
import data
import sides
from clusters import DurableRedis, EncryptedTroupe, Nginx, NodeJs, Postgres, Redis, SmallTroupe, Troupe, TroupeInMemory
from data import COUNTERS, FIRST_VALUE, counters, redis_counters, shelves
from sides import NO_DATA, Command, Shape, client, http, postgres, redis, scripts, websocket
from wire import ID, KEY, PICK

# `sides` are troupe's, and then those of its peers. `by` names the ratio that is the row's gap: "cost" is the
# processor time of all processes, "own" that of the callers, and "rate" the calls per second.
# A row of the kind "table" has rounds, and one of "once" has only one. A "curve" is a point of the plot.
Row = collections.namedtuple("Row", "name sides shape goals by kind", defaults=[Shape(), (), "cost", "table"])
# `figure` takes the row's result and the results of all rows. It raises KeyError if one that it needs is missing.
Goal = collections.namedtuple("Goal", "words relation bound figure")

SIZES = {"100 B": Shape(64, 500, 1), "10 kB": Shape(64, 500, 128), "1 MB": Shape(4, 8, 12_800)}  # As JSON.
ADD, VALUE, BY_ONE = f"/actors/Counter/{KEY}/add", f"/actors/Counter/{KEY}/value", {"by": 1}
POST_ADD = f"POST {ADD} {json.dumps(BY_ONE, separators=(',', ':'))}"


def cost(bound):
    return Goal("processor time over the peer's", "≤", bound, lambda result, _: result["ratios"]["cost"])


def own(bound):
    return Goal("the caller's processor time over the peer's", "≤", bound, lambda result, _: result["ratios"]["own"])


def rate(bound):
    return Goal("rate over the peer's", "≥", bound, lambda result, _: result["ratios"]["rate"])


def megabytes(bound):
    return Goal("MB per second", "≥", bound, lambda result, _: result["backup_bytes"] / 1e6 / result["seconds"])


def rate_over_row(name, bound):
    return Goal(f'rate over that of "{name}"', "≥", bound,
                lambda result, results: result["sides"][0]["rate"] / results[name]["sides"][0]["rate"])


def per_second(bound):
    return Goal("per second", "≥", bound, lambda result, _: result["sides"][0]["rate"])


def add(system, *flags, **more):
    return client(system, "Counter.add", counters, *flags, adds=1, **more)


def incr(system, count=1, **more):
    return redis(system, [f"INCR counter:{KEY if count == 1 else PICK}"] * count, redis_counters, adds=count, **more)


def counter_writes(where, troupe, peer, goals_by_callers):
    for callers, goals in goals_by_callers.items():
        yield Row(f"write {where}, C++, {callers} caller{'s' * (callers > 1)}", [add(troupe), incr(peer)],
                  Shape(callers), goals, "rate")
    yield Row(f"write {where}, HTTP", [http(troupe, POST_ADD, counters, adds=1), incr(peer)])


def counters_in_memory():
    troupe, peer = TroupeInMemory, incr(Redis)
    yield from counter_writes("in memory", troupe, Redis, {1: [rate(1)], 64: [rate(1.6)], 256: [rate(2.5)]})
    yield Row("write in memory, C++, one hot actor", [add(troupe), peer], Shape(keys=1), by="rate")
    yield Row("write in memory, C++, 256 callers, beside pipelines",
              [add(troupe), incr(Redis, 64, connections=4, per=64, name="Redis, 4 pipelines of 64")], Shape(256),
              [rate(0.6)], "rate")
    yield Row("write in memory, C++ threads", [add(troupe, "--threads"), peer],
              goals=[rate_over_row("write in memory, C++, 64 callers", 0.5)])
    yield Row("write in memory, HTTP with an idempotency key",
              [http(troupe, POST_ADD, counters, f"Idempotency-Key: order-{ID}", adds=1), peer])
    yield Row("write in memory, public port", [http(troupe, POST_ADD, counters, public=True, adds=1), peer])
    yield Row("write in memory, WebSocket", [websocket(troupe, ADD, BY_ONE, counters, adds=1), peer])
    yield Row("write in memory, the command", [
        Command(troupe, lambda lab, cluster, shape: cluster.command("call", "Counter/00000000", "add", '{"by":1}'),
                counters, adds=1),
        Command(Redis, lambda lab, cluster, shape: cluster.command("incr", "counter:00000000"),
                redis_counters, adds=1, name="redis-cli")], Shape(callers=1))

    nginx, read = http(Nginx, f"GET {VALUE}", NO_DATA, answer=FIRST_VALUE), {"answer": FIRST_VALUE}
    by_client = [client(troupe, "Counter.value", counters, **read),
                 redis(Redis, [f"GET counter:{KEY}"], redis_counters, answer=len(str(FIRST_VALUE)))]
    yield Row("read, C++", by_client)
    yield Row("read, C++, 1 caller", by_client, Shape(1))
    yield Row("read, HTTP", [http(troupe, f"GET {VALUE}", counters, **read), nginx], goals=[cost(2)])
    yield Row("read, public port", [http(troupe, f"GET {VALUE}", counters, public=True, **read), nginx])
    yield Row("read, WebSocket", [websocket(troupe, VALUE, {}, counters, **read), nginx])


def change_of_entry(name, troupe, peer, work, size, keys, callers, goals=()):
    ours = client(troupe, work, data.actors(work.split(".")[0]), adds=1)
    theirs = redis(peer, [f"HINCRBY hash:{KEY} user{PICK} 1"], data.redis_hashes, adds=1)
    return Row(name.format(f"{size:,}"), [ours, theirs], Shape(callers, keys, size, picks=size), goals)


def large_states():
    systems = TroupeInMemory, Redis
    for kind, actor in ("list", "Shelf"), ("map", "Ledger"):
        name = f"change one of {{}} entries of a plain {kind}"
        yield change_of_entry(name, *systems, f"{actor}.change", 100, 500, 64)
        yield change_of_entry(name, *systems, f"{actor}.change", 10_000, 16, 16, [cost(6)])
        yield change_of_entry(f"add or remove one of {{}} entries of a plain {kind}", *systems, f"{actor}.toggle",
                              10_000, 16, 16)
    yield change_of_entry("change one of {} entries of a StateMap", *systems, "Catalog.change", 100_000, 4, 64)


def store(size, where, troupe, peer):
    shape = SIZES[size]
    commands = [f"SET blob:{KEY} {'x' * data.ITEM_BYTES * shape.size}", f"INCR counter:{KEY}"]
    return Row(f"store {size} {where}, C++", [client(troupe, "Shelf.put", shelves, adds=shape.size),
                                              redis(peer, commands, redis_counters, adds=1)], shape)


def values():
    troupe = TroupeInMemory
    yield from (store(size, "in memory", troupe, Redis) for size in ("10 kB", "1 MB"))
    for size, shape in SIZES.items():
        body, right, goals = data.items_text(shape.size), {"answer": shape.size}, [cost(1)] * (size == "1 MB")
        yield Row(f"argument of {size}, HTTP", [http(troupe, f"POST /actors/Shelf/{KEY}/sum {body}", shelves, **right),
                                                http(NodeJs, f"POST /sum {body}", NO_DATA, **right)], shape, goals)
        yield Row(f"result of {size}, HTTP", [
            http(troupe, f"GET /actors/Shelf/{KEY}/list", shelves, value_after='"id"', **right),
            http(NodeJs, "GET /list", data.node_js_shelf, value_after='"id"', **right)], shape, goals)
        if size != "100 B":
            get = redis(Redis, [f"GET blob:{KEY}"], data.redis_blobs, answer=data.ITEM_BYTES * shape.size)
            yield Row(f"argument of {size}, C++", [client(troupe, "Shelf.sum", shelves, **right), get], shape)
            yield Row(f"result of {size}, C++", [client(troupe, "Shelf.list", shelves, **right), get], shape)
    yield Row("read 20 fields, C++", [
        client(troupe, "Profile.view", data.profiles, answer=data.PROFILE_CENTS),
        redis(Redis, [f"HGETALL profile:{KEY}"], data.redis_profiles, answer=2 * data.PROFILE_FIELDS)])


def calls_of_others(name, troupe, peer, work, count, callers=64, **more):
    """The peer also makes one write for the calling actor."""
    return Row(name, [client(troupe, work, counters, adds=count, **more), incr(peer, count + 1)],
               Shape(callers, size=count))


def between_actors():
    systems = troupe, peer = TroupeInMemory, Redis
    yield calls_of_others("await a write of another actor, in memory", *systems, "Teller.ask", 1)
    yield calls_of_others("one one-way call", *systems, "Teller.notify", 1, lingers=True)
    yield calls_of_others("100 one-way calls", *systems, "Teller.notify", 100, callers=4, lingers=True)
    yield calls_of_others("CallAll of 100 writes", *systems, "Teller.scatter", 100, callers=4)
    yield Row("set and fire a reminder", [
        client(troupe, "Counter.remind", counters, adds=1, lingers=True),
        redis(peer, [f"ZADD due 1 {ID}", f"ZREM due {ID}", f"INCR counter:{KEY}"], redis_counters, adds=1)])
    yield Row("Fetch with POST", [sides.fetching(troupe, data.tellers),
                                  http(Nginx, POST_ADD, NO_DATA, answer=FIRST_VALUE)])
    yield Row("topic, a delivery to one of 100 actors", [
        client(troupe, "News.said", data.subscribed_counters("actors"), "--text=actors", adds=100, per=100,
               lingers=True), sides.nats(100)], Shape(callers=1, size=100))
    for readers in 1, 1000:
        yield Row(f"topic, a delivery to {f'one of {readers:,} WebSockets' if readers > 1 else 'one WebSocket'}",
                  [sides.topic_of_sockets(troupe, readers), sides.nats(readers)], Shape(callers=1))


def clients():
    def row(language, name, call, params, shape, actors, way="client", **check):
        bare = {"Python": "a socket and json", "JavaScript": "node:http and JSON"}[language]
        return Row(f"{language}, own time: {name}", [
            scripts(TroupeInMemory, [language], way, call, params, actors, **check),
            scripts(TroupeInMemory, [language], "bare", call, params, actors, name=bare, **check)],
            shape, [own(1.5)], "own")

    for language in "Python", "JavaScript":
        yield row(language, "write, 1 caller", "Counter.add", BY_ONE, Shape(1), counters, adds=1)
        yield row(language, "write, 64 callers", "Counter.add", BY_ONE, Shape(64), counters, adds=1)
    yield row("JavaScript", "write by WebSocket", "Counter.add", BY_ONE, Shape(64), counters, "socket", adds=1)
    for language in "Python", "JavaScript":
        for size in "10 kB", "1 MB":
            shape = SIZES[size]._replace(callers=1, keys=8)
            yield row(language, f"argument of {size}", "Shelf.sum", data.items(shape.size), shape, shelves,
                      answer=shape.size)
            yield row(language, f"result of {size}", "Shelf.list", {}, shape, shelves, answer=shape.size)


def encrypted():
    plain, large = {"name": "troupe without TLS"}, SIZES["1 MB"]
    yield Row("TLS, write in memory", [add(EncryptedTroupe), add(TroupeInMemory, **plain)])
    yield Row("TLS, result of 1 MB", [client(EncryptedTroupe, "Shelf.list", shelves, answer=large.size),
                                      client(TroupeInMemory, "Shelf.list", shelves, answer=large.size, **plain)], large)


def update_counters(count, picks=COUNTERS):
    """Picks its counters as Job::Counters() in client_load.cc does."""
    each = picks // count
    return postgres(f"update counters set value = value + 1 where id = $1::int + $2::int % {each}",
                    [[(number * each, PICK) for number in range(count)]], data.postgres_counters, adds=count)


def insert_steps(count, **more):
    return postgres("insert into steps values ($1, $2, 1)", [[(ID, step)] for step in range(count)],
                    data.postgres_steps, adds=count, **more)


def durable():
    systems = Troupe, DurableRedis
    yield from counter_writes("on disk", *systems, {1: [], 64: [rate(1.3)]})
    yield Row("write to 20 fields on disk, C++", [
        client(Troupe, "Profile.login", data.profiles, adds=1),
        postgres("update profiles set logins = logins + 1, seen = now() where id = $1", [[[KEY]]],
                 data.postgres_profiles, adds=1)], goals=[rate(3)], by="rate")
    yield calls_of_others("await 10 writes of other actors, on disk", *systems, "Teller.ask", 10)
    for name, work, shape, goals in [
            ("transaction of 2 actors", "Teller.transfer", Shape(size=2), [cost(2)]),
            ("transaction of 2 actors, 1 caller", "Teller.transfer", Shape(1, size=2), []),
            ("transaction of 2 actors, from a client", "Counter.transfer", Shape(size=2), []),
            ("transaction of 10 actors", "Teller.transfer", Shape(size=10), []),
            ("transaction of a hot pair", "Teller.transfer", Shape(16, size=2, picks=2), [cost(2)])]:
        yield Row(name, [client(Troupe, work, counters, adds=shape.size), update_counters(shape.size, shape.picks)],
                  shape, goals)
    yield Row("workflow of one Step", [client(Troupe, "Teller.count", data.tellers, adds=1),
                                       insert_steps(1, name=f"PostgreSQL, {Postgres.most_callers} callers")],
              Shape(1024), [per_second(10_000)])
    for effects, callers in (3, 64), (30, 16):  # A workflow commits before each effect, and at its end.
        yield Row(f"workflow of {effects} effects",
                  [client(Troupe, "Teller.sell", data.tellers, adds=effects), insert_steps(effects + 1)],
                  Shape(callers, size=effects))
    yield change_of_entry("change one of {} entries of a DiskMap", *systems, "Archive.change", 100_000, 4, 64,
                          [cost(4)])
    yield store("1 MB", "on disk", *systems)


def curve():
    update = postgres("update counters set value = value + 1 where id = $1", [[[KEY]]], data.postgres_counters, adds=1)
    few = [http(Troupe, POST_ADD, counters, adds=1, name="troupe, HTTP"), update]  # These do not take more callers.
    for callers in 1, 8, 64, 256, 1024, 2560:
        contenders = [add(Troupe, name="troupe, C++ client"), incr(DurableRedis)] + few * (callers <= 256)
        yield Row(f"rate against latency at {callers:,}", contenders, Shape(callers), kind="curve")


def queries(shape):
    yield Row(f"count among {shape.keys:,} actors, with a condition", [
        client(Troupe, "Profile.count", data.many_profiles, answer=shape.keys),
        postgres(f"select from profiles where cents > $1 having count(*) = {shape.keys}", [[[0]]],
                 data.postgres_many_profiles, answer=1)], shape)
    yield Row(f"list the first 100 of {shape.keys:,} actors", [
        client(Troupe, "Profile.list", data.many_profiles, answer=100),
        postgres("select * from profiles order by id limit $1", [[[100]]], data.postgres_many_profiles, answer=100)],
        shape._replace(size=100))


def many_actors(count, smaller=None):
    shape = Shape(callers=1, keys=count)
    for name, both, bound in [("backup", [copies.troupe_backup, copies.postgres_backup], None),
                              ("catch-up", [copies.troupe_catch_up, copies.postgres_catch_up], 100),
                              ("restore", [copies.troupe_restore, copies.postgres_restore], 50)]:
        goals = [megabytes(bound), rate_over_row(f"{name} of {smaller:,} actors", 1)] if bound and smaller else []
        yield Row(f"{name} of {count:,} actors", both, shape, goals, "rate", "once")
    if not smaller:
        yield from queries(shape)


def indexes():
    many = Shape(keys=data.PARCELS, size=20)
    yield Row(f"fill an index of {many.keys:,} actors", [copies.troupe_indexing, copies.postgres_indexing],
              many._replace(callers=1), [per_second(round(many.keys / 60))], "rate", "once")
    yield Row("write that changes an index", [
        client(Troupe, "Parcel.scan", data.parcels, adds=1, lingers=True),
        postgres("update parcels set scans = scans + 1, seen = now() where id = $1", [[[KEY]]], data.postgres_parcels,
                 adds=1)], by="rate")
    read = f"read among {many.keys:,} actors"
    yield Row(read, [client(Troupe, "Parcel.depot", data.parcels),
                     postgres("select depot from parcels where id = $1", [[[KEY]]], data.postgres_parcels, answer=1)],
              many, by="rate")
    page = postgres("select id from parcels where depot = $1 order by seen desc limit 20", [[[PICK]]],
                    data.postgres_parcels, answer=20)
    yield Row("page of 20 from an index, C++", [client(Troupe, "Parcel.find", data.parcels, answer=20), page], many,
              [rate_over_row(read, 0.5)], "rate")
    request = f"GET /indexes/Parcel/byDepot?descending&limit=20&by=%7B%22depot%22:%22{PICK}%22%7D"
    yield Row("page of 20 from an index, HTTP", [http(Troupe, request, data.parcels), page], many, by="rate")


GROUPS = [list(rows) for rows in (counters_in_memory(), large_states(), values(), between_actors(), clients(),
                                  encrypted(), durable(), curve(), many_actors(50_000), many_actors(500_000, 50_000),
                                  indexes())]

# This row has no peer, and runs only if it is asked for. Its shape is that of each process.
LASTING = Row("lasting writes by Python and JavaScript", [
    scripts(SmallTroupe, ["Python", "JavaScript"] * 2, "client", "Counter.add", BY_ONE, counters, adds=1)], Shape(32), [
    Goal("writes per second", "≥", 10_000, lambda result, _: result["rate"]),
    # The bounds allow for the noise of a period, which is about a tenth.
    Goal("rate at the end over that at the start", "≥", 0.9,
         lambda result, _: result["rates"][-1] / result["rates"][0]),
    Goal("memory at the end over that at the start", "≤", 1.1,
         lambda result, _: result["mebibytes"][-1] / result["mebibytes"][0])], kind="lasting")

ALL = [row for group in GROUPS for row in group] + [LASTING]
