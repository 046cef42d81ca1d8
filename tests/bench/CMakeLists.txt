troupe_program(troupe-bench-node
  SOURCES node.cc inside_actors.cc savina_actors.cc SCHEMAS bench.capnp DEPENDS troupe::all)
troupe_schema(troupe-bench-node inside.capnp savina.capnp)
troupe_program(troupe-bench-league SOURCES league_node.cc DEPENDS troupe::all)
troupe_schema(troupe-bench-league league.capnp)
troupe_program(troupe-bench-orders SOURCES order_node.cc DEPENDS troupe::all)
troupe_schema(troupe-bench-orders order.capnp)
troupe_program(troupe-bench-load
  SOURCES restate/load_main.cc restate/workload.cc restate/socket_load.cc restate/client_load.cc
  DEPENDS troupe::client troupe::workflows)
troupe_schema(troupe-bench-load order.capnp)
troupe_schema(troupe-bench-load ${PROJECT_SOURCE_DIR}/samples/counter/counter.capnp)
troupe_program(troupe-bench-peer
  SOURCES peers/main.cc peers/capnp_echo_server.cc peers/libuv_echo_server.cc
  SCHEMAS bench.capnp DEPENDS troupe::actors CapnProto::capnp-rpc PkgConfig::UV)
troupe_program(troupe-bench
  SOURCES main.cc report.cc figures.cc server_process.cc
          rpc_bench.cc replicated_bench.cc failover_bench.cc busy_failover.cc scale_out_bench.cc
          memory_bench.cc state_bench.cc library_bench.cc
          peers/troupe_echo.cc peers/capnp_echo.cc peers/libuv_echo.cc
          bench_cluster.cc actor_pair.cc inside_bench.cc idle_node.cc
          growth_bench.cc growth_of_clusters.cc
          instructions_bench.cc counted_cluster.cc peers/libuv_sink.cc
          peers_bench.cc peers/clerk_cluster.cc peers/caf_peer.cc peers/redis_peer.cc
  SCHEMAS bench.capnp
  DEPENDS troupe_lab troupe::all CapnProto::capnp-rpc PkgConfig::UV)
troupe_schema(troupe-bench league.capnp order.capnp inside.capnp savina.capnp)
target_compile_definitions(troupe-bench PRIVATE BENCH_SOURCE_DIR="${CMAKE_CURRENT_SOURCE_DIR}")
target_include_directories(troupe-bench PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
troupe_program(troupe-bench-counted-client
  SOURCES counted_client.cc bench_cluster.cc server_process.cc DEPENDS troupe_lab troupe::workflows)
troupe_schema(troupe-bench-counted-client order.capnp inside.capnp savina.capnp)
add_dependencies(troupe-bench
  troupe-bench-node troupe-bench-peer troupe-bench-league troupe-bench-orders
  troupe-bench-counted-client troupe-wordcount)

# Only `./dev bench instructions` builds this library, because it needs a header of valgrind.
add_library(troupe-bench-callgrind MODULE EXCLUDE_FROM_ALL callgrind_preload.cc)
target_link_libraries(troupe-bench-callgrind PRIVATE troupe_flags)
set_target_properties(troupe-bench-callgrind PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)

# The programs of `./dev bench peers`. They need the packages that `./dev bench --setup` installs,
# so only the target troupe-bench-peers builds them. CMake does not look for these packages, because
# they may be installed after CMake has run.
set(bin ${PROJECT_BINARY_DIR}/bin)
# Debian's package redis-server would start a service. The package redis-tools has the same program
# under another name, and the program is a server if its name is redis-server.
add_custom_target(troupe-bench-peers VERBATIM
  COMMAND ${CMAKE_COMMAND} -E create_symlink /usr/bin/redis-check-rdb ${bin}/redis-server)
add_executable(troupe-bench-caf EXCLUDE_FROM_ALL peers/caf_main.cc)
target_include_directories(troupe-bench-caf PRIVATE .)
target_compile_definitions(troupe-bench-caf PRIVATE NDEBUG)
target_link_libraries(troupe-bench-caf PRIVATE caf_core Threads::Threads)
set_target_properties(troupe-bench-caf PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${bin} CXX_STANDARD 17)
add_dependencies(troupe-bench-peers troupe-bench-caf troupe)
