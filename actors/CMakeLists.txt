file(GLOB schemas CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.capnp)
# Compile main.cc as a separate object file. Programs that are no nodes then do not link it, nor the
# code for disks that it uses.
set_source_files_properties(program/main.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
# RapidJSON adds numbers to null pointers, which sanitizers report.
set_source_files_properties(json/json_reader.cc PROPERTIES
  COMPILE_OPTIONS -fno-sanitize=pointer-overflow)
troupe_layer(actors SCHEMAS ${schemas} DEPENDS troupe::membership CapnProto::kj-http
  ROOMS names schemas . calls state replication transactions load activation stateless topics json
        export status http node program)
target_include_directories(troupe_actors SYSTEM PRIVATE ${XXHASH_INCLUDE_DIR})

# The web page of the dashboard becomes a part of the library.
file(GLOB page CONFIGURE_DEPENDS http/dashboard/*.html http/dashboard/*.js http/dashboard/*.css
  http/dashboard/third_party/*.js http/dashboard/third_party/*.css)
list(JOIN page " " page_list)
set(page_source ${CMAKE_CURRENT_BINARY_DIR}/dashboard_files.cc)
add_custom_command(OUTPUT ${page_source}
  COMMAND ${CMAKE_COMMAND} -D OUT=${page_source} -D FILES=${page_list}
          -P ${PROJECT_SOURCE_DIR}/cmake/embed_files.cmake
  DEPENDS ${page} ${PROJECT_SOURCE_DIR}/cmake/embed_files.cmake VERBATIM)
target_sources(troupe_actors PRIVATE ${page_source})
set_source_files_properties(${page_source} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
troupe_generate_early(troupe_actors)

# For programs that call actors but are no nodes: leaves out the code of nodes, and the libraries
# that only nodes need, such as RocksDB.
add_library(troupe_client INTERFACE)
add_library(troupe::client ALIAS troupe_client)
target_link_libraries(troupe_client INTERFACE troupe_actors)
target_link_options(troupe_client INTERFACE -Wl,--gc-sections -Wl,--as-needed)
set_target_properties(troupe_client PROPERTIES EXPORT_NAME client)
install(TARGETS troupe_client EXPORT troupe COMPONENT troupe)
