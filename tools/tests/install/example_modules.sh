#!/usr/bin/env bash
# example_modules.sh PREFIX CXX: checks that the modules which the guide names as examples compile
# outside this tree, with nothing but the headers of the troupe that is installed in PREFIX.
set -euo pipefail

include=$1/include compiler=$2
modules=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../../modules" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

mkdir "$work/troupe"
cd "$work"
cp -r "$modules"/{dashboard,fetch,reminders,state_map} troupe
rm -r troupe/*/tests troupe/*/command  # The latter is a part of the command troupe.
capnp compile -I"$include" -oc++ troupe/*/*.capnp
flags=(-I . -I "$include")
# Newer compilers need troupe's replacement for a header of Cap'n Proto 0.9.
[[ $(capnp --version) != *" 0."* ]] || flags+=(-I "$1/lib/cmake/troupe/compat")
# All sources are checked as one file, because their headers take most of the time.
find troupe -name '*.cc' -printf '#include "%p"\n' >all.cc
"$compiler" -std=c++20 -w -fsyntax-only "${flags[@]}" all.cc
