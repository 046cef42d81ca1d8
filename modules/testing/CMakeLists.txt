# The library includes a header of GoogleTest, but leaves it to programs to link GoogleTest.
find_package(GTest REQUIRED)
if(NOT TARGET troupe_sim)
  add_subdirectory(${PROJECT_SOURCE_DIR}/tests/simulator ${PROJECT_BINARY_DIR}/tests/simulator)
  add_subdirectory(${PROJECT_SOURCE_DIR}/tests/storm ${PROJECT_BINARY_DIR}/tests/storm)
endif()
troupe_module(testing MODULES disk fetch presence reminders watches DEPENDS troupe::sim ${CMAKE_DL_LIBS}
  HEADERS fake_sockets.h fuzzer.h harness.h local_node.h)
target_link_libraries(troupe_testing PRIVATE $<BUILD_INTERFACE:GTest::gtest>)
