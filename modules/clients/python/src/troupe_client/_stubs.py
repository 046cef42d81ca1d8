"""Writes the types of a cluster as a Python module, for editors and type checkers."""

from __future__ import annotations

from typing import Dict, List

from ._schema import Method, Schema, Type, python_name

_HEAD = '''"""The actor types of a cluster. Written by `python -m troupe_client stubs`."""

from __future__ import annotations

from typing import Any, AsyncIterator, Iterator, List, Literal, Optional, Protocol, TypedDict

from troupe_client import Message, Record
'''
_SIMPLE = {"none": "None", "bool": "bool", "int": "int", "float": "float", "text": "str"}
_SIMPLE["data"] = "bytes"


def module_of(schema: Schema) -> str:
    """Returns the text of the module.

    For each actor type, such as Counter, it has the classes Counter and AsyncCounter. For each type
    of topics, such as Guest, it has GuestTopic and AsyncGuestTopic.
    """
    parts = [_HEAD]
    for name, kind in schema.named.items():
        parts.append(_definition(name, kind))
    for (area, name), methods in schema.methods.items():
        suffix = "Topic" if area == "topics" else ""
        for method, one in methods.items():
            parts.append(_record(_results_name(name + suffix, method), one.results))
        for prefix in ("", "Async"):
            parts.append(_protocol(prefix, name + suffix, methods, area == "topics"))
    return "\n\n".join(parts)


def _definition(name: str, kind: Type) -> str:
    out = _identifier(name)
    if kind.kind == "enum":
        return f"{out} = Literal[{', '.join(repr(value) for value in kind.values)}]\n"
    if name.endswith(".Input"):
        fields = "".join(f'    "{f}": "{_hint(one)}",\n' for f, one in kind.fields.items())
        return f'{out} = TypedDict("{out}", {{\n{fields}}}, total=False)\n'
    return _record(out, kind)


def _record(name: str, kind: Type) -> str:
    lines = [f"class {name}(Record):"]
    for field, one in kind.fields.items():
        hint = f"Optional[{_hint(one)}]" if one.kind == "struct" else _hint(one)
        lines.append(f"    {python_name(field, 'get', 'items', 'keys', 'values')}: {hint}")
    return "\n".join(lines if kind.fields else [*lines, "    pass"]) + "\n"


def _protocol(prefix: str, name: str, methods: Dict[str, Method], is_topic: bool) -> str:
    lines = [f"class {prefix}{name}(Protocol):", "    type: str", "    key: str"]
    for method, one in methods.items():
        params = ["self", "*"]
        for param, kind in one.params.fields.items():
            params.append(f"{python_name(param, 'timeout')}: {_hint(kind)} = ...")
        params.append("timeout: float = ...")
        start = f"{'async def' if prefix else 'def'} {python_name(method, 'type', 'key')}"
        lines.append(f"    {start}({', '.join(params)}) -> {_results_name(name, method)}: ...")
    if is_topic:
        kind_of = "aiter" if prefix else "iter"
        lines.append(f"    def __{kind_of}__(self) -> {prefix}Iterator[Message]: ...")
    return "\n".join(lines) + "\n"


def _hint(kind: Type) -> str:
    if kind.kind == "list" and kind.item is not None:
        return f"List[{_hint(kind.item)}]"
    return _identifier(kind.name) if kind.name else _SIMPLE.get(kind.kind, "Any")


def _identifier(name: str) -> str:
    return name.replace(".", "_")


def _results_name(name: str, method: str) -> str:
    return f"{name}{method[0].upper()}{method[1:]}Results"
