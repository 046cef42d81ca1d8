#!/usr/bin/env python3
"""Checks that everybody includes only the headers that are meant for them, that no module's
PRIVATE_INCLUDES grow, that no type is defined twice, and that the core knows no module.

Each CMakeLists.txt declares the levels of its headers: see troupe_layer() in
tools/cmake/troupe.cmake. This script reads those declarations itself, so it needs no build.

  check_headers.py           prints what is wrong, and exits with 1 if anything is
  check_headers.py public    prints the files of the public headers
  check_headers.py modules   prints the files of the headers for modules
"""
import os
import re
import sys
from pathlib import Path

sys.dont_write_bytecode = True
from core_names import check_core_names
from duplicate_types import check_types

PUBLIC, MODULES, PRIVATE = "public", "modules", "private"
INCLUDE = re.compile(r'^\s*#\s*include\s*["<]troupe/([^">]+)[">]', re.M)
KJ = re.compile(r"\bkj::\w+|\bKJ_\w+")
# A remark by which a public header would show something that applications must not use.
FOR_MODULES = re.compile(r"//.*\bFor (troupe's own )?modules\b")
BOUNDS = Path("tools/tests/private_includes.txt")

# The guide names these modules as examples, so they must build outside this tree.
EXAMPLE_MODULES = ["dashboard", "fetch", "reminders", "state_map"]
APPLICATIONS = ["README.md", "docs/tutorial.md", "docs/shop.md", "docs/guide/*.md", "modules/*/docs/*.md",
               
                "docs/patterns/*.md", "modules/*/README.md", "samples/**/*",
                "modules/*/samples/**/*", "tools/new/*", "tools/tests/install/*"]
# These are not applications, and may also include the headers for modules. The word count's demo is
# a tool that inspects a cluster while it kills nodes; its application is node.cc. The crowd
# of the sample "signals" simulates a hundred machines on one event loop.
LIKE_MODULES = re.compile(
    r"docs/guide/modules\.md|samples/own_module/|samples/wordcount/(coverage|demo|kill_run|load)\."
    r"|modules/compute/samples/signals/(crowd|main)\.")


class Layer:
    """A library of troupe, as a call of troupe_layer() or troupe_module() declares it."""

    def __init__(self, cmake_file, arguments):
        self.cmake_file, self.folder = cmake_file, cmake_file.parent
        self.name, *words = arguments.split()
        lists = {}
        for word in words:
            if re.fullmatch("[A-Z_]+", word):
                current = lists.setdefault(word, [])
            else:
                current.append(word)
        self.for_modules = lists.get("MODULE_HEADERS", [])
        self.public = lists.get("HEADERS", [])
        if not self.public and not self.for_modules:
            self.public = sorted(path.name for path in self.folder.glob("*.h"))
        self.private_includes = set(lists.get("PRIVATE_INCLUDES", []))

    def level_of(self, header):
        return PUBLIC if header in self.public else MODULES if header in self.for_modules else PRIVATE

    def sources(self):
        return [path for path in sorted(self.folder.rglob("*")) if path.suffix in (".h", ".cc")
                and path.relative_to(self.folder).parts[0] not in ("tests", "samples", "command")]


def read_layers():
    layers = {}
    for pattern in ("*/CMakeLists.txt", "modules/*/CMakeLists.txt", "tests/*/CMakeLists.txt"):
        for path in sorted(Path().glob(pattern)):
            text = re.sub("#.*", "", path.read_text())
            if call := re.search(r"^troupe_(?:layer|module)\(([^)]*)\)", text, re.M):
                layer = Layer(path, call[1])
                layers[layer.name] = layer
    return layers


def level_of(include, layers):
    name, _, header = include.partition("/")
    return layers[name].level_of(header) if name in layers else PRIVATE


def private_includes_of(module, layers):
    """Returns the private headers of other layers that `module` includes, each with one includer."""
    return {include: path for path in module.sources() for include in INCLUDE.findall(path.read_text())
            if not include.startswith(module.name + "/") and level_of(include, layers) == PRIVATE}


def check_declarations(layer):
    for header in layer.public + layer.for_modules:
        path = layer.folder / header
        if not path.exists() and not (header.endswith(".capnp.h") and path.with_suffix("").exists()):
            yield f"{layer.cmake_file} lists {header}, which does not exist: correct the list."
        elif path.exists() and header in layer.public and FOR_MODULES.search(path.read_text()):
            yield (f"{path} is public, but has a part that is \"for modules\": move this part to one "
                   f"of the MODULE_HEADERS in {layer.cmake_file}.")


def check_module(module, layers):
    used = private_includes_of(module, layers)
    if module.name in EXAMPLE_MODULES:
        for include, path in used.items():
            yield (f"{path} includes the private header {include}, but this module must build with an "
                   "installed troupe: use a public header, or one for modules.")
        used = {}
    for include in sorted(used.keys() - module.private_includes):
        yield (f"{used[include]} includes the private header {include}: use a public header or one for "
               f"modules. It may only replace another of the PRIVATE_INCLUDES in {module.cmake_file}.")
    for include in sorted(module.private_includes - used.keys()):
        yield (f"{module.cmake_file} lists {include}, which is not a private header that the module "
               "includes: remove it from PRIVATE_INCLUDES.")


def check_bounds(layers):
    """Compares the length of each list of PRIVATE_INCLUDES with the number in BOUNDS."""
    bounds = {name: int(bound) for name, bound in re.findall(r"^(\w+) (\d+)$", BOUNDS.read_text(), re.M)}
    counts = {name: len(layer.private_includes) for name, layer in layers.items()}
    for name in sorted(bounds.keys() | counts.keys()):
        count, bound = counts.get(name, 0), bounds.get(name, 0)
        if count > bound:
            yield (f"The PRIVATE_INCLUDES in {layers[name].cmake_file} have grown from {bound} to {count}, "
                   "but may only shrink: use a public header, or one for modules.")
        elif count < bound:
            cure = f"write \"{name} {count}\" into" if count else "remove its line from"
            yield f"The PRIVATE_INCLUDES of {name} have shrunk from {bound} to {count}: {cure} {BOUNDS}."


def check_applications(layers):
    for path in sorted(path for pattern in APPLICATIONS for path in Path().glob(pattern)):
        if path.suffix not in (".h", ".cc", ".md") or path.match("samples/tests/*"):
            continue
        allowed = (PUBLIC, MODULES) if LIKE_MODULES.match(str(path)) else (PUBLIC,)
        for include in INCLUDE.findall(path.read_text()):
            if level_of(include, layers) not in allowed:
                yield (f"{path} includes {include}, which is not public: use a public header. If "
                       "applications need this one, add it to HEADERS in its layer's CMakeLists.txt.")
        if MODULES not in allowed and (found := KJ.search(path.read_text())):
            yield f"{path} writes {found[0]}, but an application must not need KJ."


def main(arguments):
    os.chdir(Path(__file__).resolve().parents[2])
    layers = read_layers()
    if arguments in ([PUBLIC], [MODULES]):
        for layer in layers.values():
            for header in layer.public if arguments == [PUBLIC] else layer.for_modules:
                if (layer.folder / header).exists():  # Generated headers are in the build.
                    print(layer.folder / header)
        return 0
    if arguments:
        sys.exit(__doc__)
    faults = [*check_applications(layers), *check_bounds(layers), *check_types(), *check_core_names()]
    for layer in layers.values():
        faults += check_declarations(layer)
        if layer.folder.parent.name == "modules":
            faults += check_module(layer, layers)
    for fault in faults:
        print(fault, file=sys.stderr)
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
