find_path(TOMLPLUSPLUS_INCLUDE_DIR toml++/toml.h REQUIRED)  # Header-only.
troupe_module(permissions MODULES patterns
  HEADERS authorization.h
  PRIVATE_INCLUDES actors/node/status_of_node.h patterns/group.capnp.h patterns/topic.capnp.h
    patterns/topics/named_key.h)
target_include_directories(troupe_permissions SYSTEM PRIVATE ${TOMLPLUSPLUS_INCLUDE_DIR})
