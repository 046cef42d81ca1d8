#!/bin/sh
# Tests that a precompiled header follows its sources, also if the build goes back and forth between
# versions of them, and ccache has seen some of these versions.
# usage: precompiled_header_test.sh LAUNCHER... COMPILER
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
export CCACHE_DIR="$folder/cache"
echo '#include "names.h"' >all.h
: >empty.cc

# precompile NAME COMMAND...: precompiles a header that declares NAME, in the way that CMake does.
precompile() {
  name=$1
  shift
  echo "extern int $name;" >names.h
  "$@" -x c++-header -include "$folder/all.h" -o all.h.gch -c empty.cc
  grep -qa "$name" all.h.gch || { echo "the precompiled header lacks $name" >&2; exit 1; }
}

precompile first_version "$@"
cp all.h.gch first.gch
precompile second_version "$@"
cp first.gch all.h.gch
precompile third_version "$@"
