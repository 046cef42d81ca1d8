// A backup needs no quiet moment, and what was under way goes on once after a restore
// (docs/protocol.md P6.23, P6.33). The storms check the same under faults.
#include "cluster_fixture.h"
#include "coffer.troupe.h"
#include "exported_actors.h"
#include "mutating.h"
#include "puppet.h"
#include "seeds.h"
#include "sluice.h"
#include "troupe/actors/client_access.h"
#include "troupe/membership/service/operator_call.h"
#include "troupe/ops/backup/shard_import.h"
#include "troupe/queries/repairs.h"
#include "troupe/runtime/fail.h"
#include "troupe/transactions/transaction.h"
#include "vault.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class CofferActor final : public Coffer::Actor {
  Task<int64_t> Add(int64_t coins, uint32_t wait_ms) override {
    if (wait_ms > 0) co_await context().Sleep(absl::Milliseconds(wait_ms));
    co_return coins_ += coins;
  }
  Task<void> Give(std::string to, uint32_t wait_ms) override {
    --coins_;
    co_await context().Get<Coffer>(to).Add(1, wait_ms);
  }
  Task<void> Post(std::string to) override {
    --coins_;
    context().Tell<Coffer>(to).Add(1, 0);
    co_return;
  }
  Task<void> Hoard(uint32_t wait_ms) override {
    ++coins_;
    co_await context().Get<Coffer>("slow").Add(0, wait_ms);
    coins_ += 10;
  }
  Task<int64_t> Count() const override { co_return coins_; }
  Task<void> Erase() override {
    context().Erase();
    co_return;
  }
  void Save(CofferState::Builder out) const override { out.setCoins(coins_); }
  void Load(CofferState::Reader in) override { coins_ = in.getCoins(); }

  int64_t coins_ = 0;
};

Task<void> MoveCoin(Transaction& tx, std::string from, std::string to) {
  co_await tx.Get<Coffer>(from).Add(-1, 0);
  co_await tx.Get<Coffer>(to).Add(1, 0);
}

class BackupTest : public ClusterFixture {
 protected:
  static constexpr int kCoffers = 8;

  BackupTest() {
    registry_.Host<CofferActor>();
    registry_.Host<SluiceActor>([this] { return std::make_unique<SluiceActor>(works_); });
    Start({"a", "b", "c"});
  }
  ~BackupTest() noexcept override { End(); }
  void End() {
    tasks_.set = nullptr;
    cluster_ = nullptr;
  }
  void StartWith(sim::ClusterOptions options) {
    End();
    Start({"a", "b", "c"}, std::move(options));
  }
  void StartAnother() { StartWith({.seed = GetParam() + 100, .config = {.shards = 5}}); }

  Coffer::Ref At(const std::string& key) { return client_->Get<Coffer>(key); }
  int64_t Coins(const std::string& key) { return cluster_->Await(At(key).Count()); }
  int64_t AllCoins() {
    cluster_->Run(absl::Seconds(12));  // The locks of a transaction last longest.
    int64_t sum = 0;
    for (int i = 0; i < kCoffers; ++i) sum += Coins(absl::StrCat(i));
    return sum;
  }
  void BackUp() { backup_.TakeFrom(*cluster_, *client_); }
  void Restore(RestoreOptions options = {}) { backup_.PutInto(*cluster_, *client_, options); }
  size_t RestoreAndCountRefused() { return backup_.OfferTo(*cluster_, *client_).refused.size(); }
  void RestoreUntil(std::function<bool()> done) {
    cluster_->Await(client_->Connected(absl::Seconds(5)));
    const StoredBackup stored = backup_.backup();
    ClusterRestore restore(*client_, stored);
    auto running = restore.Run();
    ASSERT_TRUE(cluster_->RunUntil(std::move(done)));
  }
  uint64_t Taken() { return cluster_->Await(client_->Get<Sluice>("sink").Look()).taken; }

