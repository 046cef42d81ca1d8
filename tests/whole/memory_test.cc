// Full memory: a node refuses what grows, and everything else goes on (docs/protocol.md P3.26).
#include <memory>
#include <string>
#include <vector>

#include "cluster_fixture.h"
#include "exported_actors.h"
#include "hoard.troupe.h"
#include "seeds.h"
#include "troupe/ops/status/findings.h"
#include "troupe/ops/status/status_report.h"
#include "troupe/reminders/reminders.h"
#include "troupe/rpc/link.h"
#include "troupe/state_map/state_map.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class HoardActor final : public Hoard::Actor, public WithReminders {
 public:
  static inline int objects = 0;
  static inline int objects_max = 0;
  HoardActor() { objects_max = std::max(objects_max, ++objects); }
  ~HoardActor() noexcept override { --objects; }

 private:
  Task<void> Fill(uint32_t bytes) override {
    filling_.assign(bytes, 'x');
    co_return;
  }
  Task<uint64_t> Size() const override { co_return filling_.size(); }
  Task<uint64_t> Count() override { co_return ++count_; }
  Task<void> Erase() override {
    context().Erase();
    co_return;
  }
  Task<void> Put(std::string key, uint32_t bytes) override {
    if (bytes == 0) {
      entries_.Erase(key);
    } else {
      entries_.Put(key, std::string(bytes, 'x'));
    }
    co_return;
  }
  Task<void> FillAfterWait(uint32_t bytes) override {
    auto pause = context().Sleep(absl::Milliseconds(10));
    co_await pause;
    filling_.assign(bytes, 'x');
  }
  Task<void> FillByReminder(uint32_t bytes) override {
    later_ = bytes;
    SetReminder(context(), "fill", {.after = absl::Seconds(1)});
    co_return;
  }
  Task<void> OnReminder(const DueReminder&) override {
    return context().key().starts_with("calling") ? CountAtAndFill("counter", later_)
                                                  : Fill(later_);
  }
  Task<void> TellFill(std::string other, uint32_t bytes) override {
    context().Tell<Hoard>(other).Fill(bytes);
    co_return;
  }
  Task<void> CountAtAndFill(std::string other, uint32_t bytes) override {
    auto counting = context().Get<Hoard>(other).Count();
    co_await counting;
    filling_.assign(bytes, 'x');
  }
  Task<void> TellCountAtAndFill(std::string other, std::string counter, uint32_t bytes) override {
    context().Tell<Hoard>(other).CountAtAndFill(counter, bytes);
    co_return;
  }
  Task<void> TellPut(std::string other, std::string key) override {
    context().Tell<Hoard>(other).Put(key, 1);
    co_return;
  }
  void Save(HoardState::Builder out) const override {
    out.setCount(count_);
    out.setLater(later_);
    out.setFilling(filling_.c_str());
  }
  void Load(HoardState::Reader in) override {
    count_ = in.getCount();
    later_ = in.getLater();
    filling_ = in.getFilling().cStr();
  }

  uint64_t count_ = 0;
  uint32_t later_ = 0;
  std::string filling_;
  StateMap<std::string, std::string> entries_{*this, "entries"};
};

class MemoryTest : public ClusterFixture {
 protected:
  static constexpr uint64_t kLimit = 20'000'000;
  static constexpr uint32_t kActorBytes = 100'000;
  static constexpr char kFine[] = "no error";
  static constexpr char kFull[] = "is full, so actors cannot grow";

  MemoryTest() { registry_.Host<HoardActor>(); }

  auto At(const std::string& key) { return client_->Get<Hoard>(key); }
  auto At(int number) { return At("h" + std::to_string(number)); }
  std::string Try(Task<void> call) { return ErrorOf(kj::mv(call).AsPromise()); }
  std::string Try(Task<uint64_t> call) { return ErrorOf(kj::mv(call).AsPromise().ignoreResult()); }
  uint64_t SizeOf(const std::string& key) { return cluster_->Await(At(key).Size()); }
  std::string Status() {
    return Summary(cluster_->Await(AskForStatus(*client_, absl::Seconds(1))));
  }

