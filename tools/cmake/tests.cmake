# Functions that declare tests.
find_package(GTest REQUIRED)

# All time limits of tests are multiplied by this number, also the limits in the tests' own code.
# With a sanitizer, a program takes three to ten times as long.
if(TROUPE_SANITIZE)
  set(TROUPE_TEST_SLOWDOWN 5)
else()
  set(TROUPE_TEST_SLOWDOWN 1)
endif()

troupe_precompiled_headers(troupe_precompiled_test ${PROJECT_SOURCE_DIR}/tools/cmake/precompiled.h <gmock/gmock.h>)
target_link_libraries(troupe_precompiled_test PRIVATE GTest::gmock)
# Compiling the tests takes most of a build's time. Tests compile a third faster with -Og than with
# -O2. They run just as fast, because the libraries that they call are compiled with -O2.
set(TROUPE_TEST_OPTIONS -Og ${TROUPE_IMPLIED_OPTIONS})
list(TRANSFORM TROUPE_TEST_OPTIONS REPLACE ".+" "$<$<CONFIG:Release>:\\0>")
target_compile_options(troupe_precompiled_test PRIVATE ${TROUPE_TEST_OPTIONS})

# Simulations allocate and free many small objects, which jemalloc does faster than the C library.
find_library(JEMALLOC jemalloc)
function(troupe_fast_malloc target)
  if(JEMALLOC AND NOT TROUPE_SANITIZE)
    target_link_libraries(${target} PRIVATE ${JEMALLOC})
  endif()
endfunction()

# troupe_test_program(name SOURCES ... DEPENDS ... [SCHEMAS ...] [PRECOMPILED target]): builds a
# GoogleTest program.
function(troupe_test_program name)
  cmake_parse_arguments(ARG "" "PRECOMPILED" "SOURCES;DEPENDS;SCHEMAS" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE ${ARG_DEPENDS} GTest::gmock GTest::gtest GTest::gtest_main troupe_flags)
  target_compile_options(${name} PRIVATE ${TROUPE_TEST_OPTIONS})
  target_compile_definitions(${name} PRIVATE TROUPE_TEST_SLOWDOWN=${TROUPE_TEST_SLOWDOWN})
  target_include_directories(${name} PRIVATE ${PROJECT_SOURCE_DIR}/tests)
  if(NOT ARG_PRECOMPILED)
    set(ARG_PRECOMPILED troupe_precompiled_test)
  endif()
  target_precompile_headers(${name} REUSE_FROM ${ARG_PRECOMPILED})
  troupe_fast_malloc(${name})
  troupe_join_sources(${name})
  troupe_program_schemas(${name} ${ARG_SCHEMAS})
endfunction()

# troupe_add_test(name COMMAND ... [TIMEOUT seconds] [LABELS ...]): adds a command to ctest. The test
# also gets the label TROUPE_TEST_LABEL: core, tools, samples, or the name of a module. `./dev test all`
# selects tests by their labels.
function(troupe_add_test name)
  cmake_parse_arguments(ARG "" "TIMEOUT" "COMMAND;LABELS" ${ARGN})
  if(NOT TROUPE_TEST_LABEL)
    message(FATAL_ERROR "${name} would never run: set TROUPE_TEST_LABEL in its folder")
  endif()
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 120)
  endif()
  math(EXPR ARG_TIMEOUT "${ARG_TIMEOUT} * ${TROUPE_TEST_SLOWDOWN}")
  add_test(NAME ${name} COMMAND ${ARG_COMMAND})
  set_tests_properties(${name} PROPERTIES TIMEOUT ${ARG_TIMEOUT} LABELS "${TROUPE_TEST_LABEL};${ARG_LABELS}"
    ENVIRONMENT "TSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/tests/tsan.supp;no_proxy=*")
endfunction()

# troupe_test(name SOURCES ... DEPENDS ... [SCHEMAS ...] [TIMEOUT seconds] [LABELS ...]): builds a
# GoogleTest program, and adds it to ctest as one test.
function(troupe_test name)
  cmake_parse_arguments(ARG "" "TIMEOUT" "LABELS" ${ARGN})
  troupe_test_program(${name} ${ARG_UNPARSED_ARGUMENTS})
  troupe_add_test(${name} COMMAND ${name} TIMEOUT ${ARG_TIMEOUT} LABELS ${ARG_LABELS})
endfunction()

# troupe_joined_tests(prefix SOURCES ... DEPENDS ... [PRECOMPILED target] [TIMEOUT seconds]
# [LAUNCHER command]): builds all sources as one program, because headers take most of the time to
# compile a test. The file x_test.cc becomes the test <prefix>_x_test, which runs the tests of this
# file only. The target <prefix>_x_test builds the program.
function(troupe_joined_tests prefix)
  cmake_parse_arguments(ARG "" "TIMEOUT;LAUNCHER" "SOURCES" ${ARGN})
  set(program ${prefix}_tests)
  troupe_test_program(${program} SOURCES ${ARG_SOURCES} ${ARG_UNPARSED_ARGUMENTS})
  foreach(source ${ARG_SOURCES})
    get_filename_component(name ${source} NAME_WE)
    if(name MATCHES "_test$")
      troupe_add_test(${prefix}_${name} TIMEOUT ${ARG_TIMEOUT}
        COMMAND ${ARG_LAUNCHER} ${PROJECT_SOURCE_DIR}/tools/cmake/run_tests_of.sh
                $<TARGET_FILE:${program}> ${source})
      add_custom_target(${prefix}_${name} DEPENDS ${program})
    endif()
  endforeach()
endfunction()

