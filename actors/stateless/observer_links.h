// ObserverLinks: sends a worker's calls to observers, which are objects in client programs. Knows
// which link belongs to which client, and which calls on each link are unanswered.
//
// Used on one event loop only. A call ends with the client's answer, at its deadline, or with
// DISCONNECTED when the link ends. No call is sent twice.
//
// If a client does not answer a one-way call (made with Tell()) within kToldPatience, ObserverLinks
// answers the call in place of the client. While the client is so slow, further one-way calls to it
// are answered as soon as they are sent. So a slow client causes no backlog of one-way calls.
//
// The number and size of unanswered calls are limited, for each link and in total. Above these
// limits, calls fail with OVERLOADED. While more than half of the total limit is in use, the limits
// of each link are divided by kShareWhenShort, so that a few slow clients do not use up the room of
// the others.
//
// Clients are not trusted. So a link gets calls to a client's observers only after the client has
// shown its secret on this link (actors/call.capnp, ObserveFrame).
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/time/time.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/rpc/link.h"
#include "troupe/runtime/host.h"

namespace troupe {

struct ObserverLimits {
  // Limit for unanswered calls on one link. The limit is as high as the number of calls that a
  // single caller can have under way.
  size_t link_calls = 256;
  // Size limit for the parameters of the unanswered calls on one link. The same limit applies to
  // the data on the link that the client has not read yet.
  size_t link_bytes = 8 << 20;
  size_t calls = 1 << 14;   // Limit for unanswered calls on all links of one worker.
  size_t bytes = 64 << 20;  // Limit for the parameters of unanswered calls on all links.
};
// How long a one-way call waits for the client's answer.
inline constexpr absl::Duration kToldPatience = absl::Milliseconds(100);
// While more than half of `calls` or `bytes` in ObserverLimits is in use, `link_calls` and
// `link_bytes` are divided by this number.
inline constexpr size_t kShareWhenShort = 16;

class ObserverLinks {
 public:
  // `node` is the name of this node, for error messages.
  ObserverLinks(Host& host, std::string node, ObserverLimits limits);
  ~ObserverLinks() noexcept(false);
  KJ_DISALLOW_COPY(ObserverLinks);

  // Called when a client has identified itself on `link` with its `secret`. From now on, calls to
  // this client's observers go by `link`, and not by the client's earlier links. If Claim() is
  // called again for the same session, only the last call counts. `link` must be valid until
  // Close().
  void Claim(uint64_t session, Link& link, const Id128& secret);
  void Close(uint64_t session);

  // Sends a call to an observer. `key` is the decoded key of the observer's id.
  void Call(kj::Own<InboundCall> call, const ObserverKey& key);
  // Handles an answer frame of the client. Throws if the frame cannot be read. The link must then
  // be closed.
  void OnAnswer(uint64_t session, Frame& frame);
  // Answers the calls for which the client has taken too long. Must be called at NextDeadline().
  void EndLate(absl::Time now);
  absl::Time NextDeadline() const {
    return due_.empty() ? absl::InfiniteFuture() : due_.begin()->first;
  }
  // Ends the unanswered calls on all links, and forgets the links. Called when no more calls will
  // come.
  void CloseAll();

  size_t unanswered() const { return calls_.size(); }

 private:
  struct ClientLink {
    Link* link = nullptr;
    Id128 client;
    std::set<uint64_t> calls;
    size_t bytes = 0;
    // The number of calls that ObserverLinks has answered in place of the client, and that the
    // client itself has not answered yet.
    size_t late = 0;
  };
  struct Sent {
    kj::Own<InboundCall> call;
    uint64_t session = 0;
    size_t bytes = 0;
    // The time at which ObserverLinks stops waiting for the client and answers the call itself.
    // This is the call's deadline. For a one-way call (Tell()), it is at most kToldPatience after
    // sending.
    absl::Time due;
    bool told = false;
  };

  std::optional<std::string> NoRoomFor(const ClientLink& link, size_t bytes) const;
  kj::Own<InboundCall> Take(uint64_t number);
  void EndCalls(uint64_t session);
  void LetGo(uint64_t number);

  Host& host_;
  const std::string node_;
  const ObserverLimits limits_;
  std::map<uint64_t, ClientLink> links_;  // Links by session.
  // The sessions of each client. Calls to its observers go to the last one.
  absl::flat_hash_map<Id128, std::vector<uint64_t>> sessions_of_;
  absl::flat_hash_map<uint64_t, Sent> calls_;  // Unanswered calls by number.
  std::set<std::pair<absl::Time, uint64_t>> due_;
  uint64_t next_number_ = 1;  // Number of the next call, unique among all links.
  size_t bytes_ = 0;
};

}  // namespace troupe
