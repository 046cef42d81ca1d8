find_path(RAPIDJSON_INCLUDE_DIR rapidjson/document.h REQUIRED)  # Header-only.
# RapidJSON adds numbers to null pointers, which sanitizers report.
set_source_files_properties(json/json_reader.cc PROPERTIES
  COMPILE_OPTIONS -fno-sanitize=pointer-overflow)
troupe_module(http MODULES metrics patterns queries DEPENDS CapnProto::kj-http PACKAGES kj-http
  ROOMS . json feeds server)
target_include_directories(troupe_http SYSTEM PRIVATE ${RAPIDJSON_INCLUDE_DIR})