  // Lets some callers move coins without a pause. Lower coffers wait only for higher ones.
  using Move = std::function<kj::Promise<void>(std::string from, std::string to)>;
  void Trade(const Move& move) {
    for (int i = 0; i < 6; ++i) tasks_.add(TradeOn(move));
    cluster_->Run(absl::Milliseconds(50 + static_cast<int64_t>(random_.Below(20))));
  }
  kj::Promise<void> TradeOn(Move move) {
    const uint64_t from = random_.Below(kCoffers - 1),
                   to = from + 1 + random_.Below(kCoffers - 1 - from);
    return move(absl::StrCat(from), absl::StrCat(to))
        .then([this, move, began = cluster_->world().Now()] {
          longest_ = std::max(longest_, cluster_->world().Now() - began);
          return TradeOn(move);
        });
  }
  void TradeByCalls() {
    Trade([this](std::string from, std::string to) -> kj::Promise<void> {
      return random_.Chance(0.5) ? At(from).Give(to, 0).AsPromise() : At(from).Post(to).AsPromise();
    });
  }
  // One node is so far from the operator that coins reach it between the cut of the others and its
  // own.
  int BackupsWithWrongSums() {
    StartWith(Options());
    Client& operating = cluster_->AddClient("operator");
    constexpr absl::Duration kFar = absl::Milliseconds(25);
    cluster_->world().SetLink("operator", "c", {.latency_min = kFar, .latency_max = kFar});
    TradeByCalls();
    std::vector<ExportedActors> backups(6);
    for (ExportedActors& backup : backups) backup.TakeFrom(*cluster_, operating);
    return static_cast<int>(std::ranges::count_if(backups, [this](const ExportedActors& backup) {
      StartAnother();
      backup.PutInto(*cluster_, *client_);
      return AllCoins() != 0;
    }));
  }
  // Holds a method that waits for a coin to arrive, through reads and a failover.
  int64_t CoinsMovedInAHold() {
    tasks_.add(At("giver").Give("slow", 1000));
    cluster_->Run(absl::Milliseconds(100));
    BackUp();
    StartAnother();
    backup_.Restore(*cluster_, *client_);
    const auto moved = [this] { return Coins("slow") - Coins("giver"); };
    int64_t in_hold = moved();
    cluster_->Kill("a");
    cluster_->Run(absl::Seconds(40));
    in_hold += moved();
    cluster_->Await(ClusterHold(*client_).ReleaseAsService());
    cluster_->Run(absl::Seconds(2));
    EXPECT_EQ(Coins("slow"), 1);
    EXPECT_EQ(Coins("giver"), -1);
    return in_hold;
  }
  // Stops and starts the nodes in turn, with 3 s in between.
  void RestartNodes(int restarts) {
    for (int i = 0; i < restarts; ++i) {
      const std::string name(1, static_cast<char>('a' + i % 3));
      cluster_->Leave(name);
      ASSERT_TRUE(cluster_->RunUntil([&] { return !cluster_->has(name); }));
      cluster_->Restart(name);
      ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
      cluster_->Run(absl::Seconds(3));
    }
  }
  // After this, a backup with pages of 1 s takes longer than the pause between two restarts.
  void StartWithManyShards() { StartWith({.seed = GetParam(), .config = {.shards = 96}}); }

  Waterworks works_;
  ExportedActors backup_;
  Random random_{GetParam()};
  absl::Duration longest_;
};

TEST_P(BackupTest, HasAllThatWasOnItsWayOnce) { EXPECT_EQ(BackupsWithWrongSums(), 0); }

TEST_P(BackupTest, WhoseCutIsNotHeldIsFoundOut) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kCutNotHeld);
  EXPECT_GT(BackupsWithWrongSums(), 0);
}

