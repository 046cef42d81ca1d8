# The examples of the guide and the patterns are few programs, because headers take most of the time
# to compile them.
add_library(examples_schemas STATIC)
troupe_schema(examples_schemas guide.capnp patterns.capnp ../bank/bank.capnp ../shop/shop.capnp
  ../trade/trade.capnp)
target_include_directories(examples_schemas PUBLIC . ../bank ../shop ../trade)
target_link_libraries(examples_schemas PUBLIC troupe::client troupe::workflows PRIVATE troupe_flags)
target_precompile_headers(examples_schemas REUSE_FROM troupe_precompiled)
troupe_join_sources(examples_schemas)
troupe_generate_early(examples_schemas)

troupe_test_node(troupe-examples SOURCES node.cc DEPENDS examples_schemas troupe::all)
troupe_test_node(troupe-examples-client SOURCES client.cc DEPENDS examples_schemas troupe::queries)
