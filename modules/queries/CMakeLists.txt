troupe_module(queries ROOMS . index client shard
  HEADERS indexes.h queries.h repairs.h salvage.h
  MODULE_HEADERS client/from_node.h state_fields.h
  PRIVATE_INCLUDES actors/activation/actor_parts.h actors/activation/framework_methods.h
    actors/calls/call.h actors/calls/interception.h actors/calls/part_method.h actors/repair.capnp.h
    actors/worker/local_shards.h actors/worker/worker_extension.h actors/worker/worker_self.h
    actors/worker/worker_status.h)
