file(GLOB schemas CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.capnp)
troupe_layer(rpc SCHEMAS ${schemas} DEPENDS troupe::runtime CapnProto::capnp-rpc CapnProto::capnp)
troupe_generate_early(troupe_rpc)
