# Tests of the generator capnpc-troupe: what the generated code does, whether its text is as
# expected, and which schemas are refused.
troupe_test(capnpc_kinds_test SOURCES kinds_test.cc cart_test.cc twin_test.cc DEPENDS troupe::sim)
troupe_schema(capnpc_kinds_test kinds.capnp money.capnp cart.capnp twin.capnp)

troupe_test(capnpc_edit_test SOURCES edit_test.cc DEPENDS troupe::sim)
troupe_schema(capnpc_edit_test edit.capnp)

troupe_test(capnpc_odd_test SOURCES odd_test.cc DEPENDS troupe::actors)
troupe_schema(capnpc_odd_test odd.capnp)

troupe_test(capnpc_taken_test SOURCES taken_test.cc DEPENDS troupe::actors)
troupe_schema(capnpc_taken_test taken.capnp generic.capnp)

set(tool ${PROJECT_SOURCE_DIR}/tools/capnpc)
troupe_test(capnpc_text_test
  SOURCES text_test.cc ${tool}/declare.cc ${tool}/names.cc ${tool}/signatures.cc
          ${tool}/source_lines.cc ${tool}/taken_names.cc
  DEPENDS CapnProto::kj-async)
target_include_directories(capnpc_text_test PRIVATE ${tool})

get_property(roots GLOBAL PROPERTY TROUPE_IMPORT_ROOTS)
set(check ${CMAKE_CURRENT_SOURCE_DIR}/check.sh)
set(with ${CAPNP_TOOL} $<TARGET_FILE:capnpc-troupe> ${roots} ${CAPNP_INCLUDE_DIRECTORY})
foreach(what golden refused)
  troupe_add_test(capnpc_${what}_test COMMAND ${check} ${what} ${with} TIMEOUT 60)
endforeach()
add_custom_target(update-golden COMMAND ${check} update ${with} DEPENDS capnpc-troupe VERBATIM)
