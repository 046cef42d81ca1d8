cmake_minimum_required(VERSION 3.24)
project(counter LANGUAGES CXX)

find_package(troupe REQUIRED)

add_executable(counter counter.cc)
target_link_libraries(counter PRIVATE troupe::all)
add_executable(count count.cc)
target_link_libraries(count PRIVATE troupe::client)
foreach(program counter count)
  troupe_schema(${program} counter.capnp)
endforeach()
