find_path(TOMLPLUSPLUS_INCLUDE_DIR toml++/toml.h REQUIRED)  # Header-only.
troupe_module(ops MODULES fetch ROOMS . backup config load spans status trace waits node)
target_include_directories(troupe_ops SYSTEM PRIVATE ${TOMLPLUSPLUS_INCLUDE_DIR})
