file(GLOB sources CONFIGURE_DEPENDS *.cc traders/*.cc)
list(REMOVE_ITEM sources ${CMAKE_CURRENT_SOURCE_DIR}/main.cc)
file(GLOB schemas CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.capnp)
troupe_layer(sim SOURCES ${sources} SCHEMAS ${schemas} DEPENDS troupe::actors)
troupe_schema(troupe_sim traders/trader.capnp)
troupe_generate_early(troupe_sim)
troupe_program(troupe-sim SOURCES main.cc DEPENDS troupe::sim)
troupe_fast_malloc(troupe-sim)

# The library for tests of actors. The library includes a header of GoogleTest but does not link to
# GoogleTest. So programs that include the headers of this library need GoogleTest themselves.
file(GLOB sources CONFIGURE_DEPENDS testing/*.cc)
troupe_layer(testing FOLDER sim/testing SOURCES ${sources} DEPENDS troupe::sim)
