// Moves shards to other nodes while the shards' actors call each other. A method in moving shard A
// may wait for a call to moving shard B, while a method in B waits for a call to A. Both methods
// must be able to finish. If they could not, calls would hang until the hand-over is given up.
#include <algorithm>

#include "clerk.h"
#include "cluster_fixture.h"
#include "relay.h"
#include "seeds.h"

namespace troupe {
namespace {

constexpr int kActors = 60;  // The number of calling actors, and of called actors.
// Four callers share each of the kActors calling actors. So calls queue up at these actors, and
// queued methods start while their shards are being moved.
constexpr int kCallers = 240;

class HandoverTest : public ClusterFixture {
 protected:
  HandoverTest() {
    registry_.Host<RelayActor>();
    registry_.Host<HandActor>();
    registry_.Host<ClerkActor>([this] { return std::make_unique<ClerkActor>(office_); });
  }

  // The actors use office_, so they must end first.
  void TearDown() override {
    tasks_.set.reset();
    cluster_.reset();
  }

  sim::ClusterOptions TurnsThatTake(absl::Duration time) {
    auto options = Options();
    options.config.shards = 48;
    options.world.work = SimWork::Typical();
    options.world.work.turn = time;
    return options;
  }
  // Returns how long node b takes to leave the cluster.
  absl::Duration LeaveB() {
    const absl::Time began = Now();
    cluster_->Leave("b");
    EXPECT_TRUE(cluster_->RunUntil([&] { return !cluster_->has("b"); })) << cluster_->Describe();
    return Now() - began;
  }
  // Calls `add` in a loop until stop_ is set. `add` must increment the counter `key` and return its
  // new value. Expects that the n-th call returns n, which shows that calls run once and in order.
  void KeepAdding(const std::string& key, std::function<Task<uint64_t>()> add) {
    if (stop_) return;
    ++open_;
    tasks_.add(add().AsPromise().then([this, key, add, number = ++made_[key]](uint64_t value) {
      EXPECT_EQ(value, number) << key;
      --open_;
      KeepAdding(key, add);
    }));
  }

  void StartPassing() {
    for (int i = 0; i < kCallers; ++i) Pass(i % kActors);
  }
  // Calls one Relay actor, which adds 1 to the value of another Relay actor. Makes the next such
  // call after the answer.
  void Pass(int from) {
    if (stop_) return;
    ++open_;
    const std::string to = "to" + std::to_string((from + ++passed_) % kActors);
    auto passed = client_->Get<Relay>("from" + std::to_string(from)).Pass(to).AsPromise();
    tasks_.add(passed.then([this, from, began = Now()] {
      longest_ = std::max(longest_, Now() - began);
      --open_;
      Pass(from);
    }));
  }
  // Like Pass(), but the calling method first waits for a second.
  void PassSlowly(int from) {
    if (stop_) return;
    ++open_;
    const std::string to = "slow" + std::to_string(from);
    ++made_[to];
    auto passed = client_->Get<Relay>("from" + std::to_string(from)).PassLater(to).AsPromise();
    tasks_.add(passed.then([this, from] {
      --open_;
      PassSlowly(from);
    }));
  }
  void StopPassing() {
    stop_ = true;
    ASSERT_TRUE(cluster_->RunUntil([&] { return open_ == 0; }));
    uint64_t added = 0;
    for (int i = 0; i < kActors; ++i) {
      added += cluster_->Await(client_->Get<Relay>("to" + std::to_string(i)).Value());
    }
    EXPECT_EQ(added, static_cast<uint64_t>(passed_));
  }
  absl::Time Now() { return cluster_->world().machine("client").control().clock().Now(); }

