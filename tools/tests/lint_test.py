#!/usr/bin/env python3
"""tools/lint and check_headers.py find a planted fault for each check, and leave older files alone.

Each test has a small project of its own. The tools are those that `./dev lint` installs.
"""
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

TOOLS = Path(__file__).resolve().parents[1]
CLANG = next((version for version in ("16", "19") if shutil.which(f"clang-tidy-{version}")), "16")

BAD_SHELL = "#!/bin/sh\nrm $1\n"  # The quotes are missing.
UNTYPED_PYTHON = "def twice(x):\n    return 2 * x\n"
UNTYPED_JAVASCRIPT = "export const twice = (x) => 2 * x;\n"
BAD_CPP = "inline double {}(int x) {{ return 1.0 * (x / 2); }}\n"  # The fraction is lost.

SCRIPTS = {
    "old.sh": BAD_SHELL,
    "moves.sh": "#!/bin/sh\n# This script gets another name.\ncd $1\nls $2\n",
    "old.py": "import os\nNUMBER: int = 'one'\n",
    "old.js": "const unused = 1;\nexport const half = (x) => x / 2;\n",
}
# As in troupe, the sources include their headers through a link, and one header is generated.
CPP = {
    "CMakePresets.json": """{"version": 3, "configurePresets": [
        {"name": "check", "generator": "Ninja", "binaryDir": "${sourceDir}/build/check"}]}""",
    "CMakeLists.txt": """
        cmake_minimum_required(VERSION 3.24)
        set(CMAKE_CXX_COMPILER g++)
        set(CMAKE_CXX_COMPILER_WORKS ON)
        project(small CXX)
        set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
        set(include ${PROJECT_BINARY_DIR}/include)
        file(MAKE_DIRECTORY ${include})
        file(CREATE_LINK ${PROJECT_SOURCE_DIR}/layer ${include}/troupe SYMBOLIC)
        add_custom_command(OUTPUT ${include}/made.h DEPENDS made.in
          COMMAND cp ${PROJECT_SOURCE_DIR}/made.in ${include}/made.h)
        file(GLOB_RECURSE sources CONFIGURE_DEPENDS layer/*.cc)
        add_library(layer OBJECT ${sources} ${include}/made.h)
        target_include_directories(layer PRIVATE ${include})
        target_compile_options(layer PRIVATE -Werror -Winvalid-pch -Wno-restrict --param=ggc-min-heapsize=1048576)
        target_precompile_headers(layer PRIVATE <cstddef>)
        """,
    "made.in": "#pragma once\nusing Made = int;\n",
    "layer/size.h": "#pragma once\nusing Size = int;\n",
    "layer/old.h": "#pragma once\n" + BAD_CPP.format("OldHalf"),
    "layer/leans.h": '#pragma once\n#include "troupe/size.h"\nSize Leans();\n',
    "layer/old.cc": '#include "troupe/size.h"\n#include "troupe/leans.h"\nSize old;\n' + BAD_CPP.format("Half"),
    "layer/moves.cc": "// This source gets another name.\n" + BAD_CPP.format("MovedHalf"),
}
GOOD_CPP = {
    "layer/new.h": '#pragma once\n#include "made.h"\n#include "troupe/old.h"\nMade New();\n',
    "layer/new.cc": '#include "troupe/new.h"\nMade New() { return 1; }\n',
}


