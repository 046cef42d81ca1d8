// Authorization: an interceptor that refuses calls for which the caller has no permission.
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
// Thread-safe, because an Authorization object never changes. Errors: InvalidArgument, naming file
// and line.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "troupe/actors/credentials.h"
#include "troupe/actors/interceptor.h"
#include "troupe/actors/module.h"

namespace troupe {

inline constexpr size_t kTokenBytesMin = 16;
inline constexpr size_t kPrincipalsMax = 1024;

// The rules that say which principal may call which methods. Example:
//
//   anonymous = ["Greeter.greet"]       # Calls of anybody else.
//   [[principal]]
//   name = "shop"
//   token = "1b9d6bcd-bbfd-4b2d-9b5d-ab8dfbbd4bed"
//   allow = ["Order", "Stock.look"]     # A type, a method, or "*" for all.
//   [[principal]]
//   name = "billing"
//   certificate = "billing"             # The common name in the certificate.
//   operator = true                     # May run commands such as `troupe recover`.
//   allow = ["Invoice"]
//
// The rule "Order" does not allow to list or erase orders. That needs the rule "Order.$list" or
// "Order.$erase", or "*", or an operator.
//
// If two types have the same name, a rule must use the interface's id instead:
// "@0xd8a5f9c3b1e04672", or with a method "@0xd8a5f9c3b1e04672.look".
class Permissions {
 public:
  // Reads the rules from TOML text. `path` is used in error messages only.
  static absl::StatusOr<Permissions> Parse(const std::string& text, const std::string& path);

  // How a caller proves who it is. If there are both a token and a certificate, the token counts.
  struct Proof {
    std::string_view token = {};
    std::string_view token_hash = {};   // In hexadecimal. Counts if there is no token.
    std::string_view certificate = {};  // The common name in the certificate.
  };
  // Returns the reason why the call is not allowed, or an empty string if it is allowed. `method`
  // includes the interface's name, for example "Stock.look".
  std::string WhyNot(const Proof& proof, const std::string& type, const std::string& method,
                     uint64_t type_id = 0) const;

  // Returns the reason why a client with this certificate may not run operator commands, such as
  // `troupe recover`. Returns an empty string if the client may run them. Only principals with
  // `operator = true` may.
  std::string WhyNoOperator(const std::string& certificate) const;

  // Returns InvalidArgument if a rule uses a name that two of the types in `types` have. Such a
  // rule would allow calls to both types.
  absl::Status CheckNames(const std::multimap<std::string, uint64_t>& types) const;

 private:
  using Digest = std::array<unsigned char, 32>;  // SHA-256 of a token. Tokens are not kept.
  struct Principal {
    std::string name;
    std::vector<std::string> allow;
    bool is_operator = false;
  };
  struct Entry {
    std::string place;  // Where the file has this principal, for error messages.
    std::string name;
    std::optional<std::string> token;
    std::optional<std::string> certificate;
    bool is_operator = false;
    std::optional<std::vector<std::string>> allow = std::nullopt;
  };
  absl::Status Add(Entry entry);
  static Digest DigestOf(std::string_view token);
  static Digest DigestIn(std::string_view hex);
  static bool Allows(const std::vector<std::string>& rules, const std::string& type,
                     const std::string& method, uint64_t type_id);

  std::string path_;
  std::vector<std::string> anonymous_;
  std::map<Digest, Principal> by_token_;
  std::map<std::string, Principal, std::less<>> by_certificate_;
};

class Authorization final : public Interceptor {
 public:
  explicit Authorization(Permissions permissions) : permissions_(std::move(permissions)) {}
  void Before(CallInfo& call) override;
  bool JudgesCallers() const override { return true; }

 private:
  const Permissions permissions_;
};

// The module that adds the setting `permissions`, and judges calls by the file that it names.
class PermissionsFile final : public Module {
 public:
  void AddSettings(std::vector<SettingInfo>& table, SettingSources&) const override;
  absl::Status Configure(const Settings& settings, ProgramSetup& setup) override;
};

}  // namespace troupe
