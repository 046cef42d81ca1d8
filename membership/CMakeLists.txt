troupe_layer(membership DEPENDS troupe::rpc
  ROOMS map gossip register . links voting evidence joining service
  COLD gossip register links voting evidence joining service
  CODECS cluster.capnp control.capnp gossip.capnp map_of_level_1.capnp register.capnp
  MODULE_HEADERS membership.h map/cluster_state.h map/format_level.h
    map/hosted_types.h map/index_memo.h map/placement.h
    map/restoration.h)
