"""Runs the linters on new files, and compiles each changed C++ file by itself. See README.md.

Exits with 1 if a check finds a fault, and with 2 if the checks cannot run.
"""
import argparse
import os
import sys

from cpp import check_cpp
from runner import Runner, say
from scripts import script_checks
from tree import LintError, enter_tree

BASE = "f61be5b73b550cc81fd7764485ae19601cb952fb"  # 1.0.0-rc.1


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev lint", description=__doc__)
    parser.add_argument("--base", default=BASE, metavar="COMMIT", help="the files of this commit are the older ones")
    parser.add_argument("--clang", required=True, metavar="VERSION", help="of clang-tidy; ./dev passes it")
    parser.add_argument("--jobs", type=int, default=len(os.sched_getaffinity(0)), help="checks at a time")
    arguments = parser.parse_args()
    if arguments.jobs < 1:
        parser.error("--jobs must be at least 1")
    try:
        tree = enter_tree(arguments.base)
        runner = Runner(arguments.jobs)
        runner.run(runner.not_cached(script_checks(tree)))
        check_cpp(tree, arguments.clang, runner)
        runner.cache.prune()
    except (LintError, OSError) as error:
        say(str(error))
        return 2
    say(f"{runner.failed} failed, {runner.passed} passed, {runner.cached} passed before")
    return 1 if runner.failed else 0


if __name__ == "__main__":
    sys.exit(main())
