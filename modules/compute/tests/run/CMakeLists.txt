# Tests of `troupe run`. slurm_test.sh needs a real Slurm, so only `./dev slurm` runs it.
troupe_test(compute_run_plan_test SOURCES run_plan_test.cc DEPENDS troupe_compute_commands)
if(NOT TARGET troupe_with_mpi OR TROUPE_SANITIZE)  # The sanitizers would report on the MPI itself.
  return()
endif()
troupe_test_node(troupe-test-run SOURCES run_program.cc DEPENDS troupe::compute troupe::all troupe_with_mpi)
troupe_script_test(compute_run_test run_test.sh troupe troupe-test-run troupe-hello TIMEOUT 240)
foreach(name mpi files)
  add_executable(troupe-test-run-${name} ${name}_program.cc)
  target_link_libraries(troupe-test-run-${name} PRIVATE troupe_with_mpi Threads::Threads)
  target_compile_features(troupe-test-run-${name} PRIVATE cxx_std_20)
  set_target_properties(troupe-test-run-${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
  troupe_script_test(compute_run_${name}_test ${name}_test.sh troupe troupe-test-run-${name} TIMEOUT 360)
endforeach()
if(TROUPE_HAS_BOTH_MPIS)
  troupe_script_test(compute_run_networks_test networks_test.sh troupe ${PROJECT_BINARY_DIR}/bin/troupe-mpicc
    NEEDS troupe_mpi TIMEOUT 300)
  set_tests_properties(compute_run_networks_test PROPERTIES SKIP_RETURN_CODE 77)
endif()
