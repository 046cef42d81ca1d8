troupe_cluster_tests(http troupe::all patterns_test_actors)
troupe_schema(http_tests forms.capnp)
troupe_process_tests(http_process PROGRAMS troupe-bank troupe-chat-node troupe-hello
  DEPENDS troupe::all)

# A real Prometheus reads the figures of nodes, on machines that have it. `./dev test all`, and so the
# gate, installs it.
find_program(TROUPE_prometheus prometheus)
find_program(TROUPE_promtool promtool)
if(TROUPE_prometheus AND TROUPE_promtool)
  troupe_script_test(http_prometheus_test prometheus_test.sh troupe-counter troupe
    ${PROJECT_SOURCE_DIR} TIMEOUT 240)
else()
  message(STATUS "The test of deploy/prometheus is left out: there is no prometheus")
endif()
troupe_fuzz(http troupe::http)
troupe_fuzz(json troupe::http)
troupe_schema(json_fuzz forms.capnp)
