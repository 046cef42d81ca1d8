# The tests of the core, and what the tests of modules share with them. No file here needs a module,
# except in bench/ and whole/, which the top CMakeLists.txt adds.
set(TROUPE_TEST_LABEL core)

# tests/<layer>/x_test.cc becomes the test <layer>_x_test.
foreach(layer runtime rpc membership actors)
  file(GLOB sources CONFIGURE_DEPENDS ${layer}/*_test.cc)
  troupe_joined_tests(${layer} SOURCES ${sources} DEPENDS troupe::sim)
endforeach()
troupe_program_schemas(rpc_tests rpc/echo.capnp)
target_link_libraries(actors_tests PRIVATE capnpc)

# A library for tests and benchmarks of real node processes: it starts the processes, connects them
# by networks, and limits their processor time.
file(GLOB sources CONFIGURE_DEPENDS lab/*.cc)
add_library(troupe_lab STATIC ${sources})
target_link_libraries(troupe_lab PUBLIC troupe_wordcount PRIVATE troupe_flags)
target_include_directories(troupe_lab PUBLIC lab)
target_precompile_headers(troupe_lab REUSE_FROM troupe_precompiled)
troupe_join_sources(troupe_lab)

foreach(version first second)
  troupe_test_node(troupe-ledger-${version} SOURCES process/ledger/ledger.cc DEPENDS troupe::actors)
  troupe_schema(troupe-ledger-${version} process/ledger/${version}/ledger.capnp)
endforeach()
target_compile_definitions(troupe-ledger-second PRIVATE LEDGER_SECOND)
troupe_process_tests(process PROGRAMS troupe-wordcount troupe-ledger-first troupe-ledger-second
  DEPENDS embedded_counter)
troupe_schema(process_tests process/ledger/second/ledger.capnp)
if(NOT TROUPE_SANITIZE AND CMAKE_BUILD_TYPE STREQUAL "Release")
  troupe_script_test(process_core_alone_test process/core_alone_test.sh troupe-hello-core)
endif()

if(NOT TROUPE_MUTATIONS)  # Otherwise these sources have the patches already.
  troupe_add_test(mutation_patches_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/mutations/patches.sh check)
endif()

add_subdirectory(storm)
add_subdirectory(sim)
add_subdirectory(capnpc)
add_subdirectory(chaos)
add_subdirectory(fuzz)
