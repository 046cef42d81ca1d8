# `cmake --install` installs:
#   lib/                libtroupe_<layer>.a
#   include/troupe/     The schemas, the public headers and those for modules (troupe_layer()).
#                       Programs include "troupe/<layer>/x.h", as troupe itself does.
#   include/troupe/detail/  The private headers that those include.
#   bin/                capnpc-troupe, the code generator, and troupe, the command for operators
#   lib/cmake/troupe/   For find_package(troupe): targets troupe::<layer>, function troupe_schema()
include(CMakePackageConfigHelpers)
include(GNUInstallDirs)

function(troupe_install_layer name root declared)
  set_property(GLOBAL APPEND PROPERTY TROUPE_INSTALLED_ROOTS
    ${root} ${PROJECT_BINARY_DIR}/schema/troupe_${name})
  if(NOT declared)
    file(GLOB declared CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.h)
  endif()
  list(TRANSFORM declared PREPEND troupe/${name}/)
  set_property(GLOBAL APPEND PROPERTY TROUPE_DECLARED_HEADERS ${declared})
  install(TARGETS troupe_${name} EXPORT troupe
    ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT troupe)
  install(FILES ${ARGN} DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/troupe/${name} COMPONENT troupe)
endfunction()

function(troupe_install_package)
  get_property(roots GLOBAL PROPERTY TROUPE_INSTALLED_ROOTS)
  get_property(declared GLOBAL PROPERTY TROUPE_DECLARED_HEADERS)
  install(CODE "set(declared \"${declared}\")" COMPONENT troupe)
  install(CODE "set(roots \"${roots}\")\nset(to \"${CMAKE_INSTALL_INCLUDEDIR}\")" COMPONENT troupe)
  install(SCRIPT ${PROJECT_SOURCE_DIR}/tools/cmake/install_headers.cmake COMPONENT troupe)
  set(to ${CMAKE_INSTALL_LIBDIR}/cmake/troupe)
  install(TARGETS capnpc-troupe EXPORT troupe
    RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT troupe)
  install(TARGETS troupe_client EXPORT troupe COMPONENT troupe)
  install(EXPORT troupe NAMESPACE troupe:: FILE troupe-targets.cmake DESTINATION ${to}
    COMPONENT troupe)
  configure_package_config_file(
    ${PROJECT_SOURCE_DIR}/tools/cmake/troupe-config.cmake.in ${PROJECT_BINARY_DIR}/troupe-config.cmake
    INSTALL_DESTINATION ${to} PATH_VARS CMAKE_INSTALL_INCLUDEDIR CMAKE_INSTALL_BINDIR CMAKE_INSTALL_DATADIR)
  write_basic_package_version_file(
    ${PROJECT_BINARY_DIR}/troupe-config-version.cmake COMPATIBILITY SameMajorVersion)
  install(
    FILES ${PROJECT_BINARY_DIR}/troupe-config.cmake
          ${PROJECT_BINARY_DIR}/troupe-config-version.cmake
          ${PROJECT_SOURCE_DIR}/tools/cmake/troupe_schema.cmake
          ${PROJECT_SOURCE_DIR}/tools/cmake/troupe_precompile.cmake
          ${PROJECT_SOURCE_DIR}/tools/cmake/troupe_containers.cmake
    DESTINATION ${to} COMPONENT troupe)
  install(PROGRAMS ${PROJECT_SOURCE_DIR}/tools/cmake/link_static.sh DESTINATION ${to} COMPONENT troupe)
  install(DIRECTORY ${PROJECT_SOURCE_DIR}/tools/cmake/compat DESTINATION ${to} COMPONENT troupe)
  include(${PROJECT_SOURCE_DIR}/tools/cmake/pkg_config.cmake)
endfunction()
