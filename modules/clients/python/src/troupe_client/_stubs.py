"""Writes the types of a cluster as a Python module, for editors and type checkers."""

from __future__ import annotations

import keyword
import re
from typing import Dict, List, Set, Tuple

from ._schema import Method, Schema, python_name
from ._types import Type

# Names in schemas have no underscores, so they cannot hide these imports.
_HEAD = '''"""The actor types of a cluster. Written by `python -m troupe_client stubs`."""

from __future__ import annotations

import builtins as _b
import datetime as _d
import typing as _t

import troupe_client as _troupe
'''
_SIMPLE = {
    "none": "None",
    "bool": "_b.bool",
    "int": "_b.int",
    "float": "_b.float",
    "text": "_b.str",
    "data": "_b.bytes",
    "time": "_d.datetime",
    "duration": "_d.timedelta",
}
# The hints for types that contain others: in parameters, and in results.
_CONTAINERS = {
    "list": ("_t.Sequence[{item}]", "_t.List[{item}]"),
    "set": ("_t.Union[_t.AbstractSet[{item}], _t.List[{item}]]", "_t.Set[{item}]"),
    "map": ("_t.Mapping[{key}, {item}]", "_t.Dict[{key}, {item}]"),
    "optional": ("_t.Optional[{item}]", "_t.Optional[{item}]"),
}
# A ref that Client returns has other methods than one that AsyncClient returns. So the classes
# with refs come in flavours, which begin their names. Both clients raise the same errors.
_FLAVOURS = ("", "Async")
_EITHER = "Any"
_MISSED = Type("struct", fields={"count": Type("int")})


def module_of(schema: Schema) -> str:
    """Returns the text of the module.

    For each actor type, such as Counter, it has the classes Counter and AsyncCounter. For each type
    of topics, such as Guest, it has GuestTopic and AsyncGuestTopic. For each declared error, such
    as Overdrawn, it has OverdrawnError.
    """
    return "\n\n".join([_HEAD, *_Module(schema).parts])


