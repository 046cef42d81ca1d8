troupe_module(transactions ROOMS . protocol)
