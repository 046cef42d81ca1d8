"""Writers: checks parameters, and converts them to what json.dumps() takes.

Each type is compiled once into a function. That returns a value itself if nothing in it needs
converting, so large parameters are not copied. The name of a value is built only for an error.
"""

from __future__ import annotations

import base64
import math
import operator
import reprlib
import sys
from collections.abc import Mapping, Set
from datetime import datetime, timedelta
from typing import Any, Callable, Collection, Dict, Iterable, Optional, Tuple

from ._actor import Actor, name_of
from ._errors import BadRequest
from ._times import duration_to_json, time_to_json
from ._types import Converter, Record, Type, one_of

_JSON_INTEGER_MAX = 2**53  # JavaScript rounds larger numbers, so they are sent as strings.

# The values of a type that are written as they are: their class, and for numbers their range.
_Plain = Tuple[Optional[type], Any, Any]
_NEVER_PLAIN: _Plain = (None, None, None)


class _Misfit(Exception):
    """A value does not fit its type. Each container around it adds its step to the `path`."""

    def __init__(self, complaint: str) -> None:
        self.complaint = complaint
        self.path = ""
        self.is_key = False

    def within(self, step: str) -> _Misfit:
        self.path = step + self.path
        return self


class Writers:
    """The compiled writers of one schema, whose types outlive it. Thread-safe."""

    def __init__(self) -> None:
        self._compiled: Dict[int, Converter] = {}  # By the id of a type.

    def write(self, kind: Type, value: Any, where: str) -> Any:
        """Raises BadRequest if the value does not fit. `where` names it there."""
        write = self._compiled.get(id(kind))
        if write is None:
            compiled = self._compiled.copy()  # Other threads must not see half of a struct.
            write = compiled[id(kind)] = _writer(kind, compiled)
            self._compiled = compiled
        try:
            return write(value)
        except _Misfit as e:
            detail = f"{'a key of ' if e.is_key else ''}{where}{e.path}{e.complaint}"
        raise BadRequest(detail)  # Outside of `except`, whose context may show a secret.


def _writer(kind: Type, compiled: Dict[int, Converter]) -> Converter:
    """Each writer takes None, which stands for the default, or for an optional without a value."""
    if kind.kind == "struct":
        return compiled.get(id(kind)) or _struct_writer(kind, compiled)
    if kind.item is None:
        return _scalar_writer(kind)
    if kind.kind == "optional":
        return _writer(kind.item, compiled)
    if kind.key is not None:
        return _map_writer(kind, kind.key, kind.item, compiled)
    return _list_writer(kind, kind.item, compiled)


def _struct_writer(kind: Type, compiled: Dict[int, Converter]) -> Converter:
    plain = {name: _plain_of(one) for name, one in kind.fields.items()}
    writers: Dict[str, Converter] = {}

    def write(value: Any) -> Any:
        if type(value) is not dict:
            if value is None:
                return None
            value = dict(_items(kind, value))
        out = value
        for name, one in value.items():
            exact, least, most = plain.get(name, _NEVER_PLAIN)
            if type(one) is exact and (least is None or least <= one <= most):
                continue
            if name not in writers:
                return write({known_as(name): one for name, one in value.items()})
            try:
                written = writers[name](one)
            except _Misfit as e:
                if name in kind.secrets:
                    raise _misfit(kind.fields[name], "<secret>").within(f".{name}") from None
                raise e.within(f".{name}")
            if written is not one:
                if out is value:
                    out = value.copy()
                out[name] = written
        return out

    def known_as(name: str) -> str:
        known = name.rstrip("_")  # See python_name().
        if known not in writers:
            raise _Misfit(f" has no field {name}; expected {one_of(writers)}")
        return known

    compiled[id(kind)] = write  # A struct can have fields of its own type.
    writers.update((name, _writer(one, compiled)) for name, one in kind.fields.items())
    return write


def _list_writer(kind: Type, item: Type, compiled: Dict[int, Converter]) -> Converter:
    write_item, plain = _writer(item, compiled), _plain_of(item)

    def write(value: Any) -> Any:
        if value is None:
            return None
        if type(value) is not list:
            if not isinstance(value, (list, tuple, Set) if kind.kind == "set" else (list, tuple)):
                raise _misfit(kind, reprlib.repr(value))
            value = list(value)
        if _are_plain(value, plain):
            return value
        out = []
        try:
            for one in value:
                out.append(write_item(one))
        except _Misfit as e:
            raise e.within(f"[{len(out)}]")
        return out

    return write


