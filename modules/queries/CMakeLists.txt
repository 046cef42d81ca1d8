troupe_module(queries ROOMS . client shard
  HEADERS queries.h repairs.h salvage.h
  MODULE_HEADERS client/from_node.h
  PRIVATE_INCLUDES actors/activation/framework_methods.h actors/calls/call.h
    actors/calls/interception.h actors/calls/part_method.h actors/repair.capnp.h
    actors/worker/local_shards.h actors/worker/top_entry.h actors/worker/worker.h
    actors/worker/worker_extension.h actors/worker/worker_self.h)
