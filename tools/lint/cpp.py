"""The checks of C++: clang-tidy for each new file, and the compiler for each other changed one.

Both read the file by itself, so both notice a missing include. A header that its source includes first
is by itself there, so clang-tidy checks the two in one run.

clang-tidy spends most of its time on the included headers. So it first reads several files of a folder
together. If it finds nothing, each of them must only compile by itself.
"""
import re
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from functools import cache
from pathlib import Path

from cache import Cache, digest, key_of
from preset import CheckPreset, Command, real_path
from runner import HERE, Check, Runner, faults_of, output_of, run, say, version_of
from tree import HEADER_SUFFIXES, Language, Tree

TIDY_CONFIG = HERE / "clang-tidy.yaml"
COMPAT = Path("tools/cmake/compat")
PACKAGES = Path("/var/lib/dpkg/status")  # Changes with each compiler, tool and system header.
REMARK = re.compile(r"^(?=\S.*:\d+:\d+: warning: )", re.M)
FIRST_DIRECTIVE = re.compile(r'\A(?://.*\n|\n)*#include "(?:.*/)?(.*)"')
JOINED_MAX = 12  # After a remark, all these files are read again, each by itself.
NO_TARGET = ("No target of the preset `check` compiles or includes this file, so its options are unknown. Add it to "
             "a target. If only a script or another project builds it, add an OBJECT library under if(TROUPE_CHECK).")


@cache
def compat_options() -> list[str]:
    """clang needs a replacement for one header of Cap'n Proto 0.9."""
    is_old = COMPAT.is_dir() and output_of(["pkg-config", "--modversion", "capnp"]).startswith("0.")
    return [f"-I{COMPAT.absolute()}"] if is_old else []


@dataclass(frozen=True)
class Compilation:
    """Checks a file with the preset's compiler, and with its precompiled header to save time."""

    path: Path
    command: Command

    def title(self) -> str:
        return f"compiler {self.path}"

    def words(self) -> list[str]:
        return [version_of(self.command.compiler), *self.compiler_line()]

    def compiler_line(self) -> list[str]:
        first = ["-include", self.command.precompiled] if self.command.precompiled else []
        as_header = ["-xc++", "/dev/null", "-include"] if self.path.suffix in HEADER_SUFFIXES else []
        return [self.command.compiler, *self.command.options, *first, *as_header, str(self.path.absolute())]

    def find_faults(self) -> str:
        return faults_of([*self.compiler_line(), "-fsyntax-only"])


@dataclass(frozen=True)
class Tidying:
    """Checks a file with clang-tidy, which can read neither the precompiled headers nor all options of g++."""

    path: Path
    command: Command
    clang: str  # The major version.
    header: Path | None  # It is checked, too.

    def files(self) -> list[Path]:
        return [self.path, self.header] if self.header else [self.path]

    def title(self) -> str:
        return " ".join(["clang-tidy", *map(str, self.files())])

    def words(self) -> list[str]:
        return [version_of(f"clang-tidy-{self.clang}"), digest(TIDY_CONFIG), *self.compiler_line()]

    def options(self) -> list[str]:
        language = "c" if self.path.suffix == ".c" else "c++"
        known = [option for option in self.command.options if not option.startswith(("-W", "-f", "-m", "-B", "--"))]
        return [*compat_options(), *known, "-w", f"-x{language}"]

    def compiler_line(self) -> list[str]:
        return [f"clang-{self.clang}", *self.options(), str(self.path.absolute())]

    def find_faults(self) -> str:
        return self.find_faults_with([])

    def find_faults_with(self, others: list["Tidying"]) -> str:
        """Also checks the other units, which have the same options."""
        files = [file for unit in [*others, self] for file in unit.files()]
        first = [word for unit in others for word in ("-include", str(unit.path.absolute()))]
        shown = "|".join(re.escape(file.name) for file in files)
        status, output = run([f"clang-tidy-{self.clang}", "--quiet", f"--config-file={TIDY_CONFIG}",
                              f"--header-filter=/({shown})$", str(self.path.absolute()), "--", *self.options(), *first])
        if status:
            return output or f"clang-tidy ended with status {status}"
        # clang-tidy also shows a remark about another file, if one of its notes points into this one.
        remarks = REMARK.split(output)[1:]
        return "".join(remark for remark in remarks if real_path(remark.split(":")[0]) in files)

    def find_faults_of_compiler(self) -> str:
        return faults_of([*self.compiler_line(), "-fsyntax-only"])


