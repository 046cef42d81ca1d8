pkg_check_modules(CJOSE REQUIRED IMPORTED_TARGET GLOBAL cjose jansson)
troupe_module(public_port MODULES fetch http permissions
  DEPENDS PkgConfig::CJOSE PACKAGES cjose jansson
  ROOMS . limits users worker presence socket server)
target_include_directories(troupe_public_port SYSTEM PRIVATE ${TOMLPLUSPLUS_INCLUDE_DIR})
