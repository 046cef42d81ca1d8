// Logins: finds the users of tokens for one worker, and remembers them.
//
// Each check belongs to a connection and ends with it, so the limits on connections also bound the
// checks that wait. Signatures are checked within the budget for strangers, in which addresses take
// turns (runtime/tls/strangers.h).
//
// For one event loop only. Errors: as PublicUsers.
#pragma once

#include <array>
#include <string>

#include "absl/container/node_hash_map.h"
#include "troupe/public_port/limits/rate_table.h"
#include "troupe/public_port/limits/shares.h"
#include "troupe/public_port/users/known_user.h"
#include "troupe/public_port/users/node_users.h"
#include "troupe/runtime/log_throttle.h"

namespace troupe {

// For the program's function, an asked actor, or new keys. Outlasts a failover.
inline constexpr absl::Duration kUserCheckLimit = absl::Seconds(5);

kj::Exception BadToken(const std::string& why);

class Logins {
 public:
  Logins(Host& host, NodeUsers& node, kj::Own<CallOrigin> origin);

  kj::Promise<SharedUser> Identify(const std::string& token, const std::string& address);
  void Forget(const std::string& user);  // What the program's function has said about this user.
  // Logs an error of the program's code, and returns what its user may see of it.
  kj::Exception Conceal(const char* checked, const kj::Exception& error);

 private:
  using Digest = std::array<unsigned char, 32>;
  using Found = absl::StatusOr<KnownUser>;  // Unavailable if there is no answer now.
  struct Remembered {
    SharedUser user;
    absl::Time until;                                // By the wall clock.
    std::shared_ptr<const JwtKeys> keys;             // With other keys, the token is checked again.
    std::shared_ptr<Shares::Share> share = nullptr;  // Of `cache_shares_`.
  };

  Task<Found> ByKeys(std::string token, std::string address);
  kj::Promise<Found> Verify(const std::string& token, const std::string& address);
  Task<Found> ByFunctionInTurn(std::string token, Owner address);
  kj::Promise<Found> ByFunction(const std::string& token);
  kj::Promise<SharedUser> Refuse(std::string why, const std::string& address);
  kj::Promise<SharedUser> Admit(Found found, const Digest& digest, Remembered entry,
                                const std::string& address);
  void Remember(const Digest& digest, Remembered entry);

  Host& host_;
  NodeUsers& node_;
  kj::Own<CallOrigin> origin_;
  Shares cache_shares_;  // In KiB.
  absl::node_hash_map<Digest, Remembered> cache_;
  absl::Time swept_ = absl::InfinitePast();  // When the expired entries were last removed.
  Shares asking_;                            // The open calls of the program's function.
  RateTable refusals_;                       // By address.
  LogThrottle warnings_{3, absl::Seconds(10)};
};

}  // namespace troupe
