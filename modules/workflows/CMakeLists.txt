troupe_module(workflows MODULES fetch state_map ROOMS . run)
