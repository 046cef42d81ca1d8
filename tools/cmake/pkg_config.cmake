# Installs the files for pkg-config, with which Makefiles and other build tools than CMake find
# troupe: troupe-actors for nodes, troupe-client for programs that only call actors, and
# troupe-MODULE for each module.
file(RELATIVE_PATH include /${CMAKE_INSTALL_LIBDIR}/pkgconfig /${CMAKE_INSTALL_INCLUDEDIR})
function(troupe_pkg_config name description requires libraries)
  if(name STREQUAL actors)  # The others require this one.
    set(options " -B\${libdir}/troupe/await_check -Werror=return-type")
  else()
    set(options "")
  endif()
  set(file ${PROJECT_BINARY_DIR}/pkgconfig/troupe-${name}.pc)
  configure_file(${PROJECT_SOURCE_DIR}/tools/cmake/troupe.pc.in ${file} @ONLY)
  install(FILES ${file} DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT troupe)
endfunction()
troupe_pkg_config(actors "Nodes of a troupe cluster, which run actors"
  "capnp-rpc libuv libssl libcrypto absl_status absl_statusor absl_strings absl_time \
absl_flat_hash_map absl_flat_hash_set absl_hash absl_synchronization absl_symbolize"
  "-L\${libdir} -ltroupe_actors -ltroupe_membership -ltroupe_rpc -ltroupe_runtime -pthread")
get_property(modules GLOBAL PROPERTY TROUPE_BUILT_MODULES)
list(REMOVE_ITEM modules testing)
foreach(module ${modules})
  get_property(requires TARGET troupe_${module} PROPERTY TROUPE_REQUIRES)
  get_property(options TARGET troupe_${module} PROPERTY INTERFACE_LINK_OPTIONS)
  list(JOIN requires " " requires)
  troupe_pkg_config(${module} "The module ${module} of troupe" "${requires}"
    "${options} -L\${libdir} -ltroupe_${module}")
endforeach()
# As troupe::client (actors/CMakeLists.txt).
troupe_pkg_config(client "Programs that only call the actors of a troupe cluster"
  "troupe-actors" "-Wl,--gc-sections -Wl,--as-needed")
if(TARGET troupe_mpi)
  file(RELATIVE_PATH include /${CMAKE_INSTALL_LIBDIR}/pkgconfig /lib/troupe/mpi/include)
  troupe_pkg_config(mpi "Checkpoints for MPI programs that troupe runs" ""
    "-L\${includedir}/../lib -Wl,-rpath,\${includedir}/../lib -ltroupe_mpi")
endif()
