troupe_module(patterns ROOMS . children topics)
