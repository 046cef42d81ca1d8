"""Actor: the object by which programs name an actor and call its methods."""

from __future__ import annotations

import re
from typing import Any, Callable, Dict, List, NamedTuple, Optional

# Calls a method: area ("actors" or "topics"), type, key, method, parameters, time limit,
# idempotency key.
Call = Callable[[str, str, str, str, Dict[str, Any], Optional[float], Optional[str]], Any]


class Named:
    """Something in the cluster that has a type, a key and methods."""

    _area: str

    def __init__(self, call: Call, type: str, key: str) -> None:
        if not isinstance(type, str) or not isinstance(key, str):
            raise TypeError(f"expected a type and a key that are strings, got {type!r}, {key!r}")
        self._call = call
        self.type = type
        self.key = key

    def __getattr__(self, method: str) -> Callable[..., Any]:
        if method.startswith("_"):  # Python looks for special methods, for example to copy.
            raise AttributeError(method)

        def call(
            *, timeout: Optional[float] = None, idempotency_key: Optional[str] = None, **params: Any
        ) -> Any:
            return self._call(
                self._area, self.type, self.key, method, params, timeout, idempotency_key
            )

        call.__name__ = call.__qualname__ = method
        return call

    def __str__(self) -> str:
        return f"{self.type}/{self.key}"

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self}>"

    def __eq__(self, other: object) -> bool:
        return type(self) is type(other) and str(self) == str(other)

    def __hash__(self) -> int:
        return hash(str(self))


class Actor(Named):
    """An actor. It has the methods of its type: `client.actor("Counter", "visits").add(by=5)`.

    Parameters are passed by name, and those that are left out have their default values. A call
    also takes `timeout`, the seconds until it fails with NoAnswer. The results are the attributes
    of a Record. `str(actor)` is its name, such as "Counter/visits".

    Two calls with the same `idempotency_key` and parameters take effect once.

    Names that are used otherwise get an underscore at the end: a parameter `from` is `from_`, and a
    method `key` is `key_`. If the method has a parameter `timeout`, `timeout=` is that parameter.
    To set a time limit as well, pass the parameter as `timeout_`.
    """

    _area = "actors"


class Page(NamedTuple):
    """Some of the actors that an index has found, in its order. `next` is None on the last page."""

    actors: List[Any]
    next: Optional[str]


def bytes_of(key: str) -> bytes:
    """A key may have bytes that are not text. Its string has them as a file name would."""
    return key.encode(errors="surrogateescape")


def name_of(actor: Actor) -> str:
    """Returns how an actor is written in JSON."""
    key = re.sub(rb"[^ -~]|\\", lambda byte: b"\\x%02x" % ord(byte[0]), bytes_of(actor.key))
    return f"{actor.type}/{key.decode()}"


def actor_named(call: Call, name: str) -> Actor:
    """The reverse of name_of()."""
    type, _, written = name.partition("/")
    key = re.sub(rb"\\x([0-9a-fA-F]{2})", lambda byte: bytes([int(byte[1], 16)]), written.encode())
    return Actor(call, type, key.decode(errors="surrogateescape"))
