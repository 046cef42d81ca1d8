file(GLOB sources CONFIGURE_DEPENDS *_test.cc)
troupe_joined_tests(users SOURCES ${sources}
  DEPENDS troupe::public_port troupe::testing troupe::workflows)
troupe_schema(users_tests club.capnp)
target_compile_definitions(users_tests PRIVATE
  MAKE_TOKENS="${CMAKE_CURRENT_SOURCE_DIR}/make_tokens.mjs")
add_test(NAME users_own_schemas_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/own_schemas_test.sh ${PROJECT_SOURCE_DIR}/modules)
set_tests_properties(users_own_schemas_test PROPERTIES LABELS ${TROUPE_TEST_LABEL})
