// Tests of the channels on which one-way calls travel (docs/channels.md).
#include "mutating.h"
#include "recovery_fixture.h"
#include "seeds.h"
#include "sluice.h"
#include "troupe/actors/channels/congestion.h"
#include "troupe/actors/names/shard_of.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class SpringActor final : public Spring::Actor {
  Task<void> Pour(std::string to) override {
    context().Tell<Sluice>(to).Take(++poured_, "");
    co_return;
  }
  void Save(SluiceState::Builder out) const override { out.setPoured(poured_); }
  void Load(SluiceState::Reader in) override { poured_ = in.getPoured(); }

  uint64_t poured_ = 0;
};

class ChannelTest : public RecoveryFixture {
 protected:
  ChannelTest() {
    registry_.Host<SluiceActor>([this] { return std::make_unique<SluiceActor>(works_); });
    registry_.Host<SpringActor>({.durable = true});
    only_springs_.Host<SpringActor>({.durable = true});
    options_.workers = 2;
  }
  ~ChannelTest() override { cluster_ = nullptr; }

  // Starts a new cluster. The primaries of "source" and `sink_` are on different nodes.
  void Begin(std::vector<std::string> nodes = {"a", "b", "c"}) {
    cluster_ = nullptr;
    Start(std::move(nodes), options_);
    FindSink([&] { return NodeOf(sink_) != NodeOf("source"); });
  }
  // Likewise, but neither node has a replica of the other's shard.
  void BeginApart() {
    Begin({"a", "b", "c", "d", "e", "f", "g"});
    FindSink([&] {
      return !ReplicasOf(sink_).contains(NodeOf("source")) &&
             !ReplicasOf("source").contains(NodeOf(sink_));
    });
    Pour();  // Makes the links.
    ASSERT_TRUE(Gets(1));
  }
  void FindSink(const std::function<bool()>& fits) {
    for (int i = 0; sink_ = "sink" + std::to_string(i), !fits(); ++i) ASSERT_LT(i, 1000);
  }
  static ActorId Id(const std::string& key) { return {capnp::typeId<Sluice>(), key}; }
  std::string NodeOf(const std::string& key) { return cluster_->PrimaryOf(Id(key)); }
  std::set<std::string> ReplicasOf(const std::string& key) {
    const auto map = cluster_->NewestMap();
    std::set<std::string> out;
    for (ReplicaId replica : map->shards[ShardOf(Id(key), *map)].isr)
      out.insert(map->FindBoot(replica)->name);
    return out;
  }

  std::string TryPour(const std::string& from, const std::string& to, uint32_t count,
                      uint32_t bytes) {
    return ErrorOf(client_->Get<Sluice>(from).Pour(to, count, bytes).AsPromise());
  }
  void Pour(uint32_t count = 1, uint32_t bytes = 0) {
    EXPECT_EQ(TryPour("source", sink_, count, bytes), "no error");
  }
  Sluice::LookReply Look() { return cluster_->Await(client_->Get<Sluice>(sink_).Look()); }
  // Returns true if the sink ends up with exactly so many calls, in order.
  bool Gets(uint64_t count) {
    for (int i = 0; i < 100 && Look().taken < count; ++i) cluster_->Run(absl::Milliseconds(100));
    cluster_->Run(absl::Seconds(1));
    return Look().taken == count && Look().out_of_order == 0;
  }

  Waterworks works_;
  Registry only_springs_;
  sim::ClusterOptions options_ = Options();
  std::string sink_;
};

TEST_P(ChannelTest, LettersReachTheNodesThatHaveOtherNumbersOfWorkers) {
  options_.workers_of = [](const std::string& node) { return 1u + (node[0] - 'a'); };
  Begin();
  for (int i = 0; i < 20; ++i) {
    sink_ = "sink" + std::to_string(i);
    EXPECT_EQ(TryPour("source" + std::to_string(i), sink_, 3, 0), "no error");
    EXPECT_TRUE(Gets(3)) << sink_;
  }
}

