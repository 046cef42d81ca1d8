troupe_cluster_tests(disk_sim troupe::disk)
