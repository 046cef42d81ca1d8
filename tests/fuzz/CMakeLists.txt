# Fuzz targets. They are linked to libFuzzer where the compiler has it (preset fuzz). In other
# builds, each target is a test that runs with the files of its corpus as inputs.
function(troupe_fuzz name depends)
  add_executable(${name}_fuzz ${name}_fuzz.cc)
  target_link_libraries(${name}_fuzz PRIVATE ${depends} troupe_flags)
  target_precompile_headers(${name}_fuzz REUSE_FROM troupe_precompiled)
  if(TROUPE_FUZZ)
    target_link_options(${name}_fuzz PRIVATE -fsanitize=fuzzer)
    set_target_properties(${name}_fuzz PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
    return()
  endif()
  target_link_libraries(${name}_fuzz PRIVATE fuzz_replay)
  target_compile_options(${name}_fuzz PRIVATE ${TROUPE_TEST_OPTIONS})
  add_test(NAME fuzz_${name} COMMAND ${name}_fuzz ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name})
  math(EXPR limit "60 * ${TROUPE_TEST_SLOWDOWN}")
  set_tests_properties(fuzz_${name} PROPERTIES TIMEOUT ${limit} LABELS fast)
endfunction()

if(NOT TROUPE_FUZZ)
  add_library(fuzz_replay OBJECT replay.cc)
  target_link_libraries(fuzz_replay PRIVATE troupe_flags)
endif()

troupe_fuzz(datagram troupe::membership)
troupe_fuzz(register troupe::membership)
troupe_fuzz(hello troupe::rpc)
troupe_fuzz(frame troupe::actors)
troupe_fuzz(snapshot troupe::actors)
troupe_fuzz(disk troupe::actors)
troupe_fuzz(pages troupe::actors)
troupe_fuzz(node "troupe::sim;troupe_test_actors")

# This program writes the first inputs of each corpus, using troupe's own encoders. To build
# it, type `./dev build release make_corpus`.
add_executable(make_corpus EXCLUDE_FROM_ALL make_corpus.cc)
target_link_libraries(make_corpus PRIVATE troupe::actors troupe_test_actors troupe_flags)
target_precompile_headers(make_corpus REUSE_FROM troupe_precompiled)
