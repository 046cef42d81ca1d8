# Installs the files for pkg-config, with which Makefiles and other build tools than CMake find
# troupe: troupe-actors for nodes, troupe-compute for parallel programs, and troupe-client for
# programs that only call actors.
function(troupe_pkg_config name description requires libraries)
  set(file ${PROJECT_BINARY_DIR}/pkgconfig/troupe-${name}.pc)
  file(RELATIVE_PATH include /${CMAKE_INSTALL_LIBDIR}/pkgconfig /${CMAKE_INSTALL_INCLUDEDIR})
  configure_file(${PROJECT_SOURCE_DIR}/cmake/troupe.pc.in ${file} @ONLY)
  install(FILES ${file} DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT troupe)
endfunction()
troupe_pkg_config(actors "Nodes of a troupe cluster, which run actors"
  "capnp-rpc kj-http kj-tls libuv rocksdb libcrypto absl_status absl_statusor absl_strings absl_time \
absl_flat_hash_map absl_flat_hash_set absl_hash absl_synchronization absl_symbolize"
  "-L\${libdir} -ltroupe_actors -ltroupe_membership -ltroupe_rpc -ltroupe_runtime -pthread")
troupe_pkg_config(compute "Parallel programs on troupe: teams, bags, MapReduce and blobs"
  "troupe-actors" "-L\${libdir} -ltroupe_compute")
# As troupe::client (actors/CMakeLists.txt).
troupe_pkg_config(client "Programs that only call the actors of a troupe cluster"
  "troupe-actors" "-Wl,--gc-sections -Wl,--as-needed")