TEST_P(BackupTest, WaitsForNoMethodAndHardlyDelaysCalls) {
  tasks_.add(At("giver").Give("slow", 20'000));
  tasks_.add(At("hoarder").Hoard(1));
  TradeByCalls();
  const absl::Duration usual = longest_;
  const absl::Time began = cluster_->world().Now();
  BackUp();
  EXPECT_LT(cluster_->world().Now() - began, absl::Milliseconds(200));
  EXPECT_LT(longest_, usual + absl::Milliseconds(20));

  StartAnother();
  Restore();
  cluster_->Run(absl::Seconds(25));
  EXPECT_EQ(Coins("giver"), -1);
  EXPECT_EQ(Coins("slow"), 1);
  EXPECT_EQ(Coins("hoarder"), 11);
}

TEST_P(BackupTest, WhoseProgramDiesDelaysCallsByLessThan100Ms) {
  TradeByCalls();
  const absl::Duration usual = longest_;
  for (int ms = 0; ms < 40; ++ms) {
    const std::string name = absl::StrCat("operator", ms);
    Client& operating = cluster_->AddClient(name);
    cluster_->Await(operating.Connected(absl::Seconds(5)));
    {
      auto running = backup_.Take(operating).AsPromise().eagerlyEvaluate(nullptr);
      cluster_->Run(absl::Microseconds(250 * ms));
    }
    cluster_->RemoveClient(name);
    cluster_->Run(absl::Milliseconds(100));
  }
  EXPECT_GT(longest_, absl::Milliseconds(50)) << "no program has died during its cut";
  EXPECT_LT(longest_, usual + absl::Milliseconds(100));
}

TEST_P(BackupTest, FromFarAwayAsksForMoreTime) {
  sim::ClusterOptions options = Options();
  options.world.link.latency_min = options.world.link.latency_max = absl::Milliseconds(45);
  StartWith(options);
  EXPECT_THAT(
      ErrorOf(backup_.Take(*client_), absl::Minutes(2)),
      ::testing::AllOf(HasSubstr("the nodes have not made a cut for the backup within 80ms"),
                       HasSubstr("let calls wait longer with --hold-ms")));
  EXPECT_EQ(ErrorOf(backup_.Take(*client_, absl::Milliseconds(200))), "no error");
}

TEST_P(BackupTest, OutlastsARollingRestartWithoutAnAttemptForEachNode) {
  StartWithManyShards();
  int retries = 0;
  const ExportOptions options{.on_retry = [&retries](const std::string&) { ++retries; }};
  auto taking =
      backup_.TakeSlowly(*client_, options, absl::Seconds(1)).AsPromise().eagerlyEvaluate(nullptr);
  for (int round = 0; round < 4; ++round) {
    for (int i = 1; i < kCoffers; ++i) cluster_->Await(At("0").Give(absl::StrCat(i), 0));
    RestartNodes(3);
  }
  cluster_->Await(kj::mv(taking), absl::Minutes(3));
  EXPECT_GE(retries, 1);
  EXPECT_LE(retries, 3);
  StartAnother();
  Restore();
  EXPECT_EQ(Coins("0"), -4 * (kCoffers - 1));
  EXPECT_EQ(AllCoins(), 0);
}

TEST_P(BackupTest, EndsWhenTheRestartsOutlastItsPatience) {
  StartWithManyShards();
  auto taking = backup_.TakeSlowly(*client_, {.patience = absl::Seconds(10)}, absl::Seconds(1))
                    .AsPromise()
                    .eagerlyEvaluate(nullptr);
  RestartNodes(15);
  EXPECT_THAT(ErrorOf(kj::mv(taking)), HasSubstr("has begun again and again for 10s (--patience)"));
}

TEST_P(BackupTest, WaitsForANodeThatHasStoppedButNotForEver) {
  StartWithManyShards();
  const absl::Time began = cluster_->world().Now();
  auto taking = backup_.TakeSlowly(*client_, {.node_wait = absl::Seconds(40)}, absl::Seconds(1))
                    .AsPromise()
                    .eagerlyEvaluate(nullptr);
  cluster_->Run(absl::Milliseconds(500));
  cluster_->Kill("b");
  cluster_->Await(kj::mv(taking));
  EXPECT_GT(cluster_->world().Now() - began, absl::Seconds(40));
}

TEST_P(BackupTest, IsRememberedWhenAllNodesAreReplacedButNotByItsRestore) {
  const auto last_backup = [this](const std::string& node) {
    absl::Time newest = absl::UnixEpoch();
    cluster_->node(node).ForEachReplica([&](const ShardReplica& replica) {
      newest = std::max(newest, LastBackupOf(replica.store()));
    });
    return newest;
  };
  const absl::Time made_at = absl::FromUnixSeconds(1'800'000'000);
  BackUp();
  EXPECT_EQ(last_backup("a"), absl::UnixEpoch()) << "nobody has stored it yet";
  cluster_->Await(ClusterExport::Record(*client_, made_at));
  RestartNodes(3);
  for (const char* node : {"a", "b", "c"}) EXPECT_EQ(last_backup(node), made_at) << node;
  BackUp();
  StartAnother();
  Restore();
  EXPECT_EQ(last_backup("a"), absl::UnixEpoch());
}

TEST_P(BackupTest, TellsLiveDataFromANewClusterAndFromAnInterruptedRestore) {
  const auto live = [this] { return cluster_->Await(ClusterRestore::CountLiveActors(*client_)); };
  for (int i = 0; i < kCoffers; ++i) cluster_->Await(At(absl::StrCat(i)).Add(1, 0));
  EXPECT_EQ(live(), uint64_t{kCoffers});
  BackUp();
  StartAnother();
  EXPECT_EQ(Coins("only read"), 0);
  EXPECT_EQ(live(), 0u);
  RestoreUntil([this] {
    size_t actors = 0;
    cluster_->node("a").ForEachReplica(
        [&](const ShardReplica& replica) { actors += replica.store().size_without_rows(); });
    return actors > 0;
  });
  EXPECT_EQ(live(), 0u);
  Restore();
  EXPECT_EQ(live(), uint64_t{kCoffers});
}

TEST_P(BackupTest, GetsNoPageOfACutThatTheShardHasNotMade) {
  BackUp();
  const auto ask = [](auto request) { request.initPage().setEpoch(1); };
  EXPECT_THAT(ErrorOf(ShardCalls(*client_).Export(0, ask).ignoreResult()),
              HasSubstr("has moved during the backup, or its node has run out of memory"));
}

TEST_P(BackupTest, KeepsABacklogInOrderEvenIfItIsRestoredTwice) {
  works_.closed = {"sink"};
  cluster_->Await(client_->Get<Sluice>("x").Pour("sink", 40, 50'000));
  BackUp();
  StartAnother();
  Restore();
  Restore();
  works_.closed = {};
  cluster_->Run(absl::Seconds(5));
  const auto seen = cluster_->Await(client_->Get<Sluice>("sink").Look());
  EXPECT_EQ(seen.taken, 40u);
  EXPECT_EQ(seen.out_of_order, 0u);
}

TEST_P(BackupTest, ThatIsRestoredAgainReplaysNoOpenMethod) {
  tasks_.add(At("giver").Give("slow", 1000));
  cluster_->Run(absl::Milliseconds(100));
  BackUp();
  StartAnother();
  Restore();
  cluster_->Run(absl::Seconds(3));
  cluster_->Await(At("giver").Erase());
  backup_.OfferTo(*cluster_, *client_);
  cluster_->Run(absl::Seconds(3));
  EXPECT_EQ(Coins("slow"), 1);
  EXPECT_EQ(Coins("giver"), 0);
}

TEST_P(BackupTest, IsHeldUntilItIsReleased) { EXPECT_EQ(CoinsMovedInAHold(), 0); }

TEST_P(BackupTest, WhoseHoldIsIgnoredIsFoundOut) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kHoldIgnored);
  EXPECT_GT(CoinsMovedInAHold(), 0);
}

TEST_P(BackupTest, ThatIsHeldRefusesWritesWithTheReason) {
  cluster_->Await(At("x").Add(5, 0));
  BackUp();
  StartAnother();
  backup_.Restore(*cluster_, *client_);
  const auto refusal = kj::runCatchingExceptions([&] { cluster_->Await(At("x").Add(1, 0)); });
  EXPECT_EQ(ErrorCodeOf(KJ_ASSERT_NONNULL(refusal)), ErrorCode::kHeld);
  EXPECT_EQ(Coins("x"), 5);
  cluster_->Await(ClusterHold(*client_).ReleaseAsService());
  EXPECT_EQ(cluster_->Await(At("x").Add(1, 0)), 6);
  ClusterHold hold(*client_);
  EXPECT_THAT(ErrorOf(hold.ReleaseAsCopy({}).AsPromise().ignoreResult()),
              HasSubstr("cannot become a copy"));
}

TEST_P(BackupTest, KeepsItsTransactionsWholeThroughALongHold) {
  Trade([this](std::string from, std::string to) -> kj::Promise<void> {
    return Transact(*client_, [=](Transaction& tx) { return MoveCoin(tx, from, to); });
  });
  cluster_->Run(absl::Milliseconds(50));
  BackUp();
  StartAnother();
  backup_.Restore(*cluster_, *client_);
  cluster_->Run(absl::Minutes(2));
  cluster_->Await(ClusterHold(*client_).ReleaseAsService());
  EXPECT_EQ(AllCoins(), 0);
}

TEST_P(BackupTest, WhoseRestoreIsGivenUpMeanwhileSaysSo) {
  BackUp();
  StartAnother();
  cluster_->Await(client_->Connected(absl::Seconds(5)));
  const StoredBackup stored = backup_.backup();
  ClusterRestore restore(*client_, stored);
  cluster_->Await(restore.Close());
  cluster_->Await(ClusterRestore::GiveUp(*client_));
  EXPECT_THAT(ErrorOf(restore.Run().AsPromise().ignoreResult()),
              HasSubstr("was opened or lost during the restore"));
}

TEST_P(BackupTest, InItsOwnClusterBringsBackErasedActorsButNoCalls) {
  works_.closed = {"sink"};
  cluster_->Await(client_->Get<Sluice>("x").Pour("sink", 3, 0));
  cluster_->Await(At("erased").Add(7, 0));
  BackUp();
  cluster_->Await(At("erased").Erase());
  Restore();
  works_.closed = {};
  cluster_->Run(absl::Seconds(5));
  EXPECT_EQ(Taken(), 3u);
  EXPECT_EQ(Coins("erased"), 7);
}

TEST_P(BackupTest, KeepsTheKeysOfCalls) {
  const auto add = [this](int i) {
    return cluster_->Await(
        client_->Get<Coffer>(absl::StrCat(i)).WithIdempotencyKey("once")->Add(5, 0));
  };
  for (int i = 0; i < kCoffers; ++i) add(i);
  BackUp();
  StartAnother();
  Restore();
  for (int i = 0; i < kCoffers; ++i) EXPECT_EQ(add(i), 5);
}

TEST_P(BackupTest, LeavesOutTheKeysOfARefusedActorButNotThoseOfItsNeighbors) {
  const auto add = [this](const char* key) {
    return cluster_->Await(client_->Get<Coffer>(key).WithIdempotencyKey("once")->Add(5, 0));
  };
  add("{u}refused");
  add("{u}restored");
  BackUp();
  StartAnother();
  cluster_->Await(At("{u}refused").Add(1, 0));
  EXPECT_EQ(RestoreAndCountRefused(), 1u);
  EXPECT_EQ(add("{u}refused"), 6);
  EXPECT_EQ(add("{u}restored"), 5);
}

TEST_P(BackupTest, ReportsAnActorThatHasItsStateButNotItsBegunMethod) {
  cluster_->Await(At("giver").Add(5, 0));
  tasks_.add(At("giver").Give("slow", 1000));
  cluster_->Run(absl::Milliseconds(100));
  BackUp();
  StartAnother();
  cluster_->Await(At("giver").Add(5, 0));
  EXPECT_EQ(RestoreAndCountRefused(), 1u);
}

TEST_P(BackupTest, FillsAShardAgainThatWasLostAtTheEndOfItsRestore) {
  for (int i = 0; i < kCoffers; ++i) cluster_->Await(At(absl::StrCat(i)).Add(1, 0));
  BackUp();
  StartWith({.seed = GetParam() + 100, .config = {.replicas = 1, .shards = 5}});
  const std::string node = cluster_->PrimaryOf(At("0").id());
  RestoreUntil([&] {
    bool complete = false;
    cluster_->node(node).ForEachReplica([&](const ShardReplica& replica) {
      const StoredActor* note = replica.store().Find(RowId{{0, ""}, 1}.Encode());
      complete |= note != nullptr && note->state->ends_with("complete");
    });
    return complete;
  });
  cluster_->Kill(node);
  cluster_->Restart(node);
  cluster_->Run(absl::Seconds(20));
  cluster_->Await(AskNode(ClientAccess(*client_).host(), cluster_->AddressOf(node), "troupe",
                          {OperatorRequest::Kind::kRecoverShards, {}}, absl::Seconds(20)));
  cluster_->Run(absl::Seconds(2));
  const auto outcome = backup_.PutInto(*cluster_, *client_);
  EXPECT_LT(outcome.actors, uint64_t{kCoffers}) << "others may have run";
  EXPECT_GT(outcome.skipped_shards, 0u) << "the operator must hear of them";
  EXPECT_EQ(AllCoins(), kCoffers);
}

TEST_P(BackupTest, HasDeadLettersAndPausedRuns) {
  PuppetStrings strings;
  std::string payee = "first";
  strings.method = [](ActorContext& context) { context.Tell<Puppet>("ill").Other(); };
  strings.other = [](ActorContext&) -> Task<void> { co_await Fail("a bad build"); };
  strings.task = [&payee](ActorContext& context) -> Task<void> {
    if (context.key() != "payer") co_return;
    co_await context.Get<Coffer>(payee).Add(1, 0);
    co_await context.Sleep(absl::Seconds(1));
  };
  End();
  KJ_DEFER(End());
  registry_.Host<PuppetActor>([&strings] { return std::make_unique<PuppetActor>(strings); });
  StartWith({.seed = GetParam()});
  const auto repair = [this](RepairSubject subject, RepairAction action) {
    return cluster_->Await(Repair(*client_, {subject, action})).count;
  };
  cluster_->Await(client_->Get<Puppet>("teller").Act());
  strings.method = [](ActorContext&) {};
  auto paying = client_->Get<Puppet>("payer").Act().AsPromise().eagerlyEvaluate(nullptr);
  cluster_->Run(absl::Milliseconds(500));
  payee = "second";
  cluster_->Kill(cluster_->PrimaryOf(client_->Get<Puppet>("payer").id()));
  cluster_->Run(absl::Seconds(5));
  paying = nullptr;
  BackUp();
  StartAnother();
  Restore();
  cluster_->Run(absl::Seconds(5));

  EXPECT_EQ(repair(RepairSubject::kRuns, RepairAction::kAccept), 1u);
  EXPECT_EQ(cluster_->Await(client_->Get<Puppet>("payer").Count()), 2u);
  EXPECT_EQ(Coins("first") + Coins("second"), 1);
  strings.other = [](ActorContext& context) {
    return context.Get<Coffer>("late").Add(1, 0).AsPromise().ignoreResult();
  };
  EXPECT_EQ(repair(RepairSubject::kDeadLetters, RepairAction::kRetry), 1u);
  cluster_->Run(absl::Seconds(1));
  EXPECT_EQ(Coins("late"), 1);
}

TEST_P(BackupTest, LetsNoDeadlinePassWhileItsRestoreIsInterrupted) {
  tasks_.add(At("slow").Add(0, 3000).AsPromise().ignoreResult());
  cluster_->Run(absl::Milliseconds(100));  // So that the other two have to wait for it.
  tasks_.add(At("giver").Give("slow", 0));
  tasks_.add(At("hoarder").Hoard(0));
  cluster_->Run(absl::Milliseconds(100));
  BackUp();
  StartAnother();
  RestoreUntil([this] { return Logged(Letter::Kind::kAsk) == 2; });
  cluster_->Run(absl::Minutes(7));
  Restore();
  cluster_->Run(absl::Seconds(5));
  EXPECT_EQ(Coins("giver"), -1);
  EXPECT_EQ(Coins("hoarder"), 11);
}

TEST_P(BackupTest, GivesOneActorWhileOtherShardsGoOn) {
  cluster_->Await(At("wanted").Add(7, 0));
  cluster_->Await(At("other").Add(1, 0));
  tasks_.add(At("wanted").Give("slow", 5000));
  cluster_->Run(absl::Milliseconds(100));
  BackUp();
  StartAnother();
  Restore({.only = At("wanted").id()});
  cluster_->Run(absl::Seconds(10));
  EXPECT_EQ(Coins("wanted"), 7) << "its open method is left out";
  EXPECT_EQ(Coins("other") + Coins("slow"), 0);
  EXPECT_THAT(
      ErrorOf(kj::evalNow([this] { return Restore({.only = At("nobody").id()}), ReadyNow(); })),
      HasSubstr("the backup has no actor Coffer/nobody"));
}

TEST_P(BackupTest, DecidesTheTransactionOfASingleActor) {
  Trade([this](std::string from, std::string to) -> kj::Promise<void> {
    return Transact(*client_, [=](Transaction& tx) { return MoveCoin(tx, from, to); });
  });
  for (int i = 0; i < kCoffers; ++i) cluster_->Await(At(absl::StrCat(i)).Add(1, 0));
  std::vector<ExportedActors> backups(4);
  for (ExportedActors& backup : backups) backup.TakeFrom(*cluster_, *client_);
  for (const ExportedActors& backup : backups) {
    StartAnother();
    for (int i = kCoffers; i-- > 0;)
      backup.PutInto(*cluster_, *client_, {.only = At(absl::StrCat(i)).id()});
    EXPECT_EQ(AllCoins(), kCoffers);
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, BackupTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(2, 10))));

// The coffers are marked `memory_only`, and the vaults are not.
class MemoryOnlyBackupTest : public BackupTest {
 protected:
  enum class Vaults : uint8_t { kInMemory, kOnDisk };
  void StartMixed(Vaults vaults) {
    End();
    registry_ = Registry();
    registry_.Host<CofferActor>({.memory_only = true});
    registry_.Host<VaultActor>({.durable = vaults == Vaults::kOnDisk});
    Start({"a", "b", "c"});
    cluster_->Await(At("secret").Post("hidden"));
    cluster_->Await(client_->Get<Vault>("public").Deposit(1));
    cluster_->Run(absl::Seconds(1));
  }
  // Returns all bytes of a backup.
  std::string Take(ExportOptions options) {
    cluster_->Await(backup_.TakeSlowly(*client_, std::move(options), {}));
    const StoredBackup stored = backup_.backup();
    EXPECT_NO_THROW(BackupContents::Of(stored));
    std::string bytes;
    for (const auto& [shard, lineage] : stored.info.lineages) {
      for (const auto next = stored.open(shard); const auto page = next();) bytes += page->bytes();
    }
    return bytes;
  }
};

TEST_P(MemoryOnlyBackupTest, HasNoTraceOfThemUnlessAsked) {
  for (const Vaults vaults : {Vaults::kInMemory, Vaults::kOnDisk}) {
    StartMixed(vaults);
    EXPECT_THAT(Take({}), testing::AllOf(HasSubstr("secret"), HasSubstr("hidden")));
    EXPECT_THAT(Take({.without_memory_only = true}),
                testing::AllOf(HasSubstr("public"), testing::Not(HasSubstr("secret")),
                               testing::Not(HasSubstr("hidden"))));
    EXPECT_EQ(backup_.backup().info.lacks, "");
  }
}

TEST_P(MemoryOnlyBackupTest, IsNotStoppedByTheirLoss) {
  StartMixed(Vaults::kOnDisk);
  for (const char* node : {"a", "b", "c"}) cluster_->PowerOff(node, SimDiskAfter::kKeep);
  for (const char* node : {"a", "b", "c"}) cluster_->Restart(node);
  cluster_->Run(absl::Seconds(10));
  Take({.without_memory_only = true});
  EXPECT_EQ(backup_.backup().info.lacks, "");
  EXPECT_EQ(backup_.backup().info.lineages.size(), cluster_->NewestMap()->config.shards);
  Take({});
  EXPECT_THAT(backup_.backup().info.lacks, HasSubstr("memory-only shards that are lost"));
}

INSTANTIATE_TEST_SUITE_P(Seeds, MemoryOnlyBackupTest, ::testing::ValuesIn(SeedsOr(1, 1)));

}  // namespace
}  // namespace troupe
