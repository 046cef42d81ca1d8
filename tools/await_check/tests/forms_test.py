#!/usr/bin/env python3
"""forms_test.py COMPILER... -- OPTION...: each form of forms.cc works, or is rejected with advice.

The options compile and link a program with troupe's runtime. So with a second compiler, this also
tests that its coroutines run in a library which the first has built. Empty arguments are ignored.
"""
import pathlib
import re
import subprocess
import sys
import tempfile

OPEN_END = r"forms\.cc:(\d+):.*error: .*(?:without co_return|does not return a value)"


def test(compiler, options, folder):
    lines = (pathlib.Path(__file__).parent / "forms.cc").read_text().split("\n")
    source, program = folder / "forms.cc", folder / "forms"
    rejected = 0
    forgetful = {n for n, line in enumerate(lines, 1) if line.startswith("FORGETS")}
    while True:
        source.write_text("\n".join(lines))
        build = subprocess.run([compiler, "-std=c++20", "-Werror=return-type", source, "-o", program, *options],
                               capture_output=True, text=True)
        if build.returncode == 0:
            break
        named = re.findall(r"forms\.cc:(\d+):.*(?:error:|in expansion of)", build.stderr)
        errors = {int(n) for n in named if lines[int(n) - 1].startswith(("WORKS", "MAY_FAIL", "FORGETS"))}
        open_ends = {int(n) for n in re.findall(OPEN_END, build.stderr)}
        if open_ends - forgetful:
            sys.exit(f"{compiler} asks for a co_return that is not needed:\n{build.stderr}")
        has_advice = "clang++-16" in build.stderr or errors <= open_ends
        if not has_advice or not errors or any(lines[n - 1].startswith("WORKS") for n in errors):
            sys.exit(f"{compiler} rejects a form that must work, or gives no advice:\n{build.stderr}")
        for n in errors:
            lines[n - 1] = ""
        rejected += len(errors)
    if accepted := [n for n in sorted(forgetful) if lines[n - 1]]:
        sys.exit(f"{compiler} accepts the missing co_return of the lines {accepted}")
    if subprocess.run([program]).returncode != 0:
        sys.exit(f"{compiler} miscompiles a form, and nothing has rejected it")
    print(f"{compiler}: {rejected} forms are rejected, and all others work")


arguments = [argument for argument in sys.argv[1:] if argument]
split = arguments.index("--")
packages = "kj-async libuv openssl absl_statusor absl_flat_hash_map absl_symbolize".split()
libraries = subprocess.check_output(["pkg-config", "--cflags", "--libs", *packages], text=True).split()
with tempfile.TemporaryDirectory() as work:
    for name in dict.fromkeys(arguments[:split]):
        test(name, arguments[split + 1:] + libraries, pathlib.Path(work))
