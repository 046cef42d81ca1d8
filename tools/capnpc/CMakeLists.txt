file(GLOB sources CONFIGURE_DEPENDS *.cc)
troupe_program(capnpc-troupe SOURCES ${sources} DEPENDS CapnProto::capnp CapnProto::kj-async)
troupe_schema_sources(capnpc-troupe ${PROJECT_SOURCE_DIR}/actors troupe/actors troupe.capnp)
troupe_join_sources(capnpc-troupe)
troupe_generate_early(capnpc-troupe)
# Without precompiled headers, a second core can compile this program while the first one compiles
# these headers.
set_target_properties(capnpc-troupe PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
add_executable(troupe::capnpc-troupe ALIAS capnpc-troupe)
if(TROUPE_CHECK)
  # The check needs the headers that this program generates, so this program is really built.
  set_target_properties(capnpc-troupe PROPERTIES
    CXX_COMPILER_LAUNCHER "${TROUPE_REAL_LAUNCHER}" CXX_LINKER_LAUNCHER "")
endif()
