// Fuzzes the head and the body of an HTTP request. How the bytes are cut must change nothing.
#include "fuzz.h"
#include "troupe/http/server/http_session.h"
#include "troupe/http/server/http_syntax.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace troupe;
  constexpr size_t kBodyBytesMax = 1000;
  std::string_view input(reinterpret_cast<const char*>(data), size);
  const size_t head = HeadSize(input, 0);
  size_t found = 0;
  for (size_t i = 0; i < size && found == 0; ++i) found = HeadSize(input.substr(0, i + 1), i);
  fuzz::Require(found == head, "a head has one end");

  HttpRequest request;
  if (head == 0 || ReadHead(input.substr(0, head), request)) return 0;
  if (const auto call = ParseSessionHeader(request.session.value_or(""))) {
    fuzz::Require(call->oldest > 0 && call->oldest <= call->number &&
                      call->number - call->oldest < kSessionWindow,
                  "a session's open calls are bounded");
  }
  input.remove_prefix(head);
  HttpBody whole(request, kBodyBytesMax), cut(request, kBodyBytesMax);
  size_t used = cut.Take("");
  while (used < input.size() && !cut.ended()) used += cut.Take(input.substr(used, 1));
  fuzz::Require(whole.Take(input) == used && whole.ended() == cut.ended(), "a body has one end");
  fuzz::Require(whole.text == cut.text && !whole.problem == !cut.problem, "a body has one meaning");
  fuzz::Require(whole.text.size() <= kBodyBytesMax, "a body is bounded");
  return 0;
}