// ---- Faults

TEST_P(ChannelTest, LettersThatWaitForTheirActorSurviveItsNode) {
  for (const bool broken : MutationOffAndOn()) {
    const Mutating mutating(kMailboxOutsideBatch, broken);
    Begin();
    works_.closed = {sink_};
    Pour(5);
    cluster_->Run(absl::Seconds(1));
    cluster_->Kill(NodeOf(sink_));
    works_.closed.clear();
    EXPECT_NE(Gets(5), broken);
  }
}

TEST_P(ChannelTest, NoLetterPassesALostOne) {
  for (const bool broken : MutationOffAndOn()) {
    const Mutating mutating(kGapIgnored, broken);
    BeginApart();
    for (int i = 0; i < 100; ++i) {
      if (i % 20 == 5) cluster_->Partition(NodeOf("source"), NodeOf(sink_));
      Pour();
      cluster_->Heal();
      if (i % 20 == 5) cluster_->world().ResetConnections(NodeOf("source"), NodeOf(sink_));
      cluster_->Run(absl::Milliseconds(2));
    }
    EXPECT_NE(Gets(101), broken);
  }
}

TEST_P(ChannelTest, ASenderKeepsALetterUntilTheReplicasOfItsReceiverHaveIt) {
  for (const bool broken : MutationOffAndOn()) {
    const Mutating mutating(kConfirmedEarly, broken);
    BeginApart();
    const std::string receiver = NodeOf(sink_);
    for (const std::string& replica : ReplicasOf(sink_)) {
      if (replica != receiver) cluster_->Partition(receiver, replica);
    }
    Pour();
    cluster_->Run(absl::Milliseconds(60));
    cluster_->PowerOff(receiver);
    EXPECT_NE(Gets(2), broken);
  }
}

