file(GLOB sources CONFIGURE_DEPENDS *.cc)
troupe_program(capnpc-troupe SOURCES ${sources} DEPENDS CapnProto::capnp CapnProto::kj-async)
troupe_schema_sources(capnpc-troupe ${PROJECT_SOURCE_DIR}/actors troupe/actors troupe.capnp)
set(root ${CMAKE_CURRENT_BINARY_DIR}/root)
file(MAKE_DIRECTORY ${root}/troupe)
file(CREATE_LINK ${PROJECT_SOURCE_DIR}/actors ${root}/troupe/actors SYMBOLIC)
target_include_directories(capnpc-troupe PRIVATE ${root})
# The program adds the declarations of workflows.capnp to schemas with workflows (workflow_schema.h).
# That file lies in imports/, under the path by which the module `workflows` installs it.
set(imports ${CMAKE_CURRENT_SOURCE_DIR}/imports)
add_custom_command(
  OUTPUT ${root}/workflows_request.inc
  COMMAND ${CAPNP_TOOL} compile -o- --src-prefix=${imports} -I${root} -I${CAPNP_INCLUDE_DIRECTORY}
          ${imports}/troupe/workflows/workflows.capnp > ${root}/workflows_request
  COMMAND ${CMAKE_COMMAND} -DIN=${root}/workflows_request -DOUT=${root}/workflows_request.inc
          -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
  DEPENDS ${imports}/troupe/workflows/workflows.capnp ${PROJECT_SOURCE_DIR}/actors/troupe.capnp
          embed.cmake
  COMMENT "Generating workflows_request.inc")
target_sources(capnpc-troupe PRIVATE ${root}/workflows_request.inc)
set_target_properties(capnpc-troupe PROPERTIES UNITY_BUILD_BATCH_SIZE 0)
target_compile_options(capnpc-troupe PRIVATE $<$<CONFIG:Release>:-O0>)  # Everything waits for it.
troupe_generate_early(capnpc-troupe)
# Without precompiled headers, a second core can compile this program while the first one compiles
# these headers.
set_target_properties(capnpc-troupe PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
set(TROUPE_GENERATOR "" CACHE FILEPATH "For cross-compiling: a capnpc-troupe that runs on this machine")
if(TROUPE_GENERATOR)
  add_executable(troupe::capnpc-troupe IMPORTED GLOBAL)
  set_target_properties(troupe::capnpc-troupe PROPERTIES IMPORTED_LOCATION ${TROUPE_GENERATOR})
elseif(CMAKE_CROSSCOMPILING)
  message(FATAL_ERROR "Set TROUPE_GENERATOR to a capnpc-troupe of this version that runs on this machine")
else()
  add_executable(troupe::capnpc-troupe ALIAS capnpc-troupe)
endif()
if(TROUPE_CHECK)
  # The check needs the headers that this program generates, so this program is really built.
  set_target_properties(capnpc-troupe PROPERTIES
    CXX_COMPILER_LAUNCHER "${TROUPE_REAL_LAUNCHER}" CXX_LINKER_LAUNCHER "")
endif()
