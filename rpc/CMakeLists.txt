troupe_layer(rpc DEPENDS troupe::runtime CapnProto::capnp-rpc CapnProto::capnp
  HEADERS status.h
  MODULE_HEADERS flat_bytes.h message_bytes.h payload.h route.h wire_id.h words.h)
