// Rules: what one kind of caller may do. The permissions of a cluster and the rules of a public
// port are written in this language, which README.md describes.
//
//   [read|history|publish|join|pass] TYPE[.METHOD][/KEY] [if CONDITION [and CONDITION]...]
//       [limit COUNT/PERIOD [per address]]
//
// Pure and immutable. Errors: InvalidArgument, quoting the rule.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "capnp/schema.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/permissions/key_pattern.h"

namespace troupe {

class Registry;

enum class Verb : uint8_t {
  kCall,
  kRead,     // A topic. The type is its language, and the key its name.
  kPublish,  // Likewise.
  kJoin,     // To be present at an actor.
  kPass,     // To name an actor by a ref in parameters.
  kHistory,  // Beside kRead: to read the messages from before the subscription.
};

// The names that rules may use.
struct RuleNames {
  std::vector<capnp::InterfaceSchema> types;
  // What no schema has: rights of every type, such as "$list", and others, such as "Blobs.put".
  std::vector<std::string> others = {};

  static RuleNames Of(const Registry& registry, std::vector<std::string> others = {});
};

struct Rule {
  // A read-only method that must answer true.
  struct Question {
    uint64_t type = 0;
    capnp::InterfaceSchema::Method method;
    std::optional<KeyPattern> key;  // If not set, the key of the request.
  };

  // How often one user may make the requests that the rule covers. Anonymous users count by
  // address.
  struct Limit {
    size_t count = 0;
    absl::Duration period = {};
    bool per_address = false;  // Users count by address, too.
    std::string rule = {};     // Its whole text.
  };

  Verb verb = Verb::kCall;
  uint64_t type = 0;      // 0 if no schema has the name.
  std::string type_name;  // "*" for all types.
  std::string method;     // With its interface if that is known, as in "Stock.look". Empty for all.
  std::optional<KeyPattern> key;
  Claims needs;
  std::optional<Question> question;
  std::optional<Limit> limit;
};

class Rules {
 public:
  enum class Scope : uint8_t { kCluster, kPublic };
  static absl::StatusOr<Rules> Parse(const std::vector<std::string>& texts, const RuleNames& names,
                                     Scope scope);
  // Has a message for each rule that names an unknown type or method. Another program of the
  // cluster may know them, so they are an error only in Scope::kPublic. Report them.
  const std::vector<std::string>& unknown() const { return unknown_; }

  struct Request {
    Verb verb = Verb::kCall;
    uint64_t type = 0;
    std::string_view type_name = {};
    std::string_view method = {};  // As in Rule. If empty, only rules for all methods match.
    std::optional<std::string_view> key = std::nullopt;  // Likewise.
    bool by_name_only = false;  // A rule for all methods of the type is not enough.
  };
  struct Question {
    ActorId actor;
    capnp::InterfaceSchema::Method method;
  };
  struct Verdict {
    bool allowed = false;
    std::vector<Question> questions = {};  // Otherwise, one yes to these allows the request.
  };
  Verdict Judge(const Request& request, const Subject& who) const;
  // Returns the limits of all rules that cover the request, even if another rule allows it without
  // one. Whatever an asked actor would answer, its rule counts.
  std::vector<const Rule::Limit*> LimitsOn(const Request& request, const Subject& who) const;
  bool has_limits() const { return has_limits_; }
  // Returns true if a rule has the verb, type and method, for whatever key and caller.
  bool Names(const Request& request) const;

  // Judges a call as an interceptor sees it (CallInfo), also one to the actor of a topic.
  bool AllowsCall(const ActorId& actor, std::string_view type_name, std::string_view method,
                  const Subject& who) const;
  // Returns true if `who` has any right on this type or, with a key, on this actor.
  bool AllowsAny(uint64_t type, std::string_view type_name, std::optional<std::string_view> key,
                 const Subject& who) const;

  const std::vector<Rule>& list() const { return rules_; }

 private:
  std::vector<Rule> rules_;
  std::vector<std::string> unknown_;
  bool has_limits_ = false;
};

// Returns a name such as "Stock.look".
std::string NameInRules(capnp::InterfaceSchema::Method method);
// Returns true for a right that neither the rule "*" nor being an operator includes.
inline bool NeedsItsOwnRule(std::string_view method) { return method.ends_with(".$patch"); }
// Returns false for the keys of observers, pools, children and tickets, which no pattern matches.
bool IsPlainKey(std::string_view key);

}  // namespace troupe
