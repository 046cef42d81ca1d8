# Tests of the command `troupe`, of what is installed, and of the documents.
set(TROUPE_TEST_LABEL tools)
set(here ${CMAKE_CURRENT_SOURCE_DIR})

troupe_add_test(tools_dev_new_test COMMAND ${here}/dev_new_test.sh)
troupe_add_test(tools_precompiled_header_test
  COMMAND ${here}/precompiled_header_test.sh ${CMAKE_CXX_COMPILER_LAUNCHER} ${CMAKE_CXX_COMPILER})
# Each way to write co_await works or is rejected, also with Debian's clang and this build's library.
find_program(PYTHON3 python3)
if(PYTHON3 AND NOT TROUPE_SANITIZE AND NOT CMAKE_CROSSCOMPILING)
  find_program(OTHER_COMPILER NAMES clang++-16 clang++-19)
  set(compilers ${CMAKE_CXX_COMPILER} $<$<BOOL:${OTHER_COMPILER}>:${OTHER_COMPILER}>)
  troupe_add_test(tools_await_forms_test TIMEOUT 300
    COMMAND ${PYTHON3} ${PROJECT_SOURCE_DIR}/tools/await_check/tests/forms_test.py ${compilers} --
            -B${PROJECT_BINARY_DIR}/await_check -I${PROJECT_BINARY_DIR}/include/runtime
            -I${PROJECT_BINARY_DIR}/include/actors
            $<$<VERSION_LESS:${CapnProto_VERSION},1.0>:-I${PROJECT_SOURCE_DIR}/tools/cmake/compat>
            $<TARGET_FILE:troupe_runtime>)
endif()
troupe_add_test(tools_command_errors_test
  COMMAND ${here}/command_errors_test.sh $<TARGET_FILE:troupe> $<TARGET_FILE:troupe-hello>)
troupe_add_test(tools_embed_test COMMAND ${CMAKE_COMMAND} -S ${here}/embed -B embed -G Ninja)
troupe_add_test(tools_few_modules_test COMMAND ${here}/few_modules_test.sh ${PROJECT_SOURCE_DIR}
  ${CMAKE_COMMAND} -D CMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER})
# The command as it is in a build with only the modules that it needs.
troupe_test_node(troupe-test-plain-command SOURCES ../troupe.cc DEPENDS troupe_commands troupe_dev_command)
troupe_script_test(tools_missing_modules_test missing_modules_test.sh
  troupe troupe-test-plain-command troupe-files-node troupe-savings)
troupe_script_test(tools_backup_test backup_test.sh troupe troupe-bank)
troupe_script_test(tools_archiver_new_cluster_test archiver_new_cluster_test.sh troupe troupe-hello)
set_tests_properties(tools_archiver_new_cluster_test PROPERTIES SKIP_RETURN_CODE 77)
troupe_script_test(tools_backup_pipe_test backup_pipe_test.sh troupe troupe-files-node)
troupe_test_node(troupe-savings-later SOURCES schemas/later.cc SCHEMAS schemas/later.capnp DEPENDS troupe::all)
troupe_script_test(tools_schemas_test schemas_test.sh troupe troupe-savings troupe-savings-later)
troupe_script_test(tools_quiet_log_test quiet_log_test.sh troupe troupe-counter troupe-savings)
# Nodes are right to warn if other tests hold up their disk.
set_tests_properties(tools_quiet_log_test PROPERTIES RUN_SERIAL TRUE)
troupe_script_test(tools_few_files_test few_files_test.sh troupe troupe-hello)
troupe_script_test(tools_rolling_restart_test rolling_restart_test.sh troupe troupe-counter troupe-count)
troupe_test_node(troupe-test-faulty-counter SOURCES faulty_counter.cc DEPENDS troupe::all)
troupe_schema(troupe-test-faulty-counter ${PROJECT_SOURCE_DIR}/samples/counter/counter.capnp)
if(PYTHON3)
  troupe_script_test(tools_dev_command_test dev_command_test.py
    troupe troupe-counter troupe-savings TIMEOUT 300)
endif()
troupe_script_test(tools_update_throws_test bad_update_test.sh troupe troupe-counter troupe-test-faulty-counter throw)
if(NOT TROUPE_SANITIZE)  # A sanitizer ends a crashing process in its own way.
  troupe_script_test(tools_update_crashes_test bad_update_test.sh troupe troupe-counter troupe-test-faulty-counter crash)
endif()
foreach(mode plain certs)
  troupe_script_test(tools_one_address_${mode}_test one_address_test.sh troupe troupe-files-node ${mode})
  set_tests_properties(tools_one_address_${mode}_test PROPERTIES SKIP_RETURN_CODE 77)
endforeach()
# It has only the modules that it needs, because `./dev versions` builds it a second time.
troupe_test_node(troupe-test-keeper SOURCES versions/keeper.cc
  DEPENDS troupe::disk troupe::ops troupe::patterns troupe::queries troupe::reminders
          troupe::state_map troupe::transactions troupe::watches troupe::workflows)
