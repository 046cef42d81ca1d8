// LocalNode: a node in the test's own process, with real sockets, threads and clocks.
//
//   troupe::testing::LocalNode node;
//   node.Host<CounterActor>();
//   EXPECT_EQ(node.Await(node.Get<Counter>("visits").Add(2)), 2u);
//
// Use a LocalNode to test what the simulation does not have: code that blocks, other event loops,
// other clients of the node. Test everything else with the Harness, which is faster and gives the
// same result each time.
//
// If a hosted type is durable, the node uses a temporary data directory, which is deleted at the
// end. Like any node, it then needs the module `disk`: link troupe::all, or add With<Disk>().
//
// Threads: the node's control loop runs on the test's thread. So a thread can have only one
// LocalNode at a time. Destroy all references to actors and all promises before the LocalNode.
// Actors run on a worker thread, so data that they share with the test needs a lock. Time is real:
// Await waits at most kAwaitLimit. Misuse throws kj::Exception.
#pragma once

#include <concepts>
#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/time/time.h"
#include "kj/async.h"
#include "kj/memory.h"
#include "troupe/actors/client.h"
#include "troupe/actors/node.h"
#include "troupe/actors/registry.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/uv_machine.h"
#include "troupe/testing/awaiting.h"

namespace troupe::testing {

class LocalNode : public Awaiting<LocalNode> {
 public:
  explicit LocalNode(size_t workers = 1) : workers_(workers) {}
  ~LocalNode() noexcept;
  LocalNode(const LocalNode&) = delete;
  LocalNode& operator=(const LocalNode&) = delete;

  // Hosts an actor type. Call this before any of the functions below, because they start the node.
  template <typename ActorClass>
  void Host(ActorTypeOptions options = {}) {
    RequireNotStarted();
    registry_.Host<ActorClass>(options);
  }
  template <typename ActorClass, std::invocable Factory>
  void Host(Factory make, ActorTypeOptions options = {}) {
    RequireNotStarted();
    registry_.Host<ActorClass>(std::move(make), options);
  }
  // Lets actors and workflows reach an object of the test, as Main does.
  template <typename As = void, typename What>
  LocalNode& Provide(What what) {
    RequireNotStarted();
    registry_.Provide<As>(std::move(what));
    return *this;
  }
  // Adds a module, as Main does.
  template <typename ModuleClass, typename... Args>
  void With(Args&&... args) {
    RequireNotStarted();
    registry_.With<ModuleClass>(std::forward<Args>(args)...);
  }

  template <typename Interface>
  RefOf<Interface> Get(std::string_view key, CallOptions options = {}) {
    return client().Get<Interface>(key, options);
  }
  // The base class Awaiting has Await(call), Fails(call) and Error(call).
  static constexpr absl::Duration kAwaitLimit = absl::Seconds(35);  // A call has 30 s by default.

  Client& client();
  Node& node();
  std::string address() { return node().address(); }  // Such as "127.0.0.1:40123".
  UvMachine& machine();

 private:
  friend class Awaiting<LocalNode>;
  template <typename T>
  std::optional<T> TryAwait(kj::Promise<T> promise, absl::Duration limit) {
    auto& timer = machine().control().timer();
    auto late =
        timer.afterDelay(ToKj(limit)).then([]() -> std::optional<T> { return std::nullopt; });
    auto done = promise.then([](T&& value) { return std::optional<T>(kj::mv(value)); });
    return AsTask(done.exclusiveJoin(kj::mv(late))).Wait(machine().wait_scope());
  }
  [[noreturn]] void ThrowStillWaiting(absl::Duration limit) const;
  void RequireNotStarted() const;
  void Start();

  const size_t workers_;
  Registry registry_;
  std::string data_directory_;  // Empty if the node has no data directory.
  kj::Own<UvMachine> machine_;
  kj::Own<Node> node_;
  kj::Own<Client> client_;
};

}  // namespace troupe::testing
