troupe_module(workflows MODULES fetch metrics state_map ROOMS . run
  HEADERS workflow.h
  PRIVATE_INCLUDES actors/activation/actor_parts.h actors/activation/framework_methods.h
    actors/channels/held_letter.h actors/channels/notes.h actors/node/status_of_node.h
    state_map/tree/page_tree.h)
