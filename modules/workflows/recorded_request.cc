#include "troupe/workflows/recorded_request.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "troupe/workflows/recorded_value.h"
#include "troupe/workflows/redaction.h"

namespace troupe::workflows {
namespace {

using RequestMembers = std::tuple<std::string, std::string, std::string, std::string, WebHeaders,
                                  absl::Duration, bool>;
using KeyMembers = std::tuple<absl::Duration, std::optional<absl::Time>>;

auto MembersOf(auto& request) {
  return std::tie(request.url, request.body, request.method, request.content_type, request.headers,
                  request.timeout, request.may_retry);
}

}  // namespace

size_t StartOfPath(const std::string& url) {
  return std::min(url.find_first_of("/?", sizeof "https:/"), url.size());
}

std::string RecordedRequest::Encode() const {
  return recorded::Encode(RequestMembers(MembersOf(request))) +
         recorded::Encode(KeyMembers(key_lifetime, key_used_since)) + recorded::Encode(noted_at);
}

RecordedRequest RecordedRequest::Decode(std::string_view bytes) {
  RecordedRequest out;
  MembersOf(out.request) = recorded::Take<RequestMembers>(bytes, {});
  if (!bytes.empty())
    std::tie(out.key_lifetime, out.key_used_since) = recorded::Take<KeyMembers>(bytes, {});
  if (!bytes.empty()) out.noted_at = recorded::Decode<absl::Time>(bytes);
  return out;
}

void RecordedRequest::TakeAccessFrom(const RecordedRequest& current) {
  const std::string& url = current.request.url;
  if (WithoutSecrets(request.url) != WithoutSecrets(url)) return;
  request.url.replace(0, StartOfPath(request.url), url, 0, StartOfPath(url));
  request.headers = current.request.headers;
  key_lifetime = current.key_lifetime;
}

void RecordedRequest::KeepKey(const std::string& key, absl::Time first_attempt) {
  if (FindHeader(request.headers, kIdempotencyKeyHeader).empty())
    request.headers.emplace_back(kIdempotencyKeyHeader, key);
  if (!key_used_since) key_used_since = first_attempt;
}

void RecordedRequest::DropKey() {
  std::erase_if(request.headers, [](const auto& header) {
    return absl::EqualsIgnoreCase(header.first, kIdempotencyKeyHeader);
  });
  key_used_since.reset();
}

bool RecordedRequest::MayBeForgotten(absl::Time now) const {
  return key_used_since && now >= EndOfKey(*key_used_since, key_lifetime);
}

std::string RecordedRequest::Show() const {
  const ShownRequest shown = ShowRequest(request);
  return shown.body.empty() ? shown.line : shown.line + " " + shown.body;
}

}  // namespace troupe::workflows
