troupe_module(http MODULES json metrics patterns queries DEPENDS CapnProto::kj-http PACKAGES kj-http
  ROOMS . json feeds server
  HEADERS http.h
  MODULE_HEADERS json/json_calls.h server/http_call.h server/http_message.h server/http_pages.h
    server/http_routes.h server/node_pages.h
  PRIVATE_INCLUDES actors/calls/call.h actors/node/node_workers.h actors/schemas.capnp.h
    actors/schemas/encode_schema.h actors/worker/text_protocol.h actors/worker/worker_self.h
    patterns/group.capnp.h patterns/topic.capnp.h patterns/topics/named_key.h
    patterns/topics/topic_message.h patterns/topics/topic_place.h patterns/topics/topic_reader.h
    rpc/peer_buffers.h rpc/send_and_close.h runtime/machine_figures.h runtime/program_build.h
    runtime/tls/strangers.h runtime/tls/wrong_protocol.h)
