"""The checks of new files in shell, Python, JavaScript and TypeScript.

These checks take seconds. So a check that follows imports simply depends on all files of its language.
"""
import json
import re
import tempfile
from collections import defaultdict
from collections.abc import Iterator
from functools import partial
from os import devnull
from pathlib import Path

from cache import digest
from runner import HERE, Check, faults_of, run, version_of
from tree import Language, Tree, is_test

NODE_MODULES = HERE.parents[1] / "build/lint/node_modules"  # lint.sh installs them.
# An error of tsc in a file, with its indented further lines.
TSC_ERROR = re.compile(r"^(\S.*?)\(\d+,\d+\): error .*\n(?: .*\n)*", re.M)


def title_of(tool: str, paths: list[Path]) -> str:
    return " ".join([tool, *map(str, paths)])


def own_digests(*names: str) -> list[str]:
    """Returns the hashes of this file, which has the tools' options, and of other files beside it."""
    return [digest(HERE / name) for name in ("scripts.py", *names)]


def sources_by_folder(paths: list[Path]) -> list[list[Path]]:
    """Leaves out the tests. Each folder is a program of its own, whose names may also occur in others."""
    folders: defaultdict[Path, list[Path]] = defaultdict(list)
    for path in paths:
        if not is_test(path):
            folders[path.parent].append(path)
    return list(folders.values())


def shell_checks(tree: Tree) -> Iterator[Check]:
    if paths := tree.new_in(Language.SHELL):
        command = ["shellcheck", "--norc", "-x", "--source-path=SCRIPTDIR", "--", *map(str, paths)]
        yield Check(title_of("shellcheck", paths), [version_of("shellcheck"), *own_digests()],
                    tree.all_in(Language.SHELL), partial(faults_of, command, SHELLCHECK_OPTS=""))


def python_checks(tree: Tree) -> Iterator[Check]:
    paths = tree.new_in(Language.PYTHON)
    config = str(HERE / "python.cfg")
    if paths:
        command = ["flake8", "--config", config, "--", *map(str, paths)]
        yield Check(title_of("flake8", paths), [version_of("flake8"), *own_digests("python.cfg")], paths,
                    partial(faults_of, command))
    for sources in sources_by_folder(paths):
        command = ["mypy", "--config-file", config, "--cache-dir", devnull, "--", *map(str, sources)]
        yield Check(title_of("mypy", sources), [version_of("mypy"), *own_digests("python.cfg")],
                    tree.all_in(Language.PYTHON), partial(faults_of, command))


def tsc_faults(paths: list[Path]) -> str:
    """Returns the errors of tsc in `paths`, which lie in one folder, but not those in what they import."""
    folder = paths[0].parent.absolute()
    options = {
        "strict": True, "allowJs": True, "checkJs": True, "noEmit": True,
        "skipLibCheck": not any(".d." in path.name for path in paths),  # Would also skip our own declarations.
        "target": "es2022", "module": "preserve", "moduleDetection": "force", "allowImportingTsExtensions": True,
        "types": ["node"], "typeRoots": [f"{NODE_MODULES}/@types"],
        "paths": {"troupe-client": [str(Path("modules/clients/javascript/index.d.ts").absolute())],
                  "troupe-client/*": [str(Path("modules/clients/javascript/*.d.ts").absolute())],
                  "*": [f"{NODE_MODULES}/*"]},
        "rootDirs": [str(folder), str(folder / "third_party")],  # The dashboard serves both as one folder.
    }
    with tempfile.NamedTemporaryFile("w", suffix=".json") as project:
        json.dump({"compilerOptions": options, "files": [str(path.absolute()) for path in paths]}, project)
        project.flush()
        status, output = run([str(NODE_MODULES / ".bin/tsc"), "--pretty", "false", "--project", project.name])
        if status and not output:
            return f"tsc ended with status {status}"
        wanted = {path.resolve() for path in [*paths, Path(project.name)]}
    return TSC_ERROR.sub(lambda error: error[0] if Path(error[1]).resolve() in wanted else "", output)


def javascript_checks(tree: Tree) -> Iterator[Check]:
    paths = tree.new_in(Language.JAVASCRIPT)
    if paths:
        command = [str(NODE_MODULES / ".bin/eslint"), "--config", str(HERE / "eslint.config.cjs"),
                   "--max-warnings", "0", "--", *map(str, paths)]
        yield Check(title_of("eslint", paths), own_digests("package-lock.json", "eslint.config.cjs"), paths,
                    partial(faults_of, command, NODE_PATH=str(NODE_MODULES)))
    inputs = tree.all_in(Language.JAVASCRIPT) + sorted(path for path in tree.files if path.suffix == ".json")
    for sources in sources_by_folder(paths):
        yield Check(title_of("tsc", sources), own_digests("package-lock.json"), inputs, partial(tsc_faults, sources))


def script_checks(tree: Tree) -> list[Check]:
    return [*shell_checks(tree), *python_checks(tree), *javascript_checks(tree)]
