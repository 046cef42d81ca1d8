"""Schema: the types and methods of a cluster, and how their values are written in JSON.

Nodes describe their types in the OpenAPI format. The values are converted like this:

    Cap'n Proto       Python
    integers          int
    floating point    float
    Text              str
    Data              bytes
    an enum           str, the name of the value
    a struct          a dict in parameters, a Record in results
    a list            list
    Troupe.Map        dict
    Troupe.Set        set
    Troupe.Optional   the value, or None
    Troupe.Time       datetime, with a time zone
    Troupe.Duration   timedelta
    a ref             Actor
    Void              None
"""

from __future__ import annotations

import base64
import keyword
import math
import operator
import reprlib
from collections.abc import Mapping, Set
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Any, Dict, Iterable, Iterator, List, Optional, Tuple

from ._actor import Actor, Call, actor_named, name_of
from ._errors import BadRequest
from ._times import duration_from_json, duration_to_json, time_from_json, time_to_json

_JSON_INTEGER_MAX = 2**53  # JavaScript rounds larger numbers, so they are sent as strings.
_KINDS_BY_FORMAT = {"date-time": "time", "go-duration": "duration"}


class Record(Mapping):  # type: ignore[type-arg]
    """A struct in a result or in a message.

    Its fields are attributes (`result.value`) and items (`result["value"]`). Of a union, a record
    has only the member that is set. `vars(record)` is a dict with the fields.
    """

    def __init__(self, fields: Dict[str, Any]) -> None:
        self.__dict__ = fields

    def __getitem__(self, name: str) -> Any:
        return self.__dict__[name]

    def __iter__(self) -> Iterator[str]:
        return iter(self.__dict__)

    def __len__(self) -> int:
        return len(self.__dict__)

    if not TYPE_CHECKING:  # Type checkers know the fields from the written stubs (_stubs.py).

        def __getattr__(self, name: str) -> Any:
            """Finds names such as `from_`, and says which fields there are."""
            if name.startswith("__"):
                raise AttributeError(name)
            try:
                return self.__dict__[schema_name(name, self.__dict__, "there is no field")]
            except BadRequest as e:
                raise AttributeError(e.detail) from None

    def __eq__(self, other: object) -> bool:
        return vars(self) == (vars(other) if isinstance(other, Record) else other)

    __hash__ = None  # type: ignore[assignment]

    def __repr__(self) -> str:
        return f"Record({', '.join(f'{name}={value!r}' for name, value in vars(self).items())})"


@dataclass
class Type:
    """The type of a value. Only the members that its kind needs are set."""

    # none, bool, int, float, text, data, time, duration, enum, list, set, map, optional, struct, ref
    kind: str
    name: str = ""  # Under which the OpenAPI document has the type, if it does.
    interface: str = ""  # Of a ref, unless it can name any actor.
    least: int = 0
    most: int = 0
    values: List[str] = field(default_factory=list)  # Of an enum.
    key: Optional[Type] = None  # Of a map.
    item: Optional[Type] = None  # Of a list, set, map or optional.
    fields: Dict[str, Type] = field(default_factory=dict)  # Of a struct.
    secrets: List[str] = field(default_factory=list)  # Its fields with $Troupe.secret.


@dataclass
class Method:
    """A method of an actor type, or a message that can be published to a topic."""

    params: Type
    results: Type
    read_only: bool


def python_name(name: str, *reserved: str) -> str:
    """Returns how Python programs write a name. Reserved names get an underscore at the end."""
    return name + "_" if keyword.iskeyword(name) or name in reserved else name


def schema_name(name: str, known: Dict[str, Any], what: str) -> str:
    """Returns the name in the schema for which a program has written `name`."""
    out = name.rstrip("_")  # See python_name(). Names in schemas have no underscores.
    if out not in known:
        raise BadRequest(f"{what} {name}; expected {_one_of(known)}")
    return out


