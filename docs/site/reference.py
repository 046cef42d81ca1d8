"""reference.py [--check] BIN: writes the pages in docs/reference.

The settings and commands are what the programs in the folder BIN print for --help. The metrics and
the headers are read from the sources. With --check, nothing is written, and the exit code says
whether the pages are up to date. `./dev reference` runs this script.
"""

import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
NOTE = "<!-- Written by ./dev reference, from the code. Change the code, and not this page. -->"


def output(*command):
    # Without variables, because --help shows the present value of each setting.
    return subprocess.run(command, check=True, capture_output=True, text=True, env={}).stdout


def cell(text):
    """Makes running text fit for a table, with the flags as code."""
    text = re.sub(r"`[^`]*`|(?<![\w-])--[a-z][a-z-]*(=\w+)?",
                  lambda match: match[0] if match[0][0] == "`" else f"`{match[0]}`",
                  " ".join(text.split()))
    parts = text.split("`")
    parts[::2] = [re.sub(r"([*_\[\]])", r"\\\1", part).replace("<", "&lt;") for part in parts[::2]]
    return "`".join(parts).replace("|", "&#124;")


def code(text):
    """Markdown has no way to write `|` in a table's code that all its readers understand."""
    return f"<code>{text.replace('|', '&#124;')}</code>" if "|" in text else f"`{text}`"


def table(heads, rows):
    return "\n".join("| " + " | ".join(row) + " |" for row in [heads, ["---"] * len(heads), *rows])


def entries(text):
    """Splits help into pairs of a flag or command, and its explanation."""
    found = re.findall(r"^  (\S.*?)(?:  +(\S.*))?$((?:\n {6,}\S.*)*)", text, re.M)
    return [(name, " ".join((first + rest).split())) for name, first, rest in found]


def flag_table(flags):
    rows = []
    for name, text in flags:
        text, default = re.fullmatch(r"(.*?)(?: \[([^\[\]]*)\])?", text).groups()
        rows.append([code(name), code(default) if default else "", cell(text)])
    return table(["flag", "default", "meaning"], rows)


def settings(folder):
    def flags(program):
        # These defaults differ from one start or machine to the next.
        return [(name, re.sub(r" \[[^\[\]]*\]$", "", text) if name.split()[0] in ("--name", "--workers") else text)
                for name, text in entries(output(folder / program, "--help"))]

    core, usual, public = flags("troupe-hello-core"), flags("troupe-hello"), flags("troupe-plaza")
    names = lambda some: {name for name, _ in some}
    return f"""# Settings of a node

Give each setting as a flag (`--data-dir X`), as a variable (`TROUPE_DATA_DIR=X`), or in the TOML file that `--config`
names (`data-dir = "X"`). A flag takes precedence over a variable, and that over the file. `--print-config` shows each
value and where it comes from. Your program can [add flags of its own](../guide/providing.md).

A node without `--join` starts its own cluster. It moves to another cluster that names it in `--join`, but only while it
has no state and has answered no call.

## Every node

{flag_table(core)}

## With `troupe::all`

{flag_table(flag for flag in usual if flag[0] not in names(core))}

## With a [public port](../guide/public.md)

{flag_table(flag for flag in public if flag[0] not in names(usual))}
"""


def commands(folder):
    listed = entries(output(folder / "troupe", "help"))
    overview = [[code("troupe " + name), cell(text)] for name, text in listed]
    details = "".join(f"\n## troupe {name}\n\n```text\n{output(folder / 'troupe', name, '--help')}```\n"
                      for name in sorted({name.split()[0] for name, _ in listed} - {"help"}))
    return f"""# The command `troupe`

`troupe` watches, calls and repairs a cluster. It finds the nodes by `--nodes 10.0.0.1:7100`, and one that answers is
enough. The variables `TROUPE_NODES`, `TROUPE_CLUSTER` and `TROUPE_CERTS` stand in for `--nodes`, `--cluster` and `--certs`.

{table(["command", "what it does"], overview)}
{details}"""


