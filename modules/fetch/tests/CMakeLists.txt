troupe_test_actors(fetch_test_actors SCHEMAS kiosk.capnp
  DEPENDS troupe::all)
troupe_cluster_tests(fetch fetch_test_actors)
