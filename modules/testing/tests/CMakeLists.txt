# errors_test tests the errors that users get for their mistakes (docs/errors.md).
troupe_cluster_tests(testing troupe::testing patterns_test_actors transactions_test_actors)
file(GLOB schemas CONFIGURE_DEPENDS *.capnp)
troupe_schema(testing_tests ${schemas} ${PROJECT_SOURCE_DIR}/samples/bank/bank.capnp)
target_include_directories(testing_tests PRIVATE . ${PROJECT_SOURCE_DIR}/samples/bank)

# Tests of the code that docs/guide shows.
troupe_test(guide_test SOURCES guide/guide_test.cc DEPENDS troupe::testing troupe::all)
troupe_schema(guide_test guide/guide.capnp)
file(GLOB sources CONFIGURE_DEPENDS guide/*_page_test.cc)
troupe_joined_tests(guide SOURCES ${sources} DEPENDS troupe::testing troupe::all)
troupe_schema(guide_tests guide/feed.capnp guide/desk.capnp guide/device.capnp box_office.capnp)
target_include_directories(guide_tests PRIVATE .)

troupe_test(fuzzer_test SOURCES fuzzer/crash.cc fuzzer/fuzzer_test.cc fuzzer/update_test.cc
  fuzzer/values_test.cc DEPENDS troupe::testing troupe::all TIMEOUT 600)
troupe_schema(fuzzer_test fuzzer/shop.capnp fuzzer/suspect.capnp fuzzer/twin.capnp)
# The stack of a crash has lines only with debug information.
set_source_files_properties(fuzzer/crash.cc PROPERTIES COMPILE_OPTIONS -g1 SKIP_PRECOMPILE_HEADERS ON)

# A Fuzzer searches the samples.
set(samples bank chat counter leaderboard order savings)
list(TRANSFORM samples REPLACE ".+" "${PROJECT_SOURCE_DIR}/samples/tests/\\0_test.cc" OUTPUT_VARIABLE sources)
list(TRANSFORM samples REPLACE ".+" "${PROJECT_SOURCE_DIR}/samples/\\0/\\0.capnp" OUTPUT_VARIABLE schemas)
list(APPEND sources ${PROJECT_SOURCE_DIR}/samples/tests/alarm_test.cc)
troupe_joined_tests(searched SOURCES ${sources} DEPENDS troupe::testing troupe::all TIMEOUT 600
  LAUNCHER nice)
troupe_schema(searched_tests ${schemas})
