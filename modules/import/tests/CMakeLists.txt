# The node of the clients' tests, whose method `put` here takes a struct with fields of all kinds.
set(twin ${PROJECT_SOURCE_DIR}/modules/clients/tests/twin)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${twin}.capnp twin_state.txt)
file(READ ${twin}.capnp schema)
file(READ twin_state.txt state)
string(REGEX REPLACE "\nstruct TwinState .*" "\n" schema "${schema}")
file(GENERATE OUTPUT twin.capnp CONTENT "${schema}${state}")
troupe_test_node(import-twin-node SOURCES ${twin}.cc DEPENDS troupe::all)
troupe_schema(import-twin-node ${CMAKE_CURRENT_BINARY_DIR}/twin.capnp)

troupe_script_test(import_files_test files_test.py troupe import-twin-node TIMEOUT 300)
troupe_script_test(import_once_test once_test.py troupe troupe-bank TIMEOUT 600)
