"""pages.py [OUT]: checks the links and anchors of all documents.

With OUT, it also writes the input of MkDocs there: the documents, the source files to which they
link, and a navigation that follows docs/README.md. The pages for contributors are listed in
docs/internals.md instead, and so stay out of that navigation. The documents are written to be read
in the source tree, where they need none of this.
"""

import html
import json
import os
import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
INDEX = ROOT / "docs/README.md"
CONTRIBUTORS_INDEX = ROOT / "docs/internals.md"
FENCE = re.compile(r"(^ *```.*?^ *```$)", re.S | re.M)
# The first alternative skips code, in which a lambda looks like a link.
LINK = re.compile(r"`[^`]*`|\]\((?!https?:)(?P<path>[^)#\s]*)(?P<anchor>#[^)\s]*)?\)")


def read(path):
    return path.read_text(encoding="utf-8", errors="replace")


def entries(folder):
    skipped = re.compile(r"\.|build[^.]*$|node_modules|__pycache__")
    return sorted(path for path in folder.iterdir() if not skipped.match(path.name))


def documents(folder):
    for path in entries(folder):
        if path.is_dir():
            yield from documents(path)
        elif path.suffix == ".md":
            yield path


def anchors(page):
    titles = re.findall(r"^#+ (.*)", FENCE.sub("", read(page)), re.M)
    return {"#" + re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-") for title in titles}


def problems(page):
    for link in LINK.finditer(FENCE.sub("", read(page))):
        if link["path"] is None:
            continue
        target = page.parent / (link["path"] or page.name)
        if not target.exists() or (link["anchor"] and link["anchor"] not in anchors(target)):
            yield f"the link to {link[0][2:-1]} leads nowhere"
    if INDEX.parent in page.parents and page != INDEX:
        if f"({page.relative_to(INDEX.parent)})" not in read(INDEX) + read(CONTRIBUTORS_INDEX):
            yield "neither docs/README.md nor docs/internals.md lists this page"


def navigation():
    """Each heading of the index is a tab, and each item such as "- Store: ..." a section."""
    tabs = [{"Home": ["README.md", "docs/README.md"]}]
    for part in read(INDEX).split("\n## ")[1:]:
        title, *items = part.split("\n- ")
        tab = []
        for item in items:
            links = re.findall(r"\[(.*?)\]\((.*?)\)", item)
            pages = [{name: os.path.normpath("docs/" + path)} for name, path in links]
            tab += pages if item.startswith("[") else [{item.split(":")[0]: pages}]
        tabs.append({title.strip(): tab})
    modules = [*ROOT.glob("modules/*/README.md"), *ROOT.glob("modules/clients/*/README.md")]
    pages = [{page.parent.name: str(page.relative_to(ROOT))} for page in sorted(modules)]
    headers = [{"For applications": "api/files.html"}, {"For modules": "module-api/files.html"}]
    return tabs + [{"Modules": pages}, {"Headers": headers}]


class Site:
    def __init__(self, folder):
        self.folder = folder

    def place(self, path):
        place = self.folder / path.relative_to(ROOT)
        place.parent.mkdir(parents=True, exist_ok=True)
        return place

    def add_source(self, path):
        """Shows a file or folder as plain HTML, which the search leaves out. Returns its place."""
        name = str(path.relative_to(ROOT))
        place = self.place(ROOT / "source" / (name.lstrip(".").replace("/", "-") + ".html"))
        if path.is_dir():
            body = "\n".join(f'<a href="{self.add_source(entry).name}">{entry.name}</a>'
                             for entry in entries(path))
        else:
            body = html.escape(read(path))
        place.write_text(f'<!doctype html><meta charset="utf-8"><title>{name}</title>'
                         f"<h1>{name}</h1><pre>{body}</pre>", encoding="utf-8")
        return place

    def follow(self, page, link):
        if not link["path"] or link["path"].endswith(".md"):
            return link[0]
        target = (page.parent / link["path"]).resolve()
        if target.suffix in (".png", ".svg"):
            self.place(target).write_bytes(target.read_bytes())
            return link[0]
        return f"]({os.path.relpath(self.add_source(target), self.place(page).parent)})"

    def add_page(self, page):
        parts = FENCE.split(read(page))
        parts[::2] = [LINK.sub(lambda link: self.follow(page, link), text) for text in parts[::2]]
        parts[1::2] = [re.sub(r"^(```\w+) (\S+)", r'\1 title="\2"', code) for code in parts[1::2]]
        self.place(page).write_text("".join(parts), encoding="utf-8")


def main(out=None):
    pages = list(documents(ROOT))
    found = [f"{page.relative_to(ROOT)}: {text}" for page in pages for text in problems(page)]
    if found:
        sys.exit("\n".join(found))
    if out:
        site = Site(Path(out, "docs"))
        for page in pages:
            site.add_page(page)
        config = read(ROOT / "docs/site/mkdocs.yml") + f"nav: {json.dumps(navigation())}\n"
        Path(out, "mkdocs.yml").write_text(config, encoding="utf-8")


if __name__ == "__main__":
    main(*sys.argv[1:])
