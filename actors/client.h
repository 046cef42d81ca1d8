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
// Threads: a client has its own thread, unless ClientOptions::own_thread is false. Any thread may
// use that client and its refs, and the calls of one thread to one actor run in order. Only
// Observe() and Offload() need the client's event loop, which Run() leads to. A client without a
// thread may only be used on the thread that has made it. After fork(), the parent's clients fail
// in the child, which must make its own. docs/guide/rules.md says what happens if you break a rule.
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
#include "troupe/runtime/handoff.h"
#include "troupe/runtime/log.h"

namespace troupe {

class ActorBase;
class Host;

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
  std::string certs = {};  // The directory with the client's certificates (docs/security.md).
  // If set, gets the client's log from the level kInfo on, and nothing goes to standard error.
  LogFunction log_to = nullptr;
  // If false, the client starts no thread, and its calls move only within Wait(). This is the
  // fastest client. A thread can have only one such client at a time.
  bool own_thread = true;
};

class Client final {
 public:
  // Throws if `options.nodes` is empty or has an entry that is not "host:port", or if the
  // certificates cannot be read. Other errors are reported by Connected() and by calls to actors.
  Client(std::initializer_list<std::string> nodes) : Client(ClientOptions{.nodes = nodes}) {}
  explicit Client(ClientOptions options);
  // Runs on an event loop of a node or a simulation (docs/guide/modules.md), which must outlive it.
  Client(Host& loop, ClientOptions options);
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

  // Blocks until `task` has ended, and returns its result or throws its error. A client without a
  // thread runs its event loop meanwhile, so for it, `task` may be any coroutine.
  template <typename T>
  T Wait(Task<T> task) {
    if (thread_ != nullptr) return task.Wait();
    if constexpr (std::is_void_v<T>) {
      RunLoop([&](kj::WaitScope& scope) { task.Wait(scope); });
    } else {
      std::optional<T> result;
      RunLoop([&](kj::WaitScope& scope) { result.emplace(task.Wait(scope)); });
      return *std::move(result);
    }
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

  // Ends once a node has sent the cluster map. Fails after `limit`. The error message then says for
  // each node what went wrong.
  Task<void> Connected(absl::Duration limit);

  // Ends the suspension of an actor that has failed too often, so that the actor can run again at
  // once. Fails if the actor is not suspended.
  Task<void> Unsuspend(const ActorId& actor, absl::Duration limit);

  // Ends after `duration`. A coroutine on the client's event loop waits with this, because it must
  // not block.
  Task<void> Sleep(absl::Duration duration);

  // Lets such a coroutine run blocking `work` on another thread, and returns the result.
  template <typename Work>
  Task<std::invoke_result_t<Work&>> Offload(Work work) {
    using Result = std::invoke_result_t<Work&>;
    if constexpr (std::is_void_v<Result>) {
      return RunElsewhere(kj::mv(work));
    } else {
      auto result = std::make_shared<std::optional<Result>>();
      return RunElsewhere([result, work = kj::mv(work)]() mutable { result->emplace(work()); })
          .then([result]() -> Result { return kj::mv(**result); });
    }
  }

 private:
  friend class ClientAccess;
  class Impl;
  struct Loop;
  class Thread;
  Impl& impl() const;
  kj::Own<CallOrigin> Origin() const;
  kj::Own<ObserverPlace> AddObserver(uint64_t type, kj::Own<ActorBase> object) const;
  void Post(kj::Function<Task<void>()> work);
  Task<void> OnLoop(kj::Function<kj::Promise<void>(Impl&)> work);  // For any thread.
  void RunLoop(kj::FunctionParam<void(kj::WaitScope&)> wait);
  kj::Promise<void> RunElsewhere(kj::Function<void()> work);
  // Before the first call that uses an interface, sends a hash of the interface's schema to the
  // nodes. So the nodes notice if this program was built from a schema that does not fit theirs.
  template <typename Interface>
  void Know() {
    if (!Knows(capnp::typeId<Interface>())) Know(capnp::Schema::from<Interface>());
  }
  bool Knows(uint64_t type) const;
  void Know(capnp::InterfaceSchema schema);

  // Exactly one of these is set. The last two have an Impl, too.
  std::unique_ptr<Impl> impl_;
  std::unique_ptr<Loop> loop_;
  std::shared_ptr<Thread> thread_;
};

}  // namespace troupe
