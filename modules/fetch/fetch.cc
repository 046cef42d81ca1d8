#include "troupe/fetch/fetch.h"

#include "absl/strings/str_cat.h"
#include "troupe/fetch/web_client.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// Throws FAILED if the request needs a key, and the calling code has none that would be the same
// whenever it runs again.
void AddKey(ActorContext& context, WebRequest& request) {
  constexpr char kHeader[] = "Idempotency-Key";
  if (!FindHeader(request.headers, kHeader).empty()) return;
  if (const auto id = context.TakeEffectId(request.url)) {
    return (void)request.headers.emplace_back(kHeader, id->ToString());
  }
  const std::string method = !request.method.empty() ? request.method
                             : request.body.empty()  ? "GET"
                                                     : "POST";
  for (const char* idempotent : {"GET", "HEAD", "OPTIONS", "PUT", "DELETE"}) {  // RFC 9110.
    if (method == idempotent) return;
  }
  kj::throwFatalException(Failed(absl::StrCat(
      "Fetch(): this ", method, " to ", request.url.substr(0, request.url.find('?')),
      " needs a header Idempotency-Key that names the work, such as the number of an order. troupe "
      "has no key that would be the same in a second attempt: not in "
      "timers, OnActivate(), OnDeactivate(), $Troupe.readOnly methods and children")));
}

}  // namespace

NamedTask<WebAnswer> Fetch(ActorContext& context, WebRequest request) {
  AddKey(context, request);
  ActorContext::Effect effect = context.BeginEffect("Fetch()");
  request.timeout = std::min(request.timeout, effect.time_left);
  return effect.may_begin.then(
      [&host = context.node().host, request = std::move(request)]() mutable {
        return WebClient::Of(host).Send(std::move(request));
      });
}

}  // namespace troupe
