# The Debian packages, which `./dev packages` writes with CPack. They have what `cmake --install`
# installs, and the files in deploy/packages/debian.
#
#   troupe-tools    The command troupe, its manual page, its completion, and troupe-postgres
#   libtroupe-dev   All other files that `cmake --install` installs
#   troupe-node     The systemd units that run users' nodes, their backups and their archivers

# ---- Files

set(from ${PROJECT_SOURCE_DIR}/deploy/packages/debian)
set(made ${PROJECT_BINARY_DIR}/packages)
add_custom_command(OUTPUT ${made}/troupe.1 ${made}/troupe.bash ${made}/_troupe
  COMMAND ${from}/describe.sh $<TARGET_FILE:troupe> ${made}
  DEPENDS troupe ${from}/describe.sh VERBATIM)
add_custom_target(troupe_package_files ALL
  DEPENDS ${made}/troupe.1 ${made}/troupe.bash ${made}/_troupe capnpc-troupe troupe troupe-postgres
          troupe_testing troupe_all troupe_storm troupe_mpi)

# `cmake --install` without a component leaves these files out.
install(TARGETS troupe troupe-postgres DESTINATION bin COMPONENT tools EXCLUDE_FROM_ALL)
install(FILES ${made}/troupe.1 DESTINATION share/man/man1 COMPONENT tools EXCLUDE_FROM_ALL)
install(FILES ${made}/troupe.bash DESTINATION share/bash-completion/completions RENAME troupe
  COMPONENT tools EXCLUDE_FROM_ALL)
install(FILES ${made}/_troupe DESTINATION share/zsh/vendor-completions
  COMPONENT tools EXCLUDE_FROM_ALL)
install(FILES ${from}/troupe@.service ${from}/troupe-backup@.service ${from}/troupe-backup@.timer
  ${from}/troupe-archive@.service ${from}/troupe-postgres@.service
  DESTINATION lib/systemd/system COMPONENT node EXCLUDE_FROM_ALL)
install(FILES ${from}/sysusers.conf DESTINATION lib/sysusers.d RENAME troupe.conf
  COMPONENT node EXCLUDE_FROM_ALL)
install(FILES ${from}/shop.toml ${from}/shop-backup.env ${from}/shop-archive.env
  ${from}/shop-postgres.env DESTINATION share/doc/troupe-node/examples COMPONENT node EXCLUDE_FROM_ALL)

# ---- CPack

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME troupe)
set(CPACK_PACKAGE_VERSION ${TROUPE_PACKAGE_VERSION})
set(CPACK_PACKAGE_CONTACT "troupe maintainers <maintainers@troupe.example>" CACHE STRING
  "The maintainer that the Debian packages name")
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_COMPONENTS_ALL tools troupe node)
set(CPACK_COMPONENTS_GROUPING IGNORE)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_PRE_BUILD_SCRIPTS ${from}/finish.cmake)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_DEBIAN_ENABLE_COMPONENT_DEPENDS ON)
# The version names the release of Debian, because the packages differ: each needs the libraries of
# its own release. After an upgrade of Debian, the package for the new release counts as newer.
if(EXISTS /etc/os-release)
  file(STRINGS /etc/os-release release REGEX "^VERSION_ID=")
  string(REGEX REPLACE "[^0-9]" "" release "${release}")
endif()
set(CPACK_DEBIAN_PACKAGE_RELEASE 1~deb${release})

set(about "troupe is a C++20 framework for distributed actors: objects with a name, state
and methods. The cluster decides which node runs an actor, and keeps the
actor's state on three nodes.
")
set(CPACK_DEBIAN_TOOLS_PACKAGE_NAME troupe-tools)
set(CPACK_DEBIAN_TOOLS_PACKAGE_SECTION admin)
set(CPACK_DEBIAN_TOOLS_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_TOOLS_PACKAGE_SUGGESTS rclone)  # For an archive in a bucket.
set(CPACK_COMPONENT_TOOLS_DESCRIPTION "command that shows, calls and repairs clusters of actors
${about}
This package has the commands troupe and troupe-postgres.")

set(CPACK_DEBIAN_TROUPE_PACKAGE_NAME libtroupe-dev)
set(CPACK_DEBIAN_TROUPE_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_TROUPE_PACKAGE_SHLIBDEPS ON)
set(CPACK_COMPONENT_TROUPE_DEPENDS tools)
# All packages that the project of `troupe new` needs.
set(CPACK_DEBIAN_TROUPE_PACKAGE_DEPENDS "g++ (>= 4:12), cmake (>= 3.24), make, pkgconf, capnproto, \
libcapnp-dev, libuv1-dev, librocksdb-dev, zlib1g-dev, libcurl4-openssl-dev, \
libabsl-dev, libssl-dev, libgmock-dev, tzdata")
set(CPACK_COMPONENT_TROUPE_DESCRIPTION "framework for distributed actors (development files)
${about}
This package has the libraries, the headers, the code generator for schemas,
troupe-mpicc, and the project that the command troupe new creates.")

set(CPACK_DEBIAN_NODE_PACKAGE_NAME troupe-node)
set(CPACK_DEBIAN_NODE_PACKAGE_SECTION admin)
# A user's node needs RocksDB and the shared libraries that the command troupe needs, too.
set(CPACK_COMPONENT_NODE_DEPENDS tools)
file(REAL_PATH "${pkgcfg_lib_ROCKSDB_rocksdb}" rocksdb)
execute_process(COMMAND dpkg-query --search ${rocksdb} OUTPUT_VARIABLE rocksdb ERROR_QUIET)
string(REGEX REPLACE ":.*" "" rocksdb "${rocksdb}")
set(CPACK_DEBIAN_NODE_PACKAGE_DEPENDS "systemd, ${rocksdb}, zlib1g, \
tzdata, ca-certificates")
set(CPACK_DEBIAN_NODE_PACKAGE_CONTROL_EXTRA ${from}/postinst)
set(CPACK_COMPONENT_NODE_DESCRIPTION "framework for distributed actors (nodes as services)
${about}
This package runs your own program as a node, with the systemd unit
troupe@.service, and brings the shared libraries that the program needs.")
include(CPack)
