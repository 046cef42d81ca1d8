// Tests of transactions as effects of a method, which a failover replays (docs/channels.md R2, R6).
#include "puppet.h"
#include "purse_fixture.h"
#include "seeds.h"
#include "troupe/queries/repairs.h"
#include "troupe/runtime/fail.h"

namespace troupe {
namespace {

class TransactionReplayTest : public PurseFixture {
 protected:
  TransactionReplayTest() {
    registry_.Host<PuppetActor>([this] { return std::make_unique<PuppetActor>(strings_); });
  }
  // Tells the puppet "clerk" to do `work`, in a new cluster.
  void StartAndTell(PuppetStrings::Work work) {
    cluster_ = nullptr;
    Start({"a", "b", "c", "d", "e"});
    done_ = false;
    strings_.task = [this, work](ActorContext& context) -> Task<void> {
      if (context.key() == "teller") co_return (void) context.Tell<Puppet>("clerk").Act();
      co_await work(context);
      done_ = true;
    };
    cluster_->Await(client_->Get<Puppet>("teller").Act());
  }
  void KillClerk() { cluster_->Kill(cluster_->PrimaryOf(client_->Get<Puppet>("clerk").id())); }
  bool Succeeds() {
    return cluster_->RunUntil([this] { return done_; }, absl::Minutes(5));
  }
  bool IsPaused() { return cluster_->world().log().Contains("a run is paused"); }

  // Deposits `amount` in the purse "sum" twice, each time after a transaction.
  static Task<void> Wander(ActorContext& context, Random random, int64_t amount) {
    for (int round = 0; round < 2; ++round) {
      const std::string one = Name(random.Below(3)), other = Name(random.Below(3));
      const bool lingers = random.Below(3) == 0, fails = random.Below(4) == 0;
      if (random.Below(3) == 0) co_await context.Get<Purse>(one).Look();
      auto paid = Transact(context, [&](Transaction& tx) -> Task<void> {
        co_await tx.Get<Purse>(one).Deposit(fails ? 1'000'000 : 0);
        std::optional<Task<void>> slow;
        if (lingers) slow.emplace(tx.Get<Purse>(one).Try("outlast a release"));
        co_await tx.Get<Purse>(other).Try(fails ? "fail" : "");
        co_await tx.Get<Purse>("booked").Deposit(amount);
      });
      auto outcome = co_await Settled(paid);
      if (!outcome.ok()) {
        if (!fails || IsPassing(outcome.error())) co_await Fail(kj::mv(outcome.error()));
        co_await context.Get<Purse>("booked").Deposit(amount);
      }
      co_await context.Get<Purse>("sum").Deposit(amount);
      if (random.Below(3) == 0) co_await context.Sleep(absl::Seconds(1));
    }
  }

  // Moves 0, 1 or 11 from a purse "pN" to a purse "qN". Makes other calls for most seeds.
  static Task<void> PayAtRandom(Transaction& tx, Random random) {
    const auto from = tx.Get<Purse>(Name(random.Below(2)));
    const auto to = tx.Get<Purse>(random.Below(2) == 0 ? "q0" : "q1");
    const uint64_t way = random.Below(10);
    if (way == 0 || way == 6) co_await from.Look();
    if (way == 6) co_return;
    if (way == 1) co_await to.Look();
    co_await from.Deposit(-1);
    if (way == 2) co_await Fail(Overloaded("not now"));
    co_await to.Deposit(1);
    if (way == 3) co_await Fail("never");
    if (way == 4) co_await to.Look();
    if (way == 7 || way == 8) {
      co_await to.Deposit(10);
      co_await from.Deposit(-10);
    }
    if (way == 5 || way == 8) co_await tx.Get<Purse>("slow").Linger();
  }

