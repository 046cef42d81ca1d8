cmake_minimum_required(VERSION 3.24)
project(my-troupe-app LANGUAGES CXX)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()

find_package(troupe REQUIRED)
find_package(GTest REQUIRED)

# A library with the actors, which both the node and the tests use. So an edit of a method in a file
# *_actor.cc is compiled once.
file(GLOB methods CONFIGURE_DEPENDS *_actor.cc)
add_library(actors STATIC ${methods})
troupe_schema(actors counter.capnp)
target_link_libraries(actors PUBLIC troupe::all)

add_executable(my-troupe-app main.cc)
target_link_libraries(my-troupe-app PRIVATE actors)
troupe_precompile(actors my-troupe-app)

# The target `image` gathers the files of a container image in build/image.
troupe_image(my-troupe-app)

enable_testing()
add_executable(counter_test counter_test.cc)
target_link_libraries(counter_test PRIVATE actors troupe::testing GTest::gmock_main)
target_compile_options(counter_test PRIVATE -O0 -g1)  # Quick to compile, and lines for a crash.
troupe_precompile(counter_test)
add_test(NAME counter_test COMMAND counter_test)
