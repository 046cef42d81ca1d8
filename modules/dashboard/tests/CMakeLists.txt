# A real browser uses the dashboard of real nodes.
set(shop ${PROJECT_SOURCE_DIR}/samples/shop)
troupe_test_node(troupe-till-shop SOURCES shop_node.cc DEPENDS troupe::all)
troupe_schema(troupe-till-shop till.capnp ${shop}/shop.capnp)
target_include_directories(troupe-till-shop PRIVATE ${shop})

troupe_browser_test(dashboard_test dashboard.test.mjs troupe-hello)
troupe_browser_test(dashboard_shop_test shop.test.mjs troupe-till-shop)
