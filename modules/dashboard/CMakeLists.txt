troupe_module(dashboard MODULES http ops ROOMS . server)

# The web page becomes a part of the library.
file(GLOB_RECURSE page CONFIGURE_DEPENDS page/*.html page/*.js page/*.css)
list(JOIN page " " page_list)
set(page_source ${CMAKE_CURRENT_BINARY_DIR}/dashboard_files.cc)
add_custom_command(OUTPUT ${page_source}
  COMMAND ${CMAKE_COMMAND} -D OUT=${page_source} -D FILES=${page_list}
          -P ${CMAKE_CURRENT_SOURCE_DIR}/embed_files.cmake
  DEPENDS ${page} embed_files.cmake VERBATIM)
target_sources(troupe_dashboard PRIVATE ${page_source})