class ProjectTest(unittest.TestCase):
    def setUp(self):
        self.top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.root = self.top / "project"
        self.output = ""

    def write(self, files):
        for name, text in files.items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(text)

    def status_of(self, *command):
        environment = {name: value for name, value in os.environ.items() if not name.startswith("GIT_")}
        environment |= {"XDG_CACHE_HOME": str(self.top / "cache"), "GIT_CONFIG_GLOBAL": os.devnull}
        result = subprocess.run(command, cwd=self.root, env=environment, text=True,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.output = result.stdout
        return result.returncode


class LintTest(ProjectTest):
    def git(self, *arguments):
        status = self.status_of("git", "-c", "user.name=Test", "-c", "user.email=test@example.org", *arguments)
        self.assertEqual(status, 0, self.output)

    def commit(self):
        self.git("add", ".")
        self.git("commit", "-m", "Change")

    def begin(self, files):
        self.write({".gitignore": "build/\n", **files})
        self.git("init")
        self.commit()
        self.git("tag", "base")

    def clone(self, *options):
        self.commit()
        self.git("clone", *options, self.root.as_uri(), self.top / "elsewhere")
        self.root = self.top / "elsewhere"

    def lint(self):
        return self.status_of(sys.executable, "-B", TOOLS / "lint/lint.py", "--base=base", "--jobs=1", "--clang", CLANG)

    def expect(self, failed=(), passed=()):
        """Runs the linters. Just these checks must run, with these results."""
        status = self.lint()
        self.assertCountEqual(re.findall("^lint: FAILED (.*)", self.output, re.M), failed, self.output)
        self.assertCountEqual(re.findall("^lint: passed (.*)", self.output, re.M), passed, self.output)
        self.assertEqual(status, 1 if failed else 0, self.output)

    def test_finds_faults_in_new_scripts_only(self):
        self.begin(SCRIPTS)
        (self.root / "moves.sh").rename(self.root / "moved.sh")
        self.write({
            "old.sh": BAD_SHELL + "echo changed\n", "build/ignored.sh": BAD_SHELL,
            "no_extension": BAD_SHELL + "echo new\n", "tests/new.sh": "cd /\n",
            "new.py": "import old\n\nprint(old.NUMBER)\n\n\n" + UNTYPED_PYTHON,
            "tests/helper.py": "import sys\n\n\n" + UNTYPED_PYTHON, "quiet_test.py": UNTYPED_PYTHON,
            "new.mjs": 'export { half } from "./old.js";\n' + UNTYPED_JAVASCRIPT,
            "typed.ts": 'export const one: number = "one";\nexport let thing: any;\n',
            "new.test.js": "missing();\n", "quiet.test.js": UNTYPED_JAVASCRIPT})
        self.expect(failed=["shellcheck no_extension tests/new.sh", "flake8 new.py quiet_test.py tests/helper.py",
                            "mypy new.py", "eslint new.mjs new.test.js quiet.test.js typed.ts", "tsc new.mjs typed.ts"])
        for fault in (r"no_extension line 2:\n.*\n.*SC2086", r"tests/new.sh line 1:", r"helper.py:1:1: F401",
                      r"new.py:6: .*no-untyped-def", r"new.test.js\n.*no-undef", r"typed.ts\n.*no-explicit-any",
                      r"new.mjs\(2,\d+\): error TS7006", r"typed.ts\(1,\d+\): error TS2322"):
            self.assertRegex(self.output, fault)
        self.assertNotRegex(self.output, r"old\.(sh|py|js)|moved|ignored")
        self.assertFalse((self.root / "build/check").exists())

    def test_a_change_of_a_sourced_script_is_noticed(self):
        self.begin({"old.sh": "name=world\n"})
        self.write({"new.sh": '#!/bin/sh\n. ./old.sh\necho "$name"\n'})
        self.expect(passed=["shellcheck new.sh"])
        self.expect()
        self.write({"old.sh": "other=world\n"})
        self.expect(failed=["shellcheck new.sh"])
        self.expect(failed=["shellcheck new.sh"])

    def test_finds_faults_in_cpp(self):
        self.begin(CPP)
        (self.root / "layer/moves.cc").rename(self.root / "layer/moved.cc")
        nested = "void Deep(int x) {" + "if (x-- > 0) {" * 7 + "}" * 8 + "\n"
        self.write({
            "layer/new.h": GOOD_CPP["layer/new.h"] + BAD_CPP.format("NewHalf"),
            "layer/new.cc": GOOD_CPP["layer/new.cc"],
            "layer/tests/deep_test.cc": nested,
            "layer/slow.cc": "struct Big { Big(const Big&); int size; };\nint SizeOf(Big big) { return big.size; }\n",
            "layer/lacks.cc": "Size lacks;\n",
            "layer/late.h": "#pragma once\nSize Late();\n",
            "layer/late.cc": '#include "troupe/size.h"\n#include "troupe/late.h"\n',
            "layer/leans.h": "#pragma once\nSize Leans();\n",
            "layer/old.cc": CPP["layer/old.cc"] + "Made made;\n",
            "layer/unused.h": "#pragma once\n", "stray.cc": "int stray;\n"})
        self.expect(passed=["clang-tidy layer/late.cc", "compiler layer/moved.cc"],
                    failed=["compiler layer/leans.h", "compiler layer/old.cc", *(f"clang-tidy {name}" for name in (
                        "layer/new.cc layer/new.h", "layer/tests/deep_test.cc", "layer/slow.cc", "layer/lacks.cc",
                        "layer/late.h", "layer/unused.h", "stray.cc"))])
        for fault in (r"new.h:5:.*bugprone-integer-division", r"deep_test.cc:1:.*cognitive-complexity",
                      r"slow.cc:2:.*performance-unnecessary-value", r"lacks.cc:1:.*Size", r"leans.h:2:.*Size",
                      r"late.h:2:.*Size", r"old.cc:5:.*Made", r"stray.cc\nNo target", r"unused.h\nNo target"):
            self.assertRegex(self.output, fault)
        self.assertNotRegex(self.output, r"old\.h:\d+:\d+: warning")

    def test_finds_faults_in_files_that_are_read_together(self):
        self.begin(CPP)
        self.write({"layer/one/a.cc": BAD_CPP.format("Half"), "layer/one/b.cc": "int b;\n",
                    "layer/two/a.cc": '#include "troupe/size.h"\nSize a;\n', "layer/two/b.cc": "Size b;\n"})
        self.expect(passed=["clang-tidy layer/one/b.cc", "clang-tidy layer/two/a.cc"],
                    failed=["clang-tidy layer/one/a.cc", "clang-tidy layer/two/b.cc"])
        self.assertIn("4 files in 2 groups", self.output)

    def test_another_clone_checks_only_what_has_changed(self):
        new = ["clang-tidy layer/new.cc layer/new.h"]
        self.begin(CPP)
        self.write({**GOOD_CPP, "layer/old.cc": CPP["layer/old.cc"] + "// Changed.\n"})
        self.expect(passed=[*new, "compiler layer/old.cc"])
        self.clone()
        self.expect()
        self.assertFalse((self.root / "build").exists())
        self.write({"layer/size.h": CPP["layer/size.h"] + "// Changed.\n"})
        self.expect(passed=["compiler layer/old.cc", "compiler layer/size.h"])
        self.write({"made.in": "#pragma once\n"})
        self.expect(failed=new)
        self.expect(failed=new)
        self.write({"made.in": CPP["made.in"],
                    "CMakeLists.txt": CPP["CMakeLists.txt"] + "target_compile_definitions(layer PRIVATE New=1)\n"})
        self.expect(failed=new, passed=["compiler layer/old.cc", "compiler layer/size.h"])

    def test_leaves_out_an_older_file_that_has_not_changed_lately(self):
        self.begin(CPP)
        self.write({**GOOD_CPP, "layer/old.cc": CPP["layer/old.cc"] + "// Changed.\n"})
        for number in range(11):
            self.write({"notes.txt": str(number)})
            self.commit()
        self.write({"layer/size.h": CPP["layer/size.h"] + "// Changed.\n"})
        self.commit()
        self.expect(passed=["clang-tidy layer/new.cc layer/new.h", "compiler layer/size.h"])

    def test_fails_without_the_history(self):
        self.begin(SCRIPTS)
        self.write({"new.txt": ""})
        self.clone("--depth=1")
        self.assertEqual(self.lint(), 2)
        self.assertIn("git fetch --unshallow", self.output)
        shutil.rmtree(self.root / ".git")
        self.assertEqual(self.lint(), 2)
        self.assertIn("Work in a clone", self.output)


class HeadersTest(ProjectTest):
    def setUp(self):
        super().setUp()
        self.write({f"tools/tests/{name}": (TOOLS / "tests" / name).read_text()
                    for name in ("check_headers.py", "core_names.py", "duplicate_types.py")})
        self.write({"core/CMakeLists.txt": "troupe_layer(core HEADERS rank.h)",
                    "core/rank.h": "namespace troupe {\nstruct Rank {};\n}\nclass Global {};\n",
                    "tools/tests/private_includes.txt": "first 1\n"})
        self.write_module("first", "core/a.h")

    def write_module(self, name, *includes):
        self.write({f"modules/{name}/CMakeLists.txt": f"troupe_module({name} PRIVATE_INCLUDES {' '.join(includes)})",
                    f"modules/{name}/code.cc": "".join(f'#include "troupe/{include}"\n' for include in includes)})

    def expect(self, fault):
        self.assertEqual(self.status_of(sys.executable, "tools/tests/check_headers.py"), 1 if fault else 0, self.output)
        self.assertRegex(self.output, fault or "^$")

    def test_finds_a_second_definition(self):
        for text in ("class Rank final : public Base<int> {};", "enum class Rank : uint8_t { kLow };",
                     "template <class T = int>\nunion [[nodiscard]] alignas(8) Rank {};",
                     "char a = '{'; int b = 1'000; auto c = R\"x(\"{)x\";  // {\nstruct Rank {};"):
            self.write({"modules/first/rank.h": f"namespace troupe {{\n{text}\n}}\n"})
            self.expect(r"troupe::Rank is defined twice, in core/rank.h:2 and in modules/first/rank.h:\d")

    def test_finds_a_type_of_the_product_in_a_test(self):
        self.write({"tests/some_test.cc": "struct Global {};"})
        self.expect("Global is defined twice")

    def test_accepts_what_is_no_second_definition(self):
        self.write({"samples/one/main.cc": "class Actor {};", "samples/two/main.cc": "class Actor {};",
                    "modules/first/rank.h": """
                        struct Rank {};
                        namespace troupe::first { struct Rank {}; }
                        namespace troupe {
                        struct Rank;
                        template <> struct Rank<int> {};
                        template <class T> struct Rank<T*> : Base {};
                        namespace { struct Rank {}; }
                        class Queue { enum class Rank {}; };
                        struct Line::Rank {};
                        struct Rank lowest {};
                        template <class Rank> void Sort() { struct Rank {}; }
                        // struct Rank {};
                        }"""})
        self.expect(None)

    def test_finds_a_module_that_the_core_knows(self):
        self.write({"modules/first/first.capnp": "annotation mark @0xd3b8e61f7a4c9040 (field) :Void;"})
        for text in ("bool call_workflow;", 'bool is = name == "HasWorkflows.list";', "uint8_t kFirstTable = 7;",
                     "auto id = PartMethod(4, 0, 0);", "auto mark = 0xd3b8e61f7a4c9040ull;"):
            self.write({"actors/type.h": f"\n{text}\n"})
            self.expect("actors/type.h:2 knows a module")

    def test_lets_the_core_mention_a_module(self):
        self.write({"actors/type.h": 'auto why = "do this after the transaction";  // Or in a workflow.\n'})
        self.expect(None)

    def test_private_includes_do_not_grow(self):
        self.write_module("first", "core/a.h", "core/b.h")
        self.expect("modules/first/CMakeLists.txt have grown from 1 to 2")

    def test_a_new_module_has_no_private_includes(self):
        self.write_module("second", "core/a.h")
        self.expect("modules/second/CMakeLists.txt have grown from 0 to 1")

    def test_the_bound_follows_a_list_down(self):
        self.write_module("first")
        self.expect("first have shrunk from 1 to 0")
        self.write({"tools/tests/private_includes.txt": ""})
        self.expect(None)


if __name__ == "__main__":
    unittest.main()
