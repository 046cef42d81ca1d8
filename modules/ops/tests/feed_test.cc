// An archiver gets exactly the changes of the shards, and scans or holds them no more than it must
// (modules/archive/README.md A1 to A6, A10). FedArchive compares each point with the replicas. The
// storms do the same under random faults.
#include <algorithm>
#include <memory>

#include "exported_actors.h"
#include "fed_archive.h"
#include "mutating.h"
#include "recovery_fixture.h"
#include "seeds.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/ops/backup/feed_mutations.h"
#include "troupe/permissions/authorization.h"
#include "troupe/sim/sim_record_store.h"
#include "vault.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;

class FeedTest : public RecoveryFixture {
 protected:
  static constexpr int kVaults = 48;
  using Status = wire::FeedAnswer::Status;

  ~FeedTest() noexcept override { End(); }
  void TearDown() override { EXPECT_THAT(wrong_, IsEmpty()); }

  void End() {
    following_ = nullptr;
    tasks_.set = nullptr;
    archive_ = nullptr;
    cluster_ = nullptr;
  }
  sim::ClusterOptions OnDisk() { return {.seed = GetParam(), .on_disk = true}; }
  void Begin(const sim::ClusterOptions& options, ActorTypeOptions vaults = {}) {
    End();
    registry_ = Registry();
    registry_.Host<VaultActor>(std::move(vaults));
    Start(std::vector(options.nodes), options);
    StartArchiver("archiver");
  }
  // It goes on from the last point, if there is one.
  void StartArchiver(const std::string& machine) {
    archiver_ = &cluster_->AddClient(machine);
    cluster_->Await(archiver_->Connected(absl::Seconds(5)));
    archive_ = std::make_unique<FedArchive>(
        *cluster_, *archiver_, FedShards::kAll,
        [this](const std::string& what) { wrong_.push_back(what); },
        archive_ ? archive_->point() : FedArchive::Point());
  }
  // Returns true if a point has differed from the replicas since the last call.
  bool WasWrong() { return !std::exchange(wrong_, {}).empty(); }

  absl::Time Now() { return cluster_->world().Now(); }
  kj::Promise<void> Wait(absl::Duration time) {
    return ClientAccess(*client_).timer().afterDelay(ToKj(time));
  }
  Vault::Ref At(const std::string& key) { return client_->Get<Vault>(key); }
  Vault::Ref At(int i) { return At(std::to_string(i)); }
  void DepositEverywhere(uint64_t amount = 1) {
    for (int i = 0; i < kVaults; ++i) cluster_->Await(At(i).Deposit(amount));
  }
  // Returns a vault whose primary is on that node.
  Vault::Ref LedBy(const std::string& node) {
    int i = 0;
    while (cluster_->PrimaryOf(At(i).id()) != node) ++i;
    return At(i);
  }
  // Deposits each 10 ms in the background, into the first `vaults` vaults in turn.
  void Load(int vaults = kVaults, int next = 0) {
    tasks_.add(At(next).Deposit(1).AsPromise().ignoreResult());
    tasks_.add(Wait(absl::Milliseconds(10)).then([this, vaults, next] {
      Load(vaults, (next + 1) % vaults);
    }));
  }
  // Keeps two vaults sending money to each other.
  void Trade(int one, int other) {
    tasks_.add(At(one).Transfer(At(other), 0).AsPromise().then([this, one, other](uint64_t) {
      Trade(other, one);
    }));
  }

