find_path(BOOST_JSON_INCLUDE_DIR boost/json/src.hpp REQUIRED)  # Only the headers are used.
# This file compiles the library and renames its namespace, so no other is compiled together with it.
set_source_files_properties(json_document.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
troupe_module(json
  HEADERS json.h
  MODULE_HEADERS json_document.h json_message.h json_plans.h)
target_include_directories(troupe_json SYSTEM PRIVATE ${BOOST_JSON_INCLUDE_DIR})
