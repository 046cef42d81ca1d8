troupe_layer(rpc DEPENDS troupe::runtime CapnProto::capnp-rpc CapnProto::capnp
  MODULE_HEADERS flat_bytes.h message_bytes.h payload.h route.h status.h wire_id.h words.h)
