"""Tree: the files of the work tree, and which of them are new or changed since a commit."""
import os
import re
import shutil
import subprocess
import tempfile
from dataclasses import dataclass
from enum import Enum, auto
from pathlib import Path


class LintError(Exception):
    """The checks cannot run. The message says why."""


class Language(Enum):
    CPP = auto()
    JAVASCRIPT = auto()
    PYTHON = auto()
    SHELL = auto()


HEADER_SUFFIXES = (".h", ".hh", ".hpp")
SUFFIXES = {
    Language.CPP: (".c", ".cc", ".cpp", ".cxx", *HEADER_SUFFIXES),
    Language.JAVASCRIPT: (".js", ".mjs", ".cjs", ".ts", ".mts", ".cts"),
    Language.PYTHON: (".py", ".pyi"),
    Language.SHELL: (".sh", ".bash"),
}
RECENT_COMMITS = 10  # Otherwise a clone without a cache would check ever more of the older files.
SHEBANGS = {Language.PYTHON: rb"#!.*\bpython", Language.SHELL: rb"#!.*\b(ba|da)?sh\b"}


def language_of(path: Path) -> Language | None:
    for language, suffixes in SUFFIXES.items():
        if path.suffix in suffixes:
            return language
    with path.open("rb") as file:
        first_line = file.readline(200)
    return next((language for language, shebang in SHEBANGS.items() if re.match(shebang, first_line)), None)


def is_test(path: Path) -> bool:
    return bool({"tests", "test"} & set(path.parent.parts) or re.search(r"[._]test\.", path.name))


@dataclass(frozen=True)
class Tree:
    """All paths are relative to the top of the work tree, which is the current folder."""

    files: dict[Path, Language | None]  # Whatever git does not ignore.
    new: set[Path]  # The base did not have them, also not under another name.
    changed: set[Path]  # The new files, and the older ones that have changed lately.

    def all_in(self, language: Language) -> list[Path]:
        return sorted(path for path in self.files if self.files[path] == language)

    def new_in(self, language: Language) -> list[Path]:
        return [path for path in self.all_in(language) if path in self.new]


def git(*arguments: str, index: Path | None = None) -> str:
    environment = {**os.environ, "GIT_INDEX_FILE": str(index)} if index else None
    result = subprocess.run(["git", *arguments], env=environment, capture_output=True, check=False)
    if result.returncode:
        raise LintError(f"git {arguments[0]} failed: {os.fsdecode(result.stderr).strip()}")
    return os.fsdecode(result.stdout)


def enter_tree(base: str) -> Tree:
    """Makes the top of the work tree the current folder, and compares the tree with the commit `base`."""
    try:
        os.chdir(git("rev-parse", "--show-toplevel").rstrip("\n"))
        git("cat-file", "-e", f"{base}^{{commit}}")
    except LintError as error:
        raise LintError(f"only the commit {base[:8]} tells which files are new, and it is not here. Work in a "
                        f"clone with its history; a shallow one needs `git fetch --unshallow`. ({error})") from error
    # git finds a rename only among the files of its index. So a copy of the index gets the untracked files.
    with tempfile.TemporaryDirectory() as folder:
        index = Path(folder, "index")
        shutil.copy2(git("rev-parse", "--git-path", "index").rstrip("\n"), index)
        git("add", "--intent-to-add", ".", index=index)
        paths = [Path(name) for name in git("ls-files", "-z", index=index).split("\0") if name]
        compare = ("diff", "--find-renames", "-l0", "--name-only", "-z", base)
        new = git(*compare, "--diff-filter=A", "--", index=index)
        changed = set(git(*compare, "--", index=index).split("\0"))
        lately = git("diff", "--name-only", "-z", "HEAD", "--", index=index)
    lately += git("log", f"-{RECENT_COMMITS}", "--format=", "--name-only", "-z")
    changed &= {*lately.split("\0"), *new.split("\0")}
    files = {path: language_of(path) for path in paths if path.is_file() and not path.is_symlink()}
    return Tree(files, files.keys() & map(Path, new.split("\0")), files.keys() & map(Path, changed))
