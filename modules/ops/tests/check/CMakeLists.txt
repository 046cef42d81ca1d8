troupe_test_node(troupe-test-shelves SOURCES shelves.cc SCHEMAS shelves.capnp DEPENDS troupe::all)
troupe_script_test(ops_check_backup_test check_backup_test.sh troupe troupe-test-shelves)
