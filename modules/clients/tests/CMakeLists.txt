# Tests of the libraries, on machines that have their languages. `./dev test clients` installs them.
troupe_test_node(troupe-twin SOURCES twin.cc DEPENDS troupe::all)
troupe_schema(troupe-twin twin.capnp)
add_custom_target(clients_nodes ALL
  DEPENDS troupe troupe-bank troupe-chat-node troupe-counter troupe-hello troupe-plaza troupe-twin)

# clients_test(name folder NEEDS program... COMMAND ...)
function(clients_test name folder)
  cmake_parse_arguments(ARG "" "" "NEEDS;COMMAND" ${ARGN})
  set(test clients_${name}_test)
  foreach(program ${ARG_NEEDS})
    find_program(TROUPE_${program} ${program})
    if(NOT TROUPE_${program})
      message(STATUS "${test} is left out: there is no ${program}")
      return()
    endif()
  endforeach()
  add_custom_target(${test})
  add_dependencies(${test} clients_nodes)
  troupe_add_test(${test} COMMAND ${ARG_COMMAND})
  troupe_real_nodes(${test})
  set_tests_properties(${test} PROPERTIES WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/../${folder} ENVIRONMENT
    "NODE_BIN=${PROJECT_BINARY_DIR}/bin;PYTHONPATH=../python/src:../python/tests;PYTHONDONTWRITEBYTECODE=1")
endfunction()

clients_test(python python NEEDS python3 COMMAND python3 -m unittest discover -s tests)
clients_test(javascript javascript NEEDS node COMMAND node --test)
clients_test(cases tests NEEDS python3 node COMMAND python3 -m unittest test_cases)
clients_test(types tests NEEDS python3 node mypy tsc COMMAND python3 -m unittest test_types)
