troupe_cluster_tests(sql ops_test_helpers troupe_sql_commands troupe_transactions_commands)
troupe_schema(sql_tests stall.capnp)
troupe_script_test(sql_command_test command_test.sh troupe troupe-leaderboard)

# The later version of the node has renamed one field, and added another.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS stall.capnp)
file(READ stall.capnp schema)
string(REGEX REPLACE "limit (@9 [^;]*);" "ceiling \\1 $Troupe.renamed(\"limit\");\n  xmin @14 :Int32 = 7;"
  schema "${schema}")
file(GENERATE OUTPUT later/stall.capnp CONTENT "${schema}")
troupe_test_node(sql-stall-node SOURCES stall_node.cc DEPENDS troupe::all)
troupe_schema(sql-stall-node stall.capnp)
troupe_test_node(sql-later-stall-node SOURCES stall_node.cc DEPENDS troupe::all)
troupe_schema(sql-later-stall-node ${CMAKE_CURRENT_BINARY_DIR}/later/stall.capnp)

file(GLOB servers /usr/lib/postgresql/*/bin/postgres)
if(servers)
  list(GET servers -1 server)
  troupe_script_test(sql_follow_test follow_test.py troupe troupe-postgres sql-stall-node
    sql-later-stall-node ${server} TIMEOUT 900)
endif()