  // Makes a node, or all nodes, use this percentage of the limit, whatever they store.
  void Use(const std::string& node, uint64_t percent) {
    cluster_->world().SetMemory(node, kLimit, [percent] { return kLimit / 100 * percent; });
    cluster_->Run(absl::Seconds(1.5));
  }
  void Use(uint64_t percent) {
    for (const auto& node : cluster_->names()) Use(node, percent);
  }
  // Makes each node use as much memory as its replicas have state.
  void CountStoredBytes() {
    for (const auto& node : cluster_->names()) {
      cluster_->world().SetMemory(node, kLimit, [this, node] { return StoredBytes(node); });
    }
    cluster_->Run(absl::Seconds(1.5));
  }
  uint64_t StoredBytes(const std::string& node) {
    uint64_t bytes = 0;
    if (!cluster_->has(node)) return bytes;
    cluster_->node(node).ForEachReplica([&bytes](const ShardReplica& replica) {
      replica.store().ForEach(
          [&](const ActorId&, const StoredActor& held) { bytes += held.state->size(); });
    });
    most_stored_ = std::max(most_stored_, bytes);
    return bytes;
  }
  // Fills new actors until one is refused. Returns how many were filled.
  int FillUp() {
    int filled = 0;
    while (filled < 400 && Try(At(filled).Fill(kActorBytes)) == kFine) ++filled;
    return filled;
  }

  Host& Stranger() { return cluster_->world().machine("client").control(); }
  // Sends `bytes`. `ended` rises when the node closes the connection.
  kj::Promise<void> SendAndWait(kj::AsyncIoStream& stream, const std::string& bytes, int& ended) {
    return stream.write(bytes.data(), bytes.size())
        .then([&stream] { return stream.readAllBytes().ignoreResult(); })
        .then([&ended] { ++ended; }, [&ended](kj::Exception&&) { ++ended; })
        .eagerlyEvaluate(nullptr);
  }
  DialedLink Dial(LinkKind kind) {
    Introduction ours;
    ours.role = Role::kClient;
    ours.node = "stranger";
    return cluster_->Await(
        DialLink(Stranger(), cluster_->AddressOf("a"), kind, 0, ours, absl::Seconds(2)));
  }
  static std::string Begun(std::vector<uint32_t> prefix, size_t bytes) {
    std::string text(reinterpret_cast<const char*>(prefix.data()), prefix.size() * 4);
    return text.append(bytes, '\0');
  }

  uint64_t most_stored_ = 0;
};

TEST_P(MemoryTest, ThatIsFullRefusesWhatGrowsAndKeepsTheRestGoing) {
  auto options = Options();
  options.workers = 1 + GetParam() % 2;
  Start({"a", "b", "c"}, options);
  CountStoredBytes();
  EXPECT_THAT(Status(), HasSubstr("All is well"));
  const int filled = FillUp();
  EXPECT_NEAR(filled, 152, 8);
  cluster_->Run(absl::Seconds(1));
  EXPECT_THAT(Status(), HasSubstr("The memory is full on a, b and c"));
  EXPECT_THAT(Try(At("new").Count()), HasSubstr(kFull));
  EXPECT_THAT(Try(At(0).Fill(2 * kActorBytes)), HasSubstr(" has been undone, because it needs "));
  EXPECT_EQ(SizeOf("h0"), kActorBytes);
  EXPECT_EQ(SizeOf("new"), 0u);
  EXPECT_EQ(cluster_->Await(At(0).Count()), 1u);
  EXPECT_EQ(Try(At(1).Fill(10)), kFine);
  for (int i = 2; i < 60; ++i) EXPECT_EQ(Try(At(i).Erase()), kFine);
  cluster_->Run(absl::Seconds(7));
  EXPECT_EQ(Try(At("new").Fill(kActorBytes)), kFine);
  EXPECT_THAT(Status(), HasSubstr("All is well"));
}

