pkg_check_modules(CJOSE REQUIRED IMPORTED_TARGET GLOBAL cjose jansson)
# RapidJSON adds numbers to null pointers, which sanitizers report.
set_source_files_properties(socket/socket_message.cc PROPERTIES
  COMPILE_OPTIONS -fno-sanitize=pointer-overflow)
troupe_module(public_port MODULES fetch http permissions presence
  DEPENDS PkgConfig::CJOSE PACKAGES cjose jansson
  ROOMS . limits users worker socket server)
target_include_directories(troupe_public_port SYSTEM PRIVATE ${TOMLPLUSPLUS_INCLUDE_DIR}
  ${RAPIDJSON_INCLUDE_DIR})
