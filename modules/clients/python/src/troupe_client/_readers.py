"""Readers: converts what json.loads() has made of results to the types of the schema.

Each type is compiled once into a function, or into none if JSON already has its values. The
functions reuse the lists and dicts that they are given.
"""

from __future__ import annotations

import base64
from functools import partial
from itertools import repeat
from typing import Any, Collection, Dict, List, Optional, Tuple

from ._actor import Call, actor_named
from ._times import duration_from_json, time_from_json
from ._types import Converter, Record, Type

_Compiled = Dict[int, Optional[Converter]]  # By the id of a type. No function is given None.
_NUMBERS: Dict[str, type] = {"int": int, "float": float}
_AS_IN_JSON = ("none", "bool", "text", "enum")


class Readers:
    """The compiled readers of one schema, whose types outlive it. Thread-safe."""

    def __init__(self, call: Call) -> None:
        """`call` calls the methods of actors to which results refer."""
        self._compiled: _Compiled = {}
        self._scalars: Dict[str, Converter] = {
            **_NUMBERS,
            "time": time_from_json,
            "duration": duration_from_json,
            "data": base64.b64decode,
            "ref": partial(actor_named, call),
        }

    def read(self, kind: Optional[Type], value: Any) -> Any:
        """`kind` is None if the type is not known."""
        if kind is None:
            return _unknown(value)
        compiled = self._compiled
        if id(kind) not in compiled:
            compiled = compiled.copy()  # Other threads must not see half of a struct.
            compiled[id(kind)] = self._reader(kind, compiled)
            self._compiled = compiled
        read = compiled[id(kind)]
        return value if read is None or value is None else read(value)

    def _reader(self, kind: Type, compiled: _Compiled) -> Optional[Converter]:
        if kind.kind == "struct":
            return compiled.get(id(kind)) or self._struct_reader(kind, compiled)
        if kind.item is None:
            is_never_a_string = kind.kind == "int" and kind.most < 2**32
            return None if is_never_a_string else self._scalars.get(kind.kind)
        read_item = self._reader(kind.item, compiled)
        if kind.kind == "optional":
            return read_item
        read_items = read_item and _list_reader(read_item, _NUMBERS.get(kind.item.kind))
        if read_items and kind.item.kind == "struct":
            read_items = self._records_reader(kind.item, compiled, read_items)
        if kind.key is not None:
            return _map_reader(self._key_reader(kind.key, compiled), read_items)
        return _set_reader(read_items) if kind.kind == "set" else read_items

    def _struct_reader(self, kind: Type, compiled: _Compiled) -> Converter:
        are_known = frozenset(kind.fields).issuperset
        # The fields that may need converting, with the class of the values that do not.
        fields: List[Tuple[str, Optional[type], Converter]] = []
        new = object.__new__

        def read(value: Dict[str, Any]) -> Record:
            for name, plain, read_field in fields:
                one = value.get(name)
                if type(one) is not plain and one is not None:
                    value[name] = read_field(one)
            if not are_known(value):
                value.update({name: _unknown(value[name]) for name in value.keys() - kind.fields})
            record = new(Record)
            record.__dict__ = value
            return record

        compiled[id(kind)] = read  # A struct can have fields of its own type.
        for name, one in kind.fields.items():
            if (reader := self._reader(one, compiled)) is not None:
                fields.append((name, _NUMBERS.get(one.kind), reader))
        return read

    def _records_reader(self, kind: Type, compiled: _Compiled, read_each: Converter) -> Converter:
        """Most long lists have structs of numbers and texts, which loops in C can check."""
        fields = {name: one for name, one in kind.fields.items() if one.kind not in _AS_IN_JSON}
        if not all(one.kind in _NUMBERS for one in fields.values()):
            return read_each
        numbers = [(name, {_NUMBERS[one.kind]}) for name, one in fields.items() if self._reader(one, compiled)]
        are_known = frozenset(kind.fields).issuperset
        new = object.__new__

        def read(values: Collection[Dict[str, Any]]) -> Any:
            if set(map(type, values)) != {dict} or not all(map(are_known, values)):
                return read_each(values)
            if any(set(map(type, map(dict.get, values, repeat(name)))) != plain for name, plain in numbers):
                return read_each(values)
            records = []
            for value in values:
                record = new(Record)
                record.__dict__ = value
                records.append(record)
            return records

        return read

    def _key_reader(self, kind: Type, compiled: _Compiled) -> Optional[Converter]:
        """In JSON, all keys are strings."""
        if kind.kind == "bool":
            return lambda name: name == "true"
        if kind.kind == "enum":
            return lambda name: int(name) if name.isdigit() else name
        return int if kind.kind == "int" else self._reader(kind, compiled)


def _unknown(value: Any) -> Any:
    """A newer node may send values of types that the schema lacks."""
    return Record(value) if isinstance(value, dict) else value


def _list_reader(read_item: Converter, plain: Optional[type]) -> Converter:
    def read(items: Collection[Any]) -> Collection[Any]:
        if plain is not None and set(map(type, items)) == {plain}:
            return items
        return [None if one is None else read_item(one) for one in items]

    return read


def _set_reader(read_items: Optional[Converter]) -> Converter:
    def read(items: List[Any]) -> Any:
        out = set(read_items(items) if read_items else items)
        _check_distinct(len(out), len(items))
        return out

    return read


def _map_reader(read_key: Optional[Converter], read_items: Optional[Converter]) -> Optional[Converter]:
    def read(entries: Dict[str, Any]) -> Any:
        keys = map(read_key, entries) if read_key else entries
        out = dict(zip(keys, read_items(entries.values()) if read_items else entries.values()))
        _check_distinct(len(out), len(entries))
        return out

    return read if read_key or read_items else None


def _check_distinct(kept: int, received: int) -> None:
    """Python's times have whole microseconds, so keys that troupe tells apart can become equal."""
    if kept != received:
        raise ValueError("the answer has times as keys that differ by less than a microsecond")