  // Lets the archiver go on in the background, at the pace of `troupe archive`.
  void Follow() { following_ = Following().AsPromise().eagerlyEvaluate(nullptr); }
  Task<void> Following() {
    for (;;) {
      const absl::Time began = Now();
      auto trying = archive_->TryPoint();
      auto tried = co_await Settled(trying);
      const bool is_made = tried.ok() && tried.value();
      points_ += is_made;
      auto waiting = Wait(
          std::max(began + absl::Milliseconds(is_made ? 1000 : 250) - Now(), absl::ZeroDuration()));
      co_await waiting;
    }
  }
  int PointsWithin(absl::Duration time) {
    const int before = points_;
    cluster_->Run(time);
    return points_ - before;
  }
  // Returns a point that has begun after this call, and stops the archiver.
  const FedArchive::Point& MakePoint() {
    following_ = nullptr;
    const int before = points_;
    Follow();
    EXPECT_TRUE(cluster_->RunUntil([&] { return points_ > before; }, absl::Seconds(15)))
        << archive_->why_no_point();
    following_ = nullptr;
    return archive_->point();
  }
  const ClusterFeed::Counts& counts() { return archive_->feed().counts(); }

  template <typename Measure>
  size_t SumOn(const std::string& node, Measure measure) {
    size_t sum = 0;
    cluster_->node(node).ForEachReplica([&](const ShardReplica& one) { sum += measure(one); });
    return sum;
  }
  template <typename Measure>
  size_t Sum(Measure measure) {
    size_t sum = 0;
    for (const std::string& node : cluster_->names()) sum += SumOn(node, measure);
    return sum;
  }
  size_t ReplicasWithNotes() {
    return Sum([](const ShardReplica& one) { return one.store().notes() != nullptr; });
  }

  // ---- Requests without a ClusterFeed

  FeedPlace PlaceOf(const ActorId& actor) {
    const ShardId shard = ShardOf(actor, *cluster_->NewestMap());
    const ShardPosition at = archive_->point().head.shards.at(shard);
    return {shard, at.lineage, at.batch, at.batch};
  }
  struct Heard {
    Status status = Status::ABSENT;
    uint32_t next_part = 0;
  };
  kj::Promise<Heard> Send(const FeedPlace& place, uint64_t reading,
                          const std::function<void(wire::FeedRequest::Builder)>& write) {
    capnp::MallocMessageBuilder message;
    auto request = message.initRoot<wire::FeedRequest>();
    request.setReading(reading);
    place.WriteTo(request.initPlaces(1)[0]);
    write(request);
    return ShardCalls(*client_)
        .Call(place.shard, kFeedMethod, Payload::Of(message))
        .then([](Payload&& answer) {
          capnp::FlatArrayMessageReader reader(answer.words());
          const auto in = reader.getRoot<wire::FeedAnswer>();
          const auto shards = in.getShards();
          return Heard{shards.size() == 0 ? Status::ABSENT : shards[0].getStatus(),
                       in.getNextPart()};
        });
  }
  kj::Promise<Heard> Read(const FeedPlace& place, uint64_t reading) {
    return Send(place, reading, [](auto request) { request.setRead(); });
  }

  Client* archiver_ = nullptr;
  std::unique_ptr<FedArchive> archive_;
  std::vector<std::string> wrong_;
  int points_ = 0;
  kj::Promise<void> following_ = nullptr;
};

// ---- Notes (A1, A2)

TEST_P(FeedTest, CostsNoNotesWithoutAnArchiverAndNoneTenMinutesAfterIt) {
  Begin({.seed = GetParam(), .config = {.shards = 1}});
  DepositEverywhere();
  EXPECT_EQ(ReplicasWithNotes(), 0u);
  MakePoint();
  cluster_->Run(absl::Seconds(590));
  EXPECT_EQ(ReplicasWithNotes(), 3u) << "the followers must hear of the archiver";
  cluster_->Run(absl::Seconds(15));
  EXPECT_EQ(ReplicasWithNotes(), 0u);
  DepositEverywhere();
  MakePoint();
  EXPECT_EQ(counts().scans, 2u);
}

