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
#include "troupe/patterns/topic.capnp.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/certificates.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/file_lines.h"

namespace troupe {
namespace {

std::string Place(const std::string& path, const toml::node& node) {
  return absl::StrCat(path, " line ", node.source().begin.line);
}

// Returns true for a name such as "Order.$list".
bool IsOwnOfTroupe(std::string_view method) { return method.find(".$") != method.npos; }

absl::Status Bad(const std::string& place, const std::string& why) {
  return absl::InvalidArgumentError(absl::StrCat(place, ": ", why));
}

absl::StatusOr<Rules> RulesIn(const toml::node& node, const std::string& path,
                              const RuleNames& names, std::vector<std::string>& unknown) {
  std::vector<std::string> out;
  const auto* list = node.as_array();
  if (list == nullptr) {
    return Bad(Place(path, node), "expected a list of rules, such as [\"Order\", \"Stock.look\"]");
  }
  for (const auto& item : *list) {
    const auto* text = item.as_string();
    if (text == nullptr) {
      return Bad(Place(path, item),
                 "expected a rule: a type (for all its methods), TYPE.METHOD, or \"*\"");
    }
    out.push_back(text->get());
  }
  auto rules = Rules::Parse(out, names, Rules::Scope::kCluster);
  if (!rules.ok()) return Bad(Place(path, node), std::string(rules.status().message()));
  unknown.insert(unknown.end(), rules->unknown().begin(), rules->unknown().end());
  return rules;
}

bool Grants(const Rules& rules, const Right& right, const Subject& who) {
  if (right.kind == Right::Kind::kNone) return true;
  if (right.kind == Right::Kind::kType) {
    const auto of_topics = [](const Rule& rule) { return rule.verb != Verb::kCall; };
    return rules.AllowsAny(right.type, right.type_name, std::nullopt, who) ||
           (right.type == capnp::typeId<schema::Topic>() &&
            std::ranges::any_of(rules.list(), of_topics));
  }
  if (!right.key)
    return rules.Judge({Verb::kCall, right.type, right.type_name, right.method}, who).allowed;
  return rules.AllowsCall({right.type, std::string(*right.key)}, right.type_name, right.method,
                          who);
}

std::string NameOfRight(const Right& right) {
  const std::string_view what = right.kind == Right::Kind::kState  ? "the state"
                                : right.kind == Right::Kind::kType ? "any method"
                                : right.method.empty()             ? "an observer"
                                                                   : right.method;
  return std::string(what).append(" of ").append(right.type_name);
}

absl::Status CheckKeys(const toml::table& table, const std::string& path,
                       std::initializer_list<std::string_view> known) {
  for (const auto& [key, node] : table) {
    if (std::find(known.begin(), known.end(), key.str()) != known.end()) continue;
    return Bad(
        Place(path, node),
        absl::StrCat("unknown key \"", std::string(key.str()), "\" of permissions, expected ",
                     known.size() == 2
                         ? "anonymous or [[principal]]"
                         : "name, token, certificate, operator, storage_quota or allow"));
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

Permissions::Proof ProofIn(const CallMetadata& caller) {
  return {caller.Find(kAuthorization), caller.Find(kTokenHash), caller.Find(kCertificate)};
}

}  // namespace

Permissions Permissions::Parse(const std::string& text, const std::string& path,
                               const RuleNames& names) {
  auto read = FromToml(text, path, names);
  if (!read.ok()) Throw(Failed(std::string(read.status().message())));
  return *std::move(read);
}

absl::StatusOr<Permissions> Permissions::FromToml(const std::string& text, const std::string& path,
                                                  const RuleNames& names) {
  if (const std::string why = WhyTooDeepForToml(text); !why.empty()) return Bad(path, why);
  auto parsed = toml::parse(text, path);
  if (!parsed) {
    return Bad(absl::StrCat(path, " line ", parsed.error().source().begin.line),
               absl::StrCat("not TOML: ", std::string(parsed.error().description())));
  }
  Permissions out;
  const toml::table& file = parsed.table();
  if (auto known = CheckKeys(file, path, {"anonymous", "principal"}); !known.ok()) return known;
  if (const auto* anonymous = file.get("anonymous")) {
    auto rules = RulesIn(*anonymous, path, names, out.unknown_);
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
    const auto known = CheckKeys(
        table, path, {"name", "token", "certificate", "operator", "storage_quota", "allow"});
    if (!known.ok()) return known;
    Entry entry;
    entry.place = Place(path, table);
    std::optional<std::string> name;
    std::optional<bool> is_operator, storage_quota;
    for (const absl::Status& read :
         {Read(table, path, "name", name), Read(table, path, "token", entry.token),
          Read(table, path, "certificate", entry.certificate),
          Read(table, path, "operator", is_operator),
          Read(table, path, "storage_quota", storage_quota)}) {
      if (!read.ok()) return read;
    }
    entry.name = name.value_or("");
    entry.is_operator = is_operator.value_or(false);
    entry.storage_quota = storage_quota.value_or(false);
    if (const auto* allow = table.get("allow")) {
      auto rules = RulesIn(*allow, path, names, out.unknown_);
      if (!rules.ok()) return rules.status();
      entry.allow = std::move(*rules);
    }
    if (auto added = out.Add(std::move(entry)); !added.ok()) return added;
  }
  return out;
}

absl::Status Permissions::Add(Entry entry) {
  const auto& [place, name, token, certificate, is_operator, storage_quota, allow] = entry;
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
  Principal principal{name, *allow, is_operator, storage_quota};
  any_storage_quota_ |= storage_quota;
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

const Permissions::Principal* Permissions::Find(const Proof& proof) const {
  if (proof.token.empty() && proof.token_hash.empty()) {
    const auto found = by_certificate_.find(proof.certificate);
    return found == by_certificate_.end() ? nullptr : &found->second;
  }
  const auto found =
      by_token_.find(proof.token.empty() ? DigestIn(proof.token_hash) : DigestOf(proof.token));
  return found == by_token_.end() ? nullptr : &found->second;
}

std::string Permissions::WhyNot(const Proof& proof, const Right& right) const {
  if (right.kind == Right::Kind::kOperator) return WhyNoOperator(proof.certificate);
  if (const Principal* principal = Find(proof)) {
    const bool of_operators = right.kind == Right::Kind::kType || IsOwnOfTroupe(right.method);
    if (principal->is_operator && of_operators && !NeedsItsOwnRule(right.method)) return "";
    if (Grants(principal->allow, right, {principal->name})) return "";
    return absl::StrCat("not allowed: principal ", principal->name, " may not call ",
                        NameOfRight(right), right.key ? "/" + std::string(*right.key) : "");
  }
  if (!proof.token.empty() || !proof.token_hash.empty()) {
    return absl::StrCat("not allowed: ", NameOfRight(right),
                        " was called with a token that no principal of this node has");
  }
  if (Grants(anonymous_, right, {})) return "";
  if (!proof.certificate.empty()) {
    return absl::StrCat("not allowed: no principal of this node has the certificate \"",
                        std::string(proof.certificate), "\", and anonymous callers may not call ",
                        NameOfRight(right));
  }
  return absl::StrCat("not allowed: ", NameOfRight(right),
                      " needs a token, and the call carries none in its metadata \"",
                      kAuthorization, "\"");
}

std::string Permissions::NameOf(const Proof& proof) const {
  const Principal* principal = Find(proof);
  return principal == nullptr ? "" : principal->name;
}

std::string Permissions::StorageQuotaOf(const Proof& proof) const {
  const Principal* principal = Find(proof);
  return principal != nullptr && principal->storage_quota ? "principal " + principal->name : "";
}

std::string Permissions::WhyNoOperator(std::string_view certificate) const {
  const Principal* principal = Find({.certificate = certificate});
  if (certificate == kNodeCertificateName || (principal && principal->is_operator)) return "";
  return absl::StrCat("not allowed: the certificate \"", std::string(certificate),
                      "\" is not one of an operator: see the permissions of this node");
}

void Authorization::Replace(Permissions permissions) const {
  has_storage_quotas_ = permissions.any_storage_quota();
  permissions_.Set(std::move(permissions));
  ++version_;
}

std::string Authorization::NameOf(const CallMetadata& caller) const {
  return permissions_.Get()->NameOf(ProofIn(caller));
}

std::string Authorization::StorageQuotaOf(const CallMetadata& caller) const {
  return has_storage_quotas_ ? permissions_.Get()->StorageQuotaOf(ProofIn(caller)) : "";
}

bool Authorization::Relays(uint64_t type) const { return type == capnp::typeId<schema::Topic>(); }

std::optional<kj::Exception> Authorization::WhyNot(const CallMetadata& caller,
                                                   const Right& right) const {
  using enum Right::Kind;
  const Permissions::Proof proof = ProofIn(caller);
  const bool named = operators_ == Operators::kNamed || !proof.certificate.empty();
  if (!caller.Find(kUser).empty()) {  // The public port has judged it, by its own rules.
    if (right.kind != kOperator && right.kind != kState && !IsOwnOfTroupe(right.method)) return {};
  } else if (right.kind == kOperator && !named) {
    return {};
  }
  const std::string why =
      permissions_.Get()->WhyNot(proof, right.kind == kState && named ? Right{kOperator} : right);
  if (why.empty()) return {};
  const bool anonymous =
      proof.token.empty() && proof.token_hash.empty() && proof.certificate.empty();
  return Failed(why, anonymous ? ErrorCode::kNeedsToken : ErrorCode::kNotAllowed);
}

}  // namespace troupe