def _map_writer(kind: Type, key_type: Type, item: Type, compiled: Dict[int, Converter]) -> Converter:
    """json.dumps() writes the keys that are numbers or bools as strings."""
    write_key, plain_key = _writer(key_type, compiled), _plain_of(key_type)
    write_item, plain_item = _writer(item, compiled), _plain_of(item)

    def write(value: Any) -> Any:
        if value is None:
            return None
        has_plain_keys = type(value) is dict and _are_plain(value, plain_key)
        if has_plain_keys and _are_plain(value.values(), plain_item):
            return value
        out = {}
        for key, one in _items(kind, value):
            name = key if has_plain_keys else name_for(key)
            try:
                if name in out:
                    raise _Misfit(f": expected each key only once, got {name} again")
                out[name] = write_item(one)
            except _Misfit as e:
                raise e.within(f"[{reprlib.repr(key)}]")
        return out

    def name_for(key: Any) -> Any:
        try:
            if key is None:  # It would become the string "null".
                raise _misfit(key_type, "None")
            return write_key(key)
        except _Misfit as e:
            e.is_key = True
            raise

    return write


def _scalar_writer(kind: Type) -> Converter:
    convert = _SCALARS[kind.kind]

    def write(value: Any) -> Any:
        if value is None:
            return None
        written = convert(kind, value)
        if written is None:
            raise _misfit(kind, reprlib.repr(value))
        return written

    return write


def _integer(kind: Type, value: Any) -> Any:
    if isinstance(value, bool) or not hasattr(value, "__index__"):
        return None
    number = operator.index(value)
    if not kind.least <= number <= kind.most:
        return None
    return number if abs(number) <= _JSON_INTEGER_MAX else str(number)


def _real(_: Type, value: Any) -> Any:
    if isinstance(value, (bool, str)):
        return None
    try:
        real = float(value)
    except (TypeError, ValueError, OverflowError):
        return None
    if math.isfinite(real):
        return real
    return "NaN" if math.isnan(real) else "Infinity" if real > 0 else "-Infinity"


def _time(_: Type, value: Any) -> Any:
    """Without a time zone, the time would depend on the machine's settings."""
    has_zone = isinstance(value, datetime) and value.utcoffset() is not None
    return time_to_json(value) if has_zone else None


def _data(_: Type, value: Any) -> Any:
    is_data = isinstance(value, (bytes, bytearray, memoryview))
    return base64.b64encode(value).decode() if is_data else None


# Each returns None for a value that does not fit.
_SCALARS: Dict[str, Callable[[Type, Any], Any]] = {
    "none": lambda _, value: None,
    "bool": lambda _, value: value if isinstance(value, bool) else None,
    "text": lambda _, value: value if isinstance(value, str) else None,
    "enum": lambda kind, value: value if value in kind.values else None,
    "ref": lambda _, value: name_of(value) if isinstance(value, Actor) else None,
    "duration": lambda _, value: duration_to_json(value) if isinstance(value, timedelta) else None,
    "int": _integer,
    "float": _real,
    "time": _time,
    "data": _data,
}


def _plain_of(kind: Type) -> _Plain:
    if kind.kind == "optional" and kind.item is not None:
        return _plain_of(kind.item)
    if kind.kind == "int":
        return int, max(kind.least, -_JSON_INTEGER_MAX), min(kind.most, _JSON_INTEGER_MAX)
    if kind.kind == "float":
        return float, -sys.float_info.max, sys.float_info.max
    return {"text": str, "bool": bool}.get(kind.kind), None, None


def _are_plain(values: Collection[Any], plain: _Plain) -> bool:
    """Uses only loops that are written in C. It may miss floats whose sum is too large."""
    exact, least, most = plain
    if exact is None or set(map(type, values)) != {exact}:
        return False
    if exact is float:
        return math.isfinite(sum(values))
    return least is None or (least <= min(values) and max(values) <= most)


def _items(kind: Type, value: Any) -> Iterable[Tuple[Any, Any]]:
    if not isinstance(value, Mapping):
        raise _misfit(kind, reprlib.repr(value))
    # A Record may have a field with the name `items`.
    return (vars(value) if isinstance(value, Record) else value).items()


def _misfit(kind: Type, got: str) -> _Misfit:
    while kind.kind == "optional" and kind.item is not None:
        kind = kind.item
    return _Misfit(f": expected {_description(kind)}, got {got}")


def _description(kind: Type) -> str:
    if kind.kind == "int":
        return f"an integer from {kind.least} to {kind.most}"
    if kind.kind == "enum":
        return one_of(kind.values)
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
