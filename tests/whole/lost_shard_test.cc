// After the loss of a memory-only shard, no work is done twice, and nobody waits in vain
// (docs/channels.md C18, C23, C24).
#include "exported_actors.h"
#include "recovery_fixture.h"
#include "seeds.h"
#include "till.troupe.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/patterns/topic.h"
#include "troupe/queries/repairs.h"
#include "troupe/transactions/transaction.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class TillActor final : public Till::Actor {
 public:
  explicit TillActor(uint32_t& draws) : draws_(draws) {}
  static Task<void> Linger(Workflow& flow) { co_await flow.Sleep(absl::Seconds(20)); }

 private:
  Task<uint64_t> PayOut(std::string way, std::string key) override {
    const Strongbox::Ref box = context().Get<Strongbox>(key);
    uint64_t balance = 0;
    if (way == "tell") {
      for (int i = 0; i < 2; ++i) context().Tell(box).Deposit(50, 0);
    } else if (way == "tell another till") {
      context().Tell<Till>("other").PayOut("await", key);
    } else if (way == "ask another till") {
      auto paid = context().Get<Till>("other").PayOut("tell", key);
      balance = co_await paid;
    } else if (way == "transact") {
      auto paid = Transact(
          context(), [&](Transaction& tx) -> Task<void> { co_await tx.Get(box).Deposit(100, 0); });
      co_await paid;
    } else if (way == "random") {
      co_await box.Deposit(100, ++draws_);
    } else {
      const uint32_t seconds = way == "slow box" ? 20 : 0;
      co_await box.Deposit(50, seconds);
      balance = co_await box.Deposit(50, 0);
      if (way == "slow till") co_await context().Sleep(absl::Seconds(20));
    }
    ++state_.paid;
    co_return balance;
  }

  uint32_t& draws_;  // Stands for something that differs after a loss.
};

class StrongboxActor final : public Strongbox::Actor {
 public:
  static Task<void> Collect(Workflow& flow, std::string way) {
    const Till::Ref till = flow.Get<Till>("till");
    if (way == "child") {
      auto ended = till.Linger("child").Result();
      co_await ended;
    } else {
      auto paid = till.PayOut(way, "box");
      co_await paid;
    }
  }

 private:
  Task<uint64_t> Deposit(uint64_t cents, uint32_t seconds) override {
    if (seconds > 0) co_await context().Sleep(absl::Seconds(seconds));
    co_return state_.balance += cents;
  }
  Task<Strongbox::LookReply> Look() const override { co_return {state_.balance, state_.gaps}; }
  Task<void> Order(std::string way) override {
    context().Tell<Till>("till").PayOut(way, "box");
    co_return;
  }
  Task<void> Taken(uint64_t cents) override {
    state_.balance += cents;
    co_return;
  }
  Task<void> Missed(std::string, uint64_t count, uint64_t) override {
    state_.gaps += count == 0;
    co_return;
  }
};

class LostShardTest : public RecoveryFixture {
 protected:
  void Begin(ActorTypeOptions tills = {.memory_only = true}) {
    registry_.Host<TillActor>([this] { return std::make_unique<TillActor>(draws_); },
                              std::move(tills));
    registry_.Host<StrongboxActor>({.durable = true});
    registry_.Host<Topic>({.memory_only = true});
    Start(nodes_);
  }
  void RestartAll() {
    for (const std::string& node : nodes_) cluster_->Kill(node, SimDiskAfter::kKeep);
    for (const std::string& node : nodes_) cluster_->Restart(node);
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
    cluster_->Run(absl::Seconds(3));
  }
  void Recover() {
    ASSERT_TRUE(Ask("a", OperatorRequest::Kind::kRecoverShards).status.ok());
    cluster_->Run(absl::Seconds(3));
  }
  void LoseAndRecover() {
    cluster_->Run(absl::Seconds(1));
    RestartAll();
    Recover();
  }
  Task<uint64_t> PayOut(const std::string& way, const std::string& box = "box") {
    return client_->Get<Till>("till").WithIdempotencyKey("for " + box)->PayOut(way, box);
  }
  std::string TryPayOut(const std::string& way) {
    return ErrorOf(PayOut(way).AsPromise().ignoreResult());
  }
  Strongbox::Ref Box(const std::string& key = "box") { return client_->Get<Strongbox>(key); }
  uint64_t Balance(const std::string& key = "box") {
    cluster_->Run(absl::Seconds(1));
    return cluster_->Await(Box(key).Look()).balance;
  }
  ClientTopic<Takings> Daily() { return GetTopic<Takings>(*client_, "daily"); }
  void Publish(uint64_t cents) {
    cluster_->Await(Daily().Publish([cents](auto& all) { all.Taken(cents); }));
  }

