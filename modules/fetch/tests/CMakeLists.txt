troupe_test_actors(fetch_test_actors SCHEMAS kiosk.capnp
  DEPENDS troupe::all)
troupe_cluster_tests(fetch fetch_test_actors)
troupe_test(fetch_slow_services_test SOURCES process/slow_services_test.cc DEPENDS troupe::fetch)
troupe_fuzz(web_answer troupe::fetch)
