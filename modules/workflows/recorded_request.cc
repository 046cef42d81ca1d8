#include "troupe/workflows/recorded_request.h"

#include <algorithm>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "troupe/actors/schemas/secrets.h"
#include "troupe/workflows/recorded_value.h"

namespace troupe::workflows {
namespace {

constexpr size_t kShownRequestBytesMax = 2000;  // A dead letter keeps 4 KiB of its description.
constexpr size_t kCredentialBytesMin = 8;       // A shorter text may occur in a body by chance.

using RequestMembers = std::tuple<std::string, std::string, std::string, std::string, WebHeaders,
                                  absl::Duration, bool>;
using KeyMembers = std::tuple<absl::Duration, std::optional<absl::Time>>;

auto MembersOf(auto& request) {
  return std::tie(request.url, request.body, request.method, request.content_type, request.headers,
                  request.timeout, request.may_retry);
}

bool SuggestsSecret(const std::string& name) {
  const std::string lower = absl::AsciiStrToLower(name);
  for (const char* word : {"auth", "card", "cookie", "credential", "cvc", "cvv", "key", "passw",
                           "secret", "signature", "token"}) {
    if (absl::StrContains(lower, word)) return true;
  }
  return lower == "pass" || lower == "pin" || lower == "sig";
}

// Takes a query, or the body of a form.
std::string HideSecretFields(const std::string& text) {
  std::vector<std::string> fields = absl::StrSplit(text, '&');
  for (std::string& field : fields) {
    const size_t equals = field.find('=');
    if (equals != field.npos && SuggestsSecret(field.substr(0, equals)))
      field.replace(equals + 1, field.npos, kHiddenSecret);
  }
  return absl::StrJoin(fields, "&");
}

// These two return the position after the string or the value that begins at `at`.
size_t EndOfJsonString(const std::string& json, size_t at) {
  for (++at; at < json.size() && json[at] != '"'; ++at) at += json[at] == '\\';
  return std::min(at + 1, json.size());
}
size_t EndOfJsonValue(const std::string& json, size_t at) {
  for (int depth = 0; at < json.size();) {
    const char c = json[at];
    const bool closes = c == '}' || c == ']';
    if (depth == 0 && (closes || c == ',')) break;
    if (c == '{' || c == '[') ++depth;
    if (closes) --depth;
    at = c == '"' ? EndOfJsonString(json, at) : at + 1;
  }
  return at;
}

std::string HideSecretMembers(std::string json) {
  for (size_t at = json.find('"'); at != json.npos; at = json.find('"', at)) {
    const size_t name = std::exchange(at, EndOfJsonString(json, at));
    const size_t colon = json.find_first_not_of(" \t\r\n", at);
    if (colon == json.npos || json[colon] != ':') continue;
    if (SuggestsSecret(json.substr(name + 1, at - name - 2)))
      json.replace(colon + 1, EndOfJsonValue(json, colon + 1) - colon - 1, kHiddenSecret);
  }
  return json;
}

std::string ShowBody(const WebRequest& request) {
  std::string body = request.body.substr(0, kShownRequestBytesMax);
  const size_t first = body.find_first_not_of(" \t\r\n");
  if (first != body.npos && (body[first] == '{' || body[first] == '['))
    return HideSecretMembers(std::move(body));
  if (absl::StrContains(request.content_type, "form-urlencoded")) return HideSecretFields(body);
  return SuggestsSecret(body) ? kHiddenSecret : body;  // Nobody knows where its values end.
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
  const std::string target =
      request.url.substr(StartOfPath(request.url), kShownRequestBytesMax / 2);
  const size_t query = std::min(target.find('?'), target.size());
  std::string out = absl::StrCat(MethodOf(request), " ", target.substr(0, query),
                                 HideSecretFields(target.substr(query)));
  if (!request.body.empty()) absl::StrAppend(&out, " ", ShowBody(request));
  // The credentials of a header, as in "Bearer 1234", may also be in the path or the body.
  for (const auto& [name, value] : request.headers) {
    const std::string credential = value.substr(value.rfind(' ') + 1);
    if (SuggestsSecret(name) && !absl::EqualsIgnoreCase(name, kIdempotencyKeyHeader) &&
        credential.size() >= kCredentialBytesMin)
      absl::StrReplaceAll({{credential, kHiddenSecret}}, &out);
  }
  return out;
}

}  // namespace troupe::workflows
