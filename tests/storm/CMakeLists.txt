file(GLOB sources CONFIGURE_DEPENDS *.cc)
list(FILTER sources EXCLUDE REGEX "/main[.]cc$")
troupe_layer(storm SOURCES ${sources} DEPENDS troupe::sim
  MODULE_HEADERS linearizability.h nemesis.h)
if(NOT TROUPE_TESTS)
  return()
endif()

# tests/whole adds the workloads of the modules to this program, so the core's tests do not build it.
troupe_program(troupe-sim SOURCES main.cc DEPENDS troupe::storm)
set_target_properties(troupe-sim PROPERTIES EXCLUDE_FROM_ALL ON)
troupe_fast_malloc(troupe-sim)
