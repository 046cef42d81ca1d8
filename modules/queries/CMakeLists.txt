troupe_module(queries ROOMS . client shard)
