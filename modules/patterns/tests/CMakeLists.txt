troupe_test_actors(patterns_test_actors SCHEMAS news.capnp nursery.capnp
  DEPENDS troupe::all)
troupe_cluster_tests(patterns patterns_test_actors transactions_test_actors ops_test_helpers)
troupe_script_test(patterns_chat_test chat_test.sh troupe troupe-chat-node troupe-chat)
