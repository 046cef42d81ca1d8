cmake_minimum_required(VERSION 3.24)
# The version is in one place: runtime/version.h.
file(STRINGS runtime/version.h version REGEX kVersion)
string(REGEX REPLACE ".*\"(.*)\".*" "\\1" version "${version}")
project(troupe VERSION ${version} LANGUAGES C CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()

option(TROUPE_WERROR "Treat warnings as errors" OFF)
option(TROUPE_CHECK "Only check that each source and header compiles by itself" OFF)
option(TROUPE_TESTS "Build the samples, benchmarks and tests, too" ON)
option(TROUPE_FUZZ "Link the fuzz targets to libFuzzer (clang only)" OFF)
set(TROUPE_SANITIZE "" CACHE STRING "Sanitizers for -fsanitize=, for example address,undefined")
# The preset `asan` leaves out UBSan's checks of pointers, which cost a third of the compile time.
# ASan finds most of the same faults, and the preset `fuzz` has all checks.
set(TROUPE_SANITIZE_NOT "" CACHE STRING "Checks of these sanitizers to leave out")

if(NOT DEFINED CMAKE_CXX_COMPILER_LAUNCHER)
  find_program(CCACHE ccache)
  if(CCACHE)
    # Without this sloppiness ccache keeps nothing that was compiled with precompiled headers.
    set(CMAKE_CXX_COMPILER_LAUNCHER
      env CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime ${CCACHE})
    if(TROUPE_CHECK)
      # ccache then does not run the preprocessor first, which would be a large part of a check.
      list(INSERT CMAKE_CXX_COMPILER_LAUNCHER 1 CCACHE_DEPEND=1)
    endif()
  endif()
endif()
set(TROUPE_REAL_LAUNCHER ${CMAKE_CXX_COMPILER_LAUNCHER})
if(TROUPE_CHECK)
  include(cmake/check.cmake)
  list(PREPEND CMAKE_CXX_COMPILER_LAUNCHER ${PROJECT_SOURCE_DIR}/cmake/check_syntax.sh)
  set(CMAKE_CXX_LINKER_LAUNCHER ${PROJECT_SOURCE_DIR}/cmake/check_syntax.sh)
else()
  list(PREPEND CMAKE_CXX_COMPILER_LAUNCHER ${PROJECT_SOURCE_DIR}/cmake/keep_warnings.sh)
endif()

find_package(CapnProto REQUIRED)
if(CapnProto_VERSION VERSION_LESS 1.0 AND
   (CMAKE_CXX_COMPILER_ID STREQUAL "Clang" OR CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 13))
  include_directories(BEFORE ${PROJECT_SOURCE_DIR}/cmake/compat)
endif()
find_package(absl REQUIRED)
find_package(GTest REQUIRED)
find_package(Threads REQUIRED)
find_package(OpenSSL 3 REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(UV REQUIRED IMPORTED_TARGET libuv)
pkg_check_modules(ROCKSDB REQUIRED IMPORTED_TARGET rocksdb)
find_package(RapidJSON REQUIRED)  # Header-only.
find_path(XXHASH_INCLUDE_DIR xxhash.h REQUIRED)  # Used header-only.
find_path(TOMLPLUSPLUS_INCLUDE_DIR toml++/toml.h REQUIRED)  # Header-only.

include(cmake/install.cmake)
include(cmake/troupe.cmake)
include(cmake/troupe_schema.cmake)
include(cmake/troupe_static.cmake)
enable_testing()

# The order is the layering: a folder sees only those above it in this list.
add_subdirectory(runtime)
add_subdirectory(rpc)
add_subdirectory(membership)
add_subdirectory(actors)
add_subdirectory(tools/capnpc)
add_subdirectory(compute)
add_subdirectory(sim)
if(TROUPE_TESTS)
  add_subdirectory(samples)
endif()
add_subdirectory(tools)
if(TROUPE_TESTS)
  add_subdirectory(bench)
  add_subdirectory(tests)
endif()
troupe_install_package()
include(cmake/pkg_config.cmake)
include(cmake/packages.cmake)
