file(GLOB sources CONFIGURE_DEPENDS *.cc)
troupe_program(capnpc-troupe SOURCES ${sources} DEPENDS CapnProto::capnp CapnProto::kj-async)
troupe_schema_sources(capnpc-troupe ${PROJECT_SOURCE_DIR}/actors troupe/actors troupe.capnp)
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
