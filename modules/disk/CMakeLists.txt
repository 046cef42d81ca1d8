pkg_check_modules(ROCKSDB REQUIRED IMPORTED_TARGET GLOBAL rocksdb)
troupe_module(disk DEPENDS PkgConfig::ROCKSDB PACKAGES rocksdb ROOMS . store)