TEST_P(MemoryTest, OfOneFollowerStopsTheGrowthOfItsShards) {
  Start({"a", "b", "c"});
  EXPECT_EQ(Try(At("x").Fill(100)), kFine);
  const std::string follower =
      cluster_->PrimaryOf({capnp::typeId<Hoard>(), "x"}) == "a" ? "b" : "a";
  Use(follower, 76);
  EXPECT_THAT(Try(At("x").Fill(200)), HasSubstr("the memory of node " + follower + " is full"));
  Use(follower, 10);
  EXPECT_EQ(Try(At("x").Fill(200)), kFine);
}

TEST_P(MemoryTest, ThatIsLowOrBrieflyFullOnlySlowsARestoreDown) {
  const sim::ClusterOptions one_shard{.seed = GetParam(), .config = {.shards = 1}};
  Start({"a"}, one_shard);
  for (int i = 0; i < 64; ++i) ASSERT_EQ(Try(At(i).Fill(kActorBytes)), kFine);
  ExportedActors backup;
  backup.TakeFrom(*cluster_, *client_);
  cluster_ = nullptr;
  Start({"a", "b", "c"}, {.seed = GetParam() + 1000, .config = one_shard.config});
  Use(70);
  const absl::Time room = cluster_->world().Now() + absl::Seconds(10);
  cluster_->world().SetMemory("b", kLimit, [this, room] {
    return kLimit / 100 * (cluster_->world().Now() < room ? 85 : 70);
  });
  cluster_->Run(absl::Seconds(2));
  backup.PutInto(*cluster_, *client_);
  for (int i = 0; i < 64; ++i) EXPECT_EQ(cluster_->Await(At(i).Size()), kActorBytes);
}

TEST_P(MemoryTest, RefusesFirstWhatIsEasiestToUndo) {
  Start({"a", "b", "c"});
  EXPECT_EQ(Try(At("x").Fill(100)), kFine);
  for (const char* key : {"k1", "k2"}) EXPECT_EQ(Try(At("x").Put(key, 500)), kFine);
  EXPECT_EQ(Try(At("x").Fill(200)), kFine);
  Use(76);
  EXPECT_THAT(Try(At("x").Fill(300)), HasSubstr(kFull));
  EXPECT_EQ(SizeOf("x"), 200u);
  EXPECT_THAT(Try(At("x").Put("k3", 500)), HasSubstr(kFull));
  EXPECT_EQ(Try(At("x").Put("k1", 500)), kFine);
  EXPECT_EQ(Try(At("x").FillAfterWait(300)), kFine);
  Use(83);
  EXPECT_THAT(Try(At("x").FillAfterWait(400)), HasSubstr(kFull));
  EXPECT_EQ(Try(At("x").Count()), kFine);
  Use(95);
  EXPECT_THAT(Try(At("x").Count()), HasSubstr("room for its answer"));
  EXPECT_EQ(SizeOf("x"), 300u);
  EXPECT_EQ(Try(At("x").Put("k1", 0)), kFine);
  EXPECT_EQ(Try(At("x").Fill(8)), kFine);
  EXPECT_EQ(Try(At("x").Erase()), kFine);
}

TEST_P(MemoryTest, OnlyDelaysRemindersAndOneWayCallsThatGrow) {
  Start({"a", "b", "c"});
  for (const char* key : {"x", "y"}) EXPECT_EQ(Try(At(key).Fill(100)), kFine);
  EXPECT_EQ(Try(At("x").FillByReminder(1000)), kFine);
  Use(83);
  EXPECT_NE(Try(At("y").FillByReminder(1000)), kFine) << "a new reminder is growth, too";
  EXPECT_EQ(Try(At("x").TellFill("y", 1000)), kFine);
  for (int i = 0; i < 10; ++i) {
    cluster_->Run(absl::Seconds(2));
    for (const char* key : {"x", "y"}) EXPECT_EQ(SizeOf(key), 100u);
    EXPECT_EQ(Try(At("x").Count()), kFine) << "the actor must not be suspended";
  }
  Use(10);
  cluster_->Run(absl::Seconds(30));
  for (const char* key : {"x", "y"}) EXPECT_EQ(SizeOf(key), 1000u);
}