def groups_of(units: list[Tidying]) -> list[list[Tidying]]:
    """Returns units that may be read together. Headers come first, because a source may include them."""
    alike: dict[tuple[str, ...], list[Tidying]] = {}
    for unit in sorted(units, key=lambda unit: unit.path.suffix not in HEADER_SUFFIXES):
        if "int main(" not in unit.path.read_text(errors="replace"):
            alike.setdefault((str(unit.path.parent), *unit.options()), []).append(unit)
    groups = [same[first:first + JOINED_MAX] for same in alike.values() for first in range(0, len(same), JOINED_MAX)]
    return [group for group in groups if len(group) > 1 and group[-1].path.suffix not in HEADER_SUFFIXES]


def faults_of_group(group: list[Tidying]) -> str:
    return group[-1].find_faults_with(group[:-1])


def shortened(checks: list[Check], units: list[Tidying], jobs: int) -> list[Check]:
    """Returns the checks, without clang-tidy for the units that have passed it together."""
    keys = {check.title: check.key() for check in checks}
    groups = groups_of(units)
    if groups:
        say(f"clang-tidy reads {sum(map(len, groups))} files in {len(groups)} groups")
    with ThreadPoolExecutor(jobs) as pool:
        faults = list(pool.map(faults_of_group, groups))
    tidy = {unit.title(): unit for group, found in zip(groups, faults) if not found for unit in group}
    return [replace(check, find_faults=tidy[check.title].find_faults_of_compiler)
            if check.title in tidy and check.key() == keys[check.title] else check for check in checks]


def own_header(source: Path, tree: Tree) -> Path | None:
    """Returns the new header beside a new source, if the source begins by including it."""
    header = source.with_suffix(".h")
    if source == header or source not in tree.new or header not in tree.new:
        return None
    first = FIRST_DIRECTIVE.match(source.read_text(errors="replace"))
    return header if first and first[1] == header.name else None


def check_of(unit: Compilation | Tidying, results: Cache) -> Check:
    """Finds out which files the unit reads.

    The list of the last time is still right if the unit has passed with just these files as they are
    now. Only otherwise is the preprocessor asked.
    """
    def check_with(names: list[str]) -> Check:
        return Check(unit.title(), unit.words(), [Path(name) for name in names], unit.find_faults)

    list_key = key_of(["inputs", *unit.words()])
    names = results.get(list_key)
    if names and results.has(check_with(names).key()):
        return check_with(names)
    status, rule = run([*unit.compiler_line(), "-M", "-MT", "inputs", "-w"])
    if status:
        return Check(unit.title(), [], [], lambda: rule or f"the preprocessor ended with status {status}")
    words = re.findall(r"(?:\\ |\S)+", rule.replace("\\\n", " "))[1:]
    names = sorted({str(real_path(re.sub(r"\\([ #])|\$(\$)", r"\1\2", word))) for word in words} - {"/dev/null"})
    results.put(list_key, names)
    return check_with(names)


def key_of_all(tree: Tree, clang: str) -> str:
    """Returns a hash of everything that can change a result for C++, which is known without a build."""
    inputs = [path for path, language in sorted(tree.files.items())
              if language == Language.CPP or path.suffix in (".capnp", ".cmake", ".in", ".inc")
              or path.name in ("CMakeLists.txt", "CMakePresets.json")]
    roles = [f"{path} {path in tree.new}" for path in tree.all_in(Language.CPP) if path in tree.changed]
    own = [digest(path) for path in (*sorted(HERE.glob("*.py")), TIDY_CONFIG)]
    return key_of([clang, *roles, *own], [*inputs, PACKAGES])


def check_cpp(tree: Tree, clang: str, runner: Runner) -> None:
    paths = [path for path in tree.all_in(Language.CPP) if path in tree.changed]
    key, failed_before = key_of_all(tree, clang), runner.failed
    if not paths or runner.cache.has(key):
        runner.cached += len(paths)
        return
    preset = CheckPreset(runner.jobs)
    units: list[Compilation | Tidying] = []
    headers = {path: own_header(path, tree) for path in paths}
    for path in sorted(headers.keys() - headers.values()):
        command = preset.command_for(path)
        if command and path in tree.new:
            units.append(Tidying(path, command, clang, headers[path]))
        elif command:
            units.append(Compilation(path, command))
        elif path in tree.new:
            runner.fail(f"clang-tidy {path}", NO_TARGET)
        else:
            say(f"left out {path}: it is older, and in no target of the preset `check`")
    say(f"preparing the headers for {len(units)} C++ files")
    preset.generate_headers(unit.command for unit in units)
    with ThreadPoolExecutor(runner.jobs) as pool:
        unit_of = {unit.title(): unit for unit in units}
        checks = runner.not_cached(pool.map(lambda unit: check_of(unit, runner.cache), units))
    to_run = [unit_of[check.title] for check in checks]
    preset.precompile_headers(unit.command for unit in to_run if isinstance(unit, Compilation))
    runner.run(shortened(checks, [unit for unit in to_run if isinstance(unit, Tidying)], runner.jobs))
    if runner.failed == failed_before and key_of_all(tree, clang) == key:
        runner.cache.put(key)
