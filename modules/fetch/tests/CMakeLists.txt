troupe_test_actors(fetch_test_actors SCHEMAS kiosk.capnp
  DEPENDS troupe::all)
troupe_cluster_tests(fetch fetch_test_actors)
troupe_test(fetch_slow_services_test SOURCES process/slow_services_test.cc DEPENDS troupe::fetch)
add_executable(fetch_fetcher process/fetcher.cc)
target_link_libraries(fetch_fetcher PRIVATE troupe::fetch troupe_flags)
target_precompile_headers(fetch_fetcher REUSE_FROM troupe_precompiled)
troupe_add_test(fetch_real_services_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/process/real_services_test.py $<TARGET_FILE:fetch_fetcher>)
