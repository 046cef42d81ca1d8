# These tests do not link troupe::all, so their nodes have only the modules that they add.
troupe_cluster_tests(ops_balance troupe::ops)
troupe_fuzz(load troupe::ops)
