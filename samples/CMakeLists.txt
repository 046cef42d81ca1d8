# This is a library, because the demo, tests and benchmarks all use it to start and kill nodes.
add_library(troupe_wordcount STATIC wordcount/load.cc wordcount/text.cc
  wordcount/cluster_processes.cc wordcount/coverage.cc wordcount/kill_run.cc)
target_link_libraries(troupe_wordcount PUBLIC troupe::actors PRIVATE troupe_flags)
target_include_directories(troupe_wordcount PUBLIC wordcount)
target_precompile_headers(troupe_wordcount REUSE_FROM troupe_precompiled)
troupe_schema(troupe_wordcount wordcount/wordcount.capnp)
troupe_join_sources(troupe_wordcount)
troupe_generate_early(troupe_wordcount)
troupe_program(troupe-wordcount SOURCES wordcount/node.cc DEPENDS troupe_wordcount)
troupe_program(troupe-demo SOURCES wordcount/demo.cc DEPENDS troupe_wordcount)

troupe_program(troupe-hello-core SOURCES hello/hello.cc DEPENDS troupe::actors)
troupe_schema(troupe-hello-core hello/hello.capnp)
add_subdirectory(embedded)

# The samples above need only the core. The others have all modules.
if(NOT TARGET troupe_all)
  return()
endif()
troupe_program(troupe-hello SOURCES hello/hello.cc DEPENDS troupe::all)
troupe_schema(troupe-hello hello/hello.capnp)
# counter/CMakeLists.txt builds the same programs with an installed troupe.
troupe_program(troupe-counter SOURCES counter/counter.cc DEPENDS troupe::all)
troupe_program(troupe-count SOURCES counter/count.cc DEPENDS troupe::client)
foreach(program counter count)
  troupe_schema(troupe-${program} counter/counter.capnp)
endforeach()
troupe_program(troupe-bank SOURCES bank/node.cc DEPENDS troupe::all)
troupe_schema(troupe-bank bank/bank.capnp)
troupe_program(troupe-savings SOURCES savings/node.cc DEPENDS troupe::all)
troupe_schema(troupe-savings savings/savings.capnp)
add_subdirectory(examples)
add_subdirectory(kafka)
troupe_program(troupe-shop SOURCES shop/main.cc DEPENDS troupe::all)
troupe_schema(troupe-shop shop/shop.capnp)
troupe_program(troupe-trade SOURCES trade/node.cc DEPENDS troupe::all)
troupe_schema(troupe-trade trade/trade.capnp)
troupe_program(troupe-leaderboard SOURCES leaderboard/node.cc DEPENDS troupe::all)
troupe_schema(troupe-leaderboard leaderboard/leaderboard.capnp)
file(GLOB page CONFIGURE_DEPENDS chat/page/* ../modules/clients/javascript/*.js)
add_custom_command(OUTPUT chat_page/page.inc DEPENDS ${page} VERBATIM
  COMMAND ${CMAKE_COMMAND} -D OUT=chat_page/page.inc -D "FILES=${page}"
          -P ${CMAKE_CURRENT_SOURCE_DIR}/chat/embed_page.cmake)
troupe_program(troupe-chat-node SOURCES chat/node.cc chat_page/page.inc DEPENDS troupe::all)
target_include_directories(troupe-chat-node PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/chat_page)
troupe_schema(troupe-chat-node chat/chat.capnp)
troupe_program(troupe-chat SOURCES chat/chat.cc DEPENDS troupe::client troupe::patterns)
troupe_schema(troupe-chat chat/chat.capnp)

# The tests of the dashboard define this function if they find Chromium.
if(COMMAND troupe_browser_test)
  troupe_browser_test(shop_page_test tests/shop_page.test.mjs troupe-shop)
endif()
