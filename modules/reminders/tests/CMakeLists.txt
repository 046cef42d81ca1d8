troupe_cluster_tests(reminders ops_test_helpers)
troupe_schema(reminders_tests digest.capnp league.capnp)
troupe_process_tests(reminders_process DEPENDS troupe_test_actors troupe::all)
