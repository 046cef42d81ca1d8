troupe_test_actors(transactions_test_actors SCHEMAS purse.capnp
  DEPENDS troupe::all)
troupe_cluster_tests(transactions transactions_test_actors)
troupe_process_tests(transactions_process PROGRAMS troupe-bank DEPENDS troupe::transactions)
troupe_schema(transactions_process_tests ${PROJECT_SOURCE_DIR}/samples/bank/bank.capnp)