TEST_P(FeedTest, ScansNothingAfterAFailoverOrItsOwnRestart) {
  for (const sim::ClusterOptions& options : {Options(), OnDisk()}) {
    Begin(options);
    Load();
    Follow();
    EXPECT_GE(PointsWithin(absl::Seconds(3)), 3);
    cluster_->Kill(cluster_->names()[GetParam() % 3]);
    EXPECT_GE(PointsWithin(absl::Seconds(5)), 3);
    EXPECT_EQ(counts().scans, options.config.shards);
    following_ = nullptr;
    cluster_->Run(absl::Seconds(5));
    StartArchiver("successor");
    MakePoint();
    EXPECT_EQ(counts().scans, 0u);
  }
}

TEST_P(FeedTest, ScansNothingInARollingRestart) {
  for (const sim::ClusterOptions& options : {Options(), OnDisk()}) {
    Begin(options);
    Load();
    Follow();
    cluster_->Run(absl::Seconds(2));
    for (const std::string& node : options.nodes) {
      cluster_->Stop(node);
      ASSERT_TRUE(cluster_->RunUntil([&] { return !cluster_->has(node); }));
      cluster_->Run(absl::Milliseconds(700));
      cluster_->Restart(node);
      ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
    }
    EXPECT_GE(PointsWithin(absl::Seconds(10)), 8);
    EXPECT_EQ(counts().scans, options.config.shards) << "on disk: " << options.on_disk;
  }
}

TEST_P(FeedTest, MakesPointsAlthoughItsClockFallsBehind) {
  Begin(Options());
  cluster_->world().SetClockRate("archiver", 0.96);
  Follow();
  cluster_->Run(absl::Seconds(20));
  EXPECT_GE(PointsWithin(absl::Seconds(10)), 8);
}

TEST_P(FeedTest, MakesPointsWhileShardsKeepMoving) {
  Begin({.seed = GetParam(), .config = {.shards = 256}});
  Follow();
  cluster_->Stop("a");
  ASSERT_TRUE(cluster_->RunUntil([&] { return !cluster_->has("a"); }));
  cluster_->Restart("a");
  for (int i = 0; i < 5; ++i) EXPECT_GE(PointsWithin(absl::Seconds(2)), 1) << i;
}

TEST_P(FeedTest, KeepsItsNotesWithinTheirShareAndThenScansUnderLoad) {
  constexpr size_t kMemoryBytes = 4 << 20;
  sim::ClusterOptions options{.seed = GetParam(), .config = {.shards = 1}};
  options.node.memory_bytes = kMemoryBytes;
  Begin(options);
  MakePoint();
  Load(1'000'000);
  size_t most = 0;
  for (int i = 0; i < 250; ++i) {
    cluster_->Run(absl::Milliseconds(100));
    most = std::max(most, SumOn("a", [](const auto& one) { return one.store().notes()->bytes(); }));
  }
  // They are trimmed once a second.
  EXPECT_LT(most, kMemoryBytes / 32 * 3 / 2);
  EXPECT_GT(most, kMemoryBytes / 32 / 2);
  Follow();
  EXPECT_GE(PointsWithin(absl::Seconds(5)), 4);
  EXPECT_EQ(counts().scans, 2u);
}

// The snapshot by which c returns has no trace of vaults that were made and erased in its absence.
TEST_P(FeedTest, HearsOfAnErasureThatANewPrimaryHasMissed) {
  for (const bool mutated : MutationOffAndOn()) {
    const Mutating mutating(kNotesSurviveSnapshot, mutated);
    sim::ClusterOptions options = Options();
    options.rebuild_after = absl::Minutes(1);
    Begin(options);
    MakePoint();
    cluster_->Run(absl::Seconds(1));
    cluster_->Isolate("c");
    cluster_->Run(absl::Seconds(3));
    DepositEverywhere();
    EXPECT_TRUE(MakePoint().Has(At(0).id()));
    for (int i = 0; i < kVaults; ++i) cluster_->Await(At(i).Close());
    cluster_->Heal();
    cluster_->Run(absl::Seconds(5));
    ASSERT_TRUE(cluster_->RunUntil([this] { return cluster_->node("c").primaries() > 2; }));
    MakePoint();
    EXPECT_EQ(WasWrong(), mutated);
  }
}

