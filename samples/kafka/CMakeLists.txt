# The bridge to Kafka and its node are built only if librdkafka is installed.
pkg_check_modules(RDKAFKA QUIET IMPORTED_TARGET rdkafka++)
if(NOT RDKAFKA_FOUND OR CMAKE_CROSSCOMPILING)
  return()
endif()
troupe_program(troupe-meters SOURCES node.cc DEPENDS events_schema troupe::all)
troupe_program(troupe-kafka SOURCES bridge.cc DEPENDS events_schema troupe::state_map PkgConfig::RDKAFKA)