  uint32_t draws_ = 0;
  std::vector<std::string> nodes_ =
      GetParam() % 2 == 0 ? std::vector<std::string>{"a"} : std::vector<std::string>{"a", "b", "c"};
};

// ---- Calls with an idempotency key

TEST_P(LostShardTest, ADurableCalleeRecognizesTheEffectsOfARetry) {
  Begin();
  const std::vector<std::string> ways = {"await", "tell", "tell another till", "ask another till"};
  for (int losses = 0; losses < 3; ++losses) {
    for (const std::string& way : ways) {
      EXPECT_EQ(cluster_->Await(PayOut(way, way)), way == "await" ? 100u : 0u);
      EXPECT_EQ(Balance(way), 100u) << way << " after " << losses << " losses";
    }
    LoseAndRecover();
  }
}

TEST_P(LostShardTest, ARetryWaitsForTheEffectThatIsStillRunningAndThenGoesOn) {
  Begin();
  auto first = PayOut("slow box").AsPromise().ignoreResult().eagerlyEvaluate(nullptr);
  LoseAndRecover();
  EXPECT_THAT(ErrorOf(kj::mv(first)), HasSubstr("StateLost"));
  EXPECT_EQ(cluster_->Await(PayOut("slow box").AsPromise(), absl::Seconds(60)), 100u);
  cluster_->Run(absl::Seconds(30));
  EXPECT_EQ(Balance(), 100u);
}

TEST_P(LostShardTest, AnEffectWithOtherArgumentsFails) {
  Begin();
  EXPECT_EQ(TryPayOut("random"), "no error");
  LoseAndRecover();
  EXPECT_THAT(TryPayOut("random"), HasSubstr("before a loss of state, but with other arguments"));
  EXPECT_EQ(Balance(), 100u);
}

TEST_P(LostShardTest, ATransactionIsNotCommittedAgainAndLeavesNoLock) {
  Begin();
  EXPECT_EQ(TryPayOut("transact"), "no error");
  LoseAndRecover();
  EXPECT_THAT(TryPayOut("transact"), HasSubstr("StateLost"));
  const absl::Time asked = cluster_->world().Now();
  EXPECT_EQ(cluster_->Await(Box().Deposit(1, 0)), 101u);
  EXPECT_LT(cluster_->world().Now() - asked, absl::Seconds(1));
}

TEST_P(LostShardTest, AnExpiredKeyNamesANewCall) {
  Begin({.memory_only = true, .idempotency_ttl = absl::Seconds(121)});  // Callees round it up.
  EXPECT_EQ(cluster_->Await(PayOut("await")), 100u);
  cluster_->Run(absl::Seconds(130));
  EXPECT_EQ(cluster_->Await(PayOut("await")), 200u);
}

// ---- One-way calls and workflows

TEST_P(LostShardTest, AOneWayCallThatMayHaveRunIsADeadLetter) {
  Begin();
  cluster_->Await(Box("boss").Order("slow till"));
  LoseAndRecover();
  cluster_->Run(absl::Seconds(30));
  EXPECT_EQ(Balance(), 100u);
  EXPECT_EQ(Logged(Letter::Kind::kDead), 1u);
  cluster_->Await(Repair(*client_, {RepairSubject::kDeadLetters, RepairAction::kRetry, "*"}));
  EXPECT_EQ(Balance(), 200u);
}

TEST_P(LostShardTest, AOneWayCallToALostShardWaitsThroughRestartsForItsRecovery) {
  Begin();
  RestartAll();
  cluster_->Await(Box("boss").Order("await"));
  LoseAndRecover();
  EXPECT_EQ(Balance(), 100u);
  EXPECT_EQ(Logged(Letter::Kind::kDead), 0u);
}

TEST_P(LostShardTest, AShardThatStartsEmptyRunsNoCallAgain) {
  Begin({.memory_only = true, .starts_empty = true});
  for (uint64_t round = 1; round <= 2; ++round) {
    cluster_->Await(Box("boss").Order("slow till"));
    cluster_->Run(absl::Seconds(1));
    RestartAll();
    cluster_->Run(absl::Seconds(30));
    EXPECT_EQ(Balance(), 100 * round);
    EXPECT_EQ(Logged(Letter::Kind::kDead), round);
  }
}

TEST_P(LostShardTest, AWorkflowHearsThatItsCallOrItsChildIsLost) {
  Begin();
  for (const char* way : {"slow till", "child"}) cluster_->Await(Box("boss").Collect(way, way));
  LoseAndRecover();
  for (const char* way : {"slow till", "child"}) {
    EXPECT_THAT(ErrorOf(Box("boss").Collect(way, way).Result().AsPromise()), HasSubstr("StateLost"))
        << way;
  }
  EXPECT_EQ(Balance(), 100u);
  EXPECT_EQ(Logged(Letter::Kind::kWill), 0u);
}

