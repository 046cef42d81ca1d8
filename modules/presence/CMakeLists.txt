troupe_module(presence MODULES watches CODECS presence.capnp ROOMS . protocol
  PRIVATE_INCLUDES actors/activation/actor_parts.h actors/activation/framework_methods.h
    actors/activation/storage_quota.h actors/calls/part_method.h actors/calls/router.h
    actors/names/hash_input.h actors/state/restored_rows.h actors/worker/worker_extension.h
    actors/worker/worker_self.h watches/protocol/shard_watches.h)
