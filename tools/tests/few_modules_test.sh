#!/usr/bin/env bash
# few_modules_test.sh ROOT CMAKE [ARGUMENT...]: the command `troupe` and the test kit need neither
# RocksDB nor the public port nor compute. And the core needs no module at all. Configures such
# builds, and reads them without compiling.
set -euo pipefail

root=$1 work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
fail() { echo "FAILED: $*" >&2; exit 1; }

"${@:2}" -S "$root" -B "$work" -G Ninja -D TROUPE_MODULES='ops;http;testing' -D TROUPE_TESTS=OFF \
  >"$work/log" 2>&1 || fail "$(<"$work/log")"

# lacks TARGET PATTERN: no command that builds the target may match.
lacks() {
  local commands
  commands=$(ninja -C "$work" -t commands "$1") || fail "there is no target $1"
  commands=${commands//"$root"/} commands=${commands//"$work"/}
  ! grep -iE -m 3 -o "[^ ]*($2)[^ ]*" <<<"$commands" || fail "$1 needs the above"
}
lacks troupe 'rocksdb|compute|public_port|gtest'
lacks troupe_testing 'rocksdb|compute|public_port'

# The build has a link include/LAYER/troupe/LAYER to the folder of each of its layers.
layers=$(cd "$work/include" && echo *)
! grep -owE 'disk|compute|public_port' <<<"$layers" || fail "the above modules are built"
{
  find "$root/tools" -maxdepth 1 \( -name '*.h' -o -name '*.cc' \) -print0
  find -H "$work"/include/*/troupe/* -mindepth 1 \( -name tests -o -name samples -o -name command \) \
    -prune -o \( -name '*.h' -o -name '*.cc' \) -print0
} | xargs -0 grep -HE '^#include ["<](troupe|rocksdb)/' >"$work/includes"
! grep -vE ":#include .troupe/(${layers// /|})/" "$work/includes" ||
  fail "these headers are not in such a build"

mkdir "$work/core"
find "$root" -mindepth 1 -maxdepth 1 ! -name modules ! -name build ! -name .git \
  -exec ln -s -t "$work/core" {} +
"${@:2}" -S "$work/core" -B "$work/core/build" -G Ninja -D CMAKE_SUPPRESS_REGENERATION=ON \
  >"$work/log" 2>&1 || fail "$(<"$work/log")"
ninja -C "$work/core/build" -n >/dev/null || fail "the core cannot be built without the folder modules/"
