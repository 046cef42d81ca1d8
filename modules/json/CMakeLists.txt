find_path(NLOHMANN_JSON_INCLUDE_DIR nlohmann/json.hpp REQUIRED)  # Header-only.
# The library's header is large, so the other files are not compiled together with it.
set_source_files_properties(json_document.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
troupe_module(json
  HEADERS json.h
  MODULE_HEADERS json_document.h json_message.h json_plans.h)
target_include_directories(troupe_json SYSTEM PRIVATE ${NLOHMANN_JSON_INCLUDE_DIR})
