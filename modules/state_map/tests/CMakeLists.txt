troupe_cluster_tests(state_map ops_test_helpers)
troupe_schema(state_map_tests depot.capnp)
troupe_script_test(state_map_leaderboard_test leaderboard_test.sh troupe troupe-leaderboard)
troupe_fuzz(pages troupe::state_map)
