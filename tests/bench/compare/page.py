"""Puts generated parts into the documents, and stores the results from which they are made.

A part begins with the line `<!-- SCRIPT: NAME -->` and ends with `<!-- end -->`. What lies between is replaced by what
the method NAME of that script's page returns.
"""

import json
import re
import textwrap
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
DOCUMENTS = ["README.md", "docs/performance.md", "docs/targets.md", "docs/guide/sizing.md"]
DISTURBED_CORES = 0.5  # A page warns if other programs have used more while a system was measured.
DISTURBED = "**Other programs disturbed these measurements, so they are not valid.** "


def number(value, digits=3):
    """Rounds to so many significant digits, and writes no exponent."""
    rounded = float(f"{value:.{digits}g}")
    return f"{rounded:,.0f}" if rounded >= 10 else f"{rounded:#.{digits}g}"


def duration(milliseconds):
    return f"{number(milliseconds / 1e3, 2)} s" if milliseconds >= 1e3 else f"{number(milliseconds, 2)} ms"


def table(head, rows):
    lines = ["| " + " | ".join(map(str, row)) + " |" for row in [head, *rows]]
    return "\n".join([lines[0], "|---" * len(head) + "|", *lines[1:]])


def paragraph(words):
    return textwrap.fill(words, 120, break_on_hyphens=False)


def load(file):
    return json.loads(file.read_text()) if file.exists() else {}


def store(file, name, result):
    # Six digits, and one line for each result, keep the file short.
    short = json.loads(json.dumps(result), parse_float=lambda text: float(f"{float(text):.6g}"))
    lines = [f"{json.dumps(key)}: {json.dumps(value)}" for key, value in {**load(file), name: short}.items()]
    file.write_text("{\n" + ",\n".join(lines) + "\n}\n")


def rewrite(script, page, pictures):
    """`pictures` has the text of each SVG file by its name."""
    for document in DOCUMENTS:
        file = ROOT / document
        file.write_text(re.sub(rf"(<!-- {re.escape(script)}: (\w+) -->\n).*?(<!-- end -->)",
                               lambda part: f"{part[1]}\n{getattr(page, part[2])()}\n\n{part[3]}",
                               file.read_text("utf-8"), flags=re.S), "utf-8")
    for name, picture in pictures.items():
        (ROOT / f"docs/pictures/{name}.svg").write_text(picture, "utf-8")
    print("The documents and their plots now show the stored figures.")
