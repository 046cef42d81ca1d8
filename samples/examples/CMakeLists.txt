# The examples of the guide and the patterns are few programs, because headers take most of the time
# to compile them.
add_library(examples_schemas STATIC)
troupe_schema(examples_schemas guide.capnp patterns.capnp ../bank/bank.capnp ../shop/shop.capnp
  ../trade/trade.capnp)
target_include_directories(examples_schemas PUBLIC . ../bank ../shop ../trade)
target_link_libraries(examples_schemas PUBLIC troupe::client troupe::queries troupe::workflows
  PRIVATE troupe_flags)
target_precompile_headers(examples_schemas REUSE_FROM troupe_precompiled)
troupe_join_sources(examples_schemas)
troupe_generate_early(examples_schemas)

# The sample `kafka` shares this one.
add_library(events_schema STATIC)
troupe_schema(events_schema events.capnp)
target_include_directories(events_schema PUBLIC .)
target_link_libraries(events_schema PUBLIC troupe::client troupe::json PRIVATE troupe_flags)
target_precompile_headers(events_schema REUSE_FROM troupe_precompiled)
troupe_generate_early(events_schema)

troupe_test_node(troupe-examples SOURCES node.cc DEPENDS examples_schemas events_schema troupe::all)
troupe_test_node(troupe-examples-client SOURCES client.cc DEPENDS examples_schemas troupe::queries)
