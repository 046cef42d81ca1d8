"""Values: each kind has its form in JSON, and comes back as what it was."""

import copy
import json
import math
import pickle
import subprocess
import unittest
from datetime import datetime, timedelta, timezone
from urllib.request import ProxyHandler, Request, build_opener

from cluster import Cluster, program
from troupe_client import Actor, BadRequest, Client, Record
from troupe_client._schema import Schema


def _long(least, width):
    number = {"type": "integer", "format": width, "minimum": least, "maximum": 2**53}
    return {"anyOf": [number, {"type": "string", "format": width}]}


_REF = {"type": ["string", "null"], "pattern": "^[^/]+/", "description": "TYPE/KEY of an actor"}
_REAL = {"anyOf": [{"type": "number"}, {"enum": ["NaN", "Infinity", "-Infinity"]}]}
_SHAPE = {
    "colour": {"$ref": "#/components/schemas/Colour"},
    "parts": {"type": "array", "items": {"$ref": "#/components/schemas/Shape.Input"}},
    "from": _long(0, "uint64"),
}
_FIELDS = {
    "small": {"type": "integer", "format": "int8", "minimum": -128, "maximum": 127},
    "count": _long(0, "uint64"),
    "delta": _long(-(2**53), "int64"),
    "real": _REAL,
    "yes": {"type": "boolean"},
    "text": {"type": "string"},
    "data": {"type": "string", "contentEncoding": "base64"},
    "friend": _REF,
    "shape": {"$ref": "#/components/schemas/Shape.Input"},
    "nothing": {"type": "null"},
}


def _content(fields):
    schema = {"type": "object", "properties": fields}
    return {"content": {"application/json": {"schema": schema}}}


# Describes an actor type as nodes do.
_OPENAPI = {
    "paths": {
        "/actors/Kinds/{key}/echo": {
            "post": {
                "requestBody": _content(
                    {name: {"anyOf": [one, {"type": "null"}]} for name, one in _FIELDS.items()}
                ),
                "responses": {"200": _content(_FIELDS)},
            }
        }
    },
    "components": {
        "schemas": {
            "Colour": {"anyOf": [{"enum": ["red", "blue"]}, {"type": "integer"}]},
            "Shape.Input": {"type": "object", "properties": _SHAPE},
        }
    },
}


class Values(unittest.TestCase):
    def setUp(self):
        self.schema = Schema(_OPENAPI, None)
        _, self.echo = self.schema.find("actors", "Kinds", "echo")

    def sent(self, **params):
        return self.schema.to_json(self.echo.params, params, "Kinds.echo")

    def test_have_their_form_in_json(self):
        ann = Actor(None, "Account", "a/b")
        shape = {"colour": "blue", "parts": [{"from_": 1}]}
        cases = [
            ("small", -128, -128),
            ("count", 2**53, 2**53),
            ("count", 2**53 + 1, "9007199254740993"),
            ("delta", -(2**63), "-9223372036854775808"),
            ("real", 1.5, 1.5),
            ("real", -math.inf, "-Infinity"),
            ("yes", True, True),
            ("text", "ü", "ü"),
            ("data", b"\x00\xff", "AP8="),
            ("friend", ann, "Account/a/b"),
            ("shape", shape, {"colour": "blue", "parts": [{"from": 1}]}),
            ("nothing", None, None),
        ]
        for name, value, expected in cases:
            with self.subTest(name=name, value=value):
                sent = json.loads(json.dumps(self.sent(**{name: value})))
                self.assertEqual(sent, {name: expected})
                back = self.schema.from_json(self.echo.results, sent)[name]
                if name == "shape":
                    self.assertEqual((back.colour, back.parts[0].from_), ("blue", 1))
                else:
                    self.assertEqual((type(back), back), (type(value), value))

    def test_that_do_not_fit_are_refused(self):
        cases = [
            ({"small": 128}, "echo.small: expected an integer from -128 to 127, got 128"),
            ({"count": True}, "expected an integer"),
            ({"count": 1.0}, "expected an integer"),
            ({"real": "1"}, "expected a number, got '1'"),
            ({"data": "text"}, "expected bytes"),
            ({"friend": "Account/ann"}, "expected an actor"),
            ({"shape": {"colour": "pink"}}, "echo.shape.colour: expected one of blue, red"),
            ({"shape": {"parts": [{"size": 1}]}}, r"parts\[0\] has no field size; expected one of"),
        ]
        for params, error in cases:
            with self.subTest(params=params), self.assertRaisesRegex(BadRequest, error):
                self.sent(**params)

    def test_of_the_program_are_not_changed(self):
        shape = {"parts": [{"from": 2**60}, {"from_": 1}]}
        before = copy.deepcopy(shape)
        self.assertEqual(self.sent(shape=shape)["shape"]["parts"], [{"from": str(2**60)}, {"from": 1}])
        self.assertEqual(shape, before)

    def test_come_back_from_a_node(self):
        with Cluster("troupe-bank") as cluster, Client(*cluster.urls) as client:
            ann = client.actor("Account", "ann/ü ?%")
            result = ann.deposit(amount=2**64 - 1)
            self.assertEqual(result.balance, 2**64 - 1)
            self.assertEqual(dict(result), {"balance": 2**64 - 1})
            ann.transfer(to=client.actor("Account", "bob"), amount=2**60 + 1)
            self.assertEqual(ann.balance(), Record({"balance": 2**64 - 2**60 - 2}))


