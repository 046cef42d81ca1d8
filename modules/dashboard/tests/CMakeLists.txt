# A real browser looks at the dashboard while nodes are killed, on machines that have Chromium,
# Node.js and its package playwright-core. The pictures are then in the folder screenshots/.
find_program(TROUPE_chromium chromium)
find_path(TROUPE_playwright playwright-core/package.json
  PATHS ENV NODE_PATH /usr/lib/node_modules /usr/local/lib/node_modules /usr/share/nodejs)
if(TROUPE_node AND TROUPE_chromium AND TROUPE_playwright)
  set(pictures ${PROJECT_BINARY_DIR}/screenshots)
  file(MAKE_DIRECTORY ${pictures})
  add_custom_target(dashboard_test ALL)
  add_dependencies(dashboard_test clients_nodes troupe-trips)
  troupe_add_test(dashboard_test TIMEOUT 360
    COMMAND ${TROUPE_node} --test ${CMAKE_CURRENT_SOURCE_DIR}/dashboard.test.mjs)
  set(environment NODE_BIN=${PROJECT_BINARY_DIR}/bin NODE_PATH=${TROUPE_playwright}
    CHROMIUM=${TROUPE_chromium} SCREENSHOTS=${pictures} SLOWDOWN=${TROUPE_TEST_SLOWDOWN})
  troupe_real_nodes(dashboard_test)
  set_tests_properties(dashboard_test PROPERTIES ENVIRONMENT "${environment}")
else()
  message(STATUS "The test of the dashboard is left out: it needs chromium, node and playwright-core "
    "(apt install chromium nodejs npm; npm install --global playwright-core)")
endif()
