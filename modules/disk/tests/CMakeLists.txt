# Two of these tests replace functions of the C library, so each is a program of its own.
foreach(test bad_sector_test rocks_record_files_test rocks_record_store_test)
  troupe_test(disk_${test} SOURCES ${test}.cc DEPENDS troupe::disk)
endforeach()
add_executable(troupe-savings-core $<TARGET_OBJECTS:troupe-savings>)
target_link_libraries(troupe-savings-core PRIVATE troupe::actors troupe_flags)
troupe_process_tests(disk_process PROGRAMS troupe-savings troupe-savings-core troupe-hello
                     troupe-hello-core)
troupe_schema(disk_process_tests ${PROJECT_SOURCE_DIR}/samples/savings/savings.capnp)
troupe_schema(disk_process_tests ${PROJECT_SOURCE_DIR}/samples/hello/hello.capnp)
troupe_test(disk_own_log_test SOURCES own_log_test.cc DEPENDS troupe::disk embedded_counter)
