# The library includes a header of GoogleTest, but leaves it to programs to link GoogleTest.
find_package(GTest REQUIRED)
if(NOT TARGET troupe_sim)
  add_subdirectory(${PROJECT_SOURCE_DIR}/tests/simulator ${PROJECT_BINARY_DIR}/tests/simulator)
  add_subdirectory(${PROJECT_SOURCE_DIR}/tests/storm ${PROJECT_BINARY_DIR}/tests/storm)
endif()
troupe_module(testing MODULES fetch presence reminders watches workflows DEPENDS troupe::sim ${CMAKE_DL_LIBS}
  HEADERS fake_actor.h fake_provider.h fake_sockets.h fuzzer.h harness.h local_node.h scenario.h version.h
  PRIVATE_INCLUDES actors/calls/call.h actors/calls/caller_address.h actors/calls/method_context.h
    actors/replication/actor_store.h actors/replication/shard_replica.h
    actors/worker/worker_extension.h presence/protocol/visitor.h runtime/caught_observer.h
    runtime/user_code.h watches/protocol/shard_watches.h
    watches/protocol/watch_methods.h watches/protocol/watch_table.h workflows/test_observer.h
    workflows/workflows.capnp.h)
target_link_libraries(troupe_testing PRIVATE $<BUILD_INTERFACE:GTest::gtest>)
