#!/usr/bin/env bash
# arm64_test.sh ROOT: cross-compiles the node of the demo for ARM64, and runs the demo with such
# nodes under qemu. `./dev arm64` installs and builds what this needs.
set -euo pipefail

root=$1 out=$1/build/arm64 native=$1/build/release/bin
system=$out/system
mkdir -p "$out/demo"
[[ -d $system/usr ]] || {
  mmdebstrap --quiet --variant=extract --architectures=arm64 \
    --include=libstdc++6,libc6-dev,libcapnp-dev,libuv1-dev,libabsl-dev,libssl-dev,zlib1g-dev,libgmock-dev \
    "$(. /etc/os-release && echo "$VERSION_CODENAME")" "$system"
  # Absolute links would lead out of the folder.
  find "$system" -lname '/*' | while read -r link; do ln -sfn "$system$(readlink "$link")" "$link"; done
}

export PKG_CONFIG_SYSROOT_DIR=$system PKG_CONFIG_LIBDIR=$system/usr/lib/aarch64-linux-gnu/pkgconfig
cmake -S "$root" -B "$out/build" -G Ninja -D CMAKE_SYSTEM_NAME=Linux -D CMAKE_SYSTEM_PROCESSOR=aarch64 \
  -D CMAKE_C_COMPILER=aarch64-linux-gnu-gcc -D CMAKE_CXX_COMPILER=aarch64-linux-gnu-g++ \
  -D CMAKE_SYSROOT="$system" -D CMAKE_FIND_ROOT_PATH_MODE_PROGRAM=NEVER -D CMAKE_CXX_FLAGS_RELEASE=-O1 \
  -D TROUPE_MODULES= -D TROUPE_GENERATOR="$native/capnpc-troupe" >/dev/null
cmake --build "$out/build" --parallel "$(nproc)" --target troupe-wordcount

# The demo starts the node that lies beside it. It stays a native program, so the two kinds of
# processors must understand each other, too.
cp "$native/troupe-demo" "$out/demo"
printf '#!/bin/sh\nexec qemu-aarch64 -L "%s" "%s" "$@"\n' "$system" "$out/build/bin/troupe-wordcount" \
  >"$out/demo/troupe-wordcount"
chmod +x "$out/demo/troupe-wordcount"
"$out/demo/troupe-demo"
