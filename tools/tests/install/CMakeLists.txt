# The project of a user who builds on an installed troupe.
cmake_minimum_required(VERSION 3.24)
project(shop LANGUAGES CXX)

find_package(troupe REQUIRED)

add_executable(shop main.cc)
target_link_libraries(shop PRIVATE troupe::actors)
troupe_schema(shop ticket.capnp)

add_executable(shop_test counter_test.cc)
target_link_libraries(shop_test PRIVATE troupe::sim)
troupe_schema(shop_test ticket.capnp)
