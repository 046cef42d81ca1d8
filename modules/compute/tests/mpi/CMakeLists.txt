# A user's project, which knows nothing of troupe.
cmake_minimum_required(VERSION 3.24)
project(survivor C)
find_package(MPI 3 REQUIRED)
add_executable(survivor survivor.c)
target_link_libraries(survivor MPI::MPI_C)
