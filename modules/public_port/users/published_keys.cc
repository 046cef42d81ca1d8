#include "troupe/public_port/users/published_keys.h"

#include "absl/strings/str_cat.h"
#include "troupe/fetch/web_client.h"
#include "troupe/json/json_document.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr int kKeysRedirectsMax = 3;  // Ends a loop.

// Returns where the answer from `url` redirects to, if that is as safe. Else an empty text.
std::string SafeRedirect(const std::string& url, const WebAnswer& answer) {
  if (answer.status / 100 != 3) return "";
  const std::string to(FindHeader(answer.headers, "Location"));
  if (to.starts_with("https://")) return to;
  if (!to.starts_with('/') || to.starts_with("//")) return "";
  return url.substr(0, url.find_first_of("/?", url.find("//") + 2)) + to;
}

// Unlike a broken answer, which changes nothing, this is how a provider withdraws all its keys.
bool IsEmptyKeySet(const std::string& text) {
  const JsonDocument document(text);
  const JsonValue& list = document.root()["keys"];
  return list.is_list() && list.size() == 0;
}

}  // namespace

PublishedKeys::PublishedKeys(Host& host, std::string address, Newest<JwtKeys>& keys)
    : host_(host), address_(std::move(address)), keys_(keys), following_(Follow()) {}

// Each fetch is followed by a pause, so no flood of tokens makes the node flood the provider. After
// the pause, the next fetch begins if the last has failed, a worker wants one, or the keys are old.
// The workers only set a number, because the public must not put work into the control loop's
// inbox.
Task<void> PublishedKeys::Follow() {
  while (true) {
    const uint64_t fetch = ++begun_;
    const absl::Status fetched = co_await FetchOnce();
    if (fetched.ok()) {
      succeeded_ = fetch;
      trouble_.clear();
    } else {
      const bool is_new = trouble_.empty();
      trouble_ = absl::StrCat("cannot fetch the keys of users from ", WithoutSecrets(address_),
                              ": ", fetched.message());
      if (is_new) host_.log().Error("the keys of users stay as they are", {{"error", trouble_}});
    }
    const absl::Time stale = host_.clock().Now() + kKeysRefresh;
    co_await host_.timer().afterDelay(ToKj(kKeysRefetchPause));
    while (fetched.ok() && wanted_ <= fetch && host_.clock().Now() < stale)
      co_await host_.timer().afterDelay(100 * kj::MILLISECONDS);
  }
}

Task<absl::Status> PublishedKeys::FetchOnce() {
  constexpr size_t kBytesMax = 256 << 10;  // The control loop parses them.
  WebRequest request{.url = address_, .timeout = absl::Seconds(5), .may_retry = false};
  WebAnswer answer;
  try {
    for (int redirects = 0; redirects <= kKeysRedirectsMax && !request.url.empty(); ++redirects) {
      auto sent = WebClient::Of(host_).Send(request);
      answer = co_await sent;
      request.url = SafeRedirect(request.url, answer);
    }
  } catch (...) {
    co_return absl::UnavailableError(Words(internal::CaughtException()));
  }
  if (answer.status != 200 || answer.body.empty() || answer.body.size() > kBytesMax) {
    co_return absl::UnavailableError(
        absl::StrCat("got status ", answer.status, " and ", answer.body.size(), " bytes"));
  }
  if (answer.body == text_) co_return absl::OkStatus();
  auto keys = ParseJwtKeys(answer.body, KeyForm::kPublished);
  if (IsEmptyKeySet(answer.body)) {
    host_.log().Warning("the provider has withdrawn all keys of users",
                        {{"address", WithoutSecrets(address_)}});
    keys = JwtKeys();
  }
  if (!keys.ok()) co_return keys.status();
  keys_.Set(*std::move(keys));
  text_ = std::move(answer.body);
  co_return absl::OkStatus();
}

}  // namespace troupe
