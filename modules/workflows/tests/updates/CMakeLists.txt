troupe_test_node(troupe-test-shop SOURCES shop.cc DEPENDS troupe::all)
troupe_schema(troupe-test-shop shop.capnp)
troupe_script_test(workflows_three_builds_test three_builds_test.sh troupe troupe-test-shop)