class Schema:
    """The types of a cluster. `methods` has them by ("actors", TYPE) and ("topics", TYPE)."""

    def __init__(self, openapi: Dict[str, Any], call: Call) -> None:
        """`call` calls the methods of actors to which results refer."""
        self._call = call
        self._components = openapi["components"]["schemas"]
        self.named: Dict[str, Type] = {}  # The structs and enums.
        self.errors: Dict[str, Type] = {}  # The errors that methods declare.
        self.methods: Dict[Tuple[str, str], Dict[str, Method]] = {}
        for path, item in openapi["paths"].items():
            parts = path.split("/")  # Such as ["", "actors", "Counter", "{key}", "add"].
            if len(parts) != 5 or "post" not in item:
                continue
            post = item["post"]
            for name, error in post.get("x-troupe-errors", {}).items():
                self.errors[name] = self._type(error)
            self.methods.setdefault((parts[1], parts[2]), {})[parts[4]] = Method(
                self._type(_json_schema(post["requestBody"])),
                self._type(_json_schema(post["responses"]["200"])),
                "get" in item,
            )

    def has(self, area: str, type_name: str, method: Optional[str]) -> bool:
        """Says whether the type is known and has the method. None stands for any method."""
        methods = self.methods.get((area, type_name), {})
        return bool(methods) if method is None else method.rstrip("_") in methods

    def find(self, area: str, type_name: str, method: str) -> Tuple[str, Method]:
        """Returns a method and its name in the schema. `area` is "actors" or "topics"."""
        types = {name: methods for (one, name), methods in self.methods.items() if one == area}
        if type_name not in types:
            raise BadRequest(f"no node knows the type {type_name}; expected {_one_of(types)}")
        methods = types[type_name]
        name = schema_name(method, methods, f"type {type_name} has no method")
        return name, methods[name]

    def to_json(self, kind: Type, value: Any, where: str) -> Any:
        """Converts a parameter. `where` names it in errors."""
        if value is None:  # Stands for the default value, or for an optional without a value.
            return None
        if kind.kind == "optional":
            assert kind.item is not None
            return self.to_json(kind.item, value, where)
        if kind.kind == "struct" and isinstance(value, Mapping):
            out = {}
            for name, one in _items(value):
                known = schema_name(name, kind.fields, f"{where} has no field")
                convert = self._secret_to_json if known in kind.secrets else self.to_json
                out[known] = convert(kind.fields[known], one, f"{where}.{known}")
            return out
        if kind.kind == "map" and isinstance(value, Mapping):
            return self._map_to_json(kind, value, where)
        is_set = kind.kind == "set" and isinstance(value, Set)
        if is_set or (kind.kind in ("list", "set") and isinstance(value, (list, tuple))):
            assert kind.item is not None
            return [self.to_json(kind.item, one, f"{where}[{i}]") for i, one in enumerate(value)]
        if kind.kind == "bool" and isinstance(value, bool):
            return value
        if kind.kind == "text" and isinstance(value, str):
            return value
        if kind.kind == "data" and isinstance(value, (bytes, bytearray, memoryview)):
            return base64.b64encode(value).decode()
        # Without a time zone, the time would depend on the machine's settings.
        if kind.kind == "time" and isinstance(value, datetime) and value.utcoffset() is not None:
            return time_to_json(value)
        if kind.kind == "duration" and isinstance(value, timedelta):
            return duration_to_json(value)
        if kind.kind == "enum" and value in kind.values:
            return value
        if kind.kind == "ref" and isinstance(value, Actor):
            return name_of(value)
        if kind.kind == "int" and not isinstance(value, bool) and hasattr(value, "__index__"):
            number = operator.index(value)
            if kind.least <= number <= kind.most:
                return number if abs(number) <= _JSON_INTEGER_MAX else str(number)
        if kind.kind == "float" and not isinstance(value, (bool, str)):
            try:
                real = float(value)
            except (TypeError, ValueError, OverflowError):
                pass
            else:
                return real if math.isfinite(real) else _json_infinity(real)
        raise BadRequest(f"{where}: expected {_description(kind)}, got {reprlib.repr(value)}")

    def _secret_to_json(self, kind: Type, value: Any, where: str) -> Any:
        """Raises its error outside of `except`, or the error with the value would be its context."""
        try:
            return self.to_json(kind, value, where)
        except BadRequest:
            pass
        raise BadRequest(f"{where}: expected {_description(kind)}, got <secret>")

    def _map_to_json(self, kind: Type, value: Any, where: str) -> Dict[Any, Any]:
        """json.dumps() writes the keys that are numbers or bools as strings."""
        assert kind.key is not None and kind.item is not None
        out = {}
        for key, one in _items(value):
            place = f"{where}[{reprlib.repr(key)}]"
            if key is None:  # It would become the string "null".
                raise BadRequest(f"a key of {where}: expected {_description(kind.key)}, got None")
            name = self.to_json(kind.key, key, f"a key of {where}")
            if name in out:
                raise BadRequest(f"{place}: expected each key only once, got {name} again")
            out[name] = self.to_json(kind.item, one, place)
        return out

    def from_json(self, kind: Optional[Type], value: Any) -> Any:
        """Converts a result. Values of unknown types, which newer nodes may send, stay as is."""
        if kind is None and isinstance(value, dict):
            return Record(value)
        if value is None or kind is None:
            return value
        if kind.kind == "struct":
            return Record(
                {name: self.from_json(kind.fields.get(name), one) for name, one in value.items()}
            )
        if kind.kind == "list":
            return [self.from_json(kind.item, one) for one in value]
        if kind.kind == "set":
            items = {self.from_json(kind.item, one) for one in value}
            _check_distinct(len(items), len(value))
            return items
        if kind.key is not None:
            entries = {
                self.from_json(kind.key, _key_named(kind.key, name)): self.from_json(kind.item, one)
                for name, one in value.items()
            }
            _check_distinct(len(entries), len(value))
            return entries
        if kind.kind == "optional":
            return self.from_json(kind.item, value)
        if kind.kind == "time":
            return time_from_json(value)
        if kind.kind == "duration":
            return duration_from_json(value)
        if kind.kind == "int":
            return int(value)
        if kind.kind == "float":
            return float(value)
        if kind.kind == "data":
            return base64.b64decode(value)
        if kind.kind == "ref":
            return actor_named(self._call, value)
        return value

    def _type(self, schema: Dict[str, Any]) -> Type:
        """Returns the type that a JSON schema of a node stands for."""
        if "$ref" in schema:
            return self._component(schema["$ref"].rpartition("/")[2])
        if "x-troupe-optional" in schema:
            return Type("optional", item=self._type(schema["anyOf"][0]))
        if "x-troupe-keys" in schema:
            key, item = schema["x-troupe-keys"], schema["additionalProperties"]
            return Type("map", key=self._type(key), item=self._type(item))
        if "anyOf" in schema:  # The first member says it; the others are null or other notations.
            return self._type(schema["anyOf"][0])
        if "enum" in schema:
            return Type("enum", values=schema["enum"])
        kind = schema.get("type")
        if kind == "integer":
            width = schema.get("format", "uint64")
            bits = int(width.lstrip("uint"))
            if width.startswith("u"):
                return Type("int", least=0, most=2**bits - 1)
            return Type("int", least=-(2 ** (bits - 1)), most=2 ** (bits - 1) - 1)
        if kind == "array":
            is_set = "uniqueItems" in schema
            return Type("set" if is_set else "list", item=self._type(schema["items"]))
        if kind == "object":
            fields = schema.get("properties", {}).items()
            return Type(
                "struct",
                fields={name: self._type(one) for name, one in fields},
                secrets=[name for name, one in fields if "x-troupe-secret" in one],
            )
        if kind == "string":
            plain = "data" if "contentEncoding" in schema else "text"
            return Type(_KINDS_BY_FORMAT.get(schema.get("format", ""), plain))
        if isinstance(kind, list):  # ["string", "null"]
            return Type("ref", interface=schema.get("description", "").partition("interface ")[2])
        return Type({"boolean": "bool", "number": "float"}.get(str(kind), "none"))

    def _component(self, name: str) -> Type:
        if name not in self.named:
            known = self.named[name] = Type("none")  # A struct can have fields of its own type.
            known.__dict__.update(vars(self._type(self._components[name])), name=name)
        return self.named[name]


