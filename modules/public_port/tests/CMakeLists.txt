add_subdirectory(users)

troupe_test_actors(public_test_actors SCHEMAS plaza.capnp vault.capnp DEPENDS troupe::public_port)
troupe_test_node(troupe-plaza SOURCES plaza_node.cc DEPENDS public_test_actors)

file(GLOB sources CONFIGURE_DEPENDS *_test.cc)
troupe_joined_tests(public_port SOURCES ${sources} DEPENDS public_test_actors troupe::sim)
troupe_script_test(public_port_clients_test port_test.sh troupe-plaza troupe)
troupe_script_test(public_port_crowd_test crowd_test.sh troupe-plaza)
troupe_fuzz(socket_frames troupe::public_port)
troupe_fuzz(socket_message troupe::public_port)

add_subdirectory(sockets)
