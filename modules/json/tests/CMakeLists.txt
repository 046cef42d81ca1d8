troupe_test(json_service_test SOURCES service_test.cc DEPENDS troupe::json)
troupe_schema(json_service_test service.capnp)
