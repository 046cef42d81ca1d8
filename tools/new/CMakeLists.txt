cmake_minimum_required(VERSION 3.24)
project(my-troupe-app LANGUAGES CXX)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()

find_package(troupe REQUIRED)
find_package(GTest REQUIRED)

# A library with the actors. Both the node and the tests use it.
add_library(actors STATIC)
troupe_schema(actors counter.capnp)
target_link_libraries(actors PUBLIC troupe::all)

add_executable(my-troupe-app main.cc)
target_link_libraries(my-troupe-app PRIVATE actors)

# The target `image` gathers the files of a container image in build/image.
troupe_image(my-troupe-app)

enable_testing()
add_executable(counter_test counter_test.cc)
target_link_libraries(counter_test PRIVATE actors troupe::testing GTest::gmock_main)
target_compile_options(counter_test PRIVATE -g1)  # Lines for the stack of a crash.
add_test(NAME counter_test COMMAND counter_test)
