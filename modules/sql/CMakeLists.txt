find_package(SQLite3 REQUIRED)
find_library(EDIT_LIBRARY edit REQUIRED)  # For the prompt.
troupe_module(sql MODULES archive http ops state_map DEPENDS ${SQLite3_LIBRARIES} PACKAGES sqlite3
  MODULE_HEADERS columns.h database.h)
target_include_directories(troupe_sql SYSTEM PRIVATE ${SQLite3_INCLUDE_DIRS})
target_link_libraries(troupe_sql INTERFACE $<BUILD_INTERFACE:${EDIT_LIBRARY}>)
