file(GLOB schemas CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.capnp)
troupe_layer(membership SCHEMAS ${schemas} DEPENDS troupe::rpc OpenSSL::Crypto
  ROOMS map gossip register . service)
troupe_generate_early(troupe_membership)
