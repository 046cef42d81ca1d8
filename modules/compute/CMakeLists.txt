pkg_check_modules(TROUPE_ZLIB REQUIRED IMPORTED_TARGET GLOBAL zlib)
find_path(XXHASH_INCLUDE_DIR xxhash.h REQUIRED)  # Used header-only.
# These files include all of xxHash, whose macros must not reach other files.
set_source_files_properties(blobs/blob_sums.cc output/file_sums.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
# Only programs that run tasks are to link the functions of libstdc++ that this file interposes.
set_source_files_properties(program/file_streams.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
troupe_module(compute MODULES reminders state_map watches
  DEPENDS PkgConfig::TROUPE_ZLIB ${CMAKE_DL_LIBS} PACKAGES zlib
  ROOMS . os bulk node blobs output ranks mpi pmi teams bags map_reduce program
  ACTORS node/jobs.capnp blobs/files.capnp teams/team.capnp bags/bag.capnp
  HEADERS bag.h blob.h blobs.h files.h map_file.h map_reduce.h map_reduce_job.h pairs.h
    program.h rank.h rank_data.h shared_dirs.h task_function.h task_process.h team.h volunteer.h
  PRIVATE_INCLUDES actors/node/node_workers.h
    rpc/link.h runtime/blocking_thread.h runtime/host_inbox.h
    runtime/os/child_process.h runtime/os/fd_watcher.h runtime/os/own_fd.h runtime/os/posix.h
    runtime/os/uv_host.h runtime/tls/security.h runtime/tls/tls_context.h runtime/usable_cores.h)
target_include_directories(troupe_compute SYSTEM PRIVATE ${XXHASH_INCLUDE_DIR})
add_subdirectory(mpi)
