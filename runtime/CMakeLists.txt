# Compiles uv_network.cc apart from the other files, because it includes the kernel's tcp.h. The C
# library's tcp.h, which other files include, conflicts with the kernel's.
set_source_files_properties(os/uv_network.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
troupe_layer(runtime ROOMS . tls os
  DEPENDS CapnProto::kj-async CapnProto::kj absl::status absl::statusor absl::strings absl::time
          absl::flat_hash_map absl::flat_hash_set absl::hash absl::synchronization absl::symbolize
          PkgConfig::UV Threads::Threads OpenSSL::SSL OpenSSL::Crypto
  HEADERS error.h ids.h log.h task.h version.h
  MODULE_HEADERS backoff.h certificates.h clock.h cluster_clock.h cut_short.h fail.h file_lines.h
    flags.h hashed_id.h host.h json_text.h kj_time.h log_throttle.h machine_disk.h mutation.h network.h
    printable.h random.h read_file.h recycled_promise.h reread.h service_budget.h shell_word.h
    socket_address.h task_group.h tasks.h thread_owner.h type_name.h uv_machine.h invariant.h)
# A program keeps only the functions of troupe that it uses.
target_link_options(troupe_runtime INTERFACE -Wl,--gc-sections)
if(TROUPE_COMPAT)
  target_include_directories(troupe_runtime BEFORE INTERFACE $<BUILD_INTERFACE:${TROUPE_COMPAT}>)
endif()
if(TROUPE_MUTATIONS)
  target_compile_definitions(troupe_runtime PUBLIC TROUPE_MUTATIONS)
  # Each patched file includes "mutations/patched.h".
  target_include_directories(troupe_runtime PUBLIC $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/tests>)
endif()
