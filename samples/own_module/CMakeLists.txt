cmake_minimum_required(VERSION 3.24)
project(wall LANGUAGES CXX)

find_package(troupe REQUIRED)

add_executable(wall wall.cc)
target_link_libraries(wall PRIVATE troupe::actors troupe::ops)  # ops only makes the backups.
troupe_schema(wall wall.capnp)
