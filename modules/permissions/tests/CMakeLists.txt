troupe_cluster_tests(permissions fetch_test_actors ops_test_helpers)
troupe_process_tests(permissions_process PROGRAMS troupe troupe-hello DEPENDS troupe::all)
troupe_schema(permissions_process_tests ${PROJECT_SOURCE_DIR}/samples/hello/hello.capnp)
