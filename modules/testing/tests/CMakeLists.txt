# errors_test tests the errors that users get for their mistakes (docs/errors.md).
troupe_cluster_tests(testing troupe::testing patterns_test_actors transactions_test_actors)
file(GLOB schemas CONFIGURE_DEPENDS *.capnp)
troupe_schema(testing_tests ${schemas} ${PROJECT_SOURCE_DIR}/samples/bank/bank.capnp)
target_include_directories(testing_tests PRIVATE . ${PROJECT_SOURCE_DIR}/samples/bank)

troupe_test(fuzzer_test SOURCES fuzzer/crash.cc fuzzer/fuzzer_test.cc fuzzer/update_test.cc
  fuzzer/values_test.cc DEPENDS troupe::testing troupe::all TIMEOUT 600)
troupe_schema(fuzzer_test fuzzer/shop.capnp fuzzer/suspect.capnp fuzzer/twin.capnp)
# The stack of a crash has lines only with debug information.
set_source_files_properties(fuzzer/crash.cc PROPERTIES COMPILE_OPTIONS -g1 SKIP_PRECOMPILE_HEADERS ON)

# A Fuzzer searches the samples.
set(samples bank chat counter leaderboard savings)
list(TRANSFORM samples REPLACE ".+" "${PROJECT_SOURCE_DIR}/samples/tests/\\0_test.cc" OUTPUT_VARIABLE sources)
list(TRANSFORM samples REPLACE ".+" "${PROJECT_SOURCE_DIR}/samples/\\0/\\0.capnp" OUTPUT_VARIABLE schemas)
list(APPEND sources ${PROJECT_SOURCE_DIR}/samples/tests/alarm_test.cc)
troupe_joined_tests(searched SOURCES ${sources} DEPENDS troupe::testing troupe::all TIMEOUT 600
  LAUNCHER nice)
troupe_schema(searched_tests ${schemas})

# The tests of the tutorial's shop, and of the examples in docs/guide and docs/patterns.
set(sources examples/tests/guide_test.cc examples/tests/patterns_test.cc shop/shop_test.cc tests/trade_test.cc)
list(TRANSFORM sources PREPEND ${PROJECT_SOURCE_DIR}/samples/)
troupe_joined_tests(examples SOURCES ${sources} DEPENDS examples_schemas troupe::testing troupe::all
  TIMEOUT 600 LAUNCHER nice)
troupe_test(examples_events_test SOURCES ${PROJECT_SOURCE_DIR}/samples/tests/events_test.cc
  DEPENDS events_schema troupe::testing ops_test_helpers TIMEOUT 600)
