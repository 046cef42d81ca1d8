"""Type, Record: the type of a value in a schema, and the value of a struct."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Callable, Dict, Iterable, Iterator, List, Optional

from ._errors import BadRequest

Converter = Callable[[Any], Any]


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


def schema_name(name: str, known: Dict[str, Any], what: str) -> str:
    """Returns the name in the schema for which a program has written `name`."""
    out = name.rstrip("_")  # See python_name(). Names in schemas have no underscores.
    if out not in known:
        raise BadRequest(f"{what} {name}; expected {one_of(known)}")
    return out


def one_of(names: Iterable[str]) -> str:
    known = sorted(names)
    return known[0] if len(known) == 1 else f"one of {', '.join(known)}" if known else "none"
