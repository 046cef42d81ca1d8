// Harness: runs an actor, or a cluster of actors, in a GoogleTest test on virtual time.
//
//   TEST(Counter, Adds) {
//     troupe::testing::Harness harness;
//     harness.Host<CounterActor>();
//     auto counter = harness.Get<Counter>("visits");
//     EXPECT_EQ(harness.Await(counter.Add(2)), 2u);
//     EXPECT_THAT(harness.Fails(counter.Add(0)), HasSubstr("by must be > 0"));
//     harness.Advance(absl::Minutes(10));
//   }
//
// The nodes run the production code; only their network, clocks and disks are simulated
// (tests/simulator/cluster.h). One node starts in less than a millisecond, and three nodes in a few
// milliseconds. Virtual time passes only within functions of the harness, such as Await and
// Advance. Equal seeds give equal runs.
//
// After each call, the harness replaces the actor's object by a new one that is loaded from what
// Save() wrote. So the test shows at once if Save() or Load() forgets something (see Renewal). When
// a test has failed, the harness prints the last calls, timers and reminders of all actors.
//
// Threads: use a Harness only on the thread that created it. The harness makes the thread's KJ
// event loop, so a thread can have only one Harness at a time. Destroy all references to actors and
// all promises before the harness. Times are absl types, in virtual time. Misuse throws
// an Error with an explanation. See docs/guide/testing.md.
#pragma once

#include <gtest/gtest.h>
#include <concepts>

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/client.h"
#include "troupe/actors/registry.h"
#include "troupe/actors/who_calls.h"
#include "troupe/sim/cluster.h"
#include "troupe/testing/awaiting.h"
#include "troupe/testing/fake_actor.h"
#include "troupe/testing/open_workflows.h"
#include "troupe/testing/saved_state.h"
#include "troupe/testing/version.h"
#include "troupe/testing/watch.h"
#include "troupe/watches/protocol/watch_table.h"
#include "troupe/watches/watches.h"
#include "troupe/workflows/hosted_type.h"

namespace troupe::testing {

struct HarnessOptions {
  // The number of nodes, at most 26. Their names are "a", "b", and so on. With 3 or more nodes, no
  // data is lost when one of them dies.
  size_t nodes = 1;
  uint64_t seed = 1;
  Renewal renewal = Renewal::kAfterEachTurn;
  // All other options of the cluster. The harness sets the cluster's seed and nodes from the
  // options above. The default has fewer shards than sim::Cluster, because each shard makes the
  // simulation slower.
  sim::ClusterOptions cluster = {.config = {.shards = 4}};
};

// A parameter type that names an actor. Pass a reference to the actor, the actor's FakeActor, or
// its ActorId.
struct Whom {
  Whom(const AnyRef& ref) : id(ref.id()) {}
  Whom(const FakeActor& fake) : id(fake.id()) {}
  Whom(ActorId actor) : id(std::move(actor)) {}
  ActorId id;
};

class Harness : public Awaiting<Harness> {
 public:
  explicit Harness(HarnessOptions options = {})
      : Harness(std::move(options), {&::testing::Test::HasFailure, &AddFailure}) {}
  ~Harness() noexcept;
  Harness(const Harness&) = delete;
  Harness& operator=(const Harness&) = delete;

  // ---- Hosted types, as in Registry and Main. Nodes report their types when they start, so all
  // types must be hosted or faked before the first Get().
  template <typename ActorClass>
  void Host(ActorTypeOptions options = {}) {
    HostAll(Version().Host<ActorClass>(options));
  }
  // Hosts an actor type whose objects are created by `make`. Use this for actors that need
  // something from the test.
  template <typename ActorClass, std::invocable Factory>
  void Host(Factory make, ActorTypeOptions options = {}) {
    HostAll(Version().Host<ActorClass>(std::move(make), options));
  }

  // Lets actors and workflows reach an object of the test, as Main does (Registry::Provide()). Must
  // be called before the first Get(). All nodes share the object, and it survives their restarts.
  template <typename As = void, typename What>
  Harness& Provide(What what) {
    RequireNoNodes();
    registry_.Provide<As>(std::move(what));
    return *this;
  }
  // Returns a provided object, for example to look at a fake. Starts the nodes.
  template <typename T>
  T& Use() {
    cluster();
    return registry_.provided()->Use<T>();
  }

  // Adds a module, as Main does. Must be called before the first Get().
  template <typename ModuleClass, typename... Args>
  void With(Args&&... args) {
    registry_.With<ModuleClass>(std::forward<Args>(args)...);
  }
  // Adds an interceptor. Must be called before the first Get().
  void Intercept(std::shared_ptr<Interceptor> interceptor) {
    AdmitUsers();
    registry_.Intercept(std::move(interceptor));
  }

