troupe_module(balance ROOMS . load)
