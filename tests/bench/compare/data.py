"""The data of the rows, in troupe and in its peers: how they are filled, and how their total is read."""

import functools
import json

from clusters import IPS, Nginx, ask
from sides import Data, Shape, on_each_key

COUNTERS = 2000
FIRST_VALUE = Nginx.value  # Of each counter.
PROFILE_CENTS = 2500
PROFILE_FIELDS = 20
ITEM_BYTES = 56  # In a message of Cap'n Proto.


def items(count):
    """Returns the parameters of Shelf.sum, with the items of ItemAt() in features_node.cc."""
    return {"items": [{"id": at + 1, "name": f"jasmine tea {1_000_000 + at * 7919 % 9_000_000}",
                       "cents": 100 + at % 900, "count": 1, "weight": 0.25 + at % 7} for at in range(count)]}


def items_text(count):
    return json.dumps(items(count), separators=(",", ":"))


# ---- troupe

def actors(kind, fixed_shape=None):
    """The actors of a type of features.capnp. They have the row's shape, unless `fixed_shape` is given."""
    def work(name):
        return lambda cluster, shape: on_each_key(cluster, fixed_shape or shape, f"{kind}.{name}")

    return Data(work("fill"), work("total"))


counters = actors("Counter", Shape(keys=COUNTERS, size=FIRST_VALUE))
tellers = Data(actors("Teller").total, actors("Teller").total)  # The first call creates them.
profiles, shelves, ledgers = actors("Profile"), actors("Shelf"), actors("Ledger")


def subscribed_counters(topic):
    def fill(cluster, shape):
        counters.fill(cluster, shape)
        on_each_key(cluster, Shape(keys=shape.size), "Counter.subscribe", "--text", topic)

    return Data(fill, counters.total)


# ---- Redis

def in_redis(prefix, fill, count, keys=None):
    """`fill` is a statement of Lua, and `count` an expression. Both see the name `key` and the number `size`."""
    def for_each_key(body):
        return lambda cluster, shape: int(cluster.ask("eval", f"""
            local total, size = 0, {shape.size}
            local function sum(texts) local all = 0 for _, text in ipairs(texts) do all = all + text end return all end
            for number = 0, {keys or shape.keys} - 1 do
                local key = string.format('{prefix}:%08d', number)
                {body}
            end
            return total""", 0))

    return Data(for_each_key(f"redis.call('del', key) {fill}"), for_each_key(f"total = total + {count}"))


redis_counters = in_redis("counter", f"redis.call('set', key, {FIRST_VALUE})", "redis.call('get', key)", COUNTERS)
redis_hashes = in_redis("hash", "for at = 0, size - 1 do redis.call('hset', key, string.format('user%08d', at), 1) end",
                        "sum(redis.call('hvals', key))")
redis_profiles = in_redis(
    "profile", f"""redis.call('hset', key, 'logins', 0)
                   for field = 2, {PROFILE_FIELDS} do redis.call('hset', key, 'field' .. field, key) end""",
    "redis.call('hget', key, 'logins')")
redis_blobs = in_redis("blob", f"redis.call('set', key, string.rep('x', {ITEM_BYTES} * size))", 0)


# ---- PostgreSQL

def table(name, columns, total):
    """A table with a row for each key, or for each counter. `columns` may use the number `id`."""
    def fill(cluster, shape):
        rows = COUNTERS if name == "counters" else shape.keys
        cluster.ask(f"drop table if exists {name}; create table {name} as select id, {columns} "
                    f"from generate_series(0, {rows} - 1) as id; alter table {name} add primary key (id)")
        cluster.ask(f"vacuum analyze {name}")

    return Data(fill, lambda cluster, shape: int(cluster.ask(f"select sum({total}) from {name}")))


postgres_counters = table("counters", "0::bigint as value", "value")
postgres_profiles = table("profiles", f"""
    'user' || id || '@mail.example' as email, 'Maria' as given_name, 'Okafor' as family_name,
    id || ' Station Road' as street, 'Manchester' as city, 'M1 2AB' as postcode, 'United Kingdom' as country,
    '+44 161 496 0000' as phone, 'en-GB' as language, now() as joined, now() as seen, 0::bigint as logins,
    {PROFILE_CENTS}::bigint as cents, 4.5::float8 as rating, true as verified, 'yearly' as plan,
    array['books', 'garden', 'newsletter'] as tags, 'search' as referrer,
    encode(sha512(id::text::bytea), 'hex') as token""", "logins")
postgres_steps = Data(
    lambda cluster, shape: cluster.ask("drop table if exists steps; "
                                       "create table steps (id text, step int, result bigint, primary key (id, step))"),
    lambda cluster, shape: int(cluster.ask("select count(*) from steps")))


# ---- Others

node_js_shelf = Data(lambda cluster, shape: ask(IPS[0], cluster.port, f"POST /fill {items_text(shape.size)}"))


def filled_once(data):
    """For large data that the rows do not change: fills each cluster only once, and with many callers."""
    fill = functools.cache(lambda cluster, keys: data.fill(cluster, Shape(callers=2048, keys=keys)))
    return Data(lambda cluster, shape: fill(cluster, shape.keys))


many_profiles, postgres_many_profiles = filled_once(profiles), filled_once(postgres_profiles)

PARCELS = 1_000_000
POSTGRES_INDEX = "create index if not exists by_depot on parcels (depot, seen, id)"
_postgres_parcels = table("parcels", "id % 2000 as depot, clock_timestamp() as seen, 0::bigint as scans, "
                          "id || ' Station Road, Manchester' as address", "scans")


def all_parcels(data, then=lambda cluster: None):
    """All rows share a million parcels, even if they call only some."""
    fill = filled_once(data).fill
    return Data(lambda cluster, shape: (fill(cluster, Shape(keys=PARCELS)), then(cluster)), data.total)


parcels = all_parcels(actors("Parcel"))
postgres_parcels = all_parcels(_postgres_parcels, lambda cluster: cluster.ask(POSTGRES_INDEX))