# troupe_cluster_tests(prefix [DEPENDS ...]): builds the tests of the current folder that run in
# virtual time, with the actors and fixtures of tests/sim. They run with a low priority, because
# only the tests of real nodes beside them mind a delay.
function(troupe_cluster_tests prefix)
  file(GLOB sources CONFIGURE_DEPENDS *_test.cc)
  troupe_joined_tests(${prefix} SOURCES ${sources} DEPENDS troupe::storm troupe_test_actors ${ARGN}
    TIMEOUT 600 PRECOMPILED troupe_precompiled_sim_test LAUNCHER nice)
endfunction()

# troupe_real_nodes(test...): marks tests of real node processes. Only one of them runs at a time.
# They start first, because they leave much of the processor time to the simulations.
function(troupe_real_nodes)
  set_tests_properties(${ARGN} PROPERTIES RESOURCE_LOCK real_nodes COST 1000)
endfunction()

# troupe_process_tests(prefix PROGRAMS ... [DEPENDS ...]): builds the tests in the folder process/,
# which start the PROGRAMS. The macro TROUPE_X_Y is the path of the program troupe-x-y.
function(troupe_process_tests prefix)
  cmake_parse_arguments(ARG "" "" "PROGRAMS;DEPENDS" ${ARGN})
  file(GLOB sources CONFIGURE_DEPENDS process/*_test.cc)
  troupe_joined_tests(${prefix} SOURCES ${sources} DEPENDS troupe_lab ${ARG_DEPENDS} TIMEOUT 300)
  list(TRANSFORM sources REPLACE ".*/(.*)[.]cc" "${prefix}_\\1")
  troupe_real_nodes(${sources})
  foreach(program ${ARG_PROGRAMS})
    string(REGEX REPLACE "^troupe$" "troupe-command" macro ${program})
    string(MAKE_C_IDENTIFIER ${macro} macro)
    string(TOUPPER ${macro} macro)
    target_compile_definitions(${prefix}_tests PRIVATE ${macro}="$<TARGET_FILE:${program}>")
    add_dependencies(${prefix}_tests ${program})
  endforeach()
endfunction()

# troupe_script_test(name script ARGUMENT... [NEEDS target...] [TIMEOUT seconds]): adds a script
# that starts real nodes. An ARGUMENT that names a program becomes its path.
function(troupe_script_test name script)
  cmake_parse_arguments(ARG "" "TIMEOUT" "NEEDS" ${ARGN})
  get_filename_component(command ${script} ABSOLUTE)
  foreach(argument ${ARG_UNPARSED_ARGUMENTS})
    if(TARGET ${argument})
      list(APPEND ARG_NEEDS ${argument})
      set(argument $<TARGET_FILE:${argument}>)
    endif()
    list(APPEND command ${argument})
  endforeach()
  add_custom_target(${name} ALL DEPENDS ${ARG_NEEDS})
  troupe_add_test(${name} COMMAND ${command} TIMEOUT ${ARG_TIMEOUT})
  troupe_real_nodes(${name})
endfunction()

# troupe_test_node(name SOURCES ... DEPENDS ...): builds a program that only tests start.
function(troupe_test_node name)
  troupe_program(${name} ${ARGN})
  target_compile_options(${name} PRIVATE ${TROUPE_TEST_OPTIONS})
endfunction()

# troupe_test_actors(name SCHEMAS ... DEPENDS ...): a library with the code that is generated for
# actors of tests. Whoever links it can include the headers of the current folder.
function(troupe_test_actors name)
  cmake_parse_arguments(ARG "" "" "SCHEMAS;DEPENDS" ${ARGN})
  add_library(${name} STATIC)
  troupe_schema(${name} ${ARG_SCHEMAS})
  target_link_libraries(${name} PUBLIC ${ARG_DEPENDS} PRIVATE troupe_flags)
  target_compile_options(${name} PRIVATE ${TROUPE_TEST_OPTIONS})
  target_precompile_headers(${name} REUSE_FROM troupe_precompiled)
  target_include_directories(${name} PUBLIC .)
  troupe_join_sources(${name})
  troupe_generate_early(${name})
endfunction()

# troupe_browser_test(name script program)
# Adds a test in which Chromium uses the pages of real nodes. Its pictures are then in the folder
# screenshots/. `./dev` installs what it needs before it configures a build for all tests.
function(troupe_browser_test name script program)
  find_program(TROUPE_node node)
  find_program(TROUPE_chromium chromium)
  find_path(TROUPE_playwright playwright-core/package.json
    PATHS ${PROJECT_SOURCE_DIR}/build/browser/node_modules ENV NODE_PATH NO_DEFAULT_PATH)
  if(NOT (TROUPE_node AND TROUPE_chromium AND TROUPE_playwright))
    message(STATUS "${name} is left out: `./dev test ${name}` installs what it needs")
    return()
  endif()
  set(pictures ${PROJECT_BINARY_DIR}/screenshots)
  file(MAKE_DIRECTORY ${pictures})
  set(environment NODE_BIN=${PROJECT_BINARY_DIR}/bin NODE_PATH=${TROUPE_playwright}
    CHROMIUM=${TROUPE_chromium} SCREENSHOTS=${pictures} SLOWDOWN=${TROUPE_TEST_SLOWDOWN})
  add_custom_target(${name} ALL)
  add_dependencies(${name} ${program})
  troupe_add_test(${name} TIMEOUT 400 COMMAND ${TROUPE_node} --test ${CMAKE_CURRENT_SOURCE_DIR}/${script})
  troupe_real_nodes(${name})
  set_tests_properties(${name} PROPERTIES ENVIRONMENT "${environment}")
endfunction()
