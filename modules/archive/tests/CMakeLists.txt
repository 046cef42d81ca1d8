troupe_cluster_tests(archive ops_test_helpers troupe_archive_commands troupe_compute_commands)
troupe_schema(archive_tests gallery.capnp)
troupe_script_test(archive_restore_test restore_test.sh troupe troupe-bank TIMEOUT 600)
troupe_script_test(archive_faults_test faults_test.sh troupe troupe-bank TIMEOUT 600)
troupe_script_test(archive_history_test history_test.sh troupe troupe-leaderboard troupe-trade
  troupe-files-node TIMEOUT 600)
