troupe_cluster_tests(watches ops_test_helpers)
troupe_schema(watches_tests guard.capnp)