  // ---- Stand-ins for other actors
  // Returns the fake that replaces this actor. The same key always gives the same fake.
  template <typename Interface>
  FakeActor& Fake(std::string_view key) {
    AllowStandIns<Interface>();
    return AddFake({capnp::typeId<Interface>(), std::string(key)});
  }
  // Lets `object` answer all calls to this actor. The test owns `object`, which must outlive the
  // harness. The state of `object` is not saved or loaded (see Stateless).
  template <typename ActorClass>
  void StandIn(std::string_view key, ActorClass& object) {
    using Interface = typename ActorClass::ActorInterface;
    AllowStandIns<Interface>();
    AddStandIn({capnp::typeId<Interface>(), std::string(key)}, object);
  }

  // Lets `answer` stand in for all services outside the cluster. It gets each attempt of each
  // Fetch(). If it throws, the connection counts as broken. Call this before the first Get().
  void FakeWeb(std::function<WebAnswer(const WebRequest&)> answer) { watch_.web = answer; }
  // Like FakeWeb(), but as harsh as a payment provider: it takes time, answers 409 meanwhile,
  // stores its answers, and forgets old keys. `work` is called once for each idempotency key.
  void FakeProvider(std::function<WebAnswer(const WebRequest&)> work,
                    ProviderOptions options = {}) {
    watch_.web = std::move(work);
    watch_.provider.emplace(options);
  }

  // ---- Calls, made by a client
  template <typename Interface>
  RefOf<Interface> Get(std::string_view key, CallOptions options = {}) {
    RequireHosted(capnp::Schema::from<Interface>());
    return client().Get<Interface>(key, options);
  }
  template <typename Interface>
  RefOf<Interface> Pool(CallOptions options = {}) {
    RequireHosted(capnp::Schema::from<Interface>());
    return client().Pool<Interface>(options);
  }
  // Returns options for calls as a user of a public port, or as an anonymous user if `name` is
  // empty: Get<Cart>("ann", AsUser("ann")). Methods see the user in WhoCalls(). No rules apply.
  CallOptions AsUser(std::string_view name, const Claims& claims = {},
                     std::string_view address = "");
  // Creates an object that actors can call; see Client::Observe().
  template <typename T, typename... Args>
  Observer<T> Observe(Args&&... args) {
    return client().Observe<T>(kj::fwd<Args>(args)...);
  }

  // The base class Awaiting has the functions Await(call), Fails(call) and ErrorOf(call).
  static constexpr absl::Duration kAwaitLimit = absl::Minutes(6);  // Longer than any call can take.

  // ---- Time
  // Lets virtual time pass, so that timers fire, reminders become due and idle actors are
  // deactivated. Advance() and AdvanceWallClocks() add 20 ms, because nodes look for due reminders
  // only every 10 ms.
  void Advance(absl::Duration duration);
  // Sets the wall clocks forward, so that all reminders and workflows that are due within
  // `duration` run at once, even if it is years. For timers and deadlines, only about a second
  // passes.
  void AdvanceWallClocks(absl::Duration duration);
  // Returns the time that actors get from ActorContext::Now().
  absl::Time Now();

  // ---- Objects and nodes
  // Deactivates the actor when its current method has ended. This also calls OnDeactivate(). The
  // next call gets a new object that is loaded from what Save() wrote.
  void Restart(const Whom& actor);
  // Kills (kill -9) the node that runs the actor, and restarts that node. Waits until another node
  // has taken over and the restarted node holds replicas again. Needs 3 nodes.
  void Failover(const Whom& actor);

  // ---- Updates
  // Gives all nodes another version of the program, as a rolling update does: each node in turn
  // hands its actors over, ends, and starts with the classes of `version`. To go back, update to
  // the old classes. Throws if the cluster refuses the new program.
  void Update(const Version& version);
  template <typename... ActorClasses>
  void Update() {
    Update(Version::Of<ActorClasses...>());
  }
  // Updates one node, such as "a", so that two versions run side by side.
  void UpdateNode(const std::string& node, const Version& version);

  // Returns a line for each workflow that cannot go on, with the reason. A workflow meets new code
  // only when it next wakes, so first let its time pass, or send its signal.
  std::vector<std::string> StuckWorkflows();

  // ---- Watches and notices
  // Returns the sorted names of the actors and nodes that `watcher` still watches, such as
  // "Worker/w1" and "node n3". A watch ends when `watcher` has handled the notice.
  std::vector<std::string> Watched(const Whom& watcher);
  // Sends `watcher` a made-up notice that the actor `who` has ended; `who` itself keeps running.
  // Waits until OnNotice() of `watcher` has succeeded, or has failed and will be tried again.
  // Throws if `watcher` does not watch `who`.
  void Notify(const Whom& watcher, const Whom& who, Notice::Why why, std::string text = "");
  void NotifyNode(const Whom& watcher, std::string_view node, std::string text = "");

