// Client: calls actors of a cluster from code that is no actor.
//
//   Client client({"10.0.0.1:7100", "10.0.0.2:7100"});
//   auto alice = client.Get<Account>("alice");
//   uint64_t balance = alice.Deposit(5).Wait();  // Or Then(), or see async.h.
//
// The client knows several nodes. It gets the cluster map, which says where the actors are, from
// any of them, and sends each call to the node that has the actor. When nodes die or actors move,
// it sends the call again under the same id, so that no call takes effect twice. If no node
// answers, the call fails at its deadline. The client keeps a link to every node, by which actors
// reach its observers (observer.h). If the cluster was lost and most of its nodes now belong to a
// new cluster, the client switches to the new cluster. Calls under way then fail with DISCONNECTED.
//
// Threads: a client has its own thread, unless it is given the Host of an event loop. With its own,
// any thread may use Get(), Pool(), Run() and the refs, and the calls of one thread to one actor
// run in order. Call all other functions on the client's event loop, through Run(). A client with a
// Host may only be used on the loop of that Host. After fork(), the parent's clients fail in the
// child, which must make its own. docs/guide/rules.md says what happens if you break such a rule.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "capnp/schema.h"
#include "kj/async.h"
#include "kj/function.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/actors/observer.h"
#include "troupe/actors/ref.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/rpc/payload.h"
#include "troupe/runtime/handoff.h"
#include "troupe/runtime/host.h"

namespace troupe {

class ActorBase;

struct ClientOptions {
  // Addresses of nodes, each as "host:port". At least one must be reachable. If a host name has
  // several addresses, the client tries all of them. It looks the name up again until a node has
  // answered. A forwarded port or a load balancer will do: nodes whose own addresses do not work
  // from here are reached through these.
  std::vector<std::string> nodes;
  std::string cluster_name = "troupe";
  std::string name = "client";  // Appears in the logs of the nodes.
  // Metadata that is sent with each call of this client. If a ref has metadata with the same key,
  // the ref's value is used.
  CallMetadata metadata = {};
  bool fail_fast = false;  // For all calls: see CallOptions.
  // For a client with its own thread: the directory of its certificates (runtime/certificates.h).
  std::string certs = {};
};

class Client final {
 public:
  // The first two constructors start the client's own thread. With the third, the client runs on
  // the event loop of `host`, which must outlive it. Each throws FAILED if `options.nodes` is
  // empty, or has an entry that is not "host:port". Other errors are reported by Connected() and by
  // calls to actors.
  Client(std::initializer_list<std::string> nodes) : Client(ClientOptions{.nodes = nodes}) {}
  explicit Client(ClientOptions options);
  Client(Host& host, ClientOptions options);
  // Calls that are still open fail with DISCONNECTED.
  ~Client();
  KJ_DISALLOW_COPY(Client);

  // Returns a ref to an actor. Sends nothing. The ref works as long as the client exists. Throws
  // FAILED if the key begins with a prefix that troupe reserves, all of which begin with "\0troupe
  // ".
  template <typename Interface>
  RefOf<Interface> Get(std::string_view key, CallOptions options = {}) {
    Know<Interface>();
    return Refer<Interface>(Origin(), key, options);
  }

  // Returns a ref to the pool of a type that keeps no state: see ActorContext::Pool().
  template <typename Interface>
  RefOf<Interface> Pool(CallOptions options = {}) {
    Know<Interface>();
    return ReferTo<Interface>(Origin(), {capnp::typeId<Interface>(), PoolKey()}, options);
  }

  // Calls `work` on the client's own thread, where it may use transactions, streams, observers and
  // all else that needs an event loop. `work` returns a Task, and lives until that ends.
  template <typename Work>
  auto Run(Work work) -> decltype(work()) {
    using Result = Handoff<decltype(work().Wait())>;
    Result result;
    decltype(work()) task(result.Receiver(), result.completion());
    Post([result = std::move(result), work = kj::mv(work)]() mutable {
      return Result::Forward(std::move(result),
                             kj::evalNow([&] { return StartTask(kj::mv(work)).AsPromise(); }));
    });
    return task;
  }

  // Creates an observer: an object of this client that actors can call as long as the returned
  // handle exists. The object is a `T` made from `args`. Sends nothing. While this client has no
  // link to a node, calls from actors on that node fail with DISCONNECTED: see Connected(). Any
  // thread may destroy the handle, also after the client.
  template <typename T, typename... Args>
  Observer<T> Observe(Args&&... args) {
    auto object = kj::heap<T>(kj::fwd<Args>(args)...);
    T& known = *object;
    auto place = AddObserver(capnp::typeId<typename T::ActorInterface>(), kj::mv(object));
    auto ref = ReferTo<typename T::ActorInterface>(Origin(), place->name());
    return Observer<T>(kj::mv(place), known, std::move(ref));
  }

  // Return the client's event loop, and the timer of that loop.
  Host& host();
  kj::Timer& timer();

  // Resolves once a node has sent the cluster map. Rejects after `limit`. The error message then
  // says for each node what went wrong.
  kj::Promise<void> Connected(absl::Duration limit);

  // Asks one node for the data that `troupe status` shows. The root of the result is a
  // wire::StatusFrame (call.capnp.h). Rejects after `limit`.
  kj::Promise<Payload> Status(std::string node, absl::Duration limit);

  // Ends the suspension of an actor that has failed too often, so that the actor can run again at
  // once. Rejects with FAILED if the actor is not suspended.
  kj::Promise<void> Unsuspend(const ActorId& actor, absl::Duration limit);

  const SharedMap& map() const;  // The newest cluster map. Null until a node has sent one.
  // Sets a function that is called on this event loop for every newer cluster map. Replaces the
  // function of an earlier OnMapChange().
  void OnMapChange(kj::Function<void(const ClusterState&)> watcher);

 private:
  friend class ClientAccess;
  class Impl;
  class Thread;
  Impl& impl() const;
  kj::Own<CallOrigin> Origin();
  kj::Own<ObserverPlace> AddObserver(uint64_t type, kj::Own<ActorBase> object);
  void Post(kj::Function<Task<void>()> work);
  // Before the first call that uses an interface, sends a hash of the interface's schema to the
  // nodes. So the nodes notice if this program was built from a schema that does not fit theirs.
  template <typename Interface>
  void Know() {
    if (!Knows(capnp::typeId<Interface>())) Know(capnp::Schema::from<Interface>());
  }
  bool Knows(uint64_t type) const;
  void Know(capnp::InterfaceSchema schema);

  std::unique_ptr<Impl> impl_;  // Null if the client has its own thread, which then owns the Impl.
  std::shared_ptr<Thread> thread_;
};

}  // namespace troupe
