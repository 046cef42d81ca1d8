file(GLOB headers CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.h)
troupe_layer(actors DEPENDS troupe::membership
  ROOMS names schemas . calls state replication channels activation stateless client shard worker node program
  COLD schemas program
  HEADERS ${headers} gateway.capnp.h troupe.capnp.h
          calls/any_capability.h calls/generated.h  # For generated code.
          program/settings.h)                       # For users' modules.

# For programs that call actors but are no nodes: leaves out the libraries that only nodes need.
add_library(troupe_client INTERFACE)
add_library(troupe::client ALIAS troupe_client)
target_link_libraries(troupe_client INTERFACE troupe_actors)
target_link_options(troupe_client INTERFACE -Wl,--as-needed)
set_target_properties(troupe_client PROPERTIES EXPORT_NAME client)
