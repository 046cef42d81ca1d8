pkg_check_modules(TROUPE_ZLIB REQUIRED IMPORTED_TARGET GLOBAL zlib)
find_path(XXHASH_INCLUDE_DIR xxhash.h REQUIRED)  # Used header-only.
# This file includes all of xxHash, whose macros must not reach other files.
set_source_files_properties(blobs/blob_sums.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
troupe_module(compute MODULES reminders state_map watches
  DEPENDS PkgConfig::TROUPE_ZLIB PACKAGES zlib
  ROOMS . os bulk node blobs ranks mpi teams bags map_reduce program
  ACTORS node/jobs.capnp blobs/files.capnp teams/team.capnp bags/bag.capnp)
target_include_directories(troupe_compute SYSTEM PRIVATE ${XXHASH_INCLUDE_DIR})
add_subdirectory(mpi)