def metrics():
    rows = []
    for path in sorted(ROOT.glob("modules/**/*.cc")):
        if "tests" in path.relative_to(ROOT).parts:
            continue
        # Each piece begins with a metric's name, and has the code that adds its values.
        source = path.read_text(encoding="utf-8")
        for piece in re.split(r'(?="(?:troupe|process)_\w+",\s*")', source)[1:]:
            name, kind, text = re.match(r'"(\w+)",\s*"(\w+)",((?:\s*"(?:[^"\\]|\\.)*")+)', piece).groups()
            text = re.sub(r'"\s*"', "", text.strip())[1:-1].replace('\\"', '"')
            added = "".join(re.findall(r"\.Add\(\s*\{(.*?)\}\}", piece.split("\n}\n")[0], re.S))
            labels = dict.fromkeys(re.findall(r'\{"(\w+)",', added))
            rows.append([code(name), kind, ", ".join(map(code, labels)), cell(text)])
    return f"""# Metrics

Nodes, and archivers with `--metrics`, serve these metrics at `/metrics`, in the format of Prometheus. Those of a module appear only if the program
has that module. Names that begin with `troupe_cluster_` describe the whole cluster, as this node knows it, so do not
add them up over the nodes. [Monitor a cluster](../guide/monitoring.md) says which to watch.

{table(["metric", "type", "labels", "meaning"], sorted(rows))}
"""


# The headers of the core, by what a reader wants to do. Each module has a section of its own.
TOPICS = {
    "Write an actor": "actor task error declared_error actor_timer who_calls containers declarations log "
                      "webhook_request",
    "Call actors": "client any_ref actor_id call_options call_metadata call_all stream observer async",
    "Run a node": "main registry actor_options program_flags embedded_node interceptor ids version",
}


def api():
    sections = {topic: [] for topic in TOPICS}
    for path in map(Path, output(sys.executable, ROOT / "tools/tests/check_headers.py", "public").split()):
        layer = {"modules": path.parts[1], "tests": "sim"}.get(path.parts[0])
        inside = Path(layer, *path.parts[2:]) if layer else path
        if layer:
            topic, place = f"`troupe::{layer}`", 0
        else:
            topic = next((topic for topic, names in TOPICS.items() if path.stem in names.split()), None)
            if topic is None:
                sys.exit(f"add {path.stem} to TOPICS in docs/site/reference.py")
            place = TOPICS[topic].split().index(path.stem)
        purpose = re.match(r"(// .*\n)+", (ROOT / path).read_text(encoding="utf-8"))[0]
        row = [f"[troupe/{inside}](../../{path})", cell(re.sub(r"^// ", "", purpose, flags=re.M))]
        sections.setdefault(topic, []).append((place, row))
    tables = "".join(f"\n## {topic}\n\n{table(['header', 'what it has'], [row for _, row in sorted(rows)])}\n"
                     for topic, rows in sections.items())
    return f"""# C++ API

These are all the headers that an application may include. Each one is its own documentation: it says what its classes do,
on which threads, and what they throw. All names are in the namespace `troupe`. The header that is generated from your
schema includes what an actor needs, so most programs add only `main.h` or `client.h`.

The annotations of schemas are in [troupe.capnp](../../actors/troupe.capnp). The authors of modules have
[further headers](../guide/modules.md).
{tables}"""


def main(*arguments):
    folder, stale = Path(arguments[-1]), []
    for name, text in {"settings": settings(folder), "commands": commands(folder),
                       "metrics": metrics(), "api": api()}.items():
        page, text = ROOT / f"docs/reference/{name}.md", text.replace("\n\n", f"\n\n{NOTE}\n\n", 1)
        if arguments[0] != "--check":
            page.write_text(text, encoding="utf-8")
        elif page.read_text(encoding="utf-8") != text:
            stale.append(str(page.relative_to(ROOT)))
    if stale:
        sys.exit(f"the code has changed since these were written, so run ./dev reference: {' '.join(stale)}")


if __name__ == "__main__":
    main(*sys.argv[1:])
