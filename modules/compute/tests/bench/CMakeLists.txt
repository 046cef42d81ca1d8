# The program of `./dev bench field`, which only this command builds.
set(shared ${PROJECT_SOURCE_DIR}/tests/bench)
file(GLOB sources CONFIGURE_DEPENDS *.cc)
list(FILTER sources EXCLUDE REGEX "/mpi_loops")  # mpi_bench.py builds it with each MPI.
troupe_program(troupe-bench-field
  SOURCES ${sources} ${shared}/report.cc ${shared}/figures.cc ${shared}/server_process.cc
  DEPENDS troupe::compute troupe_lab)
target_include_directories(troupe-bench-field PRIVATE ${PROJECT_SOURCE_DIR}/tests)
