#include "troupe/permissions/authorization.h"

#include <openssl/sha.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#define TOML_EXCEPTIONS 0
#include <toml++/toml.h>

#include "absl/status/status.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "troupe/patterns/topic.capnp.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

std::string Place(const std::string& path, const toml::node& node) {
  return absl::StrCat(path, " line ", node.source().begin.line);
}

// Returns true for a name such as "Order.$list".
bool IsOwnOfTroupe(const std::string& method) { return method.find(".$") != method.npos; }

absl::Status Bad(const std::string& place, const std::string& why) {
  return absl::InvalidArgumentError(absl::StrCat(place, ": ", why));
}

absl::StatusOr<std::vector<std::string>> RulesIn(const toml::node& node, const std::string& path) {
  std::vector<std::string> out;
  const auto* list = node.as_array();
  if (list == nullptr) {
    return Bad(Place(path, node), "expected a list of rules, such as [\"Order\", \"Stock.look\"]");
  }
  for (const auto& item : *list) {
    const auto* text = item.as_string();
    const bool is_rule = text != nullptr && !text->get().empty() &&
                         (text->get() == "*" || text->get().find('*') == std::string::npos);
    if (!is_rule) {
      return Bad(Place(path, item),
                 "expected a rule: a type (for all its methods), TYPE.METHOD, or \"*\"");
    }
    out.push_back(text->get());
  }
  return out;
}

absl::Status CheckKeys(const toml::table& table, const std::string& path,
                       std::initializer_list<std::string_view> known) {
  for (const auto& [key, node] : table) {
    if (std::find(known.begin(), known.end(), key.str()) != known.end()) continue;
    return Bad(
        Place(path, node),
        absl::StrCat("unknown key \"", std::string(key.str()), "\" of permissions, expected ",
                     known.size() == 2 ? "anonymous or [[principal]]"
                                       : "name, token, certificate, operator or allow"));
  }
  return absl::OkStatus();
}

// Reads the value of `key` into `out`, if `table` has this key. Returns an error if the value is
// not of type T.
template <typename T>
absl::Status Read(const toml::table& table, const std::string& path, const char* key,
                  std::optional<T>& out) {
  const toml::node* value = table.get(key);
  if (value == nullptr) return absl::OkStatus();
  out = value->value_exact<T>();
  if (out) return absl::OkStatus();
  return Bad(Place(path, *value),
             absl::StrCat("expected ", std::is_same_v<T, bool> ? "true or false" : "a text",
                          " for \"", key, "\""));
}

}  // namespace

absl::StatusOr<Permissions> Permissions::Parse(const std::string& text, const std::string& path) {
  auto parsed = toml::parse(text, path);
  if (!parsed) {
    return Bad(absl::StrCat(path, " line ", parsed.error().source().begin.line),
               absl::StrCat("not TOML: ", std::string(parsed.error().description())));
  }
  Permissions out;
  out.path_ = path;
  const toml::table& file = parsed.table();
  if (auto known = CheckKeys(file, path, {"anonymous", "principal"}); !known.ok()) return known;
  if (const auto* anonymous = file.get("anonymous")) {
    auto rules = RulesIn(*anonymous, path);
    if (!rules.ok()) return rules.status();
    out.anonymous_ = std::move(*rules);
  }
  const auto* list = file.get("principal");
  if (list == nullptr) return out;
  if (!list->is_array_of_tables()) {
    return Bad(Place(path, *list), "expected [[principal]], with name, token and allow");
  }
  for (const auto& item : *list->as_array()) {
    const toml::table& table = *item.as_table();
    const auto known =
        CheckKeys(table, path, {"name", "token", "certificate", "operator", "allow"});
    if (!known.ok()) return known;
    Entry entry;
    entry.place = Place(path, table);
    std::optional<std::string> name;
    std::optional<bool> is_operator;
    for (const absl::Status& read :
         {Read(table, path, "name", name), Read(table, path, "token", entry.token),
          Read(table, path, "certificate", entry.certificate),
          Read(table, path, "operator", is_operator)}) {
      if (!read.ok()) return read;
    }
    entry.name = name.value_or("");
    entry.is_operator = is_operator.value_or(false);
    if (const auto* allow = table.get("allow")) {
      auto rules = RulesIn(*allow, path);
      if (!rules.ok()) return rules.status();
      entry.allow = std::move(*rules);
    }
    if (auto added = out.Add(std::move(entry)); !added.ok()) return added;
  }
  return out;
}

absl::Status Permissions::Add(Entry entry) {
  const auto& [place, name, token, certificate, is_operator, allow] = entry;
  if (name.empty()) return Bad(place, "a principal needs a name");
  if (certificate && (token || certificate->empty())) {
    return Bad(place, absl::StrCat("principal ", name,
                                   " needs either a token or the name in its certificate"));
  }
  if (!certificate && (!token || token->size() < kTokenBytesMin)) {
    return Bad(place,
               absl::StrCat("the token of principal ", name, " has ", token ? token->size() : 0,
                            " bytes, expected at least ", kTokenBytesMin, ", drawn at random"));
  }
  if (is_operator && !certificate) {
    return Bad(place,
               absl::StrCat("principal ", name,
                            " can be an operator only if it has a certificate, not a token"));
  }
  if (!allow) {
    return Bad(place, absl::StrCat("principal ", name, " is allowed nothing: add allow"));
  }
  Principal principal{name, *allow, is_operator};
  const bool added = certificate
                         ? by_certificate_.emplace(*certificate, std::move(principal)).second
                         : by_token_.emplace(DigestOf(*token), std::move(principal)).second;
  if (!added) {
    return Bad(place, absl::StrCat("principal ", name, " has the same ",
                                   certificate ? "certificate" : "token", " as another principal"));
  }
  if (by_token_.size() + by_certificate_.size() > kPrincipalsMax) {
    return Bad(place, absl::StrCat("expected at most ", kPrincipalsMax, " principals"));
  }
  return absl::OkStatus();
}