TEST_P(ChannelTest, AShardForgetsItsIdleChannels) {
  options_.config.shards = 1024;
  Start({"a"}, options_);
  sink_ = "sink";
  const auto logged_bytes = [&] {
    size_t bytes = 0;
    cluster_->node("a").ForEachReplica([&](const ShardReplica& replica) {
      if (replica.shard() != ShardOf(Id(sink_), 1024)) return;
      for (const auto& [row, segment] : ChannelLog::Find(replica.store())) bytes += segment.size();
    });
    return bytes;
  };
  for (int i = 0; i < 800; ++i) ASSERT_EQ(TryPour(std::to_string(i), sink_, 1, 0), "no error");
  EXPECT_GT(logged_bytes(), 16'000u);
  cluster_->Run(absl::Seconds(12));
  EXPECT_LT(logged_bytes(), 9'000u);
  for (int i = 0; i < 50; ++i) ASSERT_EQ(TryPour(std::to_string(i), sink_, 1, 0), "no error");
  cluster_->Run(absl::Seconds(1));
  EXPECT_EQ(Look().taken, 850u);
}

// The letter is under way for so long that a new primary sends it again, and raises its floor.
TEST_P(ChannelTest, ALateLetterDoesNotRunAgainWhenItsNumberIsForgotten) {
  options_.node.replica.floors_every = absl::Milliseconds(50);
  for (const bool broken : MutationOffAndOn()) {
    const Mutating mutating(kForgottenLetterTaken, broken);
    BeginApart();
    const std::string sender = NodeOf("source");
    cluster_->world().SetLink(sender, NodeOf(sink_), {absl::Seconds(3), absl::Seconds(3)});
    Pour();
    cluster_->Run(absl::Milliseconds(10));
    cluster_->Kill(sender);
    for (int i = 0; i < 400; ++i) {  // Busy shards tick often.
      TryPour("source", sink_, 0, 0);
      TryPour(sink_, sink_, 0, 0);
      cluster_->Run(absl::Milliseconds(10));
    }
    EXPECT_NE(Gets(2), broken);
  }
}

TEST_P(ChannelTest, WaitingLettersMoveWithTheirShards) {
  Begin();
  works_.closed = {sink_};
  for (const std::string old : {"a", "b", "c"}) {
    Pour(100, 2000);
    cluster_->Add("new-" + old);
    ASSERT_TRUE(cluster_->AwaitStable());
    cluster_->Leave(old);
    ASSERT_TRUE(cluster_->RunUntil([&] { return !cluster_->has(old); }));
  }
  works_.closed.clear();
  EXPECT_TRUE(Gets(300));
}

TEST_P(ChannelTest, ADurableSenderReportsTheLettersThatAReceiverInMemoryHasLost) {
  Begin();
  const auto pour = [&] { cluster_->Await(client_->Get<Spring>("spring").Pour(sink_)); };
  pour();
  ASSERT_TRUE(Gets(1));
  works_.closed = {sink_};
  pour();
  pour();
  cluster_->Run(absl::Seconds(1));
  for (const char* node : {"a", "b", "c"}) cluster_->Kill(node, SimDiskAfter::kKeep);
  for (const char* node : {"a", "b", "c"}) cluster_->Restart(node);
  ASSERT_TRUE(cluster_->AwaitStable());
  works_.closed.clear();
  ASSERT_TRUE(Ask("a", OperatorRequest::Kind::kRecoverShards).status.ok());
  cluster_->Run(absl::Seconds(3));
  EXPECT_EQ(Look().taken, 0u);
  EXPECT_EQ(Logged(Letter::Kind::kDead), 2u);
}

TEST_P(ChannelTest, LettersForATypeThatNobodyHostsWaitForAnUpgrade) {
  for (const char* node : {"a", "b", "c"}) options_.registries[node] = &only_springs_;
  Start({"a", "b", "c"}, options_);
  sink_ = "sink";
  for (const char* node : {"a", "b", "c"}) {
    for (int i = 0; i < 3; ++i) cluster_->Await(client_->Get<Spring>("spring").Pour(sink_));
    cluster_->SetProgram(node, registry_);
    cluster_->Kill(node, SimDiskAfter::kKeep);
    cluster_->Restart(node);
    ASSERT_TRUE(cluster_->AwaitStable());
  }
  EXPECT_TRUE(Gets(9));
}

TEST_P(ChannelTest, LettersThatWaitForTheirTypeAreNotOvertakenAfterAFailover) {
  Registry only_sluices;
  only_sluices.Host<SluiceActor>([this] { return std::make_unique<SluiceActor>(works_); },
                                 {.role = "new"});
  KJ_DEFER(cluster_ = nullptr);
  for (const char* node : {"a", "b", "c"}) options_.registries[node] = &only_springs_;
  options_.registries["d"] = &only_sluices;
  Start({"a", "b", "c"}, options_);
  sink_ = "sink";
  const auto spring = client_->Get<Spring>("spring");
  cluster_->Await(spring.Pour(sink_));
  cluster_->Kill(cluster_->PrimaryOf(spring.id()));
  cluster_->Run(absl::Seconds(3));  // The first letter now pauses for 2 s.
  cluster_->Add("d");
  for (int i = 0; i < 3; ++i) {
    cluster_->Run(absl::Milliseconds(800));
    cluster_->Await(spring.Pour(sink_));
  }
  EXPECT_TRUE(Gets(4));
}

TEST_P(ChannelTest, LettersWaitWhileTheDisksOfTheirReceiverAreFull) {
  for (const bool broken : MutationOffAndOn()) {
    const Mutating mutating(kFloorTooHigh, broken);
    Begin();
    cluster_->Run(absl::Seconds(2));  // A durable shard cannot begin to serve on full disks.
    works_.spring = "spring";
    for (const auto& node : cluster_->names())
      cluster_->world().disk(node).Set(SimDiskFault::kFull);
    for (int i = 0; i < 10; ++i) {
      Pour(100);
      cluster_->Run(absl::Seconds(1));
    }
    EXPECT_EQ(Look().taken, 0u);
    for (const auto& node : cluster_->names())
      cluster_->world().disk(node).Clear(SimDiskFault::kFull);
    EXPECT_NE(Gets(1000), broken);
  }
}

TEST_P(ChannelTest, OnFullDisksNoSmallLetterPassesALargeOne) {
  Begin();
  cluster_->Run(absl::Seconds(2));  // A durable shard cannot begin to serve on full disks.
  works_.spring = "spring";
  sink_ = std::string(900, 's');  // 16 KiB of such letters leave room for a small one.
  for (const auto& node : cluster_->names()) cluster_->world().disk(node).Set(SimDiskFault::kFull);
  for (int i = 0; i < 5; ++i) {
    if (i == 4) Pour(30);
    EXPECT_EQ(TryPour("source", "small", 1, 0), "no error");
    cluster_->Run(absl::Seconds(1));
  }
  for (const auto& node : cluster_->names())
    cluster_->world().disk(node).Clear(SimDiskFault::kFull);
  cluster_->Run(absl::Seconds(10));
  EXPECT_EQ(Look().taken, 30u);
}

// ---- Limits

TEST_P(ChannelTest, AMethodMayTell64MiBAndNoMore) {
  Begin();
  EXPECT_THAT(TryPour("source", sink_, 1, 5 << 20), HasSubstr("its parameters would take"));
  EXPECT_THAT(TryPour("source", sink_, 65, 1 << 20), HasSubstr("the one-way calls of this turn"));
  Pour(63, 1 << 20);
  cluster_->Kill(NodeOf("source"));
  EXPECT_TRUE(Gets(63));
  Pour(20'000);
  EXPECT_TRUE(Gets(20'063));
}

TEST_P(ChannelTest, ABacklogRefusesOnlyTheClientsThatFeedIt) {
  constexpr uint32_t kBytes = 128 << 10;
  Begin();
  works_.next = {{"first", "second"}, {"second", sink_}};
  works_.closed = {sink_};
  uint64_t poured = 0;
  std::string error;
  while ((error = TryPour("source", "first", 1, kBytes)) == "no error") {
    ASSERT_LT(++poured * kBytes, 2 * kCongestedBytes);
    cluster_->Run(absl::Milliseconds(50));
  }
  EXPECT_THAT(error, HasSubstr("too many wait for Sluice/first, or for an actor that it tells"));
  for (int i = 0; i < 50; ++i)
    EXPECT_EQ(TryPour("other", "k" + std::to_string(i), 1, 0), "no error");
  works_.closed.clear();
  EXPECT_TRUE(Gets(poured));
  EXPECT_EQ(TryPour("source", "first", 1, 0), "no error");
}

TEST_P(ChannelTest, OneLetterEachOfManyCallersIsABacklog) {
  constexpr int kCallersMax = 100;
  Begin();
  cluster_->world().SetMemory(NodeOf(sink_), kCallersMax * kMemoryPerCaller, [] { return 0; });
  cluster_->Run(absl::Seconds(2));
  works_.stuck = {sink_};
  for (int i = 0; i <= kCallersMax; ++i) TryPour(absl::StrCat("spring", i), sink_, 1, 0);
  cluster_->Run(absl::Milliseconds(500));
  EXPECT_THAT(TryPour("late", sink_, 1, 0), HasSubstr("too many wait"));
}

TEST_P(ChannelTest, TwoCongestedActorsThatTellEachOtherGoOn) {
  Begin();
  works_.next = {{"source", sink_}, {sink_, "source"}};
  auto back = client_->Get<Sluice>(sink_).Pour("source", 500, 16 << 10).AsPromise();
  Pour(500, 16 << 10);
  cluster_->Await(kj::mv(back));
  cluster_->Run(absl::Seconds(1));
  EXPECT_THAT(TryPour("other", sink_, 1, 0), HasSubstr("too many wait"));
  const uint64_t before = Look().taken;
  cluster_->Run(absl::Milliseconds(500));
  EXPECT_GT(Look().taken, before + 100);
}

TEST_P(ChannelTest, ACongestedActorIsActivatedThoughThatTellsIt) {
  Begin();
  works_.closed = {sink_};
  Pour(5, 1 << 20);
  cluster_->Run(absl::Seconds(1));
  works_ = {};
  works_.greeting = works_.fickle = {sink_};
  EXPECT_TRUE(Gets(5));
}

TEST_P(ChannelTest, AnActorThatTellsItselfToGoOnIsSlowedDown) {
  Begin();
  works_.next = {{sink_, "dam"}};
  works_.echoes = {{sink_, 1}};
  works_.closed = {"dam"};
  Pour(1, 16 << 10);
  cluster_->Run(absl::Seconds(4));
  const uint64_t slowed = Look().taken;
  EXPECT_LT(slowed, 1000u);
  works_.closed.clear();
  EXPECT_TRUE(cluster_->RunUntil([&] { return Look().taken > slowed + 500; }));
}

TEST_P(ChannelTest, AFloodStopsAMethodThatAnotherBacklogHasOnlySlowedDown) {
  Begin();
  works_.closed = {"congested", "flooded"};
  ASSERT_EQ(TryPour("p", "congested", 5, 1 << 20), "no error");
  ASSERT_EQ(TryPour("q", "flooded", 63, 1 << 20), "no error");
  cluster_->Run(absl::Seconds(10));
  works_.next = {{sink_, "congested"}};
  works_.echoes = {{sink_, 1}};
  Pour(1, 128 << 10);
  cluster_->Run(absl::Seconds(1));
  works_.next = {{sink_, "flooded"}};
  cluster_->Run(absl::Seconds(5));
  const uint64_t made = Look().taken;
  cluster_->Run(absl::Seconds(2));
  EXPECT_EQ(Look().taken, made);
}

TEST_P(ChannelTest, ABacklogStopsGrowingWhenMemoryIsLowAndDrainsWhenItIsFull) {
  Begin();
  const auto use = [&](uint64_t percent) {
    for (const auto& node : cluster_->names())
      cluster_->world().SetMemory(node, 100 << 24, [percent] { return percent << 24; });
    cluster_->Run(absl::Seconds(2));
  };
  works_.next = {{sink_, "dam"}};
  works_.echoes = {{sink_, 1}};
  works_.closed = {"dam"};
  Pour(1, 32 << 10);
  use(70);
  const uint64_t made = Look().taken;
  cluster_->Run(absl::Seconds(2));
  EXPECT_EQ(Look().taken, made);
  use(85);
  works_ = {};
  sink_ = "dam";
  EXPECT_TRUE(Gets(made)) << Look().taken << " of " << made;
}

TEST_P(ChannelTest, AnActorThatDoublesItsLettersIsStopped) {
  Begin();
  works_.fickle = {sink_};
  works_.echoes = {{sink_, 2}};
  Pour(1, 1 << 20);
  cluster_->Run(absl::Seconds(5));
  EXPECT_LT(Look().taken, 100u);
}

TEST_P(ChannelTest, ALetterThatNobodyCouldReadFailsItsSender) {
  Begin();
  const std::string whom(kKeyBytesMax + 1, 'k');
  EXPECT_THAT(ErrorOf(client_->Get<Sluice>("source").Introduce(sink_, whom).AsPromise()),
              HasSubstr("a ref cannot be sent or kept: its key has 1025 bytes"));
  Pour();
  EXPECT_TRUE(Gets(1));
}

INSTANTIATE_TEST_SUITE_P(Seeds, ChannelTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 3))));

}  // namespace
}  // namespace troupe
