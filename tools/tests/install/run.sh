#!/usr/bin/env bash
# run.sh BUILD CXX: installs the build into a temporary directory, and builds user projects with the
# installed copy alone: that of `troupe new`, and one with a module of its own. It also checks the
# modules that the guide names as examples. With TEST_SIZE=full, this folder and the samples
# counter, shop and pi follow, and two builds with pkg-config.
set -euo pipefail

build=$1 compiler=$2
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

cmake --install "$build" --prefix "$work/installed" --component troupe >/dev/null
if grep -rlF -e "$build" "$work/installed/include" "$work/installed/lib/cmake"; then
  echo "the files above name the build directory" >&2
  exit 1
fi
# Each installed header finds all that it includes.
(cd "$work/installed/include" && find troupe -name '*.h' -printf '#include "%p"\n') |
  "$compiler" -std=c++20 -I "$work/installed/include" -E -x c++ - >/dev/null
"$here/example_modules.sh" "$work/installed" "$compiler"
# copy_project FOLDER: copies a project out of this tree, so that it can use only the installed
# files.
copy_project() { cp -r "$1" "$work/${1##*/}"; }
build_project() {
  local name=$1
  cmake -S "$work/$name" -B "$work/$name/build" -DCMAKE_PREFIX_PATH="$work/installed" \
    -DCMAKE_CXX_COMPILER="$compiler" -G Ninja >/dev/null
  cmake --build "$work/$name/build"
}
"$work/installed/bin/troupe" new "$work/my-shop"
build_project my-shop
ctest --test-dir "$work/my-shop/build" --output-on-failure --no-tests=error
"$work/my-shop/build/my-shop" --help >/dev/null
# The image has the node and all that it needs: its own loader finds each library in the image.
cmake --build "$work/my-shop/build" --target image
image=$work/my-shop/build/image/root
loader=$(find "$image" -name 'ld-linux*')
if "$loader" --library-path "$image/lib" --list "$image/node" | grep '=>' | grep -vF "$image"; then
  echo "the image lacks the libraries above" >&2
  exit 1
fi
copy_project "$here/../../../samples/own_module"
build_project own_module
"$here/own_module_test.sh" "$work/installed/bin/troupe" "$work/own_module/build/wall"
"$work/installed/bin/troupe-mpicc" "$here/../../../modules/compute/tests/mpi/standard.c" -o "$work/mpi"
"$work/installed/bin/troupe-mpiexec" -n 2 --output "$work/mpi-output" "$work/mpi"
# All libraries can go into a shared one.
"$compiler" -shared -o "$work/troupe.so" -Wl,--whole-archive "$work"/installed/lib/libtroupe_*.a \
  -Wl,--no-whole-archive
[[ ${TEST_SIZE:-} == full ]] || exit 0

copy_project "$here"
build_project install
"$work/install/build/shop_test"
"$work/install/build/shop" --help >/dev/null
copy_project "$here/../../../samples/counter"
build_project counter
"$work/counter/build/counter" --help >/dev/null
# Only nodes need RocksDB. Checks that a program that links troupe::client is not linked to it.
check_client() {
  if ldd "$1" | grep rocksdb; then
    echo "$1 only calls actors, and must not need the library above" >&2
    exit 1
  fi
}
check_client "$work/counter/build/count"
# Builds the shop as its README says. The fuzzer must find the bug that the tutorial plants.
"$work/installed/bin/troupe" new "$work/shop"
cp -r "$here"/../../../samples/shop/* "$work/shop"
rm "$work"/shop/counter*
sed -i 's/counter/shop/g' "$work/shop/CMakeLists.txt"
patch -d "$work/shop" -p1 <"$work/shop/bug.patch"
build_project shop
grep -q 'paid, but never shipped' <<<"$("$work/shop/build/shop_test" 2>&1 || true)"
copy_project "$here/../../../modules/compute/samples/pi"
build_project pi
"$work/installed/bin/troupe" run -n 4 "$work/pi/build/pi" | grep -q '^3\.14159265358'
# A program of the core links statically. One with libcurl does, or the configuration says why not.
mkdir "$work/static"
echo '#include "troupe/actors/main.h"
int main(int argc, char** argv) { return troupe::Main(argc, argv).Run(); }' >"$work/static/main.cc"
echo 'cmake_minimum_required(VERSION 3.24)
project(bare CXX)
find_package(troupe REQUIRED)
add_executable(bare main.cc)
troupe_link_statically(bare)
target_link_libraries(bare PRIVATE troupe::actors)' >"$work/static/CMakeLists.txt"
build_project static
if ldd "$work/static/build/bare" >/dev/null 2>&1; then
  echo "bare was not linked statically" >&2
  exit 1
fi
"$work/static/build/bare" --help >/dev/null
echo 'troupe_link_statically(my-shop)' >>"$work/my-shop/CMakeLists.txt"
if said=$(cmake "$work/my-shop/build" 2>&1); then
  cmake --build "$work/my-shop/build" --target my-shop
else
  tr -s ' \n' ' ' <<<"$said" | grep -q 'these libraries are missing: lib.*\.a'
fi

export PATH=$work/installed/bin:$PATH PKG_CONFIG_PATH=$work/installed/lib/pkgconfig
cd "$work/install"
make CXX="$compiler"
./shop --help >/dev/null
cd "$work/counter"
capnp compile -I"$work/installed/include" -otroupe counter.capnp
# shellcheck disable=SC2046
"$compiler" -std=c++20 -o count count.cc counter.capnp.c++ $(pkg-config --cflags --libs troupe-client)
check_client count
