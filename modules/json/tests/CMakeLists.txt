troupe_joined_tests(json SOURCES message_test.cc service_test.cc DEPENDS troupe::json)
troupe_schema(json_tests service.capnp)
