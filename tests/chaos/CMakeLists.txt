# The programs of `./dev chaos`, which runs real processes under real faults.
troupe_program(troupe-chaos-node SOURCES node.cc disk_delay.cc source_address.cc
  SCHEMAS chaos.capnp DEPENDS troupe::storm $<TARGET_NAME_IF_EXISTS:troupe_all> ${CMAKE_DL_LIBS})
target_include_directories(troupe-chaos-node PRIVATE ${PROJECT_SOURCE_DIR}/tests/lab)
troupe_program(troupe-chaos
  SOURCES main.cc chaos_run.cc chaos_cluster.cc faults.cc ground.cc
          silent_connections.cc loopback_proxy.cc disk_delay_control.cc
  SCHEMAS chaos.capnp DEPENDS troupe::storm troupe_lab)
target_include_directories(troupe-chaos PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
add_dependencies(troupe-chaos troupe-chaos-node)
# The tests of the core need neither program.
set_target_properties(troupe-chaos troupe-chaos-node PROPERTIES EXCLUDE_FROM_ALL ON)
