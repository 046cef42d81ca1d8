pkg_check_modules(TROUPE_CURL REQUIRED IMPORTED_TARGET GLOBAL libcurl>=7.87)
troupe_module(fetch MODULES json DEPENDS PkgConfig::TROUPE_CURL PACKAGES libcurl
  HEADERS fetch.h retry_policy.h web_partners.h web_request.h
  MODULE_HEADERS recorded_answer.h retries.h web_client.h)