TEST_P(LostShardTest, AChildThatEndsRevokesItsWill) {
  Begin();
  cluster_->Await(Box("boss").Collect("1", "child"));
  cluster_->Run(absl::Seconds(2));
  EXPECT_EQ(Logged(Letter::Kind::kWill), 1u);
  cluster_->Run(absl::Seconds(25));
  EXPECT_EQ(Logged(Letter::Kind::kWill), 0u);
}

// ---- Topics

TEST_P(LostShardTest, ASubscriberGoesOnAndIsTold) {
  Begin();
  for (const char* key : {"stays", "leaves"}) cluster_->Await(Daily().Subscribe(Box(key)));
  Publish(1);
  EXPECT_EQ(Balance("leaves"), 1u);
  EXPECT_TRUE(cluster_->Await(Daily().Unsubscribe(Box("leaves"))));
  for (uint64_t losses = 1; losses <= 2; ++losses) {
    cluster_->Run(absl::Seconds(1));
    RestartAll();
    ASSERT_TRUE(Ask("a", OperatorRequest::Kind::kRecoverShards).status.ok());
    cluster_->RunUntil([this] {
      auto published = Daily().Publish([](auto& all) { all.Taken(10); });
      return ErrorOf(kj::mv(published).AsPromise().ignoreResult()) == "no error";
    });
    EXPECT_EQ(Balance("stays"), 1 + 10 * losses);
    EXPECT_EQ(cluster_->Await(Box("stays").Look()).gaps, losses);
  }
  EXPECT_EQ(Balance("leaves"), 1u);
  EXPECT_EQ(Logged(Letter::Kind::kWill), 1u);
}

// ---- Other ways to lose a shard

TEST_P(LostShardTest, ACallerThatGoesOnServingReportsTheLoss) {
  nodes_ = {"a", "b", "c", "d", "e", "f", "g"};
  Begin();
  const auto map = cluster_->NewestMap();
  const auto replicas_of = [&map](const ActorId& actor) {
    std::set<std::string> nodes;
    for (ReplicaId replica : map->shards[ShardOf(actor, *map)].isr)
      nodes.insert(map->FindBoot(replica)->name);
    return nodes;
  };
  const std::set<std::string> doomed = replicas_of(client_->Get<Till>("till").id());
  std::string boss = "boss";
  while (doomed.contains(cluster_->PrimaryOf(Box(boss).id()))) boss += "s";
  cluster_->Await(Box(boss).Order("slow till"));
  EXPECT_EQ(Balance(), 100u);
  for (const std::string& node : doomed) cluster_->Kill(node, SimDiskAfter::kKeep);
  for (const std::string& node : doomed) cluster_->Restart(node);
  cluster_->Run(absl::Seconds(10));
  EXPECT_EQ(Logged(Letter::Kind::kDead), 1u);
  Recover();
  EXPECT_EQ(Balance(), 100u);
}

TEST_P(LostShardTest, ARestoreWithoutMemoryOnlyTypesCountsAsTheirLoss) {
  Begin();
  cluster_->Await(Daily().Subscribe(Box("reader")));
  cluster_->Await(Box("boss").Collect("child", "child"));
  cluster_->Run(absl::Seconds(1));
  cluster_->Await(Box("boss").Order("slow till"));
  cluster_->Await(Box("boss").Collect("call", "await"));
  cluster_->Run(absl::Seconds(1));
  ExportedActors backup;
  cluster_->Await(backup.TakeSlowly(*client_, {.without_memory_only = true}, {}));
  cluster_ = nullptr;
  Start(nodes_, {.seed = GetParam() + 100, .config = {.shards = 5}});
  backup.PutInto(*cluster_, *client_);
  cluster_->Run(absl::Seconds(30));
  EXPECT_EQ(Balance(), 100u);
  EXPECT_EQ(Logged(Letter::Kind::kDead), 1u);
  EXPECT_THAT(ErrorOf(Box("boss").Collect("child", "child").Result().AsPromise()),
              HasSubstr("StateLost"));
  EXPECT_THAT(ErrorOf(Box("boss").Collect("call", "await").Result().AsPromise()),
              HasSubstr("StateLost"));
  Publish(1);
  EXPECT_EQ(Balance("reader"), 1u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, LostShardTest, ::testing::ValuesIn(SeedsOr(1, 2)));

}  // namespace
}  // namespace troupe