  ClerkOffice office_;
  std::map<std::string, uint64_t> made_;
  int passed_ = 0;
  int open_ = 0;
  bool stop_ = false;
  absl::Duration longest_;
};

TEST_P(HandoverTest, OfANodeThatLeavesIsHardlyFelt) {
  Start({"a", "b", "c", "d"});
  StartPassing();
  cluster_->Run(absl::Seconds(1));
  cluster_->Leave("b");
  ASSERT_TRUE(cluster_->RunUntil([&] { return !cluster_->has("b"); }, absl::Seconds(5)))
      << cluster_->Describe();
  cluster_->Run(absl::Seconds(1));
  StopPassing();
  EXPECT_LT(longest_, absl::Milliseconds(300));
}

// A node that leaves waits until its long methods have ended. This must not delay other calls.
TEST_P(HandoverTest, OfANodeWithLongTurnsIsHardlyFelt) {
  Start({"a", "b", "c", "d"});
  StartPassing();
  cluster_->Run(absl::Seconds(1));
  int late = 0;
  for (int i = 0; i < 8; ++i) {
    auto added = client_->Get<Relay>("slow" + std::to_string(i)).AddLater(3000).AsPromise();
    tasks_.add(added.then([&late](auto&&) { ++late; }));
  }
  cluster_->Run(absl::Milliseconds(500));
  cluster_->Leave("b");
  ASSERT_TRUE(cluster_->RunUntil([&] { return !cluster_->has("b"); }, absl::Seconds(10)))
      << cluster_->Describe();
  cluster_->Run(absl::Seconds(3));
  StopPassing();
  EXPECT_LT(longest_, absl::Milliseconds(700));
  EXPECT_EQ(late, 8);
}

// Each node has more than a second of work queued in its actors' mailboxes when node b leaves. The
// test uses two actor types: Clerk, which has an OnDeactivate(), and Relay, which has none.
TEST_P(HandoverTest, DoesNotWaitForQueuedCalls) {
  Start({"a", "b", "c"}, TurnsThatTake(absl::Milliseconds(4)));
  for (int i = 0; i < 900; ++i) {
    const std::string key = "k" + std::to_string(i % 90);
    KeepAdding(key, [this, key, i] {
      return i % 2 == 0 ? client_->Get<Relay>(key).Add(1) : client_->Get<Clerk>(key).Add(1);
    });
  }
  cluster_->Run(absl::Seconds(2));
  EXPECT_LT(LeaveB(), absl::Seconds(2));
  StopPassing();
}

// In each of 12 pairs of actors, the actor "from" waits for its call to the actor "to". This call
// is queued behind 10 s of a client's calls. Node b must be able to leave sooner than that.
TEST_P(HandoverTest, RunsAQueuedCallForWhichAMethodWaits) {
  Start({"a", "b", "c"});
  const auto group = [](int i) { return "{g" + std::to_string(i) + "}"; };
  for (int i = 0; i < 12 * 50; ++i) {
    auto added = client_->Get<Relay>(group(i % 12) + "to").AddLater(200).AsPromise();
    tasks_.add(added.then([this, key = group(i % 12)](uint64_t value) {
      EXPECT_GT(value, std::exchange(made_[key], value)) << key;
    }));
  }
  cluster_->Run(absl::Milliseconds(100));
  for (int i = 0; i < 12; ++i) {
    tasks_.add(client_->Get<Relay>(group(i) + "from").Pass(group(i) + "to").AsPromise());
  }
  // The limit includes 5 s in which node b may wait for the Pass() methods to end, before it begins
  // to hand over their shards.
  EXPECT_LT(LeaveB(), absl::Seconds(7));
  cluster_->Run(absl::Seconds(7));
  for (int i = 0; i < 12; ++i) {
    EXPECT_EQ(cluster_->Await(client_->Get<Relay>(group(i) + "to").Value()), 51u);
  }
}

// The nodes are so busy that every method waits for a long time for the actor that it has called.
TEST_P(HandoverTest, OfAnOverloadedNodeWhoseActorsCallEachOtherEndsInTime) {
  Start({"a", "b", "c"}, TurnsThatTake(absl::Milliseconds(20)));
  StartPassing();
  cluster_->Run(absl::Seconds(2));
  EXPECT_LT(LeaveB(), absl::Seconds(15));
  StopPassing();
}

// At any time, each shard has a method that has been running for a long time.
TEST_P(HandoverTest, OfANodeWithOneLongTurnAfterAnotherEndsInTime) {
  Start({"a", "b", "c"});
  for (int i = 0; i < 200; ++i) {
    const std::string key = "slow" + std::to_string(i % 100);
    KeepAdding(key, [this, key] { return client_->Get<Relay>(key).AddLater(1500); });
    cluster_->Run(absl::Milliseconds(15));
  }
  EXPECT_LT(LeaveB(), absl::Seconds(20));
  StopPassing();
  EXPECT_THAT(cluster_->world().log().lines(),
              ::testing::Each(::testing::Not(::testing::HasSubstr("given up for now"))));
}

TEST_P(HandoverTest, ThatIsGivenUpNamesTheMethodInTheWay) {
  Start({"a", "b", "c"});
  for (int i = 0; i < 20; ++i) {
    const std::string key = "slow" + std::to_string(i);
    KeepAdding(key, [this, key] { return client_->Get<Relay>(key).AddLater(10'000); });
  }
  cluster_->Run(absl::Seconds(1));
  cluster_->Leave("b");
  cluster_->Run(absl::Seconds(8));
  EXPECT_THAT(cluster_->world().log().lines(),
              ::testing::Contains(
                  ::testing::AllOf(::testing::HasSubstr("the move of a shard is given up for now"),
                                   ::testing::HasSubstr("addLater"))));
}

// Each method waits for a second and then calls another actor. By then, that actor's shard may have
// stopped accepting calls because it is being moved.
TEST_P(HandoverTest, OfShardsWhoseSlowMethodsCallEachOtherEndsInTime) {
  constexpr int kSlowActors = 200;
  auto options = Options();
  options.config.shards = 12;
  Start({"a", "b", "c"}, options);
  for (int i = 0; i < kSlowActors; ++i) {
    PassSlowly(i);
    cluster_->Run(absl::Seconds(1) / kSlowActors);
  }
  EXPECT_LT(LeaveB(), absl::Seconds(8));
  StopPassing();
  for (const auto& [key, made] : made_) {
    EXPECT_EQ(cluster_->Await(client_->Get<Relay>(key).Value()), made) << key;
  }
}

// If these methods ran again on another node, they would have no time left for their calls.
TEST_P(HandoverTest, LetsMethodsEndThatCouldNotRunTwiceBeforeTheirDeadline) {
  Start({"a", "b", "c"});
  kj::Vector<kj::Promise<void>> passed;
  for (int i = 0; i < 30; ++i) {
    auto from = client_->Get<Relay>(std::to_string(i)).WithDeadline(absl::Seconds(1.5));
    passed.add(from.PassLater("to").AsPromise());
  }
  cluster_->Run(absl::Milliseconds(200));
  LeaveB();
  EXPECT_EQ(ErrorOf(kj::joinPromises(passed.releaseAsArray())), "no error");
  EXPECT_EQ(cluster_->Await(client_->Get<Relay>("to").Value()), 30u);
}

TEST_P(HandoverTest, ToNodesThatJoinIsHardlyFelt) {
  auto options = Options();
  options.config.shards = 48;
  Start({"a", "b", "c"}, options);
  StartPassing();
  cluster_->Run(absl::Seconds(1));
  for (const char* name : {"d", "e", "f"}) cluster_->Add(name);
  const auto all_lead = [&] {
    for (const char* name : {"d", "e", "f"}) {
      if (cluster_->node(name).primaries() < 6) return false;
    }
    return true;
  };
  ASSERT_TRUE(cluster_->RunUntil(all_lead)) << cluster_->Describe();
  StopPassing();
  EXPECT_LT(longest_, absl::Milliseconds(300));
}

INSTANTIATE_TEST_SUITE_P(Seeds, HandoverTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 5))));

}  // namespace
}  // namespace troupe
