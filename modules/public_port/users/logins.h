// Logins: finds the users of tokens for one worker, and remembers them.
//
// For one event loop only. Errors: as PublicUsers.
#pragma once

#include <array>
#include <string>

#include "absl/container/flat_hash_map.h"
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
  // Logs an error of the program's code, and returns what its user may see of it.
  kj::Exception Conceal(const char* checked, const kj::Exception& error);

 private:
  using Digest = std::array<unsigned char, 32>;
  using Found = absl::StatusOr<KnownUser>;  // Unavailable if there is no answer now.
  struct Remembered {
    SharedUser user;
    absl::Time until;                     // By the wall clock.
    std::shared_ptr<const JwtKeys> keys;  // With other keys, the token is checked again.
  };

  Task<Found> ByKeys(std::string token, std::string address);
  kj::Promise<Found> Verify(const std::string& token, const std::string& address);
  kj::Promise<Found> ByFunction(const std::string& token);
  kj::Promise<SharedUser> Refuse(std::string why);
  kj::Promise<SharedUser> Admit(Found found, const Digest& digest, Remembered entry);

  Host& host_;
  NodeUsers& node_;
  kj::Own<CallOrigin> origin_;
  absl::flat_hash_map<Digest, Remembered> young_, old_;  // A full `young_` replaces `old_`.
  size_t young_bytes_ = 0;
  size_t waiting_ = 0;                              // For keys.
  size_t asking_ = 0;                               // The function.
  absl::Time last_refusal_ = absl::InfinitePast();  // May lie ahead.
  LogThrottle warnings_{3, absl::Seconds(10)};
};

}  // namespace troupe
