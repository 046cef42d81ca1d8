file(GLOB sources CONFIGURE_DEPENDS *_test.cc)
troupe_joined_tests(json SOURCES ${sources} DEPENDS troupe::json)
troupe_schema(json_tests service.capnp)
