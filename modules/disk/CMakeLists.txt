pkg_check_modules(ROCKSDB REQUIRED IMPORTED_TARGET GLOBAL rocksdb)
troupe_module(disk DEPENDS PkgConfig::ROCKSDB PACKAGES rocksdb ROOMS . store
  PRIVATE_INCLUDES runtime/log_files.h runtime/os/posix.h runtime/os/process_limits.h
    runtime/record_store.h runtime/thread_name.h)
