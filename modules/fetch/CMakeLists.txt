troupe_module(fetch DEPENDS CapnProto::kj-http PACKAGES kj-http
  HEADERS fetch.h web_request.h
  MODULE_HEADERS recorded_answer.h web_client.h)
