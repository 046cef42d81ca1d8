# The programs of `./dev bench field`, which only this command builds. The last needs Open MPI.
set(bin ${PROJECT_BINARY_DIR}/bin)
set(shared ${PROJECT_SOURCE_DIR}/tests/bench)
file(GLOB sources CONFIGURE_DEPENDS *.cc)
list(FILTER sources EXCLUDE REGEX "/mpi_loops")
troupe_program(troupe-bench-field
  SOURCES ${sources} ${shared}/report.cc ${shared}/figures.cc ${shared}/server_process.cc
  DEPENDS troupe::compute troupe::mpi troupe_lab)
target_include_directories(troupe-bench-field PRIVATE ${PROJECT_SOURCE_DIR}/tests)
add_executable(troupe-bench-mpi mpi_loops.cc)
target_link_libraries(troupe-bench-mpi PRIVATE troupe::mpi troupe_flags)
set_target_properties(troupe-bench-mpi PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${bin})
add_custom_command(OUTPUT ${bin}/troupe-bench-openmpi DEPENDS mpi_loops.cc
  COMMAND mpicxx.openmpi -std=c++20 -O2 -o ${bin}/troupe-bench-openmpi
          ${CMAKE_CURRENT_SOURCE_DIR}/mpi_loops.cc VERBATIM)
add_custom_target(troupe-bench-openmpi DEPENDS ${bin}/troupe-bench-openmpi)
