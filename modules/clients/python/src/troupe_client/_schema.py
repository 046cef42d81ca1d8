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

import keyword
from dataclasses import dataclass
from typing import Any, Dict, Optional, Tuple

from ._actor import Call
from ._errors import BadRequest
from ._readers import Readers
from ._types import Type, one_of, schema_name
from ._writers import Writers

_KINDS_BY_FORMAT = {"date-time": "time", "go-duration": "duration"}


@dataclass
class Method:
    """A method of an actor type, or a message that can be published to a topic."""

    params: Type
    results: Type
    read_only: bool


def python_name(name: str, *reserved: str) -> str:
    """Returns how Python programs write a name. Reserved names get an underscore at the end."""
    return name + "_" if keyword.iskeyword(name) or name in reserved else name


class Schema:
    """The types of a cluster. `methods` has them by ("actors", TYPE) and ("topics", TYPE).

    Under ("indexes", TYPE), each index is a method with the parameters `by`, `from` and `until`.
    """

    def __init__(self, openapi: Dict[str, Any], call: Call) -> None:
        """`call` calls the methods of actors to which results refer."""
        self._writers = Writers()
        self._readers = Readers(call)
        self._components = openapi["components"]["schemas"]
        self.named: Dict[str, Type] = {}  # The structs and enums.
        self.errors: Dict[str, Type] = {}  # The errors that methods declare.
        self.methods: Dict[Tuple[str, str], Dict[str, Method]] = {}
        for path, item in openapi["paths"].items():
            parts = path.split("/")  # Such as ["", "actors", "Counter", "{key}", "add"].
            if parts[1] == "indexes":
                self.methods.setdefault((parts[1], parts[2]), {})[parts[3]] = self._index(item["get"])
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
        """Returns a method and its name in the schema."""
        methods = self.methods.get((area, type_name))
        if methods is None:
            types = (name for one, name in self.methods if one == area)
            raise BadRequest(f"no node knows the type {type_name}; expected {one_of(types)}")
        name = method
        if name not in methods:
            name = schema_name(method, methods, f"type {type_name} has no method")
        return name, methods[name]

    def to_json(self, kind: Type, value: Any, where: str) -> Any:
        """Converts a parameter. `where` names it in errors."""
        return self._writers.write(kind, value, where)

    def from_json(self, kind: Optional[Type], value: Any) -> Any:
        """Converts a result. Values of unknown types, which newer nodes may send, stay as is.

        The result may be made of the lists and dicts of `value`, which are changed for that.
        """
        return self._readers.read(kind, value)

    def _index(self, get: Dict[str, Any]) -> Method:
        fields = {
            one["name"]: self._type(one["schema"] if "schema" in one else _json_schema(one))
            for one in get["parameters"]
            if one["name"] in ("by", "from", "until")
        }
        page = self._type(_json_schema(get["responses"]["200"]))
        return Method(Type("struct", fields=fields), page, read_only=True)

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


def _json_schema(body: Dict[str, Any]) -> Dict[str, Any]:
    schema: Dict[str, Any] = body["content"]["application/json"]["schema"]
    return schema