troupe_schema(troupe-test-keeper versions/keeper.capnp)
troupe_script_test(versions_released_test versions/released_test.sh troupe troupe-test-keeper)
troupe_test_node(troupe-test-teller SOURCES versions/teller.cc
  DEPENDS troupe::disk troupe::fetch troupe::http troupe::ops troupe::queries
          troupe::reminders troupe::transactions troupe::workflows ${CMAKE_DL_LIBS})
troupe_schema(troupe-test-teller versions/teller.capnp)
if(PYTHON3)
  troupe_script_test(versions_released_cluster_test versions/released_cluster_test.sh
    troupe troupe-test-teller TIMEOUT 400)  # It takes 30 s for each release.
endif()
troupe_add_test(versions_patch_test COMMAND ${here}/versions/patch_test.sh)
troupe_process_tests(tools_process PROGRAMS troupe troupe-hello troupe-wordcount)
troupe_schema(tools_process_tests ${PROJECT_SOURCE_DIR}/samples/hello/hello.capnp)

troupe_add_test(docs_blocks_test COMMAND ${here}/docs/check_blocks.sh ${PROJECT_SOURCE_DIR})
if(PYTHON3)
  troupe_add_test(docs_links_test COMMAND ${PYTHON3} ${PROJECT_SOURCE_DIR}/docs/site/pages.py)
  add_custom_target(docs_reference_test ALL DEPENDS troupe troupe-hello troupe-hello-core troupe-plaza)
  troupe_add_test(docs_reference_test
    COMMAND ${PYTHON3} ${PROJECT_SOURCE_DIR}/docs/site/reference.py --check $<TARGET_FILE_DIR:troupe>)
  troupe_add_test(tools_headers_test COMMAND ${PYTHON3} ${here}/check_headers.py)
  troupe_add_test(tools_lint_test COMMAND ${PYTHON3} ${here}/lint_test.py TIMEOUT 300)
endif()
if(TROUPE_CHECK)  # Lets `./dev lint` check the project of `troupe new`.
  add_library(new_project OBJECT ../new/counter_actor.cc ../new/main.cc)
  troupe_schema(new_project ../new/counter.capnp)
  target_link_libraries(new_project PRIVATE troupe::all troupe_flags)
endif()
troupe_add_test(docs_guards_test
  COMMAND ${here}/docs/check_guards.sh ${PROJECT_SOURCE_DIR})
troupe_add_test(docs_requests_test COMMAND ${here}/docs/check_requests.sh ${PROJECT_SOURCE_DIR})
troupe_add_test(docs_errors_test COMMAND ${here}/docs/check_errors.sh ${PROJECT_SOURCE_DIR})
troupe_add_test(docs_runbooks_test COMMAND ${here}/docs/check_runbooks.sh ${PROJECT_SOURCE_DIR})
troupe_add_test(docs_words_test COMMAND ${here}/docs/check_words.sh ${PROJECT_SOURCE_DIR})
troupe_script_test(docs_deployment_test docs/deployment_test.sh troupe troupe-counter troupe-count)
# Runs the commands that these pages show, and compares their output.
set(guide calls embedding failure groups import providing queries schemas speed sql state streams time
  transactions web-services workflows)
set(samples bank counter embedded hello leaderboard savings shop trade)
list(TRANSFORM guide REPLACE ".+" "docs/guide/\\0.md")
list(TRANSFORM samples REPLACE ".+" "samples/\\0/README.md")
file(GLOB patterns CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/docs/patterns/*.md)
if(PYTHON3)
  troupe_script_test(docs_transcripts_test docs/transcripts.py $<TARGET_FILE_DIR:troupe>
    docs/tutorial.md docs/shop.md ${guide} ${patterns} ${samples}
    NEEDS troupe troupe-alarm troupe-bank troupe-count troupe-counter troupe-examples troupe-examples-client
          troupe-hello troupe-in-threads troupe-leaderboard troupe-savings troupe-shop troupe-trade)
endif()

# Builds users' projects with an installed copy of troupe. Left out in builds with a sanitizer,
# because the users' programs would need the sanitizer's runtime, too.
if(TROUPE_INSTALL AND NOT TROUPE_SANITIZE)
  add_custom_target(install_test ALL)
  add_dependencies(install_test troupe_package_files)
  troupe_add_test(install_test TIMEOUT 600
    COMMAND ${here}/install/run.sh ${PROJECT_BINARY_DIR} ${CMAKE_CXX_COMPILER})
  set_tests_properties(install_test PROPERTIES COST 500)
  add_subdirectory(packages)
endif()

find_program(KCAT kcat)
if(TARGET troupe-kafka AND KCAT AND PYTHON3)
  troupe_script_test(kafka_sample_test ${PROJECT_SOURCE_DIR}/samples/tests/kafka_test.py
    $<TARGET_FILE_DIR:troupe> NEEDS troupe troupe-kafka troupe-meters TIMEOUT 900)
endif()

if(TARGET troupe-in-asio AND TARGET troupe-in-grpc)
  troupe_script_test(embedded_samples_test embedded_samples_test.sh
    troupe-in-threads troupe-in-asio troupe-in-grpc)
endif()
