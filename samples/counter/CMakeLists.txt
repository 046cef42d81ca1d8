cmake_minimum_required(VERSION 3.24)
project(counter LANGUAGES CXX)

find_package(troupe REQUIRED)

add_executable(counter counter.cc)
target_link_libraries(counter PRIVATE troupe::all)
troupe_schema(counter counter.capnp)

add_executable(count count.cc)
target_link_libraries(count PRIVATE troupe::client)
troupe_schema(count counter.capnp)
