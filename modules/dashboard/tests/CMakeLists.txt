# A real browser uses the dashboard of real nodes. The pictures are then in the folder screenshots/.
# `./dev` installs Chromium, Node.js and playwright-core before it configures a build for all tests.
set(shop ${PROJECT_SOURCE_DIR}/samples/shop)
troupe_test_node(troupe-till-shop SOURCES shop_node.cc DEPENDS troupe::all)
troupe_schema(troupe-till-shop till.capnp ${shop}/shop.capnp)
target_include_directories(troupe-till-shop PRIVATE ${shop})

find_program(TROUPE_node node)
find_program(TROUPE_chromium chromium)
find_path(TROUPE_playwright playwright-core/package.json
  PATHS ${PROJECT_SOURCE_DIR}/build/browser/node_modules ENV NODE_PATH NO_DEFAULT_PATH)
if(NOT (TROUPE_node AND TROUPE_chromium AND TROUPE_playwright))
  message(STATUS "The tests of the dashboard are left out: `./dev test dashboard` installs what they need")
  return()
endif()

# troupe_browser_test(name script program), which samples/ uses, too.
function(troupe_browser_test name script program)
  set(pictures ${PROJECT_BINARY_DIR}/screenshots)
  file(MAKE_DIRECTORY ${pictures})
  set(environment NODE_BIN=${PROJECT_BINARY_DIR}/bin NODE_PATH=${TROUPE_playwright}
    CHROMIUM=${TROUPE_chromium} SCREENSHOTS=${pictures} SLOWDOWN=${TROUPE_TEST_SLOWDOWN})
  add_custom_target(${name} ALL)
  add_dependencies(${name} ${program})
  troupe_add_test(${name} TIMEOUT 400 COMMAND ${TROUPE_node} --test ${CMAKE_CURRENT_SOURCE_DIR}/${script})
  troupe_real_nodes(${name})
  set_tests_properties(${name} PROPERTIES ENVIRONMENT "${environment}")
endfunction()

troupe_browser_test(dashboard_test dashboard.test.mjs troupe-hello)
troupe_browser_test(dashboard_shop_test shop.test.mjs troupe-till-shop)
