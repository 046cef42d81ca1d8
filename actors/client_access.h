// ClientAccess: what a module or a tool can do with a Client, beyond what an application can.
//
//   auto scope = ClientAccess(client).BeginScope("transactions");
//
// It only borrows the client. Use it on the client's event loop; any thread may call Origin() of a
// client that has its own thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "kj/memory.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/call_scope.h"
#include "troupe/actors/client.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/rpc/payload.h"
#include "troupe/runtime/host.h"

namespace troupe {

struct Route;  // Defined in rpc/route.h.

class ClientAccess {
 public:
  explicit ClientAccess(const Client& client) : client_(client) {}

  // Return the client's event loop, and the timer of that loop.
  Host& host() const;
  kj::Timer& timer() const { return host().timer(); }

  const SharedMap& map() const;  // The newest cluster map. Null until a node has sent one.
  // Sets a function that is called for every newer cluster map. Replaces the function of an earlier
  // OnMapChange().
  void OnMapChange(kj::Function<void(const ClusterState&)> watcher) const;

  // Asks one node for the data that `troupe status` shows. The root of the result is a
  // wire::StatusFrame (call.capnp.h). Rejects after `limit`.
  kj::Promise<Payload> Status(std::string node, absl::Duration limit) const;

  // Returns the sender of the client's calls. It can call any method of any actor by their ids.
  kj::Own<CallOrigin> Origin() const { return client_.Origin(); }

  // Begins a group of calls that wait behind none of the client's other calls. Throws OVERLOADED if
  // too many scopes are open. `what` names the scopes in that error, such as "transactions".
  kj::Own<CallScope> BeginScope(std::string_view what) const;

  // Returns the route by which the client has last reached `node`, or nullopt if it has found none
  // yet. A module that opens its own connections dials this route.
  std::optional<Route> RouteTo(std::string_view node) const;

  // For a handle that users may destroy on any thread, and before or after the client. `end` runs
  // once, on the client's loop: when the result is destroyed, which waits for it, or else when the
  // client ends. Call this function on that loop.
  std::shared_ptr<void> Tie(kj::Function<void()> end) const;

  // Like Client::Observe(), but for an object whose class does not derive from a generated class.
  // The object lives until End() is called on the result, or until the client is destroyed.
  kj::Own<ObserverPlace> Observe(uint64_t type, kj::Own<ActorBase> object) const {
    return client_.AddObserver(type, kj::mv(object));
  }

 private:
  const Client& client_;
};

}  // namespace troupe