  PuppetStrings strings_;
  bool done_ = false;
};

TEST_P(TransactionReplayTest, AFailedTransactionDoesNotRunBesideItsReplacement) {
  StartAndTell([](ActorContext& context) -> Task<void> {
    auto paid = Transact(context, Moving("cash", "shop", 1));
    const auto outcome = co_await Settled(paid);
    if (!outcome.ok()) co_await context.Get<Purse>("shop").Deposit(1);
    co_await context.Sleep(absl::Seconds(2));
  });
  cluster_->Run(absl::Seconds(1));
  cluster_->Await(At("cash").Deposit(1));
  KillClerk();
  ASSERT_TRUE(Succeeds());
  EXPECT_EQ(Balance("shop"), 1);
}

TEST_P(TransactionReplayTest, TheCallsOfItsBodyAreNotReplicatedAtTheCaller) {
  StartAndTell([](ActorContext& context) -> Task<void> {
    auto paid = Transact(context, [&context](Transaction& tx) -> Task<void> {
      co_await MoveBody(tx, "p0", "p1", 0);
      co_await context.Sleep(absl::Seconds(1));
    });
    co_await paid;
    co_await context.Sleep(absl::Seconds(1));
  });
  cluster_->Run(absl::Milliseconds(500));
  EXPECT_EQ(Logged(Letter::Kind::kStep), 0u);
  cluster_->Run(absl::Seconds(1));
  EXPECT_GT(Logged(Letter::Kind::kStep), 0u);  // The commit is an effect.
  EXPECT_EQ(Look("p1").deposits, 1u);
}

TEST_P(TransactionReplayTest, AFailoverRunsTheBodyAgainWithoutWaitingForTheLimitOfItsLocks) {
  for (const bool has_effect : {false, true}) {
    StartAndTell([has_effect](ActorContext& context) -> Task<void> {
      if (has_effect) co_await context.Get<Purse>("fee").Deposit(1);
      auto paid = Transact(context, [&context](Transaction& tx) -> Task<void> {
        for (uint64_t i = 0; i < kPurses; ++i) co_await tx.Get<Purse>(Name(i)).Deposit(1);
        co_await context.Sleep(absl::Seconds(1));
      });
      co_await paid;
    });
    cluster_->Run(absl::Milliseconds(500));
    const absl::Time began = cluster_->world().Now();
    KillClerk();
    ASSERT_TRUE(Succeeds());
    EXPECT_LT(cluster_->world().Now() - began, absl::Seconds(4)) << has_effect;
    EXPECT_EQ(PlainSum(), int64_t{kPurses}) << has_effect;
  }
}

TEST_P(TransactionReplayTest, ADroppedTransactionEndsItsLocksAtOnce) {
  StartAndTell([](ActorContext& context) -> Task<void> {
    auto dropped = Transact(context, [&context](Transaction& tx) -> Task<void> {
      co_await MoveBody(tx, "p0", "p1", -1);
      co_await context.Sleep(absl::Minutes(1));
    });
    co_await context.Sleep(absl::Milliseconds(500));
  });
  cluster_->Run(absl::Seconds(1));
  const absl::Time began = cluster_->world().Now();
  EXPECT_EQ(Balance("p0"), 0);
  EXPECT_EQ(Balance("p1"), 0);
  EXPECT_LT(cluster_->world().Now() - began, absl::Seconds(1));
}

TEST_P(TransactionReplayTest, AfterAnEffectItWaitsForLocksBeyondAllDeadlines) {
  for (const bool has_effect : {true, false}) {
    bool has_heard = false;
    StartAndTell([](ActorContext&) -> Task<void> { co_return; });
    strings_.other = [&](ActorContext& context) -> Task<void> {
      if (has_effect) co_await context.Get<Purse>("fee").Deposit(1);
      auto paid = Transact(
          context, [](Transaction& tx) -> Task<void> { co_await tx.Get<Purse>("p0").Deposit(1); });
      auto outcome = co_await Settled(paid);
      has_heard = true;
      EXPECT_TRUE(outcome.ok()) << Words(outcome.error());
    };
    const auto hold = [this](Transaction& tx) -> Task<void> {
      co_await tx.Get<Purse>("p0").Look();
      auto later = After(absl::Seconds(40));
      co_await later;
    };
    auto holding =
        Transact(*client_, hold, {.limit = absl::Seconds(45), .deadline = absl::Minutes(1)});
    cluster_->Run(absl::Seconds(1));
    EXPECT_NE(ErrorOf(client_->Get<Puppet>("clerk").WithDeadline(absl::Seconds(1)).Other()),
              "no error");
    cluster_->Run(absl::Seconds(45));
    EXPECT_EQ(has_heard, has_effect);  // Otherwise its call is refused.
    EXPECT_EQ(Balance("p0"), has_effect ? 1 : 0);
  }
}

TEST_P(TransactionReplayTest, AReplayWhoseCommittedTransactionGoesAnotherWayIsPaused) {
  for (const bool throws : {true, false}) {
    int executions = 0;
    StartAndTell([&executions, throws](ActorContext& context) -> Task<void> {
      ++executions;
      auto paid = Transact(context, [&](Transaction& tx) -> Task<void> {
        const auto shop = tx.Get<Purse>("shop");
        co_await shop.Deposit(1);
        if (executions == 1) co_return;
        if (throws) co_await Fail(Overloaded("the price is too high"));
        co_await shop.Deposit(1);
      });
      co_await Settled(paid);
      co_await context.Sleep(absl::Seconds(1));
    });
    cluster_->Run(absl::Milliseconds(500));
    KillClerk();
    cluster_->Run(absl::Seconds(10));
    EXPECT_TRUE(IsPaused()) << throws;
    EXPECT_EQ(Balance("shop"), 1) << throws;
  }
}

TEST_P(TransactionReplayTest, ATransactionThatGoesAnotherWayEachTimeCommitsWholeAndAtMostOnce) {
  Random random(GetParam());
  for (uint64_t program = 0; program < ShortOrFull(20, 200); ++program) {
    uint64_t refusals_left = random.Below(3);
    StartAndTell([&](ActorContext& context) -> Task<void> {
      const uint64_t seed = random.Below(1 << 30), end = random.Below(3);
      if (random.Below(3) == 0) co_await context.Sleep(absl::Seconds(15));  // All locks end.
      auto paid =
          Transact(context, [seed](Transaction& tx) { return PayAtRandom(tx, Random(seed)); });
      co_await context.Sleep(absl::Milliseconds(random.Below(500)));
      if (end > 0 || refusals_left == 0) co_await Settled(paid);
      if (refusals_left == 0) co_return;
      --refusals_left;
      co_await Fail(Overloaded("not yet"));
    });
    cluster_->Run(absl::Milliseconds(random.Below(1500)));
    if (random.Below(2) == 0) random.Below(2) == 0 ? KillClerk() : cluster_->Kill(PrimaryOf("p0"));
    for (int i = 0; !done_ && !IsPaused() && Logged(Letter::Kind::kDead) == 0; ++i) {
      ASSERT_LT(i, 300) << program;
      cluster_->Run(absl::Seconds(1));
    }
    const int64_t given = Balance("q0") + Balance("q1");
    EXPECT_THAT(given, ::testing::AnyOf(0, 1, 11)) << program;
    EXPECT_EQ(Balance("p0") + Balance("p1"), -given) << program;
  }
}

TEST_P(TransactionReplayTest, RacingTransactionsTakeEffectOnceThroughKills) {
  Random random(GetParam());
  for (int program = 0; program < 10; ++program) {
    StartAndTell([seed = random.Below(1 << 30)](ActorContext& context) -> Task<void> {
      std::vector<Task<void>> tasks;
      for (const int64_t amount : {1, 10, 100})
        tasks.push_back(Wander(context, Random(seed + static_cast<uint64_t>(amount)), amount));
      for (auto& task : tasks) co_await task;
      co_await context.Sleep(absl::Seconds(2));
    });
    cluster_->Run(absl::Milliseconds(random.Below(4000)));
    KillClerk();
    EXPECT_TRUE(Succeeds()) << program;
    for (const char* key : {"booked", "sum"}) EXPECT_EQ(Balance(key), 222) << key << program;
    EXPECT_EQ(PlainSum(), 0) << program;
  }
}

TEST_P(TransactionReplayTest, TransactionsThatGiveWayToEachOtherReplayWithTheSameTimes) {
  Random random(GetParam());
  for (int program = 0; program < 10; ++program) {
    StartAndTell([](ActorContext& context) -> Task<void> {
      const auto pay = [&context](Transaction& tx, uint64_t payee) -> Task<void> {
        const int64_t stamp = absl::ToUnixMicros(context.Now()) % 1000;
        co_await tx.Get<Purse>("payer").Deposit(-stamp);
        co_await tx.Get<Purse>(Name(payee)).Deposit(stamp);
      };
      std::vector<Task<void>> tasks;
      for (uint64_t i = 0; i < kPurses; ++i)
        tasks.push_back(Transact(context, [pay, i](Transaction& tx) { return pay(tx, i); }));
      for (auto& task : tasks) co_await task;
      co_await context.Sleep(absl::Seconds(1));
    });
    cluster_->Run(absl::Milliseconds(random.Below(200)));
    KillClerk();
    ASSERT_TRUE(Succeeds()) << program;
    EXPECT_EQ(PlainSum(), -Balance("payer")) << program;
  }
}

TEST_P(TransactionReplayTest, TheWaitingTransactionsOfAMethodDoNotHoldUpTheOneWithTheLock) {
  StartAndTell([](ActorContext& context) -> Task<void> {
    std::vector<Task<void>> tasks;
    for (int i = 0; i < 300; ++i) tasks.push_back(Transact(context, Moving("hot", "hot", 0)));
    for (auto& task : tasks) co_await task;
  });
  const absl::Time began = cluster_->world().Now();
  ASSERT_TRUE(Succeeds());
  EXPECT_LT(cluster_->world().Now() - began, TransactOptions().limit);
  EXPECT_EQ(Look("hot").deposits, 300u);
}

TEST_P(TransactionReplayTest, AnOperatorCanAcceptATransactionWhoseArgumentsDiffer) {
  int64_t executions = 0;
  StartAndTell([&executions](ActorContext& context) -> Task<void> {
    auto paid = Transact(context, [amount = ++executions](Transaction& tx) -> Task<void> {
      co_await tx.Get<Purse>("p0").Deposit(amount);
      co_await tx.Get<Purse>("p1").Deposit(amount);
    });
    co_await paid;
    co_await context.Sleep(absl::Seconds(1));
  });
  cluster_->Run(absl::Milliseconds(500));
  KillClerk();
  cluster_->Run(absl::Seconds(10));
  const auto accepted =
      cluster_->Await(Repair(*client_, {RepairSubject::kRuns, RepairAction::kAccept}));
  EXPECT_THAT(accepted.entries.at(0).effects,
              ::testing::ElementsAre("the commit of a transaction on Puppet/clerk"));
  EXPECT_TRUE(Succeeds());
  EXPECT_EQ(PlainSum(), 2);
}

TEST_P(TransactionReplayTest, MethodsWhoseTransactionsNeedEachOthersActorsBothEnd) {
  for (const bool shares_first : {false, true}) {
    StartAndTell([](ActorContext&) -> Task<void> { co_return; });
    strings_.other = [shares_first](ActorContext& context) -> Task<void> {
      co_await context.Sleep(absl::Milliseconds(50));
      auto both = Transact(context, [&](Transaction& tx) -> Task<void> {
        if (shares_first) co_await tx.Get<Purse>("p0").Deposit(1);
        co_await tx.Get<Puppet>(context.key() == "x" ? "y" : "x").Count();
      });
      co_await both;
    };
    const absl::Time began = cluster_->world().Now();
    auto x = client_->Get<Puppet>("x").Other(), y = client_->Get<Puppet>("y").Other();
    EXPECT_EQ(ErrorOf(kj::mv(x)), "no error");
    EXPECT_EQ(ErrorOf(kj::mv(y)), "no error");
    EXPECT_LT(cluster_->world().Now() - began, absl::Seconds(2)) << shares_first;
    EXPECT_EQ(Balance("p0"), shares_first ? 2 : 0);
  }
}

TEST_P(TransactionReplayTest, ACommitAfterItsLockHasEndedDoesNotWaitForATurnThatWaitsForIt) {
  StartAndTell([](ActorContext&) -> Task<void> { co_return; });
  int bodies = 0;
  strings_.other = [&bodies](ActorContext& context) -> Task<void> {
    if (context.key() == "y") co_return (void) co_await context.Get<Puppet>("x").Count();
    const auto body = [&](Transaction& tx) -> Task<void> {
      co_await tx.Get<Puppet>("y").Count();
      if (++bodies == 1) co_await context.Sleep(absl::Seconds(1));
    };
    auto slow = Transact(context, body, {.limit = absl::Milliseconds(200)});
    co_await slow;
  };
  auto x = client_->Get<Puppet>("x").Other();
  cluster_->Run(absl::Milliseconds(100));
  const absl::Time began = cluster_->world().Now();
  auto y = client_->Get<Puppet>("y").Other();
  // The second run and the turn of y call each other, and either of them may have to give way.
  EXPECT_THAT(ErrorOf(kj::mv(x)), testing::AnyOf("no error", testing::HasSubstr("call cycle")));
  EXPECT_EQ(ErrorOf(kj::mv(y)), "no error");
  EXPECT_LT(cluster_->world().Now() - began, absl::Seconds(3));
}

TEST_P(TransactionReplayTest, AfterAnEffectATransactionWaitsWhileMemoryIsFull) {
  StartAndTell([](ActorContext& context) -> Task<void> {
    co_await context.Get<Purse>("p0").Deposit(1);
    co_await context.Sleep(absl::Seconds(2));
    auto filled = Transact(
        context, [](Transaction& tx) -> Task<void> { co_await tx.Get<Purse>("p0").Fill(10'000); });
    co_await filled;
  });
  const auto use = [this](uint64_t percent) {
    for (const auto& node : cluster_->names())
      cluster_->world().SetMemory(node, 100 << 24, [percent] { return percent << 24; });
  };
  cluster_->Run(absl::Milliseconds(500));
  use(78);
  cluster_->Run(absl::Seconds(5));
  EXPECT_FALSE(done_);
  use(10);
  EXPECT_TRUE(Succeeds());
}

INSTANTIATE_TEST_SUITE_P(Seeds, TransactionReplayTest, ::testing::ValuesIn(SeedsOr(1, 3)));

}  // namespace
}  // namespace troupe
