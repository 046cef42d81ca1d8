# Tests of blobs, teams, bags and MapReduce: in the simulator, and then with real processes.
troupe_cluster_tests(compute troupe::compute troupe::all)
troupe_schema(compute_tests blob_album.capnp)
troupe_test_node(troupe-parallel-node SOURCES process/parallel_node.cc DEPENDS troupe::compute)
troupe_process_tests(compute_process PROGRAMS troupe-parallel-node DEPENDS troupe::compute)

troupe_test_node(troupe-odd-tasks SOURCES odd_tasks.cc DEPENDS troupe::compute troupe::all)
set(bin ${PROJECT_BINARY_DIR}/bin)
set(mpi_samples troupe-heat troupe-stencil troupe-ep troupe-is troupe-cg troupe-mg troupe-ft
  troupe-digits troupe-kmeans)
foreach(test "files;troupe-files-node"
             "bags;troupe-primes;troupe-odd-tasks"
             "signals;${bin};NEEDS;troupe-signals"
             "wordfreq;${bin};NEEDS;troupe-wordfreq;troupe-sort")
  list(POP_FRONT test name)
  troupe_script_test(compute_${name}_test ${name}_test.sh troupe ${test} TIMEOUT 240)
endforeach()
troupe_script_test(compute_files_with_permissions_test files_test.sh troupe troupe-files-node certs
  TIMEOUT 240)
troupe_script_test(compute_backup_blobs_test backup_blobs_test.sh troupe troupe-files-node)
find_program(MPICC_OF_MPICH mpicc.mpich)
find_program(MPICC_OF_OPEN_MPI mpicc.openmpi)
if(TARGET troupe_with_mpi AND NOT TROUPE_SANITIZE)  # The programs would need the sanitizer's runtime, too.
  troupe_script_test(compute_teams_test teams_test.sh troupe ${bin} ${PROJECT_SOURCE_DIR} NEEDS ${mpi_samples}
    TIMEOUT 240)
  if(MPICC_OF_MPICH AND MPICC_OF_OPEN_MPI)
    set(TROUPE_HAS_BOTH_MPIS ON)
    troupe_script_test(compute_mpi_test mpi_test.sh ${PROJECT_BINARY_DIR} NEEDS troupe troupe_mpi TIMEOUT 240)
  endif()
endif()

add_subdirectory(run)
add_subdirectory(bench EXCLUDE_FROM_ALL)