class PlainValues(unittest.TestCase):
    """Maps, sets, optionals, times and durations, which a node turns into C++ values and back."""

    NOON = datetime(2030, 1, 31, 13, 0, 0, 250, timezone(timedelta(hours=1)))

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster("troupe-twin")
        cls.addClassCleanup(cls.cluster.stop)
        cls.client = Client(*cls.cluster.urls)
        cls.addClassCleanup(cls.client.close)

    def setUp(self):
        self.twin = self.client.actor("Twin", self._testMethodName)

    def troupe(self, *words):
        command = [program("troupe"), *words, "--nodes", self.cluster.urls[0].removeprefix("http://")]
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout

    def test_come_back_as_they_were_sent(self):
        never = datetime.max.replace(tzinfo=timezone.utc)
        early = datetime(1, 1, 2, tzinfo=timezone.utc)
        state = {
            "reported": {"heat": 21.5, "items": math.inf, "": 0.0},
            "places": {-(2**63): {"name": "hall", "visits": [self.NOON, early]}},
            "switches": {False: "eco", True: "boost"},
            "outages": {self.NOON: timedelta(microseconds=-1), never: timedelta.max},
            "peers": {self.client.actor("Twin", "ü"): None, self.twin: ""},
            "tags": {"b", "a"},
            "modes": {"boost"},
            "battery": 0,
            "seen": self.NOON,
            "period": timedelta(days=400, microseconds=1),
        }
        self.twin.put(twin=state)
        got = self.twin.get().twin
        self.assertEqual(got, state)
        self.twin.put(twin=got)
        self.assertEqual(self.twin.get().twin, state)

    def test_that_are_left_out_have_their_defaults(self):
        got = self.twin.get().twin
        self.assertEqual((got.reported, got.tags, got.battery), ({}, set(), None))
        self.assertEqual((got.seen.timestamp(), got.period), (0, timedelta(seconds=30)))

    def test_mean_the_same_in_the_actor(self):
        by = timedelta(seconds=-1.5)
        self.assertEqual(self.twin.later(time=self.NOON, by=by).time, self.NOON + by)
        self.assertEqual(self.twin.later(time=self.NOON, by=by, times=0).time, self.NOON)
        self.assertEqual(self.twin.later(time=self.NOON, by=timedelta(3e6)).time.year, 9999)

    def test_keep_the_nanoseconds_of_a_time_that_is_passed_back(self):
        fine = self.twin.later(time=self.NOON, by=timedelta()).time
        url = f"{self.cluster.urls[0]}/actors/{self.twin}"
        opener = build_opener(ProxyHandler({}))
        state = {"twin": {"seen": "2030-01-31T12:00:00.000250999Z"}}
        headers = {"Content-Type": "application/json"}
        opener.open(Request(f"{url}/put", json.dumps(state).encode(), headers)).close()
        seen = self.twin.get().twin.seen
        self.assertEqual(seen, fine)
        same = [seen, copy.deepcopy(seen), pickle.loads(pickle.dumps(seen))]
        cases = [(one, "00.000250999Z") for one in same]
        for time, end in [*cases, (seen + timedelta(seconds=1), "01.000250Z")]:
            self.twin.put(twin={"seen": time})
            with opener.open(f"{url}/get") as answer:
                self.assertEqual(json.load(answer)["twin"]["seen"], "2030-01-31T12:00:" + end)

    def test_reach_a_parameter_that_is_named_like_the_time_limit(self):
        self.assertEqual(self.twin.lease(timeout=60).timeout, 60)
        self.assertEqual(self.twin.lease(timeout=0).timeout, 0)
        self.assertEqual(self.twin.lease(timeout=86400).timeout, 86400)
        self.assertEqual(self.twin.lease(timeout_=7, timeout=20).timeout, 7)
        with self.assertRaisesRegex(ValueError, "timeout: expected seconds"):
            self.twin.get(timeout=86400)

    def test_that_do_not_fit_are_refused(self):
        cases = [
            ({"seen": datetime(2030, 1, 31)}, "twin.seen: expected a datetime with a time zone"),
            ({"period": 30}, "twin.period: expected a timedelta, got 30"),
            ({"tags": "ab"}, "twin.tags: expected a set"),
            ({"tags": ["a", "a"]}, "twin.tags.1: expected each key only once"),
            ({"places": {"1": {}}}, "a key of Twin.put.twin.places: expected an integer"),
            ({"reported": {None: 1}}, "a key of Twin.put.twin.reported: expected a string"),
            ({"reported": {"a": "b"}}, r"twin.reported\['a'\]: expected a number"),
        ]
        for state, error in cases:
            with self.subTest(state=state), self.assertRaisesRegex(BadRequest, error):
                self.twin.put(twin=state)

    def test_are_found_by_an_index_page_by_page(self):
        keys = ["c", "é \\x41/&+", "a"]
        days = [datetime(2030, 1, day, tzinfo=timezone.utc) for day in (1, 2, 3)]
        twins = [self.client.actor("Twin", key) for key in keys]
        for twin, day in zip(twins, days):
            twin.put(twin={"battery": 41, "seen": day})

        def find(**options):
            return self.client.find("Twin", "byBattery", {"battery": 41}, **options)

        while len(find().actors) < 3:
            pass
        first = find(descending=True, limit=2)
        self.assertEqual(first.actors, [twins[2], twins[1]])
        self.assertEqual(find(descending=True, after=first.next), ([twins[0]], None))
        self.assertEqual(find(from_=days[1], until=days[2]).actors, [twins[1]])
        words = ["find", "Twin", "byBattery", '{"battery": 41}', "--descending", "--limit=1"]
        self.assertEqual(self.troupe(*words), "Twin/a\n")
        self.assertEqual(self.troupe("indexes"), "Twin byBattery (battery; order seen) is complete\n")
        self.troupe("indexes", "rebuild", "--yes")
        self.assertEqual(find().actors, twins)
        with self.assertRaisesRegex(BadRequest, "members battery"):
            self.client.find("Twin", "byBattery")
        with self.assertRaisesRegex(BadRequest, 'no index "byAge"; expected one of byBattery'):
            self.client.find("Twin", "byAge")

    def test_are_the_same_for_the_command_in_urls_and_in_conditions(self):
        url, troupe = self.cluster.urls[0], self.troupe
        self.twin.get()  # Waits for the node.
        name = str(self.twin)
        state = {"reported": {"dew": 2}, "seen": "2031-01-01T00:00:00Z", "period": "1.500s"}
        troupe("call", name, "put", json.dumps({"twin": state}))
        self.assertLessEqual(state.items(), json.loads(troupe("state", name)).items())
        where = "reported.dew > 1 and seen > 2030-12-31T00:00:00Z and battery = null"
        self.assertEqual(troupe("actors", "ls", "Twin", "--where", where), name + "\n")
        query = "time=2030-01-31T12:00:00Z&by=1h&times=2"
        with build_opener(ProxyHandler({})).open(f"{url}/actors/{name}/later?{query}") as answer:
            self.assertEqual(json.load(answer), {"time": "2030-01-31T14:00:00Z"})


if __name__ == "__main__":
    unittest.main()
