troupe_module(transactions ROOMS . protocol
  PRIVATE_INCLUDES actors/activation/actor_parts.h actors/activation/framework_methods.h
    actors/calls/call.h actors/calls/part_method.h
    actors/shard/call_rights.h)
