troupe_module(watches ROOMS . protocol
  PRIVATE_INCLUDES actors/activation/activation_shard.h actors/activation/actor_parts.h
    actors/activation/deep_part.h actors/activation/framework_methods.h actors/calls/part_method.h
    actors/state/actor_books.h runtime/deferred.h)
