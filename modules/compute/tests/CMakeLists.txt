# Tests of blobs, teams, bags and MapReduce: in the simulator, and then with real processes.
troupe_cluster_tests(compute troupe::compute troupe::all)
troupe_schema(compute_tests blob_album.capnp)
troupe_test_node(troupe-parallel-node SOURCES process/parallel_node.cc DEPENDS troupe::compute troupe::mpi)
troupe_process_tests(compute_process PROGRAMS troupe-parallel-node DEPENDS troupe::compute)

troupe_test_node(troupe-odd-tasks SOURCES odd_tasks.cc DEPENDS troupe::compute troupe::all)
set(bin ${PROJECT_BINARY_DIR}/bin)
set(mpi_samples troupe-heat troupe-stencil troupe-ep troupe-is troupe-cg troupe-mg troupe-ft
  troupe-digits troupe-kmeans)
foreach(test "files;troupe-files-node"
             "teams;${bin};${PROJECT_SOURCE_DIR};NEEDS;${mpi_samples}"
             "bags;troupe-primes;troupe-odd-tasks"
             "signals;${bin};NEEDS;troupe-signals"
             "wordfreq;${bin};NEEDS;troupe-wordfreq;troupe-sort")
  list(POP_FRONT test name)
  troupe_script_test(compute_${name}_test ${name}_test.sh troupe ${test} TIMEOUT 240)
endforeach()
troupe_script_test(compute_files_with_permissions_test files_test.sh troupe troupe-files-node certs
  TIMEOUT 240)
troupe_script_test(compute_backup_blobs_test backup_blobs_test.sh troupe troupe-files-node)
if(NOT TROUPE_SANITIZE)  # The programs would need the sanitizer's runtime, too.
  troupe_script_test(compute_mpi_test mpi_test.sh ${PROJECT_BINARY_DIR} NEEDS troupe troupe_mpi)
endif()

add_subdirectory(run)
add_subdirectory(bench EXCLUDE_FROM_ALL)