TEST_P(MemoryTest, AReminderThatIsPutOffRunsLater) {
  Start({"a"});
  EXPECT_EQ(cluster_->Await(At("counter").Count()), 1u);
  for (const char* key : {"calling1", "calling2"}) {
    EXPECT_EQ(Try(At(key).FillByReminder(1000)), kFine);
    cluster_->Run(absl::Milliseconds(100));
  }
  Use(83);
  EXPECT_EQ(SizeOf("calling1"), 1000u);
  EXPECT_EQ(SizeOf("calling2"), 0u) << "the first one has grown, so the second must wait";
  Use(10);
  EXPECT_EQ(SizeOf("calling2"), 1000u);
}

TEST_P(MemoryTest, NeverDuplicatesTheCallsOfAOneWayCallThatGrows) {
  Start({"a"});
  for (const char* key : {"x", "y"}) EXPECT_EQ(Try(At(key).Fill(100)), kFine);
  EXPECT_EQ(cluster_->Await(At("counter").Count()), 1u);
  Use(83);
  for (uint32_t bytes : {1000, 2000}) {
    EXPECT_EQ(Try(At("x").TellCountAtAndFill("y", "counter", bytes)), kFine);
  }
  cluster_->Run(absl::Seconds(20));
  EXPECT_EQ(SizeOf("y"), 1000u) << "the second call must wait";
  Use(10);
  cluster_->Run(absl::Seconds(3));
  EXPECT_EQ(SizeOf("y"), 2000u);
  EXPECT_EQ(cluster_->Await(At("counter").Count()), 4u);
}

TEST_P(MemoryTest, ThatIsFullLetsNoOutboxGrow) {
  Start({"a"});
  EXPECT_EQ(Try(At("x").Fill(100)), kFine);
  Use(76);
  EXPECT_THAT(Try(At("x").TellPut("y", std::string(5000, 'k'))), HasSubstr(kFull));
}

TEST_P(MemoryTest, ThatIsOverfullLetsAReplicaCatchUpThatHasMostOfTheData) {
  Start({"a", "b", "c"}, {.seed = GetParam(), .config = {.shards = 1}});
  EXPECT_EQ(Try(At("x").Fill(100)), kFine);
  Use(83);
  const std::string follower =
      cluster_->PrimaryOf({capnp::typeId<Hoard>(), "x"}) == "c" ? "b" : "c";
  cluster_->Pause(follower);
  EXPECT_EQ(Try(At("x").Count()), kFine);
  cluster_->Resume(follower);
  EXPECT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
}

TEST_P(MemoryTest, ThatIsLowDropsIdleObjectsAndWarns) {
  Start({"a", "b", "c"});
  for (int i = 0; i < 100; ++i) EXPECT_EQ(Try(At(i).Fill(100)), kFine);
  Use(60);
  EXPECT_EQ(HoardActor::objects, 100);
  Use(66);
  EXPECT_EQ(HoardActor::objects, 0);
  EXPECT_THAT(Status(), HasSubstr("the memory of this node is nearly full ("));
  EXPECT_EQ(Try(At(0).Fill(200)), kFine);
  cluster_->Run(absl::Seconds(2));
  EXPECT_EQ(HoardActor::objects, 0);
}

TEST_P(MemoryTest, IsNotOverrunByTheObjectsThatAFailoverLoads) {
  Start({"a", "b", "c"});
  CountStoredBytes();
  const int filled = FillUp();
  cluster_->Kill("a");
  cluster_->Run(absl::Seconds(3));
  HoardActor::objects_max = 0;
  auto calls = kj::heapArrayBuilder<kj::Promise<uint64_t>>(filled);
  for (int i = 0; i < filled; ++i) calls.add((i % 2 ? At(i).Size() : At(i).Count()).AsPromise());
  cluster_->Await(kj::joinPromises(calls.finish()).ignoreResult());
  EXPECT_LT(HoardActor::objects_max, filled / 4);
}

