// A node that is much worse than the others loses its work, whatever the cause, and gets it back by
// itself. If all nodes are slow, none loses anything. A machine that vanishes is replaced quickly.
#include <algorithm>
#include <array>

#include "cluster_fixture.h"
#include "seeds.h"
#include "troupe/actors/client_access.h"
#include "troupe/ops/status/findings.h"
#include "troupe/runtime/work.h"
#include "troupe/storm/shard_keys.h"
#include "vault.h"

namespace troupe {
namespace {

using absl::Milliseconds;
using absl::Seconds;
using ::testing::HasSubstr;
using ::testing::Not;

constexpr absl::Duration kProbation = Seconds(10);  // Of a node that has been slow for a while.

class SlowNodeTest : public ClusterFixture {
 protected:
  using Times = std::vector<absl::Duration>;

  // Starts the nodes, and calls one actor of each shard all the time.
  void StartCalls(std::vector<std::string> names = {"a", "b", "c"}, uint32_t shards = 12) {
    auto options = Options();
    options.config.shards = shards;
    options.world.work = SimWork::Typical();
    options.world.log_lines_max = 100'000;
    options.zones = zones_;
    Start(std::move(names), options);
    cluster_->Run(Seconds(2));
    const uint64_t type = durable_ ? capnp::typeId<Vault>() : capnp::typeId<Counter>();
    for (const auto& [shard, key] : sim::KeysOfAllShards(type, *cluster_->NewestMap(), "k")) {
      if (shard % (shards / 12) == 0) Call({type, key}, 1);
    }
    cluster_->Run(Seconds(1));
  }
  void StartDurableCalls(std::vector<std::string> names = {"a", "b", "c"}) {
    registry_.Host<VaultActor>({.durable = true});
    durable_ = true;
    StartCalls(std::move(names));
  }
  void Call(const ActorId& actor, uint64_t expected) {
    auto request = client_->Get<Counter>(actor.key).addRequest();
    request.setBy(1);
    kj::Promise<uint64_t> sent = durable_
                                     ? client_->Get<Vault>(actor.key).Deposit(1).AsPromise()
                                     : request.send().then([](auto&& r) { return r.getValue(); });
    began_[actor.key] = Now();
    tasks_.add(sent.then([this, actor, expected](uint64_t value) {
      EXPECT_EQ(value, expected) << actor.key;
      took_[actor].push_back(Now() - began_[actor.key]);
      if (!calls_) return (void)began_.erase(actor.key);
      auto pause = ClientAccess(*client_).timer().afterDelay(20 * kj::MILLISECONDS);
      tasks_.add(pause.then([this, actor, expected] { Call(actor, expected + 1); }));
    }));
  }
  // Runs for `time`. Returns how long the calls took, sorted, without those to the node `but`.
  Times CallsIn(absl::Duration time, const std::string& but = "") {
    took_.clear();
    cluster_->Run(time);
    Times all;
    for (const auto& [actor, times] : took_) {
      if (cluster_->PrimaryOf(actor) != but) all.insert(all.end(), times.begin(), times.end());
    }
    for (const auto& [key, began] : began_) all.push_back(Now() - began);
    std::ranges::sort(all);
    return all;
  }
  // Calls `step` every `period` until `repeats_` is false.
  void Every(absl::Duration period, std::function<void()> step) {
    if (!repeats_) return;
    step();
    cluster_->world().After(period, [this, period, step] { Every(period, step); });
  }
  // Blocks the worker of `node` for 200 ms again and again, as a method that computes does.
  void Compute(const std::string& node) {
    Every(Milliseconds(210), [&worker = cluster_->world().machine(node).worker(0)] {
      worker.PostControl([&worker] {
        Spend(worker.clock(), Work::kTurn, Milliseconds(200) / SimWork::Typical().turn);
      });
    });
  }
  void SetLinksOfC(SimLink link) {
    for (const char* other : {"a", "b"}) cluster_->world().SetLink(other, "c", link);
  }
  // Returns in how many shards `node` has an in-sync replica.
  size_t ReplicasOn(const std::string& node) {
    const SharedMap map = cluster_->NewestMap();
    return std::ranges::count_if(map->shards, [&](const ShardEntry& shard) {
      return Contains(shard.isr, map->FindNode(node)->boot);
    });
  }
  size_t Logged(const char* text) {
    return std::ranges::count_if(cluster_->world().log().lines(), [&](const std::string& line) {
      return line.find(text) != line.npos;
    });
  }
  std::string Status() { return Summary(cluster_->Await(AskForStatus(*client_, Seconds(3)))); }
  uint64_t MapVersion() { return cluster_->NewestMap()->version; }
  absl::Time Now() { return cluster_->world().Now(); }