Permissions::Digest Permissions::DigestOf(std::string_view token) {
  Digest out;
  SHA256(reinterpret_cast<const unsigned char*>(token.data()), token.size(), out.data());
  return out;
}

// Parses a token's digest from the hex text that Credentials() has written. If the text is
// malformed, returns a digest that matches no token.
Permissions::Digest Permissions::DigestIn(std::string_view hex) {
  Digest out = {};
  const std::string bytes = absl::HexStringToBytes(std::string(hex));
  if (bytes.size() == out.size()) std::copy(bytes.begin(), bytes.end(), out.begin());
  return out;
}

bool Permissions::Allows(const std::vector<std::string>& rules, const std::string& type,
                         const std::string& method, uint64_t type_id) {
  const std::string id = absl::StrFormat("@0x%016x", type_id);
  const std::string of_id = id + method.substr(std::min(method.find('.'), method.size()));
  return std::any_of(rules.begin(), rules.end(), [&](const std::string& rule) {
    return rule == "*" || rule == method || rule == of_id ||
           ((rule == type || rule == id) && !IsOwnOfTroupe(method));
  });
}

absl::Status Permissions::CheckNames(const std::multimap<std::string, uint64_t>& types) const {
  std::vector<std::string> rules = anonymous_;
  for (const auto& [digest, principal] : by_token_) {
    rules.insert(rules.end(), principal.allow.begin(), principal.allow.end());
  }
  for (const auto& [certificate, principal] : by_certificate_) {
    rules.insert(rules.end(), principal.allow.begin(), principal.allow.end());
  }
  for (const auto& rule : rules) {
    const auto [begin, end] = types.equal_range(rule.substr(0, rule.find('.')));
    if (begin == end || std::next(begin) == end) continue;
    return Bad(path_, absl::StrFormat("rule \"%s\" names two types, @0x%016x and @0x%016x: write "
                                      "the id of one of them instead of the name",
                                      rule, begin->second, std::next(begin)->second));
  }
  return absl::OkStatus();
}

std::string Permissions::WhyNot(const Proof& proof, const std::string& type,
                                const std::string& method, uint64_t type_id) const {
  const Principal* principal = nullptr;
  if (!proof.token.empty() || !proof.token_hash.empty()) {
    const auto found =
        by_token_.find(proof.token.empty() ? DigestIn(proof.token_hash) : DigestOf(proof.token));
    if (found == by_token_.end()) {
      return absl::StrCat("not allowed: ", method, " of ", type,
                          " was called with a token that no principal of this node has");
    }
    principal = &found->second;
  } else if (auto found = by_certificate_.find(proof.certificate);
             !proof.certificate.empty() && found != by_certificate_.end()) {
    principal = &found->second;
  }
  if (principal == nullptr) {
    if (Allows(anonymous_, type, method, type_id)) return "";
    if (!proof.certificate.empty()) {
      return absl::StrCat("not allowed: no principal of this node has the certificate \"",
                          std::string(proof.certificate), "\", and anonymous callers may not call ",
                          method, " of ", type);
    }
    return absl::StrCat("not allowed: ", method, " of ", type,
                        " needs a token, and the call carries none in its metadata \"",
                        kAuthorization, "\"");
  }
  if (principal->is_operator && IsOwnOfTroupe(method)) return "";
  if (Allows(principal->allow, type, method, type_id)) return "";
  return absl::StrCat("not allowed: principal ", principal->name, " may not call ", method, " of ",
                      type);
}

std::string Permissions::WhyNoOperator(const std::string& certificate) const {
  const auto found = by_certificate_.find(certificate);
  if (found != by_certificate_.end() && found->second.is_operator) return "";
  return absl::StrCat("not allowed: the certificate \"", certificate,
                      "\" is not one of an operator: see the permissions of this node");
}

void Authorization::Before(CallInfo& call) {
  // The mark goes from the client's call through the topic to the subscribers, and no further.
  const bool published = !call.received.Find(kPublishedByClient).empty();
  const bool publishes = !call.by_actor && call.actor.type == capnp::typeId<schema::Topic>();
  if (published || publishes) {
    call.metadata = call.metadata.With(kPublishedByClient, publishes ? "true" : "");
  }
  const auto judge = [&](const Permissions::Proof& proof) {
    auto why = permissions_.WhyNot(proof, call.type, call.method, call.actor.type);
    if (why.empty() || call.by_ticket) return;
    const bool anonymous =
        proof.token.empty() && proof.token_hash.empty() && proof.certificate.empty();
    kj::throwFatalException(
        Failed(why, anonymous ? ErrorCode::kNeedsToken : ErrorCode::kNotAllowed));
  };
  const CallMetadata& in = call.received;
  if (!call.by_actor || published)
    judge({in.Find(kAuthorization), in.Find(kTokenHash), in.Find(kCertificate)});
  static const std::string subscribed = OfSubscriber(kPublishedByClient);
  if (in.Find(subscribed).empty()) return;
  judge({"", in.Find(OfSubscriber(kTokenHash)), in.Find(OfSubscriber(kCertificate))});
  for (const char* key : kCredentialKeys) call.metadata = call.metadata.With(OfSubscriber(key), "");
}

}  // namespace troupe
