pkg_check_modules(ROCKSDB REQUIRED IMPORTED_TARGET GLOBAL rocksdb)
find_path(XXHASH_INCLUDE_DIR xxhash.h REQUIRED)  # Used header-only.
# This file includes all of xxHash, whose macros must not reach other files.
set_source_files_properties(redo/redo_format.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
troupe_module(disk DEPENDS PkgConfig::ROCKSDB PACKAGES rocksdb ROOMS . redo store)
target_include_directories(troupe_disk SYSTEM PRIVATE ${XXHASH_INCLUDE_DIR})
