#include "troupe/workflows/redaction.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "troupe/actors/schemas/secrets.h"
#include "troupe/fetch/retries.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/printable.h"
#include "troupe/workflows/recorded_request.h"

namespace troupe::workflows {
namespace {

// Shorter texts occur by chance. What a schema calls secret counts sooner, because it may be a PIN.
constexpr size_t kCredentialBytesMin = 8;
constexpr size_t kSecretBytesMin = 4;
constexpr size_t kTokenBytesMin = 24;
constexpr size_t kSecretsMax = 256;  // Each shown text is searched for each of them.
constexpr std::string_view kCutMark = "…";
constexpr char kBlanks[] = " \t\r\n";

bool IsPartOfWord(char c) { return absl::ascii_isalnum(c) || c == '_' || c == '-'; }

size_t EndOfWord(const std::string& text, size_t at) {
  while (at < text.size() && IsPartOfWord(text[at])) ++at;
  return at;
}

// Lets "apiKey" and "api_key" be the same name.
std::string PlainName(std::string_view name) {
  std::string out;
  for (const char c : name) {
    if (absl::ascii_isalnum(c)) out += absl::ascii_tolower(c);
  }
  return out;
}

// A random token mixes both cases and digits. So do the ids of some services, but these begin with
// their kind, as in "ch_3MmlLrLkdIwHu7ix0snN0B15", and an operator needs them.
bool LooksLikeToken(std::string_view word) {
  constexpr size_t kKindBytesMax = 8;
  constexpr std::string_view kKindsOfKeys[] = {"sk", "rk", "tok", "whsec", "ghp", "gho", "ghs"};
  if (word.size() < kTokenBytesMin || std::ranges::none_of(word, absl::ascii_isupper) ||
      std::ranges::none_of(word, absl::ascii_islower) ||
      std::ranges::none_of(word, absl::ascii_isdigit))
    return false;
  const std::string_view kind = word.substr(0, word.find('_'));
  const bool is_id = kind.size() >= 2 && kind.size() <= kKindBytesMax &&
                     std::ranges::all_of(kind, absl::ascii_islower) &&
                     std::ranges::count(kKindsOfKeys, kind) == 0 && !SuggestsSecret(word);
  return !is_id;
}

std::string HideTokens(std::string text) {
  for (size_t at = 0; at < text.size(); at = EndOfWord(text, at) + 1) {
    const size_t size = EndOfWord(text, at) - at;
    if (LooksLikeToken(std::string_view(text).substr(at, size)))
      text.replace(at, size, kHiddenSecret);
  }
  return text;
}

// These two return the position after the string or the value that begins at `at`.
size_t EndOfJsonString(const std::string& json, size_t at) {
  for (++at; at < json.size() && json[at] != '"'; ++at) at += json[at] == '\\' ? 1 : 0;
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

bool IsJsonBody(std::string_view body) {
  const size_t first = body.find_first_not_of(kBlanks);
  return first != body.npos && (body[first] == '{' || body[first] == '[');
}

// Returns the beginning of a body, or only its size if it is no text.
std::string BeginningOf(const std::string& body) {
  const std::string_view first = std::string_view(body).substr(0, kShownBytesMax);
  if (!Utf8Check().Add(first) || first.find('\0') != first.npos)
    return absl::StrCat("(", body.size(), " bytes)");
  return CutText(body, kShownBytesMax);
}

bool IsFormType(std::string_view content_type) {
  return content_type.find("form-urlencoded") != content_type.npos;
}

ShownRequest ShowWith(Redaction& redaction, const WebRequest& request) {
  redaction.LearnCredentials(request);
  const std::string target = CutText(request.url.substr(StartOfPath(request.url)), 500);
  ShownRequest out{absl::StrCat(MethodOf(request), " ", target.starts_with('/') ? "" : "/",
                                redaction.Target(target)),
                   BeginningOf(request.body)};
  if (IsJsonBody(out.body)) {
    out.body = redaction.Body(out.body);
  } else if (IsFormType(request.content_type)) {
    out.body = redaction.Form(out.body);
  } else {  // Nobody knows where its values end.
    out.body = SuggestsSecret(out.body) ? kHiddenSecret : redaction.Body(out.body);
  }
  return out;
}

}  // namespace

std::string CutText(std::string_view text, size_t bytes_max) {
  size_t size = std::min(text.size(), bytes_max);
  while (size > 0 && size < text.size() && (text[size] & 0xc0) == 0x80) --size;
  const std::string_view kept = text.substr(0, size);
  if (!IsUtf8(kept)) return CutText(Printable(text.substr(0, bytes_max + 1)), bytes_max);
  return std::string(kept).append(size < text.size() ? kCutMark : "");
}

bool SuggestsSecret(std::string_view name) {
  const std::string lower = absl::AsciiStrToLower(std::string(name));
  for (const char* word : {"auth", "card", "cookie", "credential", "cvc", "cvv", "jwt", "key",
                           "passw", "secret", "signature", "token"}) {
    if (absl::StrContains(lower, word)) return true;
  }
  return lower == "pass" || lower == "pin" || lower == "sig";
}

ShownRequest ShowRequest(const WebRequest& request) {
  Redaction redaction;
  return ShowWith(redaction, request);
}

std::string ShowAnswer(const WebRequest& request, const WebAnswer& answer) {
  if (answer.body.empty()) return "";
  Redaction redaction;
  const ShownRequest asked = ShowWith(redaction, request);
  const std::string body = BeginningOf(answer.body);
  if (IsJsonBody(body)) return redaction.Body(body);
  if (IsFormType(FindHeader(answer.headers, "Content-Type"))) return redaction.Form(body);
  // The whole answer to "GET /token" may be one.
  const bool is_secret =
      answer.status < 300 && SuggestsSecret(asked.line.substr(0, asked.line.find_first_of("?<")));
  return is_secret ? kHiddenSecret : redaction.Body(body);
}

// ---- What it learns

bool Redaction::LearnNames(capnp::StructSchema schema) {
  std::set<uint64_t> seen;
  return ContainsSecret(schema, seen);
}

// A generic struct, such as a map, is searched once for each list of arguments.
bool Redaction::ContainsSecret(capnp::Type type, std::set<uint64_t>& seen) {
  while (type.isList()) type = type.asList().getElementType();
  if (!type.isStruct()) return false;
  const capnp::StructSchema schema = type.asStruct();
  if (!seen.insert(schema.getProto().getId() ^ schema.hashCode()).second) return false;
  bool found = false;
  for (const auto field : schema.getFields()) {
    if (IsSecret(field)) names_.insert(PlainName(field.getProto().getName().cStr()));
    found |= IsSecret(field) || ContainsSecret(field.getType(), seen);
  }
  return found;
}

void Redaction::LearnValues(capnp::DynamicStruct::Reader message) { LearnFrom(message); }

void Redaction::LearnFrom(const capnp::DynamicValue::Reader& value) {
  if (value.getType() == capnp::DynamicValue::LIST) {
    for (const auto item : value.as<capnp::DynamicList>()) LearnFrom(item);
  }
  if (value.getType() != capnp::DynamicValue::STRUCT) return;
  const auto fields = value.as<capnp::DynamicStruct>();
  for (const auto field : fields.getSchema().getFields()) {
    if (!fields.has(field)) continue;
    IsSecret(field) ? LearnAllOf(fields.get(field)) : LearnFrom(fields.get(field));
  }
}

void Redaction::LearnAllOf(capnp::DynamicValue::Reader secret) {
  switch (secret.getType()) {
    case capnp::DynamicValue::TEXT:
      return Learn(secret.as<capnp::Text>().cStr(), kSecretBytesMin);
    case capnp::DynamicValue::INT:
    case capnp::DynamicValue::UINT:
      return Learn(kj::str(secret).cStr(), kSecretBytesMin);
    case capnp::DynamicValue::LIST:
      for (const auto item : secret.as<capnp::DynamicList>()) LearnAllOf(item);
      return;
    case capnp::DynamicValue::STRUCT: {
      const auto fields = secret.as<capnp::DynamicStruct>();
      for (const auto field : fields.getSchema().getFields()) {
        if (fields.has(field)) LearnAllOf(fields.get(field));
      }
      return;
    }
    default:
      return;
  }
}

void Redaction::LearnCredentials(const WebRequest& request) {
  const auto learn_parts = [this](const std::string& text, const char* separators) {
    for (const auto part : absl::StrSplit(text, absl::ByAnyChar(separators)))
      Learn({part.data(), part.size()}, kCredentialBytesMin);
  };
  for (const auto& [name, value] : request.headers) {
    if (SuggestsSecret(name) && !absl::EqualsIgnoreCase(name, kIdempotencyKeyHeader))
      learn_parts(value, " ;,=");
  }
  const std::string authority = request.url.substr(0, StartOfPath(request.url));
  if (const size_t at = authority.rfind('@'); at != authority.npos)
    learn_parts(authority.substr(0, at), ":/");
}

void Redaction::LearnSecret(std::string_view value) { Learn(value, kSecretBytesMin); }

std::vector<std::string> Redaction::ValuesIn(std::string_view bytes) const {
  std::vector<std::string> found;
  for (const std::string& secret : values_) {
    if (bytes.find(secret) != bytes.npos) found.push_back(secret);
  }
  return found;
}

// A secret is also known in the forms that it has in JSON and in a URL.
void Redaction::Learn(std::string_view secret, size_t bytes_min) {
  if (secret.size() < bytes_min || secret == kHiddenSecret || values_.size() >= kSecretsMax) return;
  secret = secret.substr(0, kShownBytesMax);
  const std::string quoted = QuotedJson(secret), encoded = PercentEncode(secret);
  values_.insert({std::string(secret), quoted.substr(1, quoted.size() - 2), encoded,
                  absl::StrReplaceAll(encoded, {{"%20", "+"}})});
}

// ---- What it hides

std::string Redaction::Text(std::string text) const {
  for (const std::string& secret : values_) {
    if (text.find(secret) != text.npos) absl::StrReplaceAll({{secret, kHiddenSecret}}, &text);
    if (!text.ends_with(kCutMark)) continue;
    // The cut may have gone through the secret.
    const std::string_view kept(text.data(), text.size() - kCutMark.size());
    size_t size = std::min(secret.size(), kept.size());
    while (size >= kSecretBytesMin && !kept.ends_with(std::string_view(secret).substr(0, size)))
      --size;
    if (size >= kSecretBytesMin) text.replace(kept.size() - size, size, kHiddenSecret);
  }
  return text;
}

// Each of these first hides the values that it knew before, and only then learns new ones.

std::string Redaction::Target(std::string_view path_and_query) {
  const std::string target = Text(std::string(path_and_query));
  const size_t query = target.find('?');
  if (query == target.npos) return HideTokens(target);
  return HideTokens(target.substr(0, query + 1) + HideFields(target.substr(query + 1)));
}

std::string Redaction::Form(std::string_view form) {
  return HideTokens(HideFields(Text(std::string(form))));
}

std::string Redaction::Body(std::string_view json_or_prose) {
  std::string body = Text(std::string(json_or_prose));
  const bool is_json = IsJsonBody(body);
  return HideTokens(is_json ? HideMembers(std::move(body)) : HideAfterName(std::move(body)));
}

bool Redaction::IsSecretName(std::string_view name) const {
  return SuggestsSecret(name) || (!names_.empty() && names_.contains(PlainName(name)));
}

std::string Redaction::HideFields(std::string_view form) {
  std::vector<std::string> fields = absl::StrSplit(std::string(form), '&');
  for (std::string& field : fields) {
    const size_t equals = field.find('=');
    if (equals == field.npos || !IsSecretName(field.substr(0, equals))) continue;
    Learn(field.substr(equals + 1), kCredentialBytesMin);
    field.replace(equals + 1, field.npos, kHiddenSecret);
  }
  return absl::StrJoin(fields, "&");
}

std::string Redaction::HideMembers(std::string json) {
  for (size_t at = json.find('"'); at != json.npos; at = json.find('"', at)) {
    const size_t name = std::exchange(at, EndOfJsonString(json, at));
    const size_t colon = json.find_first_not_of(kBlanks, at);
    if (colon == json.npos || json[colon] != ':') continue;
    if (!IsSecretName(json.substr(name + 1, at - name - 2))) continue;
    const size_t end = EndOfJsonValue(json, colon + 1);
    const size_t value = json.find_first_not_of(kBlanks, colon + 1);
    if (value < end && json[value] == '"')
      Learn(json.substr(value + 1, EndOfJsonString(json, value) - value - 2), kCredentialBytesMin);
    json.replace(colon + 1, end - colon - 1, QuotedJson(kHiddenSecret));
  }
  return json;
}

// Leaves "the card was declined" alone, but not "password: x" or "<token>x</token>".
std::string Redaction::HideAfterName(std::string prose) const {
  for (size_t at = 0; at < prose.size(); at = EndOfWord(prose, at) + 1) {
    if (prose.compare(at, sizeof kHiddenSecret - 1, kHiddenSecret) == 0) {
      at += sizeof kHiddenSecret - 2;
      continue;
    }
    const size_t end = EndOfWord(prose, at), sign = prose.find_first_not_of(' ', end);
    if (sign != prose.npos && std::string_view("=:>\"").find(prose[sign]) != prose.npos &&
        IsSecretName(prose.substr(at, end - at)))
      return prose.replace(sign + 1, prose.npos, kHiddenSecret);
  }
  return prose;
}

}  // namespace troupe::workflows
