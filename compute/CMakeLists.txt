# Compile the code of Program::Run() apart from the other files. Clients and tests then do not link
# it, nor the code for disks that it uses.
set_source_files_properties(program/program_main.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
# This file includes all of xxHash, whose macros must not reach other files.
set_source_files_properties(blobs/blob_sums.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
troupe_layer(compute SCHEMAS blob.capnp DEPENDS troupe::actors
  ROOMS . bulk node blobs teams bags map_reduce program)
target_include_directories(troupe_compute SYSTEM PRIVATE ${XXHASH_INCLUDE_DIR})
# The schemas of the layer's own actors. They are not installed.
troupe_schema(troupe_compute node/jobs.capnp blobs/files.capnp teams/team.capnp bags/bag.capnp)
troupe_generate_early(troupe_compute)
