"""Checks that the code of the core knows no module by its name, its table or an id of its schemas.

Comments may cite a module as an example, and the sentences of errors may tell users about one.
"""
import re
from collections.abc import Iterator
from pathlib import Path

CORE = ("runtime", "rpc", "membership", "actors")
# The names of the other modules, such as disk, http and watches, are also ordinary words of the core.
NAME = re.compile(r"workflow|transaction|reminder|state_?map|disk_?map|topic|presence|dashboard"
                  r"|public_?port", re.I)
# The core has table 0, and uses the number 6 for its own methods (actors/calls/part_method.h).
TABLE = re.compile(r"\bk(?!FirstOwn)\w+Table *[={] *[1-9]"
                   r"|\bTableId(?: (?!kFirstOwnTable|kTablesMax)\w+)? *[={(] *[1-9]"
                   r"|\b(?:SetOf|IdOfRow|ModuleOf|PartOf)\([1-9]|\bPartMethod\((?!6,)\d")
ID = re.compile(r"0x[0-9a-f]{16}")
# Users write $Troupe.workflow, so this declaration cannot move.
ALLOWED = re.compile(r"^annotation workflow @")

TEXT = r'''"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])\''''
TEXT_OR_COMMENT = {suffix: re.compile(f"{TEXT}|{comment}.*")
                   for suffix, comment in {".h": "//", ".cc": "//", ".capnp": "#"}.items()}


def code_of(path: Path) -> str:
    """Returns the text of a file without its comments, and without strings of several words."""
    return TEXT_OR_COMMENT[path.suffix].sub(
        lambda found: found[0] if found[0][0] == '"' and " " not in found[0] else "", path.read_text())


def check_core_names() -> Iterator[str]:
    schemas = [*Path("modules").glob("*/*.capnp"), *Path("tools/capnpc/imports").rglob("*.capnp")]
    ids = {found for schema in schemas for found in ID.findall(code_of(schema))}
    for path in sorted(path for layer in CORE for path in Path(layer).rglob("*")):
        if path.suffix not in TEXT_OR_COMMENT:
            continue
        for number, line in enumerate(code_of(path).split("\n"), 1):
            knows = NAME.search(line) or TABLE.search(line) or ids.intersection(ID.findall(line))
            if knows and not ALLOWED.match(line):
                yield (f"{path}:{number} knows a module: `{line.strip()}`. Let the module tell the "
                       "core, by one of the seams in docs/architecture.md.")
