troupe_module(metrics)
