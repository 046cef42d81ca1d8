troupe_module(patterns ROOMS . objects children topics)
