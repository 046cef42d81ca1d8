find_path(TOMLPLUSPLUS_INCLUDE_DIR toml++/toml.h REQUIRED)  # Header-only.
troupe_module(permissions MODULES patterns)
target_include_directories(troupe_permissions SYSTEM PRIVATE ${TOMLPLUSPLUS_INCLUDE_DIR})
