troupe_module(workflows MODULES fetch metrics state_map ROOMS . run)
