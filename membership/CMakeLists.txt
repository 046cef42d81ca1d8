troupe_layer(membership DEPENDS troupe::rpc ROOMS map gossip register . service COLD gossip register service
  CODECS cluster.capnp control.capnp gossip.capnp register.capnp
  HEADERS membership.h)
