# The commands of `troupe`. This is a library, because tests use it, too.
file(GLOB sources CONFIGURE_DEPENDS *.cc run/*.cc)
list(FILTER sources EXCLUDE REGEX "/troupe\\.cc$")
add_library(troupe_commands STATIC ${sources})
target_link_libraries(troupe_commands PUBLIC troupe::compute troupe::workflows troupe::http troupe::ops
  PRIVATE troupe_flags)
target_include_directories(troupe_commands PUBLIC .)
target_precompile_headers(troupe_commands REUSE_FROM troupe_precompiled)
troupe_join_sources(troupe_commands)
# The commands mostly wait for nodes, and -O1 takes a quarter less time to compile than -O2.
target_compile_options(troupe_commands PRIVATE "$<$<CONFIG:Release>:-O1;${TROUPE_IMPLIED_OPTIONS}>")
troupe_program(troupe SOURCES troupe.cc DEPENDS troupe_commands)
troupe_static_program(troupe)
if(NOT TROUPE_INSTALL)
  return()
endif()
install(TARGETS troupe RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT troupe)
# The script that `troupe new` runs, and the project that it copies.
install(PROGRAMS new.sh DESTINATION ${CMAKE_INSTALL_DATADIR}/troupe COMPONENT troupe)
install(DIRECTORY new DESTINATION ${CMAKE_INSTALL_DATADIR}/troupe COMPONENT troupe)
