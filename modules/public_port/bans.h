// Bans: shuts users or single tokens out of the public port, on all nodes at once.
//
//   troupe::Bans bans(context());  // Or bans(client).
//   co_await bans.Ban("eve", absl::Hours(24));
//   co_await bans.Kick("eve", {context().id(), troupe::GetTopic<RoomEvents>(context(),
//   name).id()});
//
// A program of the cluster must host the type BanList (ban_list.h). See docs/guide/public.md.
//
// Each function is an ordinary call of the actor BanList/all. So it is an effect for the calling
// method, runs exactly once, and ends when the change is replicated. The nodes act on it a few
// milliseconds later. Errors: FAILED for a name that no user can have, or at one of the limits.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/any_ref.h"
#include "troupe/runtime/task.h"

namespace troupe {

class ActorContext;
class Client;

inline constexpr size_t kBansMax = 100'000;  // Each worker with a public port keeps all in memory.
// Counted apart from the bans, so that users who sign out cannot keep anybody from being banned.
inline constexpr size_t kRevokedTokensMax = 100'000;
inline constexpr size_t kTokenIdBytesMax = 255;
inline constexpr char kTokenIdClaim[] = "jti";  // RFC 7519.
inline constexpr size_t kKickPlacesMax = 16;

class Bans {
 public:
  // This object is a value, like a ref of that actor or client.
  explicit Bans(const ActorContext& context);
  explicit Bans(Client& client);

  // Ends the user's sockets, streams of events and presences, and refuses all tokens of that user
  // with status 403, until `duration` has passed or Unban(). Replaces an earlier ban of the user.
  Task<void> Ban(const std::string& user, absl::Duration duration = absl::InfiniteDuration()) const;
  Task<void> Unban(const std::string& user) const;  // Does nothing if the user is not banned.
  // Returns the end of the user's ban, which may be absl::InfiniteFuture(), or nothing.
  Task<std::optional<absl::Time>> BannedUntil(const std::string& user) const;

  // Signs one session out: ends the sockets and streams of the user's tokens whose claim `jti` is
  // `token_id`, and refuses these tokens with status 401. The user's other tokens go on working.
  // The nodes forget this after `duration`, which must outlast the token and JwtOptions::leeway.
  Task<void> Revoke(const std::string& user, const std::string& token_id,
                    absl::Duration duration) const;

  // Ends the user's subscriptions to the topics among `places`, and presences in the actors among
  // them. The user's sockets stay open. Only the rules keep the user from coming back, so let the
  // same method change what they ask for, such as the members of a room.
  Task<void> Kick(const std::string& user, const std::vector<ActorId>& places) const;

  // Ends the user's sockets, streams and presences as if their tokens had expired. Clients then
  // fetch a new token and connect again, for example to get new roles. A JWT stays valid, so this
  // does not keep a hostile client out, as Revoke() does.
  Task<void> Disconnect(const std::string& user) const;

 private:
  AnyRef list_;
};

}  // namespace troupe
