troupe_program(troupe-bench-node
  SOURCES node.cc inside_actors.cc savina_actors.cc SCHEMAS bench.capnp DEPENDS troupe::all)
troupe_schema(troupe-bench-node inside.capnp savina.capnp)
troupe_program(troupe-bench-league SOURCES league_node.cc DEPENDS troupe::all)
troupe_schema(troupe-bench-league league.capnp)
troupe_program(troupe-bench-orders SOURCES order_node.cc DEPENDS troupe::all)
troupe_schema(troupe-bench-orders order.capnp)
troupe_program(troupe-bench-features SOURCES compare/features_node.cc DEPENDS troupe::all)
troupe_schema(troupe-bench-features compare/features.capnp)
troupe_program(troupe-bench-load
  SOURCES load/load_main.cc load/workload.cc load/socket_load.cc load/messages.cc load/client_load.cc
          figures.cc
  DEPENDS troupe::all)
troupe_schema(troupe-bench-load compare/features.capnp)
target_include_directories(troupe-bench-load PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
troupe_program(troupe-bench-sink SOURCES peers/libuv_sink_server.cc DEPENDS troupe::actors PkgConfig::UV)
troupe_program(troupe-bench
  SOURCES main.cc report.cc figures.cc server_process.cc
          failover_bench.cc busy_failover.cc scale_out_bench.cc
          memory_bench.cc state_bench.cc
          bench_cluster.cc actor_pair.cc inside_bench.cc idle_node.cc
          growth_bench.cc growth_of_clusters.cc
          instructions_bench.cc counted_cluster.cc peers/libuv_sink.cc
          peers_bench.cc peers/clerk_cluster.cc peers/caf_peer.cc
  SCHEMAS bench.capnp
  DEPENDS troupe_lab troupe::all CapnProto::capnp-rpc PkgConfig::UV)
troupe_schema(troupe-bench league.capnp order.capnp inside.capnp savina.capnp)
target_compile_definitions(troupe-bench PRIVATE BENCH_SOURCE_DIR="${CMAKE_CURRENT_SOURCE_DIR}")
target_include_directories(troupe-bench PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
troupe_program(troupe-bench-counted-client
  SOURCES counted_client.cc bench_cluster.cc server_process.cc DEPENDS troupe_lab troupe::workflows)
troupe_schema(troupe-bench-counted-client order.capnp inside.capnp savina.capnp)
add_dependencies(troupe-bench
  troupe-bench-node troupe-bench-sink troupe-bench-league troupe-bench-orders
  troupe-bench-counted-client)

# Only `./dev bench instructions` builds this library, because it needs a header of valgrind.
add_library(troupe-bench-callgrind MODULE EXCLUDE_FROM_ALL callgrind_preload.cc)
target_link_libraries(troupe-bench-callgrind PRIVATE troupe_flags)
set_target_properties(troupe-bench-callgrind PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)

# The program of `./dev bench peers`. It needs the packages that `./dev bench --setup` installs, so
# only that command builds it. CMake does not look for these packages, because they may be installed
# after CMake has run.
set(bin ${PROJECT_BINARY_DIR}/bin)
add_executable(troupe-bench-caf EXCLUDE_FROM_ALL peers/caf_main.cc)
target_include_directories(troupe-bench-caf PRIVATE .)
target_compile_definitions(troupe-bench-caf PRIVATE NDEBUG)
target_link_libraries(troupe-bench-caf PRIVATE caf_core Threads::Threads)
set_target_properties(troupe-bench-caf PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${bin} CXX_STANDARD 17)
