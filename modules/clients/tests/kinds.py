"""The actor type Kinds, with every kind of value and awkward names. The proxy plays it.

It is described as modules/http/server/openapi.cc would describe it.
"""

_NULL = {"type": "null"}
_TEXT = {"type": "string"}


def _named(name):
    return {"$ref": f"#/components/schemas/{name}"}


def _big(name):
    return {**_named(name), "x-troupe-bigint": True}


def _actor(what):
    return {"type": ["string", "null"], "pattern": "^[^/]+/", "description": f"TYPE/KEY of {what}"}


def _structs(suffix):
    """Returns the structs of results, or with the suffix ".Input" those of parameters."""

    def struct(fields, union=(), recursive=()):
        for name, one in fields.items():
            if name in recursive:
                fields[name] = {"anyOf": [one, _NULL], "x-troupe-optional": True}
            elif suffix and one != _NULL and "pattern" not in one:
                fields[name] = {"anyOf": [one, _NULL]}
        out = {"type": "object", "properties": fields}
        if not suffix:
            return {**out, "required": [name for name in fields if name not in union]}
        if union:
            out["not"] = {"anyOf": [{"required": union}]}
        return {**out, "additionalProperties": False}

    friend = _actor("an actor with the interface Kinds")
    message = _named("Message" + suffix)
    every = {
        "bytes": {"type": "integer", "format": "int8"},
        "int": _big("UInt64"),
        "from": _big("Int64"),
        "real": {"anyOf": [{"type": "number"}, {"enum": ["NaN", "Infinity", "-Infinity"]}]},
        "self": {"type": "boolean"},
        "timeout": _TEXT,
        "data": {"type": "string", "contentEncoding": "base64"},
        "colour": _named("Method"),
        "items": {"type": "array", "items": {"type": "array", "items": _big("UInt64")}},
        "friend": friend,
        "anyone": _actor("an actor of any type"),
        "message": message,
        "choice": struct({"nothing": _NULL, "text": _TEXT}, union=["nothing", "text"]),
    }
    return {
        "every": struct(every, recursive=["message"]),
        "Message": struct({"size": _named("UInt64"), "by": friend, "next": message}, (), ["next"]),
        "TooLow": struct({"missing": _big("UInt64")}),
        "Closed": struct({}),
        "published": struct({"number": {"type": "integer"}}),
    }


def add_to(openapi):
    results, params = _structs(""), _structs(".Input")

    def post(result):
        def body(schema):
            return {"content": {"application/json": {"schema": schema}}}

        return {"requestBody": body(params["every"]), "responses": {"200": body(results[result])}}

    errors = {"x-troupe-errors": {name: _named(name) for name in ("TooLow", "Closed")}}
    openapi["paths"]["/actors/Kinds/{key}/echo"] = {"post": {**post("every"), **errors}}
    openapi["paths"]["/topics/Kinds/{name}/echo"] = {"post": post("published")}
    schemas = openapi["components"]["schemas"]
    schemas.update({name: results[name] for name in ("Message", "TooLow", "Closed")})
    schemas["Message.Input"] = params["Message"]
    schemas["Method"] = {"anyOf": [{"enum": ["red", "blue"]}, {"type": "integer"}]}
