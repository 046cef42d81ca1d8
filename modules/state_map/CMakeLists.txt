troupe_module(state_map ROOMS . tree)