// Three nodes have no room for all replicas that four nodes had.
TEST_P(MemoryTest, IsNotOverrunByTheReplicasOfADeadNode) {
  auto options = Options();
  options.config.shards = 32;
  Start({"a", "b", "c", "d"}, options);
  CountStoredBytes();
  const int filled = FillUp();
  cluster_->Kill("d");
  cluster_->Run(absl::Seconds(60));
  EXPECT_LT(most_stored_, kLimit / 100 * 90);
  for (int i = 0; i < filled; ++i) EXPECT_EQ(cluster_->Await(At(i).Count()), 1u);
  for (int i = 0; i < filled / 2; ++i) EXPECT_EQ(Try(At(i).Erase()), kFine);
  EXPECT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
}

TEST_P(MemoryTest, OfAReturningNodeHasRoomForAllItsReplicas) {
  Start({"a", "b", "c"});
  CountStoredBytes();
  const int filled = FillUp();
  cluster_->Kill("b");
  cluster_->Run(absl::Seconds(3));
  cluster_->Restart("b");
  ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  for (int i = 0; i < filled; ++i) EXPECT_EQ(cluster_->Await(At(i).Size()), kActorBytes);
  EXPECT_LT(most_stored_, kLimit / 100 * 82);
}

// 20 MiB are allowed for all of them together.
TEST_P(MemoryTest, IsNotFilledByMessagesThatNeverEnd) {
  Start({"a"});
  Use(10);
  constexpr size_t kSent = 6 << 20;
  const std::string frame = Begun({8, 1'000'000, 48, 0}, kSent);
  const std::string rpc = Begun({0, 1'000'000}, kSent);
  const std::string http =
      "POST /actors/Hoard/x/fill HTTP/1.1\r\nHost: a\r\nContent-Length: 8000000\r\n\r\n" +
      std::string(kSent, ' ');
  std::vector<DialedLink> links;
  std::vector<Dialed> streams;
  std::vector<kj::Promise<void>> sending;
  int ended = 0;
  for (int i = 0; i < 2; ++i) {
    for (const LinkKind kind : {LinkKind::kData, LinkKind::kControl}) {
      links.push_back(Dial(kind));
      sending.push_back(SendAndWait(links.back().link->stream().raw(), frame, ended));
    }
    for (const std::string* bytes : {&rpc, &http}) {
      streams.push_back(
          cluster_->Await(Stranger().network().Dial(cluster_->AddressOf("a"), absl::Seconds(2))));
      sending.push_back(SendAndWait(*streams.back().stream, *bytes, ended));
    }
  }
  cluster_->Run(absl::Seconds(4));
  EXPECT_GE(ended, 7);
  EXPECT_EQ(Try(At("x").Put(std::string(100, 'k'), 100)), kFine);
}

TEST_P(MemoryTest, ThatIsLowLimitsTheCallsThatWait) {
  Start({"a"});
  Use(66);
  std::vector<kj::Promise<void>> calls;
  std::string error;
  for (int i = 0; i < 4000; ++i) {
    calls.push_back(At(i % 40).FillAfterWait(8).AsPromise().eagerlyEvaluate(
        [&error](kj::Exception&& e) { error = Words(e); }));
  }
  cluster_->Run(absl::Seconds(3));
  EXPECT_THAT(error, HasSubstr(" while memory is low"));
}

TEST_P(MemoryTest, LimitsTheNumberOfClients) {
  Start({"a"});
  Use(10);
  std::vector<DialedLink> links;
  do links.push_back(Dial(LinkKind::kData));
  while (links.back().link.get() != nullptr && links.size() < 200);
  EXPECT_THAT(links.back().detail, HasSubstr("at most 76 can be connected"));
}

INSTANTIATE_TEST_SUITE_P(Seeds, MemoryTest, ::testing::ValuesIn(SeedsOr(1, 2)));

}  // namespace
}  // namespace troupe
