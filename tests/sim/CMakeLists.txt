# Tests of whole clusters in virtual time: x_test.cc becomes sim_x_test.
file(GLOB schemas CONFIGURE_DEPENDS *.capnp)
# These two actors are written without generated code.
list(FILTER schemas EXCLUDE REGEX "/(counter|door)\\.capnp")
troupe_test_actors(troupe_test_actors SCHEMAS ${schemas} DEPENDS troupe::actors)
troupe_program_schemas(troupe_test_actors counter.capnp door.capnp)

troupe_precompiled_headers(troupe_precompiled_sim_test
  ${PROJECT_SOURCE_DIR}/tools/cmake/precompiled.h <gmock/gmock.h> <troupe/actors/actor.h>
  <troupe/sim/cluster.h> <troupe/storm/run.h>)
target_link_libraries(troupe_precompiled_sim_test PRIVATE troupe::storm GTest::gmock)
target_compile_options(troupe_precompiled_sim_test PRIVATE ${TROUPE_TEST_OPTIONS})

troupe_cluster_tests(sim)
# The longest simulations start first, so that none runs alone at the end.
set_tests_properties(sim_return_test sim_seeds_test sim_handover_test PROPERTIES COST 200)
troupe_add_test(sim_day_full_test TIMEOUT 3600 LABELS long
  COMMAND ${PROJECT_SOURCE_DIR}/tools/cmake/run_tests_of.sh $<TARGET_FILE:sim_tests>
          ${CMAKE_CURRENT_SOURCE_DIR}/day_test.cc)
set_property(TEST sim_day_full_test APPEND PROPERTY ENVIRONMENT LOAD_SIZE=full)
