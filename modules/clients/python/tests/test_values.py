"""Values: each kind has its form in JSON, and comes back as what it was."""

import json
import math
import unittest

from cluster import Cluster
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

    def test_come_back_from_a_node(self):
        with Cluster("troupe-bank") as cluster, Client(*cluster.urls) as client:
            ann = client.actor("Account", "ann/ü ?%")
            result = ann.deposit(amount=2**64 - 1)
            self.assertEqual(result.balance, 2**64 - 1)
            self.assertEqual(dict(result), {"balance": 2**64 - 1})
            ann.transfer(to=client.actor("Account", "bob"), amount=2**60 + 1)
            self.assertEqual(ann.balance(), Record({"balance": 2**64 - 2**60 - 2}))


if __name__ == "__main__":
    unittest.main()
