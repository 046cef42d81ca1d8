"""Finds the C++ types that are defined twice in code that can be linked into one program.

Two definitions of one name are undefined behaviour, which neither the compiler nor the linker
reports: the linker keeps one of two inline functions of the same name, such as the destructors.
This module reads the text of the files, so it needs no build, and does not see what macros define.
"""
import os
import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import combinations
from pathlib import Path

# Comments, directives and literals come first, so that no brace in them counts.
TOKEN = re.compile(
    r"""//[^\n]* | /\*.*?\*/ | ^[ \t]*\#(?:\\\n|[^\n])*
      | (?:u8|[uUL])?R"(?P<delimiter>[^(\s]*)\(.*?\)(?P=delimiter)"
      | "(?:\\.|[^"\\\n])*" | '(?:\\.|[^'\\\n])*' | \d[\w.']*
      | (?P<code>\w+ | :: | \S)""", re.M | re.S | re.X)
# These match the text before an opening brace, with one space between its tokens.
ATTRIBUTE = re.compile(r"\[ \[ .*?\] \] |(?:alignas|__attribute__) \( (?:[^()]|\([^()]*\))*\) ")
NAME = r"\w+(?: :: \w+)*"
NAMESPACE = re.compile(rf"(?:^| )namespace ({NAME}) $")
TYPE = re.compile(rf"(?:^| )(?:class|struct|union|enum(?: class| struct)?) (?:[A-Z_]+ )??"
                  rf"(?!final )({NAME}) (?:final )?(?:: .*)?$")


@dataclass(frozen=True)
class Definition:
    name: str
    path: Path
    line: int


def definitions(path: Path) -> Iterator[Definition]:
    """Yields the types that `path` defines at the scope of a namespace that is not anonymous."""
    text = path.read_text()
    namespaces: list[list[str]] = []
    head = ""
    depth = 0  # Of the braces of types, functions and anonymous namespaces, which are skipped.
    for match in TOKEN.finditer(text):
        token = match["code"]
        if token is None:
            continue
        if depth:
            depth += (token == "{") - (token == "}")
        elif token == "{":
            head = ATTRIBUTE.sub("", head)
            if namespace := NAMESPACE.search(head):
                namespaces.append(namespace[1].split(" :: "))
            elif head == "extern ":
                namespaces.append([])
            else:
                depth = 1
                if found := TYPE.search(head):
                    name = "::".join(sum(namespaces, []) + found[1].split(" :: "))
                    yield Definition(name, path, text.count("\n", 0, match.start()) + 1)
            head = ""
        elif token in ";}":
            namespaces = namespaces[:-1] if token == "}" else namespaces
            head = ""
        else:
            head += token + " "


def is_product(path: Path) -> bool:
    """Returns true for the code of a layer, a module or a tool, which any program may link."""
    return not {"tests", "samples", "docs"} & set(path.parts) and path.parts[:2] != ("tools", "new")


def can_meet(first: Definition, second: Definition) -> bool:
    """Returns true if one program may have both definitions of a name.

    Tests share their fixtures freely, so a name in the namespace troupe exists only once. Outside
    it, samples and tests are applications, and those in different folders are different programs.
    """
    if first.path == second.path:
        return False  # These are branches of an #if, or else the compiler complains.
    return (first.name.startswith("troupe::") or is_product(first.path) or is_product(second.path)
            or first.path.parent == second.path.parent)


def cpp_files() -> Iterator[Path]:
    """Yields the C++ files below the current folder, except those of builds."""
    for folder, folders, names in os.walk("."):
        folders[:] = sorted(name for name in folders if not name.startswith(".")
                            and Path(folder, name) != Path("build")
                            and not Path(folder, name, "CMakeCache.txt").exists())
        yield from (Path(folder, name) for name in sorted(names) if name.endswith((".h", ".cc")))


def check_types() -> Iterator[str]:
    """Yields a message for each pair of definitions that must not both exist."""
    by_name: defaultdict[str, list[Definition]] = defaultdict(list)
    for path in cpp_files():
        for definition in definitions(path):
            by_name[definition.name].append(definition)
    for name, all_of_name in sorted(by_name.items()):
        for first, second in combinations(all_of_name, 2):
            if can_meet(first, second):
                yield (f"{name} is defined twice, in {first.path}:{first.line} and in "
                       f"{second.path}:{second.line}: rename one, or give it a namespace of its own.")
