# tests/<layer>/x_test.cc becomes the test <layer>_x_test, which is linked to that layer.
function(troupe_layer_tests layer)
  if(NOT TARGET troupe_${layer})
    return()
  endif()
  file(GLOB sources CONFIGURE_DEPENDS ${layer}/*_test.cc)
  # rocks_record_store_test replaces a function of the C library, so it is a program of its own.
  list(FILTER sources EXCLUDE REGEX "/rocks_record_store_test")
  troupe_joined_tests(${layer} SOURCES ${sources} DEPENDS troupe::${layer} ${ARGN})
endfunction()

troupe_layer_tests(runtime)
troupe_test(runtime_rocks_record_store_test SOURCES runtime/rocks_record_store_test.cc
  DEPENDS troupe::runtime)
troupe_layer_tests(rpc)
troupe_layer_tests(membership)
troupe_layer_tests(actors capnpc)

# Tests `./dev new`, which makes a new project. The test install_test builds such a project.
add_test(NAME tools_dev_new_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/tools/dev_new_test.sh)
set_tests_properties(tools_dev_new_test PROPERTIES LABELS fast)
add_test(NAME tools_precompiled_header_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/tools/precompiled_header_test.sh
          ${CMAKE_CXX_COMPILER_LAUNCHER} ${CMAKE_CXX_COMPILER})
set_tests_properties(tools_precompiled_header_test PROPERTIES LABELS fast)

# The actors of the tests in sim/. Other tests use these actors, too.
add_library(troupe_test_actors STATIC)
file(GLOB schemas CONFIGURE_DEPENDS sim/*.capnp)
# These two actors are written without generated code.
list(FILTER schemas EXCLUDE REGEX "/(counter|door)\\.capnp")
troupe_schema(troupe_test_actors ${schemas})
troupe_schema_sources(troupe_test_actors ${CMAKE_CURRENT_SOURCE_DIR}/sim "." counter.capnp door.capnp)
target_link_libraries(troupe_test_actors PUBLIC troupe::actors PRIVATE troupe_flags)
target_precompile_headers(troupe_test_actors REUSE_FROM troupe_precompiled)
target_include_directories(troupe_test_actors PUBLIC sim)
troupe_join_sources(troupe_test_actors)
troupe_generate_early(troupe_test_actors)

# Tests of whole clusters on virtual time: sim/x_test.cc becomes sim_x_test.
file(GLOB sources CONFIGURE_DEPENDS sim/*_test.cc)
list(FILTER sources EXCLUDE REGEX "/bank_test")
troupe_precompiled_headers(troupe_precompiled_sim_test
  ${PROJECT_SOURCE_DIR}/cmake/precompiled.h <gmock/gmock.h> <troupe/actors/actor.h>
  <troupe/sim/cluster.h> <troupe/sim/run.h>)
target_link_libraries(troupe_precompiled_sim_test PRIVATE troupe::sim GTest::gmock)
target_compile_options(troupe_precompiled_sim_test PRIVATE ${TROUPE_TEST_OPTIONS})
# The simulations run beside the tests of real nodes, with a low priority, because only the real
# nodes mind a delay. The longest simulations start first, so that none runs alone at the end.
troupe_joined_tests(sim SOURCES ${sources} sim/courier.cc DEPENDS troupe::sim troupe_test_actors
  TIMEOUT 600 PRECOMPILED troupe_precompiled_sim_test LAUNCHER nice)
get_directory_property(simulations TESTS)
list(FILTER simulations INCLUDE REGEX "^sim_")
set_tests_properties(${simulations} PROPERTIES COST 100)
set_tests_properties(sim_return_test sim_seeds_test sim_handover_test sim_trial_test
  PROPERTIES COST 200)
set_tests_properties(sim_mutation_test PROPERTIES LABELS long TIMEOUT 14400)
troupe_add_test(sim_day_full_test TIMEOUT 3600 LABELS long
  COMMAND ${PROJECT_SOURCE_DIR}/cmake/run_tests_of.sh $<TARGET_FILE:sim_tests>
          ${CMAKE_CURRENT_SOURCE_DIR}/sim/day_test.cc)
set_property(TEST sim_day_full_test APPEND PROPERTY ENVIRONMENT LOAD_SIZE=full)
# Runs the same seeds in two processes. Both runs must be identical. `.ci/long` compares more seeds,
# and two different builds.
add_test(NAME sim_hashes COMMAND ${PROJECT_SOURCE_DIR}/dev sim --compare
  $<TARGET_FILE:troupe-sim> $<TARGET_FILE:troupe-sim> --nodes 3 --minutes 0.03 --seeds 1..5)
math(EXPR limit "300 * ${TROUPE_TEST_SLOWDOWN}")
set_tests_properties(sim_hashes PROPERTIES TIMEOUT ${limit} LABELS fast)
# A library for tests and benchmarks of real node processes: it starts the processes, connects them
# by networks, and limits their processor time.
file(GLOB sources CONFIGURE_DEPENDS lab/*.cc)
add_library(troupe_lab STATIC ${sources})
target_link_libraries(troupe_lab PUBLIC troupe_wordcount PRIVATE troupe_flags)
target_include_directories(troupe_lab PUBLIC lab)
target_precompile_headers(troupe_lab REUSE_FROM troupe_precompiled)
troupe_join_sources(troupe_lab)

set(bank ${PROJECT_SOURCE_DIR}/samples/bank)
troupe_test(sim_bank_test SOURCES sim/bank_test.cc DEPENDS troupe::sim)
troupe_schema(sim_bank_test ${bank}/bank.capnp)
target_include_directories(sim_bank_test PRIVATE ${bank})

# Tests of real node processes. Only one of them runs at a time. These tests start first, because
# they leave much of the processor time to the simulations that run beside them.
set(real_nodes RESOURCE_LOCK real_nodes COST 1000)
troupe_test(process_test SOURCES process/process_test.cc DEPENDS troupe_lab TIMEOUT 300)
set_tests_properties(process_test PROPERTIES ${real_nodes})
set(sources types schemas transaction durable intercept certificates http)
list(TRANSFORM sources REPLACE "(.+)" "${CMAKE_CURRENT_SOURCE_DIR}/process/\\1_test.cc")
troupe_joined_tests(process SOURCES ${sources} DEPENDS troupe_lab)
foreach(version first second)
  troupe_program(troupe-test-ledger-${version} SOURCES process/ledger/ledger.cc DEPENDS troupe::actors)
  troupe_schema(troupe-test-ledger-${version} process/ledger/${version}/ledger.capnp)
endforeach()
target_compile_definitions(troupe-test-ledger-second PRIVATE LEDGER_SECOND)
set(samples ${PROJECT_SOURCE_DIR}/samples)
troupe_schema(process_tests process/ledger/second/ledger.capnp ${bank}/bank.capnp
  ${samples}/savings/savings.capnp ${samples}/hello/hello.capnp)
target_include_directories(process_tests PRIVATE ${samples}/hello)
# Each macro is the path of the program that follows it.
set(programs TROUPE_WORDCOUNT troupe-wordcount TROUPE_HELLO troupe-hello TROUPE_COMMAND troupe
  TROUPE_BANK troupe-bank TROUPE_CHAT_NODE troupe-chat-node TROUPE_SAVINGS troupe-savings
  TROUPE_LEDGER_FIRST troupe-test-ledger-first TROUPE_LEDGER_SECOND troupe-test-ledger-second)
while(programs)
  list(POP_FRONT programs macro program)
  target_compile_definitions(process_tests PRIVATE ${macro}="$<TARGET_FILE:${program}>")
  add_dependencies(process_tests ${program})
endwhile()
target_compile_definitions(process_test PRIVATE TROUPE_WORDCOUNT="$<TARGET_FILE:troupe-wordcount>")
add_dependencies(process_test troupe-wordcount)
foreach(target process_test process_tests)
  target_compile_definitions(${target} PRIVATE TROUPE_TEST_SLOWDOWN=${TROUPE_TEST_SLOWDOWN})
endforeach()
foreach(test types schemas transaction durable intercept certificates http)
  set_tests_properties(process_${test}_test PROPERTIES ${real_nodes})
endforeach()

troupe_program(troupe-test-buggy SOURCES process/buggy_node.cc DEPENDS troupe_test_actors)
target_compile_options(troupe-test-buggy PRIVATE ${TROUPE_TEST_OPTIONS})
if(NOT TROUPE_SANITIZE)  # A sanitizer ends a crashing process in its own way.
  add_test(NAME process_bugs_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/process/bugs_test.sh
    $<TARGET_FILE:troupe> $<TARGET_FILE:troupe-test-buggy>)
  set_tests_properties(process_bugs_test PROPERTIES LABELS fast TIMEOUT 300 ${real_nodes})
endif()

# One node in the test's own process, on real event loops.
troupe_test(real_loop_test SOURCES process/real_loop_test.cc DEPENDS troupe_test_actors)

# Tests of the code that docs/guide shows.
troupe_test(guide_test SOURCES guide/guide_test.cc DEPENDS troupe::testing)
troupe_schema(guide_test guide/guide.capnp)
target_compile_definitions(guide_test PRIVATE TROUPE_ROOT="${PROJECT_SOURCE_DIR}")

add_subdirectory(capnpc)

add_test(NAME docs_blocks_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/docs/check_blocks.sh ${PROJECT_SOURCE_DIR}
          README.md docs/guide/first-actor.md docs/guide/calls.md docs/guide/testing.md
          docs/guide/failure.md docs/guide/from-others.md docs/guide/deployment.md
          docs/guide/streams.md docs/guide/transactions.md docs/guide/topics.md
          docs/guide/groups.md docs/guide/durable.md docs/guide/large-state.md
          docs/guide/speed.md docs/guide/parallel.md docs/guide/teams.md docs/guide/bags.md
          docs/guide/blobs.md docs/guide/map-reduce.md docs/guide/launch.md
          docs/guide/parallel-samples.md docs/simulation.md)
add_test(NAME docs_lines_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/docs/count_lines.sh
          ${PROJECT_SOURCE_DIR}/docs/guide/from-others.md)
add_test(NAME docs_guards_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/docs/check_guards.sh ${PROJECT_SOURCE_DIR})
set_tests_properties(docs_blocks_test docs_lines_test docs_guards_test PROPERTIES LABELS fast)
add_test(NAME docs_deployment_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/docs/deployment_test.sh $<TARGET_FILE:troupe>
          $<TARGET_FILE:troupe-counter> $<TARGET_FILE:troupe-count>)
math(EXPR limit "120 * ${TROUPE_TEST_SLOWDOWN}")
add_test(NAME tools_backup_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/tools/backup_test.sh $<TARGET_FILE:troupe>
          $<TARGET_FILE:troupe-bank>)
add_test(NAME tools_few_files_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/tools/few_files_test.sh $<TARGET_FILE:troupe>
          $<TARGET_FILE:troupe-hello>)
add_test(NAME tools_rolling_restart_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/tools/rolling_restart_test.sh $<TARGET_FILE:troupe>
          $<TARGET_FILE:troupe-counter> $<TARGET_FILE:troupe-count>)
add_test(NAME versions_golden_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/versions/golden_test.sh $<TARGET_FILE:troupe>
          $<TARGET_FILE:troupe-savings> $<TARGET_FILE:troupe-hello>)
add_test(NAME samples_chat_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/samples/chat_test.sh $<TARGET_FILE:troupe>
          $<TARGET_FILE:troupe-chat-node> $<TARGET_FILE:troupe-chat>)
add_test(NAME samples_leaderboard_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/samples/leaderboard_test.sh $<TARGET_FILE:troupe>
          $<TARGET_FILE:troupe-leaderboard>)
set_tests_properties(docs_deployment_test samples_chat_test samples_leaderboard_test
  tools_backup_test tools_few_files_test tools_rolling_restart_test versions_golden_test PROPERTIES
  LABELS fast ${real_nodes} TIMEOUT ${limit})

# Tests of blobs, teams, bags and MapReduce: in the simulator, and then with real processes.
troupe_layer_tests(compute troupe::sim)
troupe_schema(compute_tests compute/blob_album.capnp)
troupe_program(troupe-test-parallel SOURCES process/parallel_node.cc DEPENDS troupe::compute)
troupe_test(process_parallel_test SOURCES process/parallel_test.cc DEPENDS troupe_lab troupe::compute)
target_compile_definitions(process_parallel_test PRIVATE TROUPE_TEST_SLOWDOWN=${TROUPE_TEST_SLOWDOWN}
  TROUPE_PARALLEL_NODE="$<TARGET_FILE:troupe-test-parallel>")
add_dependencies(process_parallel_test troupe-test-parallel)
set_tests_properties(process_parallel_test PROPERTIES ${real_nodes})
troupe_test(tools_run_plan_test SOURCES tools/run_plan_test.cc DEPENDS troupe_commands)
troupe_program(troupe-test-run SOURCES tools/run_program.cc DEPENDS troupe::compute)
troupe_program(troupe-odd-tasks SOURCES samples/odd_tasks.cc DEPENDS troupe::compute)
foreach(program ledger-first ledger-second parallel run)
  target_compile_options(troupe-test-${program} PRIVATE ${TROUPE_TEST_OPTIONS})
endforeach()
set(bin ${PROJECT_BINARY_DIR}/bin)
# Each entry has a test's script, and the arguments that follow the path of the command `troupe`.
foreach(test "compute/files;${bin}/troupe-files-node"
             "tools/run;${bin}/troupe-test-run;${bin}/troupe-hello"
             "samples/teams;${bin};${PROJECT_SOURCE_DIR}"
             "samples/bags;${bin}/troupe-primes;${bin}/troupe-odd-tasks"
             "samples/signals;${bin}"
             "samples/wordfreq;${bin}")
  list(POP_FRONT test script)
  string(REPLACE / _ name ${script}_test)
  add_test(NAME ${name}
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/${script}_test.sh $<TARGET_FILE:troupe> ${test})
  math(EXPR long_limit "2 * ${limit}")
  set_tests_properties(${name} PROPERTIES LABELS fast ${real_nodes} TIMEOUT ${long_limit})
endforeach()
add_test(NAME compute_files_with_permissions_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/compute/files_test.sh $<TARGET_FILE:troupe>
          ${bin}/troupe-files-node certs)
set_tests_properties(compute_files_with_permissions_test PROPERTIES
  LABELS fast ${real_nodes} TIMEOUT ${long_limit})

# Tests of the libraries in clients/, on computers that have their languages.
foreach(client "python;python3;-m;unittest;discover;-s;tests" "javascript;node;--test")
  list(POP_FRONT client language)
  list(GET client 0 interpreter)
  find_program(TROUPE_${interpreter} ${interpreter})
  if(NOT TROUPE_${interpreter})
    message(STATUS "The tests of clients/${language} are left out: there is no ${interpreter}")
    continue()
  endif()
  add_test(NAME clients_${language}_test COMMAND ${client}
    WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}/clients/${language})
  set_tests_properties(clients_${language}_test PROPERTIES LABELS fast ${real_nodes} TIMEOUT ${limit}
    ENVIRONMENT "NODE_BIN=${PROJECT_BINARY_DIR}/bin;PYTHONPATH=src;PYTHONDONTWRITEBYTECODE=1")
endforeach()

# A real Prometheus reads the figures of nodes, on computers that have it.
find_program(TROUPE_prometheus prometheus)
find_program(TROUPE_promtool promtool)
if(TROUPE_prometheus AND TROUPE_promtool)
  add_test(NAME deploy_prometheus_test
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/deploy/prometheus_test.sh $<TARGET_FILE:troupe-counter>
            ${PROJECT_SOURCE_DIR})
  set_tests_properties(deploy_prometheus_test PROPERTIES LABELS fast ${real_nodes} TIMEOUT ${limit})
else()
  message(STATUS "The test of deploy/prometheus is left out: there is no prometheus")
endif()

# A real browser looks at the dashboard while nodes are killed, on computers that have Chromium,
# Node.js and its package playwright-core. The pictures are then in the folder screenshots/.
find_program(TROUPE_chromium chromium)
find_path(TROUPE_playwright playwright-core/package.json
  PATHS ENV NODE_PATH /usr/lib/node_modules /usr/local/lib/node_modules /usr/share/nodejs)
if(TROUPE_node AND TROUPE_chromium AND TROUPE_playwright)
  set(pictures ${PROJECT_BINARY_DIR}/screenshots)
  file(MAKE_DIRECTORY ${pictures})
  add_test(NAME dashboard_test
    COMMAND ${TROUPE_node} --test ${CMAKE_CURRENT_SOURCE_DIR}/dashboard/)
  set(environment NODE_BIN=${PROJECT_BINARY_DIR}/bin NODE_PATH=${TROUPE_playwright}
    CHROMIUM=${TROUPE_chromium} SCREENSHOTS=${pictures} SLOWDOWN=${TROUPE_TEST_SLOWDOWN})
  math(EXPR browser_limit "3 * ${limit}")
  set_tests_properties(dashboard_test PROPERTIES
    LABELS fast ${real_nodes} TIMEOUT ${browser_limit} ENVIRONMENT "${environment}")
else()
  message(STATUS "The test of the dashboard is left out: it needs chromium, node and playwright-core "
    "(apt install chromium nodejs npm; npm install --global playwright-core)")
endif()

# Builds users' projects with an installed copy of troupe. Left out in builds with a sanitizer,
# because the users' programs would need the sanitizer's runtime, too.
if(NOT TROUPE_SANITIZE)
  add_test(NAME install_test
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/install/run.sh ${PROJECT_BINARY_DIR} ${CMAKE_CXX_COMPILER})
  set_tests_properties(install_test PROPERTIES TIMEOUT 600 LABELS install COST 500)
endif()
add_subdirectory(chaos)
add_subdirectory(fuzz)
add_subdirectory(packages)

# Tests real node processes that get more load than they can serve. load_test is the short form,
# load_full_test the full one.
troupe_test(load_test SOURCES load/load_test.cc SCHEMAS chaos/chaos.capnp DEPENDS troupe_lab
  TIMEOUT 300)
target_compile_definitions(load_test
  PRIVATE TROUPE_CHAOS_NODE="$<TARGET_FILE:troupe-chaos-node>")
add_dependencies(load_test troupe-chaos-node)
set_tests_properties(load_test PROPERTIES ${real_nodes})
troupe_add_test(load_full_test COMMAND load_test TIMEOUT 900 LABELS long)
set_tests_properties(load_full_test PROPERTIES RUN_SERIAL ON)
set_property(TEST load_full_test APPEND PROPERTY ENVIRONMENT LOAD_SIZE=full)

# Tests of troupe::testing, the library for tests of actors. errors_test tests the errors that users
# get for their mistakes (docs/errors.md).
file(GLOB sources CONFIGURE_DEPENDS testing/*_test.cc)
troupe_joined_tests(testing SOURCES ${sources} sim/courier.cc
  DEPENDS troupe::testing troupe_test_actors)
file(GLOB schemas CONFIGURE_DEPENDS testing/*.capnp)
troupe_schema(testing_tests ${schemas} ${bank}/bank.capnp)
target_compile_definitions(testing_tests PRIVATE TROUPE_TEST_SLOWDOWN=${TROUPE_TEST_SLOWDOWN})
target_include_directories(testing_tests PRIVATE testing ${bank})

# Tests of pages of the guide whose actors are also in the guide.
file(GLOB sources CONFIGURE_DEPENDS guide/*_page_test.cc)
troupe_joined_tests(guide SOURCES ${sources} DEPENDS troupe::testing)
troupe_schema(guide_tests guide/feed.capnp guide/desk.capnp testing/box_office.capnp)
target_include_directories(guide_tests PRIVATE testing)

add_test(NAME docs_errors_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/docs/check_errors.sh ${PROJECT_SOURCE_DIR})
add_test(NAME tools_command_errors_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/tools/command_errors_test.sh $<TARGET_FILE:troupe>
          $<TARGET_FILE:troupe-hello>)
set_tests_properties(docs_errors_test tools_command_errors_test PROPERTIES LABELS fast)
