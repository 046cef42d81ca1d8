#include "troupe/actors/calls/fetch_key.h"

#include "absl/strings/str_cat.h"
#include "troupe/rpc/status.h"

namespace troupe {

void AddFetchKey(WebRequest& request, kj::FunctionParam<std::optional<Id128>()> take_id) {
  constexpr char kHeader[] = "Idempotency-Key";
  if (!FindHeader(request.headers, kHeader).empty()) return;
  if (const auto id = take_id()) return (void)request.headers.emplace_back(kHeader, id->ToString());
  const std::string method = !request.method.empty() ? request.method
                             : request.body.empty()  ? "GET"
                                                     : "POST";
  for (const char* idempotent : {"GET", "HEAD", "OPTIONS", "PUT", "DELETE"}) {  // RFC 9110.
    if (method == idempotent) return;
  }
  kj::throwFatalException(Failed(absl::StrCat(
      "Fetch(): this ", method, " to ", request.url.substr(0, request.url.find('?')),
      " needs a header Idempotency-Key that names the work, such as the number of an order. troupe "
      "has no key that would be the same in a second attempt: not in Resume() or beside it, "
      "timers, OnActivate(), OnDeactivate(), $Troupe.readOnly methods and children, nor for a URL "
      "that a $Troupe.resumable method has called before Persisted()")));
}

}  // namespace troupe
