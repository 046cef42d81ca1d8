#!/usr/bin/env bash
# run_tests_of.sh PROGRAM SOURCE [ARGUMENT...]: runs those tests of the GoogleTest program that
# stand in SOURCE.
set -euo pipefail

program=$1 source=$2
shift 2
# A long name may stand in the line after TEST.
tests=$(tr '\n' ' ' <"$source" |
  grep -oE '\bTEST(_F|_P)?\( *[A-Za-z0-9_]+, *[A-Za-z0-9_]+ *\)' |
  sed -E 's/.*\( *([A-Za-z0-9_]+), *([A-Za-z0-9_]+) *\)/\1.\2/') ||
  { echo "run_tests_of.sh: $source has no tests"; exit 1; }
filter=
# The tests of TEST_P also have a name in front and a number behind.
for test in $tests; do filter+="$test:*/$test/*:"; done
exec "$program" --gtest_filter="$filter" "$@"
