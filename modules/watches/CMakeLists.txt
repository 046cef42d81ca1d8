troupe_module(watches ROOMS . protocol)
