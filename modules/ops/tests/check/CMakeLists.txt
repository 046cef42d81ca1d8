troupe_test_node(troupe-test-shelves SOURCES shelves.cc SCHEMAS shelves.capnp DEPENDS troupe::all)
troupe_script_test(ops_check_backup_test check_backup_test.sh troupe troupe-test-shelves)
foreach(schema first renamed)
  troupe_test_node(troupe-test-tills-${schema} SOURCES tills.cc DEPENDS troupe::all)
  troupe_schema(troupe-test-tills-${schema} ${schema}/tills.capnp)
endforeach()
target_compile_definitions(troupe-test-tills-renamed PRIVATE RENAMED)
troupe_script_test(ops_waiting_methods_test waiting_methods_test.sh
  troupe troupe-test-tills-first troupe-test-tills-renamed)