def _items(value: Any) -> Iterable[Tuple[Any, Any]]:
    """A Record may have a field with the name `items`."""
    fields: Iterable[Tuple[Any, Any]] = (vars(value) if isinstance(value, Record) else value).items()
    return fields


def _check_distinct(kept: int, received: int) -> None:
    """Python's times have whole microseconds, so keys that troupe tells apart can become equal."""
    if kept != received:
        raise ValueError("the answer has times as keys that differ by less than a microsecond")


def _key_named(kind: Type, name: str) -> Any:
    """Returns the key of a map as JSON would have it as a value."""
    if kind.kind == "bool":
        return name == "true"
    return int(name) if kind.kind == "enum" and name.isdigit() else name


def _json_schema(body: Dict[str, Any]) -> Dict[str, Any]:
    schema: Dict[str, Any] = body["content"]["application/json"]["schema"]
    return schema


def _json_infinity(value: float) -> str:
    return "NaN" if math.isnan(value) else "Infinity" if value > 0 else "-Infinity"


def _one_of(names: Iterable[str]) -> str:
    known = sorted(names)
    return known[0] if len(known) == 1 else f"one of {', '.join(known)}" if known else "none"


def _description(kind: Type) -> str:
    if kind.kind == "int":
        return f"an integer from {kind.least} to {kind.most}"
    if kind.kind == "enum":
        return _one_of(kind.values)
    return {
        "none": "None",
        "bool": "True or False",
        "float": "a number",
        "text": "a string",
        "data": "bytes",
        "list": "a list",
        "set": "a set",
        "map": "a dict",
        "time": "a datetime with a time zone, such as datetime.now(timezone.utc)",
        "duration": "a timedelta",
        "struct": "a dict",
        "ref": "an actor, such as client.actor(TYPE, KEY)",
    }[kind.kind]
