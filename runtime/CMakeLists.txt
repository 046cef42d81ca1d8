# Compiles uv_network.cc apart from the other files, because it includes the kernel's tcp.h. The C
# library's tcp.h, which other files include, conflicts with the kernel's.
set_source_files_properties(os/uv_network.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
# Compiles these files apart from the others, so that programs that keep nothing on disk need not
# link RocksDB.
set_source_files_properties(os/machine_disk.cc os/record_files.cc os/rocks_record_store.cc
  PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
troupe_layer(runtime ROOMS . os sim
  DEPENDS CapnProto::kj-async CapnProto::kj absl::status absl::statusor absl::strings absl::time
          absl::flat_hash_map absl::flat_hash_set absl::hash absl::synchronization absl::symbolize
          PkgConfig::UV PkgConfig::ROCKSDB Threads::Threads CapnProto::kj-tls CapnProto::kj-http OpenSSL::Crypto)
