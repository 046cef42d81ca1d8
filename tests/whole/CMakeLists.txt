# Tests of the core together with several modules. Only a build with all modules has them.
set(TROUPE_TEST_LABEL whole)

# An object library, so that its definitions replace the weak ones of tests/storm.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS storm/*.cc)
add_library(storm_of_modules OBJECT ${sources})
troupe_program_schemas(storm_of_modules storm/diary.capnp)
troupe_schema(storm_of_modules storm/archive.capnp)
troupe_schema(storm_of_modules storm/shop.capnp)
troupe_schema(storm_of_modules storm/traders/trader.capnp)
target_link_libraries(storm_of_modules PUBLIC troupe::storm troupe::all PRIVATE ops_test_helpers troupe_flags)
target_include_directories(storm_of_modules PRIVATE storm)
target_precompile_headers(storm_of_modules REUSE_FROM troupe_precompiled)
troupe_join_sources(storm_of_modules)
foreach(program troupe-sim troupe-chaos troupe-chaos-node)
  target_link_libraries(${program} PRIVATE storm_of_modules)
endforeach()

troupe_test_actors(whole_test_actors SCHEMAS buggy.capnp dormouse.capnp hoard.capnp till.capnp
  DEPENDS troupe::all)
troupe_cluster_tests(whole whole_test_actors fetch_test_actors ops_test_helpers storm_of_modules)
set_tests_properties(whole_trial_test PROPERTIES COST 200)
set_tests_properties(whole_mutation_test PROPERTIES LABELS long TIMEOUT 14400)
troupe_test(whole_bank_test SOURCES bank/bank_test.cc DEPENDS troupe::storm ops_test_helpers)
troupe_schema(whole_bank_test ${PROJECT_SOURCE_DIR}/samples/bank/bank.capnp)
target_include_directories(whole_bank_test
  PRIVATE ${PROJECT_SOURCE_DIR}/samples/bank ${PROJECT_SOURCE_DIR}/tests/sim)
troupe_test(whole_endings_test SOURCES endings/slips_test.cc endings/table_test.cc
  DEPENDS troupe::sim ops_test_helpers)
troupe_schema(whole_endings_test endings/endings.capnp)
troupe_test(whole_versions_test SOURCES endings/versions_test.cc DEPENDS troupe::sim troupe::all)
troupe_schema(whole_versions_test endings/versions.capnp)
foreach(schema older newer)
  troupe_test_node(troupe-test-wallets-${schema} SOURCES versions/wallets.cc DEPENDS troupe::all)
  troupe_schema(troupe-test-wallets-${schema} versions/${schema}/wallets.capnp)
endforeach()
target_compile_definitions(troupe-test-wallets-newer PRIVATE NEWER)
troupe_script_test(whole_versions_json_test versions/json_test.sh
  troupe-test-wallets-older troupe-test-wallets-newer)
file(GLOB sources CONFIGURE_DEPENDS hostile/*_test.cc)
troupe_test(whole_hostile_test SOURCES ${sources}
  DEPENDS troupe::storm troupe::compute troupe_test_actors transactions_test_actors
  PRECOMPILED troupe_precompiled_sim_test TIMEOUT 1200)
troupe_schema(whole_hostile_test hostile/porter.capnp)
target_include_directories(whole_hostile_test PRIVATE ${PROJECT_SOURCE_DIR}/modules/compute/tests)
# Two processes must run the same seeds alike. `.ci/long` compares two different builds.
troupe_add_test(whole_hashes_test TIMEOUT 300 COMMAND ${PROJECT_SOURCE_DIR}/dev sim --compare
  $<TARGET_FILE:troupe-sim> $<TARGET_FILE:troupe-sim> --nodes 3 --minutes 0.03 --seeds 1..5)
add_custom_target(whole_hashes_test ALL DEPENDS troupe-sim)

troupe_test_node(troupe-test-buggy SOURCES buggy_node.cc DEPENDS whole_test_actors)
if(NOT TROUPE_SANITIZE)  # A sanitizer ends a crashing process in its own way.
  troupe_script_test(whole_bugs_test bugs_test.sh troupe troupe-test-buggy TIMEOUT 600)
endif()

# Real nodes get more load than they can serve.
troupe_process_tests(whole_process PROGRAMS troupe-chaos-node)
troupe_schema_sources(whole_process_tests ${PROJECT_SOURCE_DIR}/tests/chaos . chaos.capnp)
troupe_add_test(whole_load_full_test COMMAND whole_process_tests TIMEOUT 900 LABELS long)
set_tests_properties(whole_load_full_test PROPERTIES RUN_SERIAL ON)
set_property(TEST whole_load_full_test APPEND PROPERTY ENVIRONMENT LOAD_SIZE=full)

troupe_test_node(troupe-test-log-cost
  SOURCES log_cost/log_cost_node.cc DEPENDS troupe::all)
troupe_test(whole_log_cost_test SOURCES log_cost/log_cost_test.cc
  DEPENDS troupe_lab troupe::workflows TIMEOUT 300)
troupe_schema(troupe-test-log-cost log_cost/log_cost.capnp)
troupe_schema(whole_log_cost_test log_cost/log_cost.capnp)
target_compile_definitions(whole_log_cost_test
  PRIVATE TROUPE_LOG_COST_NODE="$<TARGET_FILE:troupe-test-log-cost>")
add_dependencies(whole_log_cost_test troupe-test-log-cost)
troupe_real_nodes(whole_log_cost_test)

troupe_fuzz(node "troupe::sim;troupe_test_actors;fetch_test_actors;transactions_test_actors")

# This program writes the first inputs of each corpus, using troupe's own encoders. To build
# it, type `./dev build release make_corpus`.
add_executable(make_corpus EXCLUDE_FROM_ALL make_corpus.cc)
target_link_libraries(make_corpus PRIVATE troupe::all troupe_test_actors troupe_flags)
target_precompile_headers(make_corpus REUSE_FROM troupe_precompiled)
target_include_directories(make_corpus PRIVATE ${PROJECT_SOURCE_DIR}/tests/fuzz)

# A service's whole life, by seed (docs/simulation.md).
file(GLOB sources CONFIGURE_DEPENDS life/*.cc)
troupe_test(whole_life_test SOURCES ${sources} DEPENDS troupe::sim ops_test_helpers TIMEOUT 600)
troupe_schema(whole_life_test life/life.capnp)
