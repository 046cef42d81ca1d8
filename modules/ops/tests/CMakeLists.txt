add_library(ops_test_helpers INTERFACE)
target_include_directories(ops_test_helpers INTERFACE .)
target_link_libraries(ops_test_helpers INTERFACE troupe::all)
troupe_cluster_tests(ops patterns_test_actors)