  bool durable_ = false;
  bool repeats_ = true;
  bool calls_ = true;
  std::map<std::string, std::string> zones_;
  std::map<std::string, absl::Time> began_;
  std::map<ActorId, Times> took_;
};

TEST_P(SlowNodeTest, ANewClusterIsNotHealthyUntilAllDisksAreRead) {
  registry_.Host<VaultActor>({.durable = true});
  cluster_ = std::make_unique<sim::Cluster>(Options(), registry_);
  cluster_->world().disk("b").Set(SimDiskFault::kReadsStall);
  client_ = &cluster_->AddClient("client");
  ASSERT_TRUE(cluster_->RunUntil([&] { return cluster_->NewestMap() != nullptr; }));
  Add("a counter is not durable");
  cluster_->Run(Milliseconds(50));  // Now all nodes have the map, and only durable shards wait.
  const auto report = [&] { return cluster_->Await(AskForStatus(*client_, Seconds(1))); };
  EXPECT_EQ(report().starting, Options().config.shards);
  cluster_->world().disk("b").Clear(SimDiskFault::kReadsStall);
  cluster_->Run(Seconds(1));
  EXPECT_TRUE(report().healthy());
}

TEST_P(SlowNodeTest, LossOnAllLinksDoesNotMakeTheBusyNodesSlow) {
  auto options = Options();
  options.world.link.loss = 0.04;
  Start({"a", "b", "c", "d"}, options);
  const ActorId hot{capnp::typeId<Counter>(), "hot"};  // One node has no replica of its shard.
  for (int i = 0; i < 20; ++i) Call({hot.type, KeyBeside(hot, std::to_string(i))}, 1);
  int seconds_with_slow_node = 0;
  for (int i = 0; i < 60; ++i) {
    cluster_->Run(Seconds(1));
    seconds_with_slow_node += Logged("without a slow node") > Logged("is prompt again");
  }
  EXPECT_LE(seconds_with_slow_node, 15) << "only a run of bad luck may look like slowness";
}

TEST_P(SlowNodeTest, ASlowDiskLosesItsDurableReplicasUntilItIsPrompt) {
  StartDurableCalls();
  cluster_->world().disk("c").Set(SimDiskFault::kSlow);
  cluster_->Run(Seconds(1.8));
  EXPECT_EQ(Logged("without a slow node"), 2u) << "a long write counts before it is done";
  cluster_->Run(Seconds(3));
  const uint64_t version = MapVersion();
  EXPECT_LT(CallsIn(Seconds(15)).back(), Milliseconds(50));
  EXPECT_EQ(MapVersion(), version) << "no flapping";
  EXPECT_EQ(ReplicasOn("c"), 12u) << "the replicas in memory stay";
  EXPECT_THAT(Status(), HasSubstr("c is much slower than the other nodes: its disk takes"));
  cluster_->world().disk("c").Clear(SimDiskFault::kSlow);
  EXPECT_TRUE(cluster_->AwaitStable(kProbation + Seconds(4))) << cluster_->Describe();
  cluster_->Run(Seconds(1));  // The client gets the map.
  EXPECT_THAT(Status(), HasSubstr("All is well"));
}

// The node that returns has no primaries, and so sends no batches by which it could judge others.
TEST_P(SlowNodeTest, ASlowDiskLosesItsWorkAgainAfterAnotherNodeWasRestarted) {
  StartDurableCalls();
  cluster_->world().disk("c").Set(SimDiskFault::kSlow);
  cluster_->Run(Seconds(5));
  cluster_->Kill("b", SimDiskAfter::kKeep);
  cluster_->Run(Seconds(5));
  cluster_->Restart("b");
  cluster_->Run(Seconds(12));
  EXPECT_LT(CallsIn(Seconds(3)).back(), Milliseconds(50));
}

TEST_P(SlowNodeTest, ANodeThatLeavesWaitsNoLongerForItsHungDiskThanAnyOther) {
  StartDurableCalls();
  cluster_->world().disk("c").Set(SimDiskFault::kStall);
  cluster_->Run(Milliseconds(900));
  cluster_->Leave("c");
  EXPECT_LT(CallsIn(Seconds(4)).back(), Seconds(1.7));
}

TEST_P(SlowNodeTest, ASlowDiskDoesNotBecomeTheOnlyVoter) {
  StartDurableCalls();
  cluster_->world().disk("b").Set(SimDiskFault::kSlow);
  cluster_->Run(Seconds(3));
  cluster_->Leave("a");
  cluster_->Run(Seconds(5));
  EXPECT_THAT(cluster_->NewestMap()->voters,
              ::testing::ElementsAre(::testing::Field(&VoterId::node, "c")));
}

TEST_P(SlowNodeTest, IfAllDisksAreSlowNoneLosesAnything) {
  StartDurableCalls();
  const uint64_t version = MapVersion();
  for (const auto& name : cluster_->names()) cluster_->world().disk(name).Set(SimDiskFault::kSlow);
  cluster_->Run(Seconds(10));
  for (const auto& name : cluster_->names()) cluster_->world().disk(name).slow_by = Seconds(2);
  cluster_->Run(Seconds(20));
  EXPECT_EQ(MapVersion(), version) << cluster_->Describe();
}

TEST_P(SlowNodeTest, ASlowReplicaComesBackAtOnceIfItIsNeeded) {
  StartCalls();
  Compute("c");
  cluster_->Run(Seconds(4));
  cluster_->Kill("b");
  cluster_->Run(Seconds(4));
  EXPECT_EQ(ReplicasOn("c"), 12u) << cluster_->Describe();
  EXPECT_LT(CallsIn(Seconds(3)).back(), Seconds(1));
}

TEST_P(SlowNodeTest, ANodeThatStoodStillWhileItGotSnapshotsGetsTheRestAtOnce) {
  StartCalls();
  cluster_->Kill("c");
  for (int i = 0; i < 40; ++i) {
    auto request = client_->Get<Counter>(absl::StrCat("large", i)).growRequest();
    request.setBytes(300'000);
    cluster_->Await(request.send().ignoreResult());
  }
  cluster_->Restart("c");
  const Boot old = cluster_->NewestMap()->FindNode("c")->boot;
  ASSERT_TRUE(cluster_->RunUntil(
      [&] { return cluster_->NewestMap()->FindNode("c")->boot != old && ReplicasOn("c") > 0; }));
  cluster_->Pause("c");
  cluster_->Run(Seconds(4));
  cluster_->Resume("c");
  EXPECT_TRUE(cluster_->AwaitStable(Seconds(4))) << cluster_->Describe();
}

TEST_P(SlowNodeTest, AnActorThatComputesDelaysNoActorOfAnotherNode) {
  StartCalls();
  const size_t primaries = cluster_->node("c").primaries();
  Compute("c");
  cluster_->Run(Seconds(2));
  const Times times = CallsIn(Seconds(10), "c");
  EXPECT_LT(times[times.size() * 9 / 10], Milliseconds(10));
  EXPECT_THAT(Status(), HasSubstr("c is much slower than the other nodes: a worker is late"));
  repeats_ = false;
  EXPECT_TRUE(cluster_->AwaitStable(kProbation + Seconds(2))) << cluster_->Describe();
  EXPECT_EQ(cluster_->node("c").primaries(), primaries) << "the actor must not wander";
  EXPECT_EQ(Logged("without a slow node"), 2u);
}

TEST_P(SlowNodeTest, ANodeBehindASlowNetworkLosesAllItsWork) {
  StartCalls();
  SetLinksOfC({.latency_min = Milliseconds(60), .latency_max = Milliseconds(70)});
  cluster_->Run(Seconds(4));
  EXPECT_LT(CallsIn(Seconds(5)).back(), Milliseconds(30));
  EXPECT_EQ(ReplicasOn("c"), 0u) << cluster_->Describe();
  EXPECT_THAT(Status(),
              HasSubstr("c is much slower than the other nodes: its workers are on time"));
}

TEST_P(SlowNodeTest, NodesWithAQuarterOfACoreLoseNothing) {
  StartCalls();
  const uint64_t version = MapVersion();
  for (const auto& name : cluster_->names()) {
    cluster_->Run(Milliseconds(cluster_->world().random().Below(100)));
    Every(Milliseconds(100), [this, name] {
      cluster_->Pause(name);
      cluster_->world().After(Milliseconds(75), [this, name] { cluster_->Resume(name); });
    });
  }
  cluster_->Run(Seconds(ShortOrFull(30, 600)));
  EXPECT_EQ(MapVersion(), version) << cluster_->Describe();
}

TEST_P(SlowNodeTest, ANodeWhoseLinksDropLargePacketsStaysOutUntilTheyPass) {
  StartCalls();
  SetLinksOfC({.packet_max = 1400});
  for (int i = 0; i < 6; ++i) {
    // Node c itself has nothing large to send, and so no reason to ask the voters for anything.
    const std::string key = absl::StrCat("large", i);
    if (cluster_->PrimaryOf(CounterId(key)) == "c") continue;
    auto request = client_->Get<Counter>(key).growRequest();
    request.setBytes(5000);
    tasks_.add(request.send().ignoreResult());
  }
  EXPECT_LT(CallsIn(Seconds(5)).back(), Seconds(2));
  const uint64_t version = MapVersion();
  EXPECT_LT(CallsIn(Seconds(15)).back(), Milliseconds(30));
  EXPECT_EQ(MapVersion(), version) << "no flapping";
  EXPECT_EQ(ReplicasOn("c"), 0u) << cluster_->Describe();
  EXPECT_THAT(Status(), HasSubstr("answers small datagrams, but no connection"));
  SetLinksOfC({});
  EXPECT_TRUE(cluster_->AwaitStable(Seconds(5))) << cluster_->Describe();
  EXPECT_THAT(Status(), Not(HasSubstr("datagrams")));
}

TEST_P(SlowNodeTest, ANodeThatIsCutOffFromABusyCoordinatorIsNotMarkedDown) {
  StartCalls({"a", "b", "c", "d", "e", "f"}, 24);
  const std::string coordinator = cluster_->Coordinator();
  // Each command changes the map, so the coordinator writes without a pause.
  Every(Milliseconds(1), [this, coordinator, count = 0u]() mutable {
    auto& membership = cluster_->node(coordinator).membership();
    const SetConfig command{.min_isr_setting = 1 + ++count % 2};
    tasks_.add(membership.Submit(command).catch_([](kj::Exception&&) {}));
  });
  const SharedMap map = cluster_->NewestMap();
  for (const NodeEntry& node : map->nodes) {
    const auto votes = [&](const VoterId& voter) { return voter.node == node.name; };
    if (std::ranges::none_of(map->voters, votes)) cluster_->Partition(coordinator, node.name);
  }
  EXPECT_LT(CallsIn(Seconds(4)).back(), Seconds(2));
  EXPECT_EQ(Logged("marking a dead node down"), 0u);
}

// ---- Nodes that are slower by 10 to 200 ms

class SlowerNodeTest : public SlowNodeTest {
 protected:
  // Starts durable calls on fast machines, and notes their median.
  void Begin(std::vector<std::string> names = {"a", "b", "c"}) {
    StartDurableCalls(std::move(names));
    for (const auto& name : cluster_->names())
      cluster_->world().disk(name).write_max = Milliseconds(1);
    cluster_->Run(Seconds(3));
    usual_ = MedianIn(Seconds(1));
  }
  absl::Duration MedianIn(absl::Duration time) {
    const Times times = CallsIn(time);
    return times[times.size() / 2];
  }
  // Makes `node` slower by `delay` for this cause, or prompt if that is zero.
  void Delay(const std::string& cause, absl::Duration delay, const std::string& node = "c") {
    SimWorld& world = cluster_->world();
    if (cause == "disk") {
      world.disk(node).slow_by = delay;
      world.disk(node).Set(SimDiskFault::kSlow);
    } else if (cause == "network") {
      const SimLink link{SimLink().latency_min + delay / 2, SimLink().latency_max + delay / 2};
      for (const auto& other : cluster_->names()) {
        if (other != node) world.SetLink(other, node, link);
      }
    } else if (!std::exchange(pauses_[node], delay).has_value()) {
      PauseAgainAndAgain(node);
    }
  }
  void PauseAgainAndAgain(const std::string& node) {
    const absl::Duration pause = *pauses_[node];
    if (pause > absl::ZeroDuration()) cluster_->Pause(node);
    cluster_->world().After(pause, [this, node, pause] {
      if (pause > absl::ZeroDuration()) cluster_->Resume(node);
      cluster_->world().After(Milliseconds(2), [this, node] { PauseAgainAndAgain(node); });
    });
  }
  size_t DurableShards(const std::function<bool(const ShardEntry&, Boot)>& counts) {
    const SharedMap map = cluster_->NewestMap();
    size_t count = 0;
    for (ShardId id = 0; id < map->shards.size(); ++id)
      count += map->IsDurable(id) && counts(map->shards[id], map->FindNode("c")->boot) ? 1 : 0;
    return count;
  }
  size_t InSyncOnC() {
    return DurableShards([](const ShardEntry& shard, Boot c) { return Contains(shard.isr, c); });
  }
  // Node c has no durable work, stays out, and is named with the cause.
  void ExpectLeftOut(const std::string& cause, absl::Duration time) {
    EXPECT_EQ(InSyncOnC(), 0u) << cluster_->Describe();
    const uint64_t version = MapVersion();
    EXPECT_LT(MedianIn(time), 2 * usual_);
    EXPECT_EQ(MapVersion(), version) << "no flapping";
    EXPECT_EQ(Logged("is prompt again"), 0u);
    EXPECT_THAT(Status(), ::testing::ContainsRegex("c is much slower[^\n.]*" + cause));
  }

  absl::Duration usual_;
  std::map<std::string, std::optional<absl::Duration>> pauses_;
};

// The parameter is the seed, and chooses the cause and the delay.
class EachCauseTest : public SlowerNodeTest {
 protected:
  const std::string cause_ = std::array{"disk", "network", "processor"}[GetParam() % 3];
  // A call waits for half of a pause on average, so pauses of 20 ms cost it 10.
  const int least_ms_ = cause_ == "processor" ? 20 : 10;
  const absl::Duration delay_ = Milliseconds(std::array{least_ms_, 30, 90, 200}[GetParam() % 4]);
};

TEST_P(EachCauseTest, ASlowerNodeLosesItsWorkInSecondsAndGetsItBack) {
  Begin();
  Delay(cause_, delay_);
  cluster_->Run(Seconds(4));
  ExpectLeftOut(cause_, Seconds(12));
  Delay(cause_, absl::ZeroDuration());
  EXPECT_TRUE(cluster_->AwaitStable(kProbation + Seconds(4))) << cluster_->Describe();
  EXPECT_EQ(InSyncOnC(), 12u);
}

TEST_P(EachCauseTest, ANodeThatIsSlowInBurstsStaysOut) {
  Begin();
  const auto burst = Milliseconds(std::array{300, 1000, 2000, 3000, 5000}[GetParam() % 5]);
  Every(burst, [this, slow = std::make_shared<bool>()] {
    Delay(cause_, (*slow = !*slow) ? delay_ : absl::ZeroDuration());
  });
  cluster_->Run(Seconds(4));
  EXPECT_LT(MedianIn(Seconds(10)), 2 * usual_);
  ExpectLeftOut(cause_, Seconds(15));
}

TEST_P(EachCauseTest, NodesThatAreAllEquallySlowStay) {
  Begin();
  const uint64_t version = MapVersion();
  for (const auto& name : cluster_->names()) {
    cluster_->Run(Milliseconds(cluster_->world().random().Below(50)));
    Delay(cause_, delay_, name);
  }
  cluster_->Run(Seconds(20));
  EXPECT_EQ(MapVersion(), version) << cluster_->Describe();
  EXPECT_EQ(Logged("without a slow node"), 0u);
}

TEST_P(EachCauseTest, ASlowerNodeIsTakenBackAtOnceIfAnotherFails) {
  Begin();
  Delay(cause_, delay_);
  cluster_->Run(Seconds(6));
  ASSERT_EQ(InSyncOnC(), 0u);
  cluster_->Kill("b", SimDiskAfter::kKeep);
  EXPECT_TRUE(cluster_->RunUntil([&] { return InSyncOnC() == 12; }, Seconds(0.5) + 15 * delay_))
      << cluster_->Describe();
  cluster_->Run(Seconds(15));
  EXPECT_EQ(InSyncOnC(), 12u);
}

TEST_P(EachCauseTest, OfFiveNodesOnlyTheSlowerOneLosesItsWork) {
  Begin({"a", "b", "c", "d", "e"});
  Delay(cause_, delay_);
  cluster_->Run(Seconds(6));
  ExpectLeftOut(cause_, Seconds(10));
  EXPECT_EQ(Logged("is much slower"), Logged("c is much slower"));
}

TEST_P(SlowerNodeTest, PausesAsShortAsATickAreNotBlamedOnTheDiskOrTheNetwork) {
  Begin();
  Delay("processor", Milliseconds(10));
  cluster_->Run(Seconds(4));
  EXPECT_LT(MedianIn(Seconds(8)), 2 * usual_);
  EXPECT_EQ(Logged("is much slower"), Logged("it lacks processor time"));
}

TEST_P(SlowerNodeTest, TwoSlowerNodesOfThreeStay) {
  Begin();
  for (const char* name : {"b", "c"}) Delay("disk", Milliseconds(30), name);
  cluster_->Run(Seconds(10));
  EXPECT_EQ(DurableShards([](const ShardEntry& shard, Boot) { return shard.isr.size() == 3; }),
            12u);
}

TEST_P(SlowerNodeTest, ASlowerNodeStaysIfMinIsrNeedsIt) {
  Begin();
  cluster_->Await(cluster_->node("a").membership().Submit(SetConfig{.min_isr_setting = 3}));
  cluster_->Run(Seconds(1));
  const uint64_t version = MapVersion();
  Delay("disk", Milliseconds(30));
  cluster_->Run(Seconds(5));
  EXPECT_GT(MedianIn(Seconds(5)), Milliseconds(30));
  EXPECT_EQ(MapVersion(), version);
  EXPECT_THAT(Status(), HasSubstr("c is much slower"));
}

TEST_P(SlowerNodeTest, ANodeFarAwayInAZoneOfItsOwnStaysUnlessItsDiskIsSlow) {
  zones_ = {{"a", "west"}, {"b", "west"}, {"c", "east"}};
  Begin();
  const uint64_t version = MapVersion();
  for (const int ms : {10, 40, 160, 20}) {
    Delay("network", Milliseconds(ms));
    cluster_->Run(Seconds(6));
  }
  EXPECT_EQ(MapVersion(), version) << cluster_->Describe();
  EXPECT_THAT(Status(), HasSubstr("All is well"));
  Delay("disk", Milliseconds(90));
  cluster_->Run(Seconds(4));
  ExpectLeftOut("disk", Seconds(3));
}

TEST_P(SlowerNodeTest, ASlowerDiskStaysOutWhileNothingIsWritten) {
  Begin();
  Delay("disk", Milliseconds(10));
  cluster_->Run(Seconds(4));
  calls_ = false;
  cluster_->Run(Seconds(40));
  EXPECT_EQ(InSyncOnC(), 0u);
  EXPECT_EQ(Logged("is prompt again"), 0u);
  cluster_->Kill("c", SimDiskAfter::kKeep);  // Its log has the blocks that measured the disk.
  Delay("disk", absl::ZeroDuration());
  cluster_->Restart("c");
  EXPECT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  EXPECT_EQ(Logged("damaged"), 0u);
}

TEST_P(SlowerNodeTest, AnActorThatComputesForTensOfMillisecondsDoesNotWander) {
  Begin();
  const size_t primaries = cluster_->node("c").primaries();
  Every(Milliseconds(32), [&worker = cluster_->world().machine("c").worker(0)] {
    worker.PostControl([&worker] {
      Spend(worker.clock(), Work::kTurn, Milliseconds(30) / SimWork::Typical().turn);
    });
  });
  cluster_->Run(Seconds(4));
  const Times times = CallsIn(Seconds(10), "c");
  EXPECT_LT(times[times.size() / 2], 2 * usual_);
  EXPECT_EQ(cluster_->node("c").primaries(), primaries);
  EXPECT_THAT(Status(), HasSubstr("c is much slower than the other nodes: a worker is late"));
}

class VanishTest : public SlowNodeTest {};

TEST_P(VanishTest, AMachineThatVanishesCostsLessThanASecond) {
  Times costs;
  StartCalls(GetParam() % 2 == 1 ? std::vector<std::string>{"a", "b", "c"}
                                 : std::vector<std::string>{"a", "b", "c", "d", "e"},
             48);
  for (size_t round = 0; round < 5; ++round) {
    const std::string name = cluster_->names()[round % cluster_->names().size()];
    cluster_->Run(Milliseconds(cluster_->world().random().Below(200)));
    cluster_->PowerOff(name, SimDiskAfter::kKeep);
    costs.push_back(CallsIn(Milliseconds(2500)).back());
    cluster_->Restart(name);
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
    cluster_->Run(Seconds(3));
  }
  std::ranges::sort(costs);
  EXPECT_LE(costs[costs.size() / 2], Milliseconds(600));
  EXPECT_LE(costs.back(), Seconds(1));
}

// Most probes of the others fail then, so they doubt their own health.
TEST_P(VanishTest, ManyMachinesThatVanishAtOnceCostLessThanASecondAndAHalf) {
  StartCalls({"a", "b", "c", "d", "e", "f", "g", "h", "i"}, 48);
  const SharedMap map = cluster_->NewestMap();
  std::vector<std::string> others;
  for (const NodeEntry& node : map->nodes) {
    const auto votes = [&](const VoterId& voter) { return voter.node == node.name; };
    if (std::ranges::none_of(map->voters, votes)) others.push_back(node.name);
  }
  for (const std::string& name : others) cluster_->PowerOff(name, SimDiskAfter::kKeep);
  cluster_->Run(Milliseconds(400));
  const std::string last = cluster_->Coordinator();
  cluster_->PowerOff(last, SimDiskAfter::kKeep);
  const auto down = [&] {
    return cluster_->NewestMap()->FindNode(last)->state == NodeState::kDown;
  };
  EXPECT_TRUE(cluster_->RunUntil(down, Milliseconds(1500))) << cluster_->Describe();
}

TEST_P(VanishTest, AProcessThatOnlyStandsStillHasTimeToRefute) {
  StartCalls();
  cluster_->Pause("c");
  cluster_->Run(Milliseconds(800));
  cluster_->Resume("c");
  cluster_->Run(Seconds(2));
  EXPECT_EQ(Logged("marking a dead node down"), 0u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, SlowNodeTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 2))));
INSTANTIATE_TEST_SUITE_P(Seeds, SlowerNodeTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 5))));
INSTANTIATE_TEST_SUITE_P(Seeds, EachCauseTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(6, 60))));
INSTANTIATE_TEST_SUITE_P(Seeds, VanishTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(2, 10))));

}  // namespace
}  // namespace troupe
