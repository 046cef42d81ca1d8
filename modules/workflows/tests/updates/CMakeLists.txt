troupe_test_node(troupe-test-shop SOURCES shop.cc DEPENDS troupe::all)
troupe_schema(troupe-test-shop shop.capnp)
troupe_script_test(workflows_three_builds_test three_builds_test.sh troupe troupe-test-shop)
# The same program as another build.
troupe_test_node(troupe-test-shop-2 SOURCES shop.cc DEPENDS troupe::all)
troupe_schema(troupe-test-shop-2 shop.capnp)
target_link_options(troupe-test-shop-2 PRIVATE LINKER:--build-id=0x0123456789abcdef00000002)
troupe_script_test(workflows_rollout_test rollout_test.sh troupe troupe-test-shop troupe-test-shop-2)