// ---- Reading and scanning (A3, A4)

// Node c keeps running, so its notes begin before the batches that the archiver has.
TEST_P(FeedTest, ForgetsAHistoryThatOldDisksHaveUndone) {
  for (const bool mutated : MutationOffAndOn()) {
    const Mutating mutating(kBatchOnlyCompared, mutated);
    Begin(OnDisk());
    DepositEverywhere();
    MakePoint();
    cluster_->Run(absl::Seconds(2));
    SimDisk of_a("of a", Random(1)), of_b("of b", Random(2));
    of_a.CopyFrom(cluster_->world().disk("a"));
    of_b.CopyFrom(cluster_->world().disk("b"));
    cluster_->Isolate("c");
    DepositEverywhere(100);
    MakePoint();
    for (const char* node : {"a", "b"}) cluster_->PowerOff(node, SimDiskAfter::kKeep);
    cluster_->world().disk("a").SetBack(of_a, SimDiskPart::kAll);
    cluster_->world().disk("b").SetBack(of_b, SimDiskPart::kAll);
    cluster_->Heal();
    for (const char* node : {"a", "b"}) cluster_->Restart(node);
    cluster_->Run(absl::Seconds(10));
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
    StartArchiver("successor");
    EXPECT_EQ(cluster_->Await(archiver_->Get<Vault>("0").Balance()), 1u);
    MakePoint();
    EXPECT_EQ(WasWrong(), mutated);
  }
}

// A reading that breaks off leaves `seen` above `from`.
TEST_P(FeedTest, MustScanIfItsLastAnswerIsFromAnotherHistory) {
  for (const bool mutated : MutationOffAndOn()) {
    const Mutating mutating(kSeenNotChecked, mutated);
    Begin(Options());
    MakePoint();
    cluster_->Await(At(0).Deposit(1));
    FeedPlace place = PlaceOf(At(0).id());
    ++place.seen.seq;
    EXPECT_EQ(cluster_->Await(Read(place, 1)).status, Status::READ);
    place.seen.seq += 100;
    EXPECT_EQ(cluster_->Await(Read(place, 2)).status, mutated ? Status::READ : Status::UNKNOWN);
  }
}

TEST_P(FeedTest, GetsNoChangeThatAFailoverTakesBack) {
  for (const bool mutated : MutationOffAndOn()) {
    const Mutating mutating(kUnsafeChangesFed, mutated);
    Begin(Options());
    MakePoint();
    const ActorId vault = LedBy("c").id();
    Client& caller = cluster_->AddClient("caller");
    cluster_->Await(caller.Connected(absl::Seconds(5)));
    for (const char* node : {"a", "b"}) cluster_->Partition("c", node);
    auto lost = caller.Get<Vault>(vault.key).Deposit(1).AsPromise().eagerlyEvaluate(nullptr);
    cluster_->Run(absl::Milliseconds(5));
    Follow();
    cluster_->Run(absl::Milliseconds(50));
    EXPECT_EQ(archive_->point().Has(vault), mutated);
    lost = nullptr;
    cluster_->RemoveClient("caller");  // Or it would send the call again.
    cluster_->Kill("c");
    EXPECT_EQ(cluster_->Await(At(vault.key).Balance()), 0u);
  }
}

TEST_P(FeedTest, GetsChangesThatHaveLeftTheMemory) {
  for (const bool mutated : MutationOffAndOn()) {
    const Mutating mutating(kColdTakenForErased, mutated);
    sim::ClusterOptions options = OnDisk();
    options.node.replica.resident_bytes = 0;
    Begin(options, {.idle_timeout = absl::Milliseconds(100)});
    const auto leave_memory = [this] {
      const auto actors = [](const ShardReplica& one) { return one.store().size_without_rows(); };
      for (int i = 0; i < 60 && Sum(actors) > 0; ++i) cluster_->Run(absl::Seconds(1));
      ASSERT_EQ(Sum(actors), 0u);
    };
    DepositEverywhere();
    leave_memory();
    EXPECT_TRUE(MakePoint().Has(At(0).id()));
    DepositEverywhere();
    cluster_->Await(At(0).Close());
    leave_memory();
    EXPECT_FALSE(MakePoint().Has(At(0).id()));
    EXPECT_EQ(WasWrong(), mutated);
    EXPECT_EQ(counts().scans, options.config.shards);
  }
}