  // ---- Faults
  // Defines what happens to the next call to an actor. If `method` (a name in the schema) is given,
  // only calls to this method count. If no such call comes before the harness is destroyed, the
  // test fails.
  class Next {
   public:
    // The method does not run. The caller gets this error as the answer.
    void Fails(std::string error);
    // The method begins only after `duration`. Later calls to the actor wait, too.
    void Waits(absl::Duration duration);
    // The method runs, but the connections to its node break before the answer is sent. A client
    // then sends the call again under the same id, and gets the stored answer. If the caller is an
    // actor on the same node, the answer is not lost.
    void LosesItsAnswer();
    // Lets the method run for the duration `after`, then kills the actor's node, and restarts the
    // node a second later. If another node is still down, the kill comes a little later. The call
    // is not answered before the kill. Needs 3 nodes.
    void KillsItsNode(absl::Duration after = absl::ZeroDuration());

   private:
    friend class Harness;
    Next(Harness& harness, ActorId actor, std::string_view method)
        : harness_(harness), actor_(std::move(actor)), method_(method) {}
    Harness& harness_;
    const ActorId actor_;
    const std::string method_;
  };
  Next NextCall(const Whom& actor, std::string_view method = "");

  // ---- States, and the calls that were made
  // Returns the stored state of an actor: Saved<CounterState>(counter).value.
  template <typename State>
  typename State::Value Saved(const Whom& actor) {
    return Await(internal::AskForState<State>(client(), actor.id));
  }
  // Returns the calls that the actor has received, such as "add(by = 2)", in order. The harness
  // keeps only the last kTurnsKept calls, timers and reminders of all actors together.
  std::vector<std::string> Calls(const Whom& actor) const { return watch_.log.CallsOf(actor.id); }

  // ---- Access to the simulated cluster
  // The nodes start when cluster() or client() is first called, or when time first passes.
  sim::Cluster& cluster();
  Client& client();

 private:
  friend class Performance;
  struct GoogleTest {
    bool (*has_failed)();
    void (*fail)(const std::string& why);
  };
  static void AddFailure(const std::string& why) { ADD_FAILURE() << why; }
  template <typename InterfaceType>
  struct OnlyStandIns : ActorBase {
    // This hides the generated class, which would demand a function for each workflow.
    struct ActorInterface : InterfaceType {
      struct Actor {
        static void ListErrors(std::vector<MethodError>& errors) {
          if constexpr (requires { InterfaceType::Actor::ListErrors(errors); })
            InterfaceType::Actor::ListErrors(errors);
        }
        template <typename>
        static void AddToType_(ActorType& type) {
          workflows::MarkMethods(type);
        }
      };
    };
  };

  Harness(HarnessOptions options, GoogleTest google_test);
  // What a node runs.
  struct Program {
    std::map<uint64_t, const Watch::Type*> classes;
    Registry registry;
  };

  void HostAll(const Version& version);
  void AddType(internal::HostedClass hosted);
  void AddTo(Program& program, const Watch::Type& type);
  // Returns a new program, which is `earlier` with the classes of `version`.
  const Program& Derive(const Program& earlier, const Version& version);
  void RestartWith(const std::string& node, const Program& program);
  std::vector<OpenWorkflow> OpenWorkflows();
  template <typename Interface>
  void AllowStandIns() {
    if (watch_.types.contains(capnp::typeId<Interface>())) return;
    AddType(internal::HostedClass::Of<OnlyStandIns<Interface>>(nullptr, {}, {}));
  }
  FakeActor& AddFake(ActorId actor);
  void AddStandIn(ActorId actor, ActorBase& object);
  void RequireHosted(capnp::InterfaceSchema schema) const;
  void RequireSpareNodes(const char* what) const;
  friend class Awaiting<Harness>;
  template <typename T>
  std::optional<T> TryAwait(kj::Promise<T> promise, absl::Duration limit) {
    RequireCodeOfTest();
    return cluster().TryAwait(kj::mv(promise), limit);
  }
  static void RequireCodeOfTest();
  [[noreturn]] void ThrowStillWaiting(absl::Duration limit);
  WatchSnapshot WatchesOf(const ActorId& actor);
  void Notify(const ActorId& watcher, const ActorId& who, Notice::Why why, const std::string& text);
  void CutCallers(const ActorId& actor);
  std::string KillNodeOf(const ActorId& actor);
  void KillNodeWhenWhole(const ActorId& actor);
  void AdmitUsers();
  void RequireNoNodes() const;
  void CheckFaults();
  void PrintTurns();

  const HarnessOptions options_;
  const GoogleTest google_test_;
  const int exceptions_before_;
  Program first_program_;
  Registry& registry_ = first_program_.registry;
  std::list<Program> later_programs_;
  std::map<std::string, const Program*> programs_of_nodes_;  // Only of those that were updated.
  bool admits_users_ = false;
  Watch watch_;
  absl::Time start_;
  absl::Duration wall_ahead_ = absl::ZeroDuration();
  std::unique_ptr<sim::Cluster> cluster_;
  // The simulated world in which the cluster runs. This pointer is valid even while the cluster is
  // being destroyed.
  SimWorld* world_ = nullptr;
  Client* client_ = nullptr;
};

}  // namespace troupe::testing
