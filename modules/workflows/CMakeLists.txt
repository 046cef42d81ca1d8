# workflows.capnp lies with the generator, which embeds it and must build without the modules.
troupe_module(workflows MODULES fetch metrics state_map ROOMS . run
  SCHEMA_ROOT ${PROJECT_SOURCE_DIR}/tools/capnpc/imports
  HEADERS started.h workflow.h
  MODULE_HEADERS generated.h hosted_type.h
  PRIVATE_INCLUDES actors/activation/actor_parts.h actors/activation/framework_methods.h
    actors/activation/newer_calls.h actors/calls/part_method.h
    actors/channels/letter.h actors/channels/notes.h actors/node/status_of_node.h runtime/deferred.h
    runtime/handoff.h runtime/program_build.h state_map/tree/page_tree.h)
