// Authorization: the module that judges the requests of clients by Permissions
// (actors/authorizer.h).
//
// A caller proves who it is by a token in the metadata of its calls, or by its certificate
// (runtime/certificates.h). Whoever has a token may make the calls that the token allows. If nodes
// and clients have no certificates, whoever can read the network traffic can read the tokens.
//
// The permissions judge the calls of clients. The calls that actors make are the program's own, and
// are always allowed. They carry the metadata of the first caller, so a method can ask who began
// the chain (ActorContext::Metadata()). Only what a client makes a topic do is judged again at each
// subscriber, as a call of this client: the messages that it has published, and all messages to the
// actors that it has subscribed.
//
// Thread-safe. Errors: InvalidArgument, naming file and line.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "troupe/actors/authorizer.h"
#include "troupe/actors/credentials.h"
#include "troupe/actors/module.h"
#include "troupe/permissions/rules.h"
#include "troupe/permissions/watched_file.h"

namespace troupe {

inline constexpr size_t kTokenBytesMin = 16;
inline constexpr size_t kPrincipalsMax = 1024;

// The rules that say which principal may call which methods. Example:
//
//   anonymous = ["Greeter.greet"]       # Calls of anybody else.
//   [[principal]]
//   name = "shop"
//   token = "1b9d6bcd-bbfd-4b2d-9b5d-ab8dfbbd4bed"
//   storage_quota = true                # May store only as much as a public user.
//   allow = ["Order", "Stock.look"]     # A type, a method, or "*" for all.
//   [[principal]]
//   name = "billing"
//   certificate = "billing"             # The common name in the certificate.
//   operator = true                     # May run commands such as `troupe recover`.
//   allow = ["Invoice", "Log/{user}"]    # {user} is its name. rules.h has the language.
//
// The rule "Order" does not allow to list or erase orders, or to lock them in a transaction. That
// needs the rule "Order.$list", "Order.$erase" or "Order.$lock", or "*", or an operator. Only the
// rule "Order.$patch" allows to patch their states.
//
// If two types have the same name, a rule must use the interface's id instead:
// "@0xd8a5f9c3b1e04672", or with a method "@0xd8a5f9c3b1e04672.look".
class Permissions {
 public:
  // Reads the rules from TOML text. Throws an Error that names `path` and the line.
  static Permissions Parse(const std::string& text, const std::string& path,
                           const RuleNames& names = {});

  // How a caller proves who it is. If there are both a token and a certificate, the token counts.
  struct Proof {
    std::string_view token = {};
    std::string_view token_hash = {};   // In hexadecimal. Counts if there is no token.
    std::string_view certificate = {};  // The common name in the certificate.
  };
  // Returns why the caller lacks the right, or an empty string.
  std::string WhyNot(const Proof& proof, const Right& right) const;
  // The same for a method, such as "Stock.look", of all actors of a type.
  std::string WhyNot(const Proof& proof, std::string_view type, std::string_view method,
                     uint64_t type_id = 0) const {
    return WhyNot(proof, {Right::Kind::kMethod, type_id, type, {}, method});
  }

  // See Authorizer for these two.
  std::string NameOf(const Proof& proof) const;
  std::string StorageQuotaOf(const Proof& proof) const;
  bool any_storage_quota() const { return any_storage_quota_; }

  const std::vector<std::string>& unknown() const { return unknown_; }  // See Rules::unknown().

 private:
  using Digest = std::array<unsigned char, 32>;  // SHA-256 of a token. Tokens are not kept.
  struct Principal {
    std::string name;
    Rules allow;
    bool is_operator = false;
    bool storage_quota = false;
  };
  struct Entry {
    std::string place;  // Where the file has this principal, for error messages.
    std::string name;
    std::optional<std::string> token;
    std::optional<std::string> certificate;
    bool is_operator = false;
    bool storage_quota = false;
    std::optional<Rules> allow = std::nullopt;
  };
  static absl::StatusOr<Permissions> FromToml(const std::string& text, const std::string& path,
                                              const RuleNames& names);
  absl::Status Add(Entry entry);
  static Digest DigestOf(std::string_view token);
  static Digest DigestIn(std::string_view hex);
  const Principal* Find(const Proof& proof) const;  // Or null.
  std::string WhyNoOperator(std::string_view certificate) const;

  Rules anonymous_;
  bool any_storage_quota_ = false;
  std::vector<std::string> unknown_;
  std::map<Digest, Principal> by_token_;
  std::map<std::string, Principal, std::less<>> by_certificate_;
};

class Authorization : public Module, public Authorizer {
 public:
  // Without certificates, a node cannot know who sends a command, so all clients are operators.
  enum class Operators : uint8_t { kAll, kNamed };
  explicit Authorization(Permissions permissions, Operators operators = Operators::kAll)
      : operators_(operators) {
    Replace(std::move(permissions));
  }
  void Replace(Permissions permissions) const;  // Also while nodes run.

  std::optional<kj::Exception> WhyNot(const CallMetadata& caller,
                                      const Right& right) const override;
  std::string NameOf(const CallMetadata& caller) const override;
  std::string StorageQuotaOf(const CallMetadata& caller) const override;
  bool Relays(uint64_t type) const override;
  uint64_t version() const override { return version_; }

 protected:
  Authorization() = default;

  Operators operators_ = Operators::kAll;
  mutable Newest<Permissions> permissions_;
  mutable std::atomic<uint64_t> version_ = 0;
  mutable std::atomic<bool> has_storage_quotas_ =
      false;  // Saves most programs a second search per call.
};

// Adds the setting `permissions`, and judges by the newest valid text of the file that it names.
class PermissionsFile final : public Authorization {
 public:
  void AddSettings(std::vector<SettingInfo>& table, SettingSources&) const override;
  absl::Status Configure(const Settings& settings, ProgramSetup& setup) override;
  std::unique_ptr<NodeExtension> Extend(NodeSelf& node) const override;

 private:
  absl::Status Take(const std::string& text) const;

  std::string path_, first_text_;
  RuleNames names_;
};

}  // namespace troupe
