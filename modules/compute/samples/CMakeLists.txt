# Parallel programs. pi/CMakeLists.txt builds the first one with an installed troupe.
foreach(program primes sort)
  troupe_program(troupe-${program} SOURCES ${program}/${program}.cc DEPENDS troupe::compute troupe::all)
endforeach()
troupe_program(troupe-files-node SOURCES files/node.cc DEPENDS troupe::compute troupe::all)
add_library(troupe_samples STATIC plot.cc sample.cc)
target_link_libraries(troupe_samples PUBLIC troupe_flags)
target_include_directories(troupe_samples PUBLIC .)
foreach(program signals wordfreq)
  file(GLOB sources CONFIGURE_DEPENDS ${program}/*.cc)
  troupe_program(troupe-${program} SOURCES ${sources} DEPENDS troupe_samples troupe::compute troupe::all)
endforeach()

if(NOT TARGET troupe_with_mpi)
  return()
endif()
troupe_program(troupe-pi SOURCES pi/pi.cc DEPENDS troupe::compute troupe::all troupe_with_mpi)

# Plain MPI programs.
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
foreach(source heat/heat heat/stencil nas/ep nas/is nas/cg nas/mg nas/ft learning/digits
               learning/kmeans)
  cmake_path(GET source FILENAME program)
  add_executable(troupe-${program} ${source}.cc)
  target_link_libraries(troupe-${program} PRIVATE troupe_samples troupe_with_mpi)
endforeach()
