troupe_layer(membership DEPENDS troupe::rpc ROOMS map gossip register . service
  HEADERS membership.h)
