troupe_layer(rpc DEPENDS troupe::runtime CapnProto::capnp-rpc CapnProto::capnp
  HEADERS message_bytes.h status.h)
