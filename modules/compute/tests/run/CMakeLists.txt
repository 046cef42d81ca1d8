# Tests of `troupe run`. slurm_test.sh needs a real Slurm, so only `./dev slurm` runs it.
troupe_test(compute_run_plan_test SOURCES run_plan_test.cc DEPENDS troupe_compute_commands)
troupe_test_node(troupe-test-run SOURCES run_program.cc DEPENDS troupe::compute troupe::all)
troupe_script_test(compute_run_test run_test.sh troupe troupe-test-run troupe-hello TIMEOUT 240)
add_executable(troupe-test-run-mpi mpi_program.cc)
target_link_libraries(troupe-test-run-mpi PRIVATE troupe::mpi)
set_target_properties(troupe-test-run-mpi PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
troupe_script_test(compute_run_mpi_test mpi_test.sh troupe troupe-test-run-mpi TIMEOUT 240)
