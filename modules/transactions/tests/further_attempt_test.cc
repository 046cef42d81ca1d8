// Tests of transactions in a told method that troupe attempts again (docs/channels.md C13).
#include "puppet.h"
#include "purse_fixture.h"
#include "seeds.h"

namespace troupe {
namespace {

class FurtherAttemptTest : public PurseFixture {
 protected:
  FurtherAttemptTest() {
    registry_.Host<PuppetActor>([this] { return kj::heap<PuppetActor>(strings_); });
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
  // Is refused until the purse "gate" has money.
  static Task<void> PassGate(ActorContext& context) {
    return context.Get<Purse>("gate").Try("wait for money");
  }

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
        if (!fails || IsPassing(outcome.exception())) co_await Fail(kj::mv(outcome.exception()));
        co_await context.Get<Purse>("booked").Deposit(amount);
      }
      co_await context.Get<Purse>("sum").Deposit(amount);
      if (random.Below(3) == 0) co_await PassGate(context);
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

TEST_P(FurtherAttemptTest, AFailedTransactionDoesNotRunBesideItsReplacement) {
  StartAndTell([](ActorContext& context) -> Task<void> {
    auto paid = Transact(context, Moving("cash", "shop", 1));
    const auto outcome = co_await Settled(paid);
    if (!outcome.ok()) co_await context.Get<Purse>("shop").Deposit(1);
    co_await PassGate(context);
  });
  cluster_->Run(absl::Seconds(1));
  cluster_->Await(At("cash").Deposit(1));
  KillClerk();
  cluster_->Run(absl::Seconds(5));
  cluster_->Await(At("gate").Deposit(1));
  ASSERT_TRUE(Succeeds());
  EXPECT_EQ(Balance("shop"), 1);
}

TEST_P(FurtherAttemptTest, AMethodThatFailsByItselfMakesOnlyItsFailedTransactionAnew) {
  StartAndTell([](ActorContext& context) -> Task<void> {
    const auto tickets = context.Get<Purse>("tickets");
    const auto seen = co_await tickets.Look();
    co_await tickets.Deposit(seen.balance + 1);
    auto paid = Transact(context, Moving("cash", "shop", 1));
    const auto outcome = co_await Settled(paid);
    if (outcome.ok()) co_return;
    co_await context.Get<Purse>("warnings").Deposit(1);
    co_await Fail(Overloaded("no cash yet"));
  });
  cluster_->Run(absl::Seconds(1));
  cluster_->Await(At("cash").Deposit(1));
  ASSERT_TRUE(Succeeds());
  EXPECT_EQ(Balance("shop"), 1);
}

// The first attempt drops the transaction with both votes. The second gives it up after one call.
TEST_P(FurtherAttemptTest, ATransactionThatIsMadeAnewCountsNoOldVote) {
  int attempt = 0;
  StartAndTell([&attempt](ActorContext& context) -> Task<void> {
    if (++attempt == 3) co_await context.Sleep(absl::Seconds(15));  // All locks end.
    auto paid = Transact(context, [&](Transaction& tx) -> Task<void> {
      co_await tx.Get<Purse>("p0").Deposit(attempt == 1 ? 2 : 1);
      co_await tx.Get<Purse>("p1").Deposit(1);
      co_await tx.Get<Purse>("p2").Linger();
    });
    co_await context.Sleep(absl::Milliseconds(500));
    if (attempt < 3) co_await Fail(Overloaded("not yet"));
    co_await paid;
  });
  ASSERT_TRUE(Succeeds());
  for (const char* key : {"p0", "p1"}) EXPECT_EQ(Balance(key), 1) << key;
}

// In the following tests, `attempt` stands for a read whose result changes.
TEST_P(FurtherAttemptTest, AVoteCountsOnlyWithTheLockOfItsFirstParticipant) {
  for (const bool same_first : {false, true}) {
    int attempt = 0;
    StartAndTell([&attempt, same_first](ActorContext& context) -> Task<void> {
      if (++attempt == 2) co_await context.Sleep(absl::Seconds(15));  // All locks end.
      auto paid = Transact(context, [&](Transaction& tx) -> Task<void> {
        const auto first = tx.Get<Purse>(attempt == 1 || same_first ? "p0" : "p1");
        if (attempt == 1) co_await first.Look();
        if (attempt > 1) co_await first.Deposit(-1);
        co_await tx.Get<Purse>("p2").Deposit(1);
        co_await tx.Get<Purse>("p3").Linger();
      });
      co_await context.Sleep(absl::Milliseconds(500));
      if (attempt == 1) co_await Fail(Overloaded("drops the transaction"));
      co_await Settled(paid);
    });
    ASSERT_TRUE(Succeeds());
    EXPECT_EQ(Balance("p0") + Balance("p1") + Balance("p2"), 0) << same_first;
  }
}

TEST_P(FurtherAttemptTest, ACommitHasNoCallsOfAnEarlierAttempt) {
  for (const bool prefix : {false, true}) {
    int attempt = 0;
    StartAndTell([&attempt, prefix](ActorContext& context) -> Task<void> {
      ++attempt;
      auto paid = Transact(context, [&](Transaction& tx) -> Task<void> {
        if (attempt > 1 || prefix) co_await tx.Get<Purse>("p0").Look();
        if (attempt > 1) co_return;
        co_await tx.Get<Purse>("p0").Deposit(-5);
        co_await tx.Get<Purse>("p1").Deposit(5);
        co_await tx.Get<Purse>("p2").Linger();
      });
      co_await context.Sleep(absl::Milliseconds(500));
      if (attempt == 1) co_await Fail(Overloaded("drops the transaction"));
      co_await paid;
    });
    ASSERT_TRUE(Succeeds());
    for (const char* key : {"p0", "p1"}) EXPECT_EQ(Balance(key), 0) << key << prefix;
    EXPECT_FALSE(cluster_->world().log().Contains("has left out a call"));
  }
}

TEST_P(FurtherAttemptTest, ATransactionThatIsKeptAsFailedDoesNotCommit) {
  int attempt = 0;
  StartAndTell([&attempt](ActorContext& context) -> Task<void> {
    auto paid = Transact(context, Moving(++attempt == 1 ? "empty" : "cash", "shop", 1));
    const auto outcome = co_await Settled(paid);
    if (!outcome.ok()) co_await context.Get<Purse>("cash").Deposit(2);
    if (attempt < 4) co_await PassGate(context);
  });
  ASSERT_TRUE(Succeeds());
  EXPECT_EQ(Balance("shop"), 0);
}

TEST_P(FurtherAttemptTest, ACommittedTransactionIsNeverMadeAnew) {
  for (const bool throws : {true, false}) {
    int attempt = 0;
    StartAndTell([&attempt, throws](ActorContext& context) -> Task<void> {
      ++attempt;
      auto paid = Transact(context, [&](Transaction& tx) -> Task<void> {
        const auto shop = tx.Get<Purse>("shop");
        co_await shop.Deposit(1);
        if (attempt != 2) co_return;
        if (throws) co_await Fail(Overloaded("the price is too high"));
        co_await shop.Look();  // Finds that the lock has ended.
      });
      auto outcome = co_await Settled(paid);
      EXPECT_THAT(outcome.ok() ? "" : Words(outcome.exception()),
                  ::testing::HasSubstr(attempt == 2 ? "is not known whether" : ""));
      if (attempt < 3) co_await PassGate(context);
    });
    ASSERT_TRUE(Succeeds());
    EXPECT_EQ(Balance("shop"), 1) << throws;
  }
}

TEST_P(FurtherAttemptTest, ATransactionThatGoesAnotherWayEachTimeCommitsWholeAndAtMostOnce) {
  Random random(GetParam());
  for (uint64_t program = 0; program < ShortOrFull(20, 200); ++program) {
    uint64_t attempts_left = 2 + random.Below(4);
    StartAndTell([&](ActorContext& context) -> Task<void> {
      const uint64_t seed = random.Below(1 << 30), end = random.Below(4);
      if (random.Below(3) == 0) co_await context.Sleep(absl::Seconds(15));  // All locks end.
      auto paid =
          Transact(context, [seed](Transaction& tx) { return PayAtRandom(tx, Random(seed)); });
      co_await context.Sleep(absl::Milliseconds(random.Below(500)));
      if (end > 0 || attempts_left == 0) co_await Settled(paid);
      if (attempts_left == 0) co_return;
      --attempts_left;
      if (end > 1) co_await context.Get<Purse>("sum").Deposit(1);
      if (end == 3) co_await PassGate(context);
      co_await Fail(Overloaded("not yet"));
    });
    cluster_->Run(absl::Milliseconds(random.Below(1500)));
    if (random.Below(2) == 0) random.Below(2) == 0 ? KillClerk() : cluster_->Kill(PrimaryOf("p0"));
    ASSERT_TRUE(Succeeds()) << program;
    const int64_t given = Balance("q0") + Balance("q1");
    EXPECT_THAT(given, ::testing::AnyOf(0, 1, 11)) << program;
    EXPECT_EQ(Balance("p0") + Balance("p1"), -given) << program;
  }
}

TEST_P(FurtherAttemptTest, RacingTransactionsTakeEffectOnceThroughRefusalsAndKills) {
  Random random(GetParam());
  for (int program = 0; program < 10; ++program) {
    StartAndTell([seed = random.Below(1 << 30)](ActorContext& context) -> Task<void> {
      std::vector<Task<void>> tasks;
      for (const int64_t amount : {1, 10, 100})
        tasks.push_back(Wander(context, Random(seed + static_cast<uint64_t>(amount)), amount));
      for (auto& task : tasks) co_await task;
      co_await PassGate(context);
    });
    cluster_->Run(absl::Milliseconds(random.Below(8000)));
    if (random.Below(2) == 0) KillClerk();
    cluster_->Run(absl::Milliseconds(random.Below(8000)));
    cluster_->Await(At("gate").Deposit(1));
    EXPECT_TRUE(Succeeds()) << program;
    for (const char* key : {"booked", "sum"}) EXPECT_EQ(Balance(key), 222) << key << program;
    EXPECT_EQ(PlainSum(), 0) << program;
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, FurtherAttemptTest, ::testing::ValuesIn(SeedsOr(1, 3)));

}  // namespace
}  // namespace troupe
