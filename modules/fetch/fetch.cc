#include "troupe/fetch/fetch.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/module_context.h"
#include "troupe/fetch/recorded_answer.h"
#include "troupe/fetch/web_client.h"
#include "troupe/fetch/web_url.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/hashed_id.h"

namespace troupe {
namespace {

// Requests are counted for each target, so that those to different paths keep their keys in
// whatever order they are sent. Operators see the target, so it has only a checksum of the path.
std::string TargetOf(const WebRequest& request) {
  const auto url = WebUrl::Parse(request.url);
  const std::string path = url.ok() ? url->target.substr(0, url->target.find('?')) : "";
  return absl::StrCat(MethodOf(request), " ", WithoutSecrets(request.url), " (path ",
                      HashedId(path).ToString().substr(0, 8), ")");
}

// Other headers than the key do not count, because a replay may well send a newer token.
OutsideRequest ForJournal(const WebRequest& request) {
  const std::string key(FindHeader(request.headers, kIdempotencyKeyHeader));
  return {.target = TargetOf(request),
          .content = PackBytes(absl::StrCat(request.url, "\n", key, "\n", request.body)),
          .has_effect = HasEffect(request)};
}

bool HasKey(const WebRequest& request) {
  return !FindHeader(request.headers, kIdempotencyKeyHeader).empty();
}

// Code without a journal has no key of troupe's that would be the same whenever it runs again.
void RequireSafeToRepeat(const WebRequest& request) {
  if (HasKey(request) || request.method == "PUT" || request.method == "DELETE") return;
  Throw(Failed(absl::StrCat(
      "Fetch(): this ", TargetOf(request),
      " needs a header Idempotency-Key that names the work, such as the number of an order, "
      "because a pool or a child cannot tell a retry from a new call. If it changes nothing, set "
      "read_only instead")));
}

kj::Promise<Payload> Send(const ActorContext& context, WebRequest request,
                          const std::optional<RetryPolicy>& policy, SentBefore before) {
  ModuleContext::Effect effect = ModuleContext::Of(context).BeginEffect("Fetch()");
  WebSending sending{.policy = policy.value_or(RetryPolicy()),
                     .may_be_repeated = !before.is_known && HasEffect(request)};
  if (sending.may_be_repeated) RequireSafeToRepeat(request);
  if (policy || effect.should_persist) sending.patience = sending.policy.give_up_after;
  if (before.at) sending.earlier = {.may_have_left = true, .first = *before.at};
  auto send = [&host = ModuleContext::Of(context).node().host, request = std::move(request),
               sending]() mutable { return WebClient::Of(host).Send(std::move(request), sending); };
  return effect.may_begin.then(kj::mv(send)).then([](WebAnswer&& answer) {
    return PackBytes(EncodeAnswer(answer));
  });
}

}  // namespace

Task<WebAnswer> Fetch(const ActorContext& context, WebRequest request,
                      std::optional<RetryPolicy> policy) {
  const OutsideRequest outside = ForJournal(request);
  if (!HasKey(request)) {
    if (const auto id = ModuleContext::Of(context).TakeEffectId(outside.target))
      request.headers.emplace_back(kIdempotencyKeyHeader, id->ToString());
  }
  auto send = [&context, request = std::move(request), policy](SentBefore before) {
    return Send(context, request, policy, before);
  };
  return ModuleContext::Of(context).Request(outside, std::move(send)).then([](Payload&& packed) {
    return DecodeAnswer(UnpackBytes(packed));
  });
}

}  // namespace troupe
