// LinkRpc: Cap'n Proto RPC on a Link. The dialer calls one object of the acceptor.
//
// A capnp::RpcSystem sends its messages as frames of the kind kindRpc, so hello, TLS, signs of life
// and the limits of buffers hold for them as for all frames. A call begins before the next frame of
// its link is read. Use it only on the link's event loop.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "absl/time/time.h"
#include "capnp/capability.h"
#include "kj/async.h"
#include "troupe/rpc/link.h"

namespace troupe {

// The highest id of a call on one link, and so about how many may be open. Further calls fail with
// OVERLOADED. It is twice what the queues of a coordinator hold.
inline constexpr uint32_t kRpcCallsMax = 16384;

class LinkRpc {
 public:
  explicit LinkRpc(FrameStream& stream);
  ~LinkRpc() noexcept(false);
  KJ_DISALLOW_COPY(LinkRpc);

  // Lets the peer call `server`. A peer with more than `calls_max` open calls may lose its link.
  // A method must read its parameters before it first waits, and must end by itself: its caller
  // cannot cancel it. The end of the link cancels all methods and destroys `server`.
  void Serve(kj::Own<capnp::Capability::Server> server, uint32_t calls_max = kRpcCallsMax);
  bool serves() const { return gate_ != nullptr; }

  // Returns the object that the peer serves. Wait for each answer with AnswerWithin().
  template <typename Interface>
  typename Interface::Client Remote() {
    return Bootstrap().castAs<Interface>();
  }

  // The link's receiver passes each frame of the kind kindRpc to this function, within OnFrame().
  // Throws if the peer may not send the message, which ends the link.
  void Take(Frame& frame);

 private:
  class Connection;
  class Gate;
  class Network;
  capnp::Capability::Client Bootstrap();

  kj::Own<Connection> connection_;
  Gate* gate_ = nullptr;                        // Owned by object_.
  capnp::Capability::Client object_ = nullptr;  // The one that this side serves, or calls.
  kj::Own<Network> network_;                    // Null before Serve() or Remote().
};

namespace internal {
kj::Promise<void> RejectAfter(Host& host, const std::string& node, absl::Duration limit);
kj::Exception NameBrokenLink(const std::string& node, kj::Exception&& error);
}  // namespace internal

// Sends `request` to `node`. Rejects with OVERLOADED after `limit`, and with DISCONNECTED if the
// link ends.
template <typename Params, typename Results>
kj::Promise<capnp::Response<Results>> AnswerWithin(Host& host, const std::string& node,
                                                   capnp::Request<Params, Results>& request,
                                                   absl::Duration limit) {
  using Answer = kj::Promise<capnp::Response<Results>>;
  return internal::RejectAfter(host, node, limit)
      .then([]() -> Answer { return kj::NEVER_DONE; })
      .exclusiveJoin(request.send())
      .catch_([node](kj::Exception&& e) -> Answer {
        return internal::NameBrokenLink(node, kj::mv(e));
      });
}

// How a call of VisitAddress() went.
struct Visit {
  DialOutcome outcome = DialOutcome::kConnected;  // kTimedOut also if only the answer was late.
  std::optional<wire::Refusal::Reason> refused;
  bool answered = false;
  Introduction peer;    // Set if `answered`.
  std::string problem;  // Set if not.
};
// Opens a control link to whichever process is at the end of `route`, lets `ask` make calls on it,
// and closes it, all within `limit`. Never rejects.
kj::Promise<Visit> VisitAddress(Host& host, const Route& route, Introduction ours,
                                absl::Duration limit, kj::Function<kj::Promise<void>(Link&)> ask);

}  // namespace troupe
