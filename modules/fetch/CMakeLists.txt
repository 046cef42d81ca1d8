troupe_module(fetch
  HEADERS fetch.h web_request.h
  MODULE_HEADERS recorded_answer.h web_client.h)