class _Module:
    """Defines each type when it is first used. `place` names a type that has no name."""

    def __init__(self, schema: Schema) -> None:
        self.parts: List[str] = []
        self._schema = schema
        self._names: Dict[Tuple[str, ...], str] = {}
        called = {what: one for what, one in schema.methods.items() if what[0] != "indexes"}
        for area, name in called:  # Programs write these names, so they are given first.
            for flavour in _FLAVOURS:
                suffix = "Topic" if area == "topics" else ""
                self._claim((area, name, flavour), flavour + name + suffix)
        for name in schema.errors:
            self._claim(("error", name), name.removesuffix("Error") + "Error")
        for (area, name), methods in called.items():
            for flavour in _FLAVOURS:
                self._protocol(area, name, methods, flavour)
        for name, kind in schema.errors.items():
            self._error(name, kind)

    def _claim(self, what: Tuple[str, ...], wish: str) -> bool:
        """Gives something a name that nothing else has. Returns False if it has one already."""
        if what in self._names:
            return False
        name = re.sub(r"\W", "_", wish)
        while keyword.iskeyword(name) or name in self._names.values():
            name += "_"
        self._names[what] = name
        return True

    def _class(self, name: str, base: str, lines: List[str]) -> None:
        body = "".join(f"    {line}\n" for line in lines or ["pass"])
        self.parts.append(f"class {name}({base}):\n{body}")

    def _protocol(self, area: str, name: str, methods: Dict[str, Method], flavour: str) -> None:
        lines = ["type: _b.str", "key: _b.str"]
        owner = self._names[area, name, ""]
        for method, one in methods.items():
            place = _within(owner, method)
            params = ["_self" if "self" in one.params.fields else "self", "*"]
            for param, kind in one.params.fields.items():
                hint = self._sent(kind, _within(place, param))
                params.append(f"{python_name(param, 'timeout')}: _t.Optional[{hint}] = ...")
            own = one.params.fields.get("timeout")
            either = f", {self._sent(own, _within(place, 'timeout'))}" if own else ""
            params.append(f"timeout: _t.Union[None, _b.float{either}] = ...")
            params.append("idempotency_key: _t.Optional[_b.str] = ...")
            results = self._received(one.results, _within(place, "results"), flavour)
            start = f"{'async def' if flavour else 'def'} {python_name(method, 'type', 'key')}"
            lines.append(f"{start}({', '.join(params)}) -> {results}: ...")
        if area == "topics":
            kinds = {"missed": _MISSED, **{method: one.params for method, one in methods.items()}}
            union = ", ".join(self._message(owner, m, kind, flavour) for m, kind in kinds.items())
            loop = "__aiter__" if flavour else "__iter__"
            lines.append(f"def {loop}(self) -> _t.{flavour}Iterator[_t.Union[{union}]]: ...")
        self._class(self._names[area, name, flavour], "_t.Protocol", lines)

    def _message(self, topic: str, method: str, kind: Type, flavour: str) -> str:
        place = _within(topic, method)
        what = ("message", place, flavour)
        self._claim(what, flavour + _joined(place))
        params = self._received(kind, _within(place, "params"), flavour)
        lines = [f"name: _t.Literal[{method!r}]", f"params: {params}"]
        self._class(self._names[what], "_troupe.Message", lines)
        return self._names[what]

    def _error(self, name: str, kind: Type) -> None:
        out, value = self._names["error", name], self._received(kind, name, _EITHER)
        self.parts.append(
            f"if _t.TYPE_CHECKING:\n"
            f"    class {out}(_troupe.DeclaredError):\n"
            f"        value: {value}\n"
            f"else:\n"
            f"    {out} = _troupe.declared_error({name!r})\n"
        )

    def _sent(self, kind: Type, place: str) -> str:
        """Returns the hint for a parameter."""
        if kind.item is not None:
            # The keys of a Mapping must have exactly its type, which a Union of refs would not.
            key = kind.key and ("_t.Any" if kind.key.kind == "ref" else self._plain(kind.key))
            return _CONTAINERS[kind.kind][0].format(key=key, item=self._sent(kind.item, place))
        if kind.kind == "ref":
            return self._actors_like(kind.interface)
        if kind.kind != "struct":
            return self._plain(kind)
        place = kind.name.removesuffix(".Input") or place
        what = ("sent", place)
        if self._claim(what, _joined(place) + "_Input"):
            fields = "".join(
                f'    "{field}": "_t.Optional[{self._sent(one, _within(place, field))}]",\n'
                for field, one in kind.fields.items()
            )
            out = self._names[what]
            self.parts.append(f'{out} = _t.TypedDict("{out}", {{\n{fields}}}, total=False)\n')
        if place not in self._schema.named:
            return self._names[what]
        results = sorted({self._received(kind, place, flavour) for flavour in _FLAVOURS})
        return f"_t.Union[{self._names[what]}, {', '.join(results)}]"

    def _actors_like(self, interface: str) -> str:
        """Nodes do not say which types extend an interface, so all with its methods count."""
        wanted = self._schema.methods.get(("actors", interface))
        if wanted is None:
            return "_t.Any"
        names = [
            self._names[area, name, flavour]
            for (area, name), methods in self._schema.methods.items()
            for flavour in _FLAVOURS
            if area == "actors" and wanted.keys() <= methods.keys()
        ]
        return f"_t.Union[{', '.join(names)}]"

    def _received(self, kind: Type, place: str, flavour: str) -> str:
        """Returns the hint for a result, or a part of a message or an error."""
        if kind.item is not None:
            key = kind.key and self._received(kind.key, place, flavour)
            item = self._received(kind.item, place, flavour)
            return _CONTAINERS[kind.kind][1].format(key=key, item=item)
        if kind.kind == "ref":
            actor = self._names.get(("actors", kind.interface, flavour))
            return f"_t.Optional[{actor}]" if actor else "_t.Any"
        if kind.kind != "struct":
            return self._plain(kind)
        place = kind.name.removesuffix(".Input") or place
        flavour = flavour if _has_refs(kind, set()) else ""
        what = ("received", place, flavour)
        if self._claim(what, flavour + _joined(place)):
            lines = []
            for field, one in kind.fields.items():
                hint = self._received(one, _within(place, field), flavour)
                lines.append(f"{python_name(field, 'get', 'items', 'keys', 'values')}: {hint}")
            self._class(self._names[what], "_troupe.Record", lines)
        return self._names[what]

    def _plain(self, kind: Type) -> str:
        if kind.kind != "enum":
            return _SIMPLE[kind.kind]
        what = ("enum", kind.name)
        if self._claim(what, kind.name):
            hint = f"_t.Literal{kind.values!r}" if kind.values else "_b.int"
            self.parts.append(f"{self._names[what]} = {hint}\n")
        return self._names[what]


def _has_refs(kind: Type, seen: Set[int]) -> bool:
    if id(kind) in seen:
        return False
    seen.add(id(kind))
    parts = [kind.key, kind.item, *kind.fields.values()]
    return kind.kind == "ref" or any(one and _has_refs(one, seen) for one in parts)


def _within(place: str, name: str) -> str:
    return f"{place}/{name[0].upper()}{name[1:]}"


def _joined(place: str) -> str:
    return place.replace("/", "")
