troupe_cluster_tests(workflows fetch_test_actors ops_test_helpers troupe::testing)
troupe_schema(workflows_tests agency.capnp billing.capnp)
troupe_script_test(workflows_order_test order_test.sh troupe troupe-order)
