troupe_cluster_tests(balance troupe::balance)
troupe_fuzz(load troupe::balance)