TEST_P(FeedTest, TakesTheLargestStatesAndMoreChangesThanOneAnswerHolds) {
  constexpr int kMany = 9000, kAtOnce = 500;
  Begin({.seed = GetParam(), .config = {.shards = 1}});
  MakePoint();
  for (const char* key : {"large", "larger"})
    tasks_.add(At(key).Fill(kStateBytesMax - 64).AsPromise());
  cluster_->Run(absl::Seconds(1));
  EXPECT_TRUE(MakePoint().Has(At("larger").id()));
  for (int i = 0; i < kMany; ++i) {
    tasks_.add(At(i).Deposit(1).AsPromise().ignoreResult());
    if (i % kAtOnce == 0) cluster_->Run(absl::Milliseconds(20));
  }
  cluster_->Await(At("large").Deposit(1));
  EXPECT_GT(MakePoint().shards.at(0)->size(), size_t{kMany});
  EXPECT_EQ(counts().scans, 1u);
  archive_ = nullptr;
  StartArchiver("scanner");
  EXPECT_TRUE(MakePoint().Has(At("larger").id()));
}

TEST_P(FeedTest, GetsOnlyThePiecesThatWereAppendedToALog) {
  Begin({.seed = GetParam(), .config = {.shards = 1}});
  const auto deposit = [this](int i) {
    cluster_->Await(At(0).WithIdempotencyKey(std::to_string(i))->Deposit(1));
  };
  MakePoint();
  for (int i = 0; i < 150; ++i) deposit(i);
  MakePoint();
  ASSERT_GT(archive_->changed_bytes(), 15'000u);
  for (int i = 150; i < 160; ++i) {
    const uint64_t before = archive_->changed_bytes();
    deposit(i);
    MakePoint();
    EXPECT_LT(archive_->changed_bytes() - before, 1000u) << i;
  }
}

TEST_P(FeedTest, MayTakeLongOverTheManyPartsOfAReading) {
  Begin({.seed = GetParam(), .config = {.shards = 1}});
  MakePoint();
  for (int i = 0; i < 5; ++i) cluster_->Await(At(i).Fill(1 << 20));
  const FeedPlace place = PlaceOf(At(0).id());
  const absl::Time began = Now();
  for (uint32_t next = cluster_->Await(Read(place, 1)).next_part; next != 0;) {
    cluster_->Run(absl::Seconds(4));
    next = cluster_->Await(Send(place, 1, [next](auto out) { out.setPart(next); })).next_part;
  }
  EXPECT_GT(Now() - began, absl::Seconds(15));
}

TEST_P(FeedTest, ReplacesNoReadingAndNoHoldByARequestThatComesAgain) {
  Begin({.seed = GetParam(), .config = {.shards = 1}});
  MakePoint();
  const FeedPlace place = PlaceOf(At(0).id());
  cluster_->Await(Read(place, 1));
  EXPECT_THAT(ErrorOf(Read(place, 1).ignoreResult()), HasSubstr("a request has come twice"));
  const auto hold = [](auto request) { request.setHold(10); };
  cluster_->Await(Send(place, 2, hold));
  cluster_->Run(absl::Milliseconds(20));
  EXPECT_THAT(ErrorOf(Send(place, 2, hold).ignoreResult()), HasSubstr("a request has come twice"));
  EXPECT_THAT(ErrorOf(Send(place, 2, [](auto request) { request.setRelease(); }).ignoreResult()),
              HasSubstr("has waited too long for the archiver"));
}

TEST_P(FeedTest, IsRefusedToAClientThatIsNoOperator) {
  registry_.With<Authorization>(Permissions::Parse("anonymous = ['Counter']", "file"),
                                Authorization::Operators::kNamed);
  Start({"a"});
  EXPECT_EQ(Add("allowed"), 1u);
  EXPECT_THAT(ErrorOf(Read({}, 1).ignoreResult()), HasSubstr("operator"));
  EXPECT_EQ(ReplicasWithNotes(), 0u);
}

// ---- Cuts (A5, A6)

TEST_P(FeedTest, GetsTheSameAsABackupOfAQuietCluster) {
  Begin(OnDisk());
  for (int i = 0; i < 8; ++i) Trade(i, i + 8);
  Follow();
  DepositEverywhere();
  cluster_->Run(absl::Seconds(2));
  tasks_.set = nullptr;
  cluster_->Await(At(20).Close());
  cluster_->Run(absl::Seconds(5));
  ExportedActors backup;
  backup.TakeFrom(*cluster_, *client_);
  const FedArchive::Point& point = MakePoint();
  ASSERT_EQ(point.shards.size(), backup.backup().info.lineages.size());
  for (const auto& [shard, entries] : point.shards)
    EXPECT_TRUE(*entries == FedArchive::EntriesOf(backup.backup(), shard)) << shard;
}

// Letters reach c between the cut of the other nodes and its own.
TEST_P(FeedTest, GetsNoLetterWithoutItsSending) {
  for (const bool mutated : MutationOffAndOn()) {
    const Mutating mutating(kCutNotHeld, mutated);
    Begin(Options());
    constexpr absl::Duration kFar = absl::Milliseconds(15);
    cluster_->world().SetLink("archiver", "c", {.latency_min = kFar, .latency_max = kFar});
    for (int i = 0; i < 8; ++i) Trade(i, i + 8);
    for (int i = 0; i < 4; ++i) MakePoint();
    EXPECT_EQ(WasWrong(), mutated);
  }
}

TEST_P(FeedTest, GetsNoPointFromAFormerPrimary) {
  for (const bool mutated : MutationOffAndOn()) {
    const Mutating mutating(kCutNotConfirmed, mutated);
    Begin({.seed = GetParam(), .config = {.shards = 1}});
    MakePoint();
    const std::string former = cluster_->PrimaryOf(At(0).id());
    std::vector<std::string> others = cluster_->names();
    std::erase(others, former);
    others.emplace_back("client");
    cluster_->Partition({{former, "archiver"}, others});
    cluster_->Await(At(0).Deposit(1));
    auto cutting = archive_->Cut().AsPromise().eagerlyEvaluate(nullptr);
    cluster_->Run(absl::Milliseconds(10));
    cluster_->Heal();
    EXPECT_THAT(ErrorOf(kj::mv(cutting)),
                HasSubstr(mutated ? "no error" : "has got another primary during the cut"));
    EXPECT_EQ(WasWrong(), mutated);
    EXPECT_TRUE(MakePoint().Has(At(0).id()));
  }
}

TEST_P(FeedTest, LetsThousandsOfShardsGoOnResting) {
  Begin({.seed = GetParam(), .config = {.shards = 4096}});
  // Such a primary has a heartbeat to send, or a lease to renew.
  const auto is_awake = [](const ShardReplica& one) {
    return one.serving() && one.NextDeadline() != absl::InfiniteFuture();
  };
  MakePoint();
  cluster_->Run(absl::Seconds(3));
  ASSERT_EQ(Sum(is_awake), 0u);
  for (int i = 0; i < 3; ++i) {
    MakePoint();
    EXPECT_EQ(Sum(is_awake), 0u);
  }
  cluster_->Await(At(0).Balance());
  EXPECT_EQ(Sum(is_awake), 1u);
}

TEST_P(FeedTest, AndBackupsDoNotVoidEachOtherForEver) {
  Begin(Options());
  Load();
  Follow();
  ExportedActors backup;
  int retries = 0;
  const ExportOptions options{.on_retry = [&retries](const std::string&) { ++retries; }};
  for (const absl::Time end = Now() + absl::Seconds(5); Now() < end;)
    cluster_->Await(backup.TakeSlowly(*client_, options, {}));
  EXPECT_EQ(retries, 0);
  EXPECT_GE(points_, 3);
}

TEST_P(FeedTest, GivesItsHoldUpToABackup) {
  Begin({.seed = GetParam(), .config = {.shards = 1}});
  MakePoint();
  const FeedPlace place = PlaceOf(At(0).id());
  cluster_->Await(Send(place, 1, [](auto request) { request.setHold(5000); }));
  const auto hold = [](auto request) { request.setHold(100); };
  cluster_->Await(ShardCalls(*client_).Export(0, hold));
  EXPECT_THAT(ErrorOf(Send(place, 1, [](auto request) { request.setRelease(); }).ignoreResult()),
              HasSubstr("has waited too long for the archiver"));
  EXPECT_THAT(ErrorOf(Send(place, 2, hold).ignoreResult()), HasSubstr("another cut is being made"));
}

TEST_P(FeedTest, HoldsNothingWhileANodeIsFrozenOrSlow) {
  Begin(Options());
  MakePoint();
  const uint64_t holds = counts().holds;
  constexpr absl::Duration kSlow = absl::Milliseconds(250);
  cluster_->world().SetLink("archiver", "c", {.latency_min = kSlow, .latency_max = kSlow});
  Follow();
  cluster_->Run(absl::Seconds(3));
  EXPECT_EQ(counts().holds, holds);
  EXPECT_THAT(archive_->why_no_point(), HasSubstr("calls would wait as long for a cut"));
  cluster_->world().ClearLink("archiver", "c");
  MakePoint();
  cluster_->Pause("c");
  Follow();
  ASSERT_TRUE(cluster_->RunUntil(
      [this] { return cluster_->NewestMap()->FindNode("c")->state != NodeState::kUp; }));
  EXPECT_EQ(counts().holds, holds + 1);
  EXPECT_GE(PointsWithin(absl::Seconds(5)), 3);
}

TEST_P(FeedTest, KeepsItsHoldsWithinTheirShare) {
  sim::ClusterOptions options = Options();
  options.world.link.latency_min = options.world.link.latency_max = absl::Milliseconds(10);
  Begin(options);
  Follow();
  cluster_->Run(absl::Minutes(2));  // It may use up the share of the minute before its start.
  const absl::Duration before = counts().held;
  const int points = PointsWithin(absl::Minutes(1));
  EXPECT_NEAR(absl::ToDoubleMilliseconds(counts().held - before), 60'000 / 200.0, 25);
  EXPECT_NEAR(points, 15, 1);
}

TEST_P(FeedTest, ThatFreezesInACutDelaysCallsBrieflyAndSoonGoesOn) {
  Begin(Options());
  MakePoint();
  auto cutting = archive_->Cut().AsPromise().eagerlyEvaluate(nullptr);
  cluster_->Run(absl::Microseconds(300));
  cluster_->world().Pause("archiver");
  cluster_->Run(absl::Milliseconds(2));
  const absl::Time frozen = Now();
  cluster_->Await(At(0).Deposit(1));
  EXPECT_GT(Now() - frozen, absl::Milliseconds(50));
  EXPECT_LT(Now() - frozen, absl::Milliseconds(100));
  cluster_->Run(absl::Seconds(5));
  cluster_->world().Resume("archiver");
  EXPECT_NE(ErrorOf(kj::mv(cutting)), "no error");
  EXPECT_NEAR(absl::ToDoubleMilliseconds(counts().held), 85, 5) << "it counts with its limit";
  EXPECT_TRUE(MakePoint().Has(At(0).id()));
}

TEST_P(FeedTest, GetsNoPointWhileTheClusterIsBeingRestored) {
  Begin(Options());
  DepositEverywhere();
  const StoredBackup backup = MakePoint().backup();
  Begin({.seed = GetParam() + 100});
  MakePoint();
  ClusterRestore restore(*client_, backup);
  cluster_->Await(restore.Close());
  Follow();
  EXPECT_EQ(PointsWithin(absl::Seconds(3)), 0);
  EXPECT_THAT(archive_->why_no_point(), HasSubstr("closed for a restore"));
  cluster_->Await(restore.Run());
  EXPECT_TRUE(MakePoint().Has(At(0).id()));
  EXPECT_EQ(cluster_->Await(At(0).Balance()), 1u);
}

// ---- Losses (A10)

TEST_P(FeedTest, MarksTheFirstPointAfterALossUnlessTheTypeStartsEmpty) {
  for (const bool starts_empty : {false, true}) {
    Begin(Options(), {.memory_only = true, .starts_empty = starts_empty});
    DepositEverywhere();
    EXPECT_EQ(MakePoint().head.loss, "");
    for (const std::string& node : cluster_->names()) cluster_->Kill(node, SimDiskAfter::kKeep);
    for (const char* node : {"a", "b", "c"}) cluster_->Restart(node);
    cluster_->Run(absl::Seconds(5));
    if (!starts_empty) {
      Follow();
      EXPECT_EQ(PointsWithin(absl::Seconds(3)), 0);
      following_ = nullptr;
      ASSERT_TRUE(Ask("a", OperatorRequest::Kind::kRecoverShards).status.ok());
    }
    StartArchiver("successor");
    EXPECT_EQ(MakePoint().head.loss,
              starts_empty ? "" : "16 shards were lost, and have started empty");
    EXPECT_FALSE(archive_->point().Has(At(0).id()));
    EXPECT_EQ(MakePoint().head.loss, "");
  }
}

TEST_P(FeedTest, MarksTheFirstPointThatLacksADamagedActor) {
  sim::ClusterOptions options{.seed = GetParam(), .nodes = {"a"}, .on_disk = true};
  options.node.replica.resident_bytes = 0;
  options.node.disk.log_bytes = 1;
  Begin(options);
  cluster_->Await(At("damaged").Deposit(1));
  for (int i = 0; i < 2; ++i) {
    DepositEverywhere();
    cluster_->Run(absl::Seconds(3));
  }
  EXPECT_TRUE(MakePoint().Has(At("damaged").id()));
  cluster_->PowerOff("a", SimDiskAfter::kKeep);
  auto& records = cluster_->world().disk("a").record_store();
  for (const auto& [key, value] : records.contents()) {
    if (key.ends_with("damaged")) records.Damage(key);
  }
  cluster_->Restart("a");
  EXPECT_EQ(MakePoint().head.loss, "1 shards have got damaged records");
  EXPECT_FALSE(archive_->point().Has(At("damaged").id()));
  EXPECT_EQ(MakePoint().head.loss, "");
}

TEST_P(FeedTest, MarksTheFirstPointAfterARecoveryFromOneNode) {
  Begin(Options());
  DepositEverywhere();
  MakePoint();
  for (const char* node : {"a", "b"}) cluster_->Kill(node);
  cluster_->Run(absl::Seconds(8));
  ASSERT_TRUE(Ask("c", OperatorRequest::Kind::kNewGeneration).status.ok());
  for (const char* node : {"a", "b"}) cluster_->Restart(node);
  EXPECT_THAT(MakePoint().head.loss, HasSubstr("the cluster was recovered from one node"));
  EXPECT_EQ(MakePoint().head.loss, "");
}

INSTANTIATE_TEST_SUITE_P(Seeds, FeedTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 8))));

}  // namespace
}  // namespace troupe
