// PublicUsers: tells a worker who a user is, and what the public rules allow.
//
// For one event loop only. Outlives its promises. Users may see all its errors:
//   UNIMPLEMENTED   no rule names the type or method, so it does not exist here (404)
//   kNeedsToken     the token is missing, bad or expired (401)
//   kNotAllowed     the rules forbid it (403)
//   OVERLOADED      there is no answer now (503)
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "troupe/permissions/rules.h"
#include "troupe/public_port/limits/refusals.h"
#include "troupe/public_port/users/known_user.h"

namespace troupe {

class Logins;
class NodeUsers;
struct JwtKey;
struct PublicRules;

// What a user wants to do.
struct Wish {
  Verb verb = Verb::kCall;
  uint64_t type = 0;     // Of the actor, or the language of the topic.
  std::string key = {};  // Of the actor, or the name of the topic.
  std::optional<capnp::InterfaceSchema::Method> method = std::nullopt;  // To call or publish.
};

class PublicUsers {
 public:
  // `origin` makes the calls of rules and of the program's function.
  PublicUsers(Host& host, NodeUsers& node, kj::Own<CallOrigin> origin);
  ~PublicUsers() noexcept(false);

  // An empty token gives an anonymous user. `address` pays for the check of a new token.
  kj::Promise<SharedUser> Identify(const std::string& token, const std::string& address);
  // Makes the program's function `authenticate` check the user's tokens again.
  void Forget(const std::string& user);
  // For a socket or stream, whose user Identify() has found by this token. Asks `authenticate`
  // again and again, and resolves when it no longer finds that user. Never resolves for a JWT.
  kj::Promise<troupe::Refusal> WhenSignedOut(SharedUser user, std::string token);
  // Returns why the user's token counts no longer, such as "has expired", or null.
  const char* WhyVoid(const KnownUser& user) const;

  // Finds only types that a rule names, by name or as "@0xID".
  std::optional<uint64_t> TypeNamed(std::string_view name) const;
  bool NamesType(uint64_t type) const;
  bool Offers(const Wish& wish) const;  // To anybody, for any key.

  // Returns the limits that the rules set for the wish. They are valid until the loop goes on.
  std::vector<const Rule::Limit*> LimitsOn(const KnownUser& user, const Wish& wish) const;

  // Returns nothing if the wish is allowed at once. Otherwise the promise rejects, or resolves when
  // an actor has agreed. Judges the refs in `params`, too, and whether the token has expired.
  std::optional<kj::Promise<void>> Judge(const SharedUser& user, const Wish& wish,
                                         const Payload& params = {});
  kj::Promise<void> Check(const SharedUser& user, const Wish& wish, const Payload& params = {});

  // For reading and presence, after Check(). Never resolves. Rejects when the token is void, or
  // when new rules or the asked actor forbid the wish.
  kj::Promise<void> WhileAllowed(SharedUser user, Wish wish);
  // Returns true if so many failures of Check(), the last with `refusal`, end such a wish.
  static bool EndsRight(const kj::Exception& refusal, int in_a_row);

 private:
  // A wish that is allowed if an actor answers yes to one of the questions.
  struct Doubt {
    Wish wish;
    std::vector<Rules::Question> questions;
  };

  Rules::Verdict VerdictOn(const KnownUser& user, const Wish& wish) const;
  kj::Exception Refusal(const KnownUser& user, const Wish& wish) const;
  Task<void> AskActors(SharedUser user, std::vector<Doubt> doubts);
  Task<void> WhileKnown(SharedUser user, std::string token);
  Task<void> CheckAgain(SharedUser user, Wish wish);
  kj::Promise<void> FollowRules();
  void ExpectChange();

  Host& host_;
  NodeUsers& node_;
  kj::Own<CallOrigin> origin_;
  kj::Own<Logins> logins_;
  std::shared_ptr<const PublicRules> rules_;
  std::shared_ptr<const std::vector<JwtKey>> keys_;
  kj::Own<kj::PromiseFulfiller<void>> change_;
  kj::ForkedPromise<void> changed_ = nullptr;  // Resolves at the next change of rules or keys.
  kj::Promise<void> following_;
};

}  // namespace troupe
