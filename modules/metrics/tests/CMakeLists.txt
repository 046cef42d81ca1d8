troupe_test(metrics_test SOURCES metrics_test.cc DEPENDS troupe::http)
troupe_schema(metrics_test ${PROJECT_SOURCE_DIR}/samples/counter/counter.capnp)
troupe_real_nodes(metrics_test)
