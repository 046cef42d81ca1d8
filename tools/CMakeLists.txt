# The command `troupe`. It needs the modules ops and http. Its subcommands are libraries, because
# tests use them, too.
function(troupe_commands_library name folder)
  file(GLOB sources CONFIGURE_DEPENDS ${folder}/*.cc ${ARGN})
  list(FILTER sources EXCLUDE REGEX "/troupe\\.cc$|/sql/command/postgres/")
  add_library(${name} STATIC ${sources})
  target_link_libraries(${name} PRIVATE troupe_flags)
  target_include_directories(${name} PUBLIC ${folder})
  target_precompile_headers(${name} REUSE_FROM troupe_precompiled)
  troupe_join_sources(${name})
  # The commands mostly wait for nodes, and -O1 takes a quarter less time to compile than -O2.
  target_compile_options(${name} PRIVATE "$<$<CONFIG:Release>:-O1;${TROUPE_IMPLIED_OPTIONS}>")
endfunction()

troupe_commands_library(troupe_commands ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(troupe_commands PUBLIC troupe::http troupe::ops)
troupe_commands_library(troupe_dev_command ${CMAKE_CURRENT_SOURCE_DIR}/dev)
target_link_libraries(troupe_dev_command PUBLIC troupe_commands)
troupe_program(troupe SOURCES troupe.cc DEPENDS troupe_commands troupe_dev_command)

# Each module that is built adds the subcommands in its folder command/ (module_commands.h).
get_property(modules GLOBAL PROPERTY TROUPE_BUILT_MODULES)
foreach(module ${modules})
  set(folder ${PROJECT_SOURCE_DIR}/modules/${module}/command)
  if(EXISTS ${folder})
    troupe_commands_library(troupe_${module}_commands ${folder} ${folder}/*/*.cc)
    target_link_libraries(troupe_${module}_commands PUBLIC troupe_commands troupe::${module})
    target_link_libraries(troupe PRIVATE troupe_${module}_commands)
    string(TOUPPER ${module} macro)
    target_compile_definitions(troupe PRIVATE TROUPE_HAS_${macro})
  endif()
endforeach()

set(programs troupe)
if(TARGET troupe_sql_commands)
  target_link_libraries(troupe_sql_commands PUBLIC troupe_archive_commands)
  # A program of its own, because Debian's libpq cannot be linked statically.
  pkg_check_modules(PQ REQUIRED IMPORTED_TARGET libpq)
  file(GLOB sources CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/modules/sql/command/postgres/*.cc)
  troupe_program(troupe-postgres SOURCES ${sources} DEPENDS troupe_sql_commands PkgConfig::PQ)
  target_compile_options(troupe-postgres PRIVATE "$<$<CONFIG:Release>:-O1;${TROUPE_IMPLIED_OPTIONS}>")
  if(TARGET troupe_transactions_commands)
    target_link_libraries(troupe-postgres PRIVATE troupe_transactions_commands)
    target_compile_definitions(troupe-postgres PRIVATE TROUPE_HAS_TRANSACTIONS)
  endif()
  list(APPEND programs troupe-postgres)
endif()

# The command as one file, in build/static. Only containers and releases build it. It sends no request
# to a web service, so it does without libcurl.
get_target_property(libraries troupe LINK_LIBRARIES)
add_executable(troupe-static EXCLUDE_FROM_ALL $<TARGET_OBJECTS:troupe>)
target_link_libraries(troupe-static PRIVATE ${libraries})
set_target_properties(troupe-static PROPERTIES
  RULE_LAUNCH_LINK "\"${CMAKE_CURRENT_SOURCE_DIR}/cmake/link_static.sh\" --without curl"
  OUTPUT_NAME troupe RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/static)
if(NOT TROUPE_INSTALL)
  return()
endif()
install(TARGETS ${programs} RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT troupe)
# The script that `troupe new` runs, and the project that it copies.
install(PROGRAMS new.sh DESTINATION ${CMAKE_INSTALL_DATADIR}/troupe COMPONENT troupe)
install(DIRECTORY new DESTINATION ${CMAKE_INSTALL_DATADIR}/troupe COMPONENT troupe)
# What troupe_image() needs. The script finds the Dockerfile in the folder above its own.
install(PROGRAMS ../deploy/image_context.sh DESTINATION ${CMAKE_INSTALL_DATADIR}/troupe/image
  COMPONENT troupe)
install(FILES ../Dockerfile DESTINATION ${CMAKE_INSTALL_DATADIR}/troupe COMPONENT troupe)
