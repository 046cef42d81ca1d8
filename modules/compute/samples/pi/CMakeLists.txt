# Builds this sample with an installed troupe.
cmake_minimum_required(VERSION 3.24)
project(pi CXX)
set(CMAKE_BUILD_TYPE Release CACHE STRING "" FORCE)

find_package(MPI REQUIRED)
find_package(troupe REQUIRED)

add_executable(pi pi.cc)
target_link_libraries(pi PRIVATE troupe::compute troupe::all MPI::MPI_CXX)
