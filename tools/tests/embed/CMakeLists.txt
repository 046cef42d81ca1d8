# A project that has troupe inside, in a shared library. `.ci/long embed` builds it.
cmake_minimum_required(VERSION 3.24)
project(embed LANGUAGES CXX)

include(FetchContent)
FetchContent_Declare(troupe SOURCE_DIR ${PROJECT_SOURCE_DIR}/../../..)
set(TROUPE_MODULES reminders)
FetchContent_MakeAvailable(troupe)

foreach(target troupe_sim troupe_disk troupe_http troupe-demo)
  if(TARGET ${target})
    message(FATAL_ERROR "nobody has asked for ${target}")
  endif()
endforeach()

add_library(greeter SHARED ${troupe_SOURCE_DIR}/samples/hello/hello.cc)
target_link_libraries(greeter PRIVATE troupe::reminders)
troupe_schema(greeter ${troupe_SOURCE_DIR}/samples/hello/hello.capnp)

file(CONFIGURE OUTPUT empty.cc CONTENT "")  # main() is in the library.
add_executable(hello ${PROJECT_BINARY_DIR}/empty.cc)
target_link_libraries(hello PRIVATE greeter)
