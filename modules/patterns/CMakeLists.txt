troupe_module(patterns MODULES metrics reminders ROOMS . objects children topics
  PRIVATE_INCLUDES actors/activation/actor_parts.h actors/activation/actor_self.h
    actors/activation/actor_timers.h actors/activation/deep_part.h
    actors/activation/framework_methods.h actors/calls/long_turn.h
    actors/activation/method_metadata.h actors/activation/parent_side.h
    actors/activation/quarantine.h actors/activation/supervisor.h actors/activation/suspects.h
    actors/calls/turn_slice.h actors/calls/call.h actors/calls/caller_address.h
    actors/calls/interception.h actors/calls/late_calls.h actors/calls/part_method.h
    actors/calls/router.h actors/calls/wait_method.h actors/channels/congestion.h
    actors/channels/notes.h actors/node/status_of_node.h actors/state/restored_rows.h
    actors/stateless/object_mailbox.h actors/worker/worker.h actors/worker/worker_extension.h
    membership/map/stored_types.h rpc/small_message.h)
