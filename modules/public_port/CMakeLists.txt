troupe_module(public_port MODULES fetch http permissions presence state_map
  ROOMS . limits users bans worker socket server
  PRIVATE_INCLUDES actors/calls/caller_address.h actors/calls/proxied_call.h actors/calls/router.h
    actors/names/hash_input.h actors/node/node_workers.h actors/node/public_files.h
    actors/node/readiness_source.h actors/node/status_of_node.h
    actors/program/ready_line.h actors/worker/arrivals.h
    actors/worker/top_entry.h actors/worker/worker_extension.h actors/worker/worker_self.h
    http/feeds/reader_place.h http/feeds/topic_feeds.h http/server/http_connection.h
    http/server/http_origins.h http/server/http_topics.h http/server/openapi.h
    patterns/topic.capnp.h patterns/topics/named_key.h patterns/topics/topic_message.h
    patterns/topics/topic_reader.h permissions/key_pattern.h permissions/rules.h
    permissions/watched_file.h presence/protocol/seat_error.h presence/protocol/visitor.h
    runtime/tls/certificate_notices.h runtime/tls/strangers.h runtime/tls/tls_stream.h
    runtime/tls/x509.h)
target_include_directories(troupe_public_port SYSTEM PRIVATE ${TOMLPLUSPLUS_INCLUDE_DIR})
