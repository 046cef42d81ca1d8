troupe_cluster_tests(workflows fetch_test_actors ops_test_helpers troupe::http troupe::testing)
troupe_schema(workflows_tests agency.capnp billing.capnp)
troupe_test_node(troupe-trips SOURCES trips.cc DEPENDS troupe::all)
troupe_schema(troupe-trips trips.capnp)
troupe_script_test(workflows_listing_test listing_test.sh troupe troupe-trips)
get_property(roots GLOBAL PROPERTY TROUPE_IMPORT_ROOTS)
troupe_add_test(workflows_refused_test TIMEOUT 60
  COMMAND env TROUPE_REFUSED=${CMAKE_CURRENT_SOURCE_DIR}/refused
          ${PROJECT_SOURCE_DIR}/tests/capnpc/check.sh refused
          ${CAPNP_TOOL} $<TARGET_FILE:capnpc-troupe> ${roots} ${CAPNP_INCLUDE_DIRECTORY})
add_subdirectory(updates)
