troupe_program(troupe-bench-node SOURCES node.cc SCHEMAS bench.capnp DEPENDS troupe::actors)
troupe_program(troupe-bench-league SOURCES league_node.cc DEPENDS troupe::actors)
troupe_schema(troupe-bench-league league.capnp)
troupe_program(troupe-bench-peer
  SOURCES peers/main.cc peers/capnp_echo_server.cc peers/libuv_echo_server.cc
  SCHEMAS bench.capnp DEPENDS troupe::actors CapnProto::capnp-rpc PkgConfig::UV)
troupe_program(troupe-bench
  SOURCES main.cc report.cc figures.cc server_process.cc
          rpc_bench.cc replicated_bench.cc failover_bench.cc busy_failover.cc scale_out_bench.cc
          memory_bench.cc
          peers/troupe_echo.cc peers/capnp_echo.cc peers/libuv_echo.cc
  SCHEMAS bench.capnp
  DEPENDS troupe_lab CapnProto::capnp-rpc PkgConfig::UV)
troupe_schema(troupe-bench league.capnp)
target_include_directories(troupe-bench PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
add_dependencies(troupe-bench troupe-bench-node troupe-bench-peer troupe-bench-league troupe-wordcount)
