# The conda package of troupe, for Ubuntu, Fedora and any other Linux with glibc 2.34, and for users
# who are not root. It brings the compiler, CMake and all libraries from conda-forge, so nothing else
# needs to be installed. `./dev conda` builds it with rattler-build, and sets the two variables.
package:
  name: troupe
  version: ${{ env.get("TROUPE_CONDA_VERSION") }}

source:
  path: ${{ env.get("TROUPE_CONDA_SOURCE") }}

build:
  number: 0
  # The module `import` is left out, because it needs libcsv, which is not among the packages below.
  script:
    - >-
      cmake -B build -G Ninja $CMAKE_ARGS -D CMAKE_INSTALL_PREFIX=$PREFIX -D CMAKE_INSTALL_LIBDIR=lib
      -D CMAKE_BUILD_TYPE=Release -D "CMAKE_CXX_FLAGS_RELEASE=-O2 -DNDEBUG" -D TROUPE_TESTS=OFF
      -D MOLD=OFF -D CCACHE=OFF -D "TROUPE_MODULES=all;archive;compute;sql;testing"
    - cmake --build build --parallel $CPU_COUNT
    - cmake --install build --component troupe --strip

requirements:
  build: [ "${{ compiler('cxx') }}", "${{ compiler('c') }}", "${{ stdlib('c') }}", cmake, ninja, pkg-config ]
  host: [ capnproto, libuv, libabseil, openssl, zlib, libcurl, rocksdb, gtest, gmock, tomlplusplus, libboost-headers, xxhash,
          libsqlite, libedit, libpq ]
  # troupe's libraries are static, so a user's program links the libraries above, too. conda-forge's
  # packages add themselves to `run`, with the versions that fit. xxHash is used only as a header.
  ignore_run_exports:
    by_name: [ xxhash ]
  run:
    - gmock
    - zlib
    - gxx ${{ cxx_compiler_version }}.*
    - sysroot_${{ target_platform }} ${{ c_stdlib_version }}.*
    - cmake
    - make
    - pkg-config
    - tzdata
    - ca-certificates

about:
  summary: C++ actors that survive the death of a machine
  license: Apache-2.0
  license_file: LICENSE
