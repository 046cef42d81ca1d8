// Tests of transactions over several actors while nodes die: everybody sees either all changes of a
// transaction or none of them.
#include <algorithm>

#include "absl/strings/str_join.h"
#include "mutating.h"
#include "puppet.h"
#include "purse_fixture.h"
#include "seeds.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/membership/map/format_level.h"
#include "troupe/runtime/fail.h"
#include "troupe/storm/nemesis.h"
#include "troupe/transactions/protocol/transaction_mutations.h"
#include "troupe/transactions/transaction.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class TransactionStormTest : public PurseFixture {
 protected:
  // The errors of a run, for example that money was lost, or that a transfer was done twice.
  struct Found {
    uint64_t wrong = 0;
    std::string text;
    void Note(bool is_wrong, const std::string& what) {
      if (!is_wrong) return;
      ++wrong;
      text += "; " + what;
    }
  };

  // Hosts the type Puppet. Its actor "clerk" does `work` when it is told to act.
  void HostClerk(PuppetStrings::Work work, ActorTypeOptions options = {}) {
    strings_.task = std::move(work);
    registry_.Host<PuppetActor>([this] { return std::make_unique<PuppetActor>(strings_); },
                                options);
  }
  Puppet::Ref Clerk() { return client_->Get<Puppet>("clerk"); }

  void Begin(uint64_t seed) {
    cluster_.reset();
    auto options = Options();
    options.seed = seed;
    Start({"a", "b", "c"}, options);
    Fund();
  }
  void StartTraffic(Random& random) {
    for (int i = 0; i < 4; ++i) {
      Go(MoveOn(traffic_, *client_, random.Fork("mover" + std::to_string(i))));
    }
    Go(AuditOn(traffic_, *client_));
    for (int i = 0; i < 2; ++i) {
      const std::string clerk = "clerk" + std::to_string(i);
      Go(DelegateOn(traffic_, clerk, random.Fork(clerk)));
    }
  }
  void Go(Task<void> task) { going_.push_back(kj::mv(task).AsPromise().eagerlyEvaluate(nullptr)); }
  // Cuts off, kills or removes a random node, and then brings it back.
  void Trouble(Random& random) {
    cluster_->Run(absl::Milliseconds(static_cast<int64_t>(random.Below(600))));
    const std::string victim = cluster_->names()[random.Below(3)];
    const auto pause = absl::Milliseconds(static_cast<int64_t>(random.Below(1500)));
    if (random.Chance(0.3)) {
      cluster_->Partition(victim, victim == "a" ? "b" : "a");
      cluster_->Run(pause);
      cluster_->Heal();
    } else {
      if (random.Chance(0.4)) {
        cluster_->Leave(victim);
        cluster_->RunUntil([&] { return !cluster_->has(victim); });
      } else {
        cluster_->Kill(victim);
      }
      cluster_->Run(pause);
      cluster_->Restart(victim);
    }
    EXPECT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
  Found End() {
    Found found;
    traffic_.stop = true;
    found.Note(!cluster_->RunUntil([&] { return traffic_.running == 0; }, absl::Minutes(2)),
               "some transfers have not ended");
    const absl::Time began = cluster_->world().Now();
    int64_t sum = 0;
    uint64_t deposits = 0;
    for (uint64_t i = 0; i < kPurses; ++i) {
      const auto seen = Look(Name(i));
      sum += seen.balance;
      deposits += seen.deposits;
    }
    deposits -= kPurses;  // Does not count the deposits by Fund().
    found.Note(cluster_->world().Now() - began > absl::Seconds(15),
               "a transaction has kept its locks for too long");
    found.Note(sum != kAll, "at the end there is " + std::to_string(sum));
    found.Note(deposits < traffic_.moved || deposits > traffic_.moved + traffic_.unknown,
               std::to_string(deposits) + " moves were done, " + std::to_string(traffic_.moved) +
                   " were answered, and of " + std::to_string(traffic_.unknown) +
                   " it is not known whether the transaction was committed");
    found.Note(traffic_.wrong > 0, std::to_string(traffic_.wrong) + " sums were wrong");
    going_.clear();
    return found;
  }
  Found WrongThroughKills(uint64_t seed, TransactOptions transact = {}) {
    Begin(seed);
    Random random(seed);
    traffic_ = {};
    traffic_.options = transact;
    StartTraffic(random);
    for (int i = 0; i < 5; ++i) Trouble(random);
    return End();
  }
  // Runs transactions with up to 400 seeds, for a test that has switched off a rule.
  // Returns true if any run goes wrong. The runs limit each transaction to 10 or 100 ms, so that
  // locks expire.
  bool IsFoundOut() {
    for (uint64_t seed = 1; seed <= 400; ++seed) {
      const auto limit = absl::Milliseconds(seed % 2 == 1 ? 10 : 100);
      if (WrongThroughKills(seed, {.limit = limit}).wrong > 0) {
        return true;
      }
    }
    return false;
  }

  PuppetStrings strings_;
  Traffic traffic_;
  std::vector<kj::Promise<void>> going_;
};

TEST_P(TransactionStormTest, NobodySeesAHalfThroughKillsAndMoves) {
  const auto found = WrongThroughKills(GetParam());
  EXPECT_EQ(found.wrong, 0u) << found.text << ", seed " << GetParam();
  EXPECT_GT(traffic_.moved, 20u) << traffic_.last_error;
  EXPECT_GT(traffic_.audited, 2u) << traffic_.last_error;
}

TEST_P(TransactionStormTest, NobodySeesAHalfThoughHoldsEndAllTheTime) {
  const auto found = WrongThroughKills(GetParam(), {.limit = absl::Milliseconds(10)});
  EXPECT_EQ(found.wrong, 0u) << found.text << ", seed " << GetParam();
}

// In both cases, the first participants decide for the clerks, too.
TEST_P(TransactionStormTest, NobodySeesAHalfIfTheCallersAreOnlyInMemory) {
  HostClerk(nullptr, {.durable = true});
  const auto found = WrongThroughKills(GetParam());
  EXPECT_TRUE(cluster_->NewestMap()->IsOnDisk());
  EXPECT_EQ(found.wrong, 0u) << found.text << ", seed " << GetParam();
}

TEST_P(TransactionStormTest, NobodySeesAHalfAtTheFirstFormatLevel) {
  const PretendedFormatLevel level(1);
  const auto found = WrongThroughKills(GetParam());
  EXPECT_EQ(cluster_->NewestMap()->format_level, 1u);
  EXPECT_EQ(found.wrong, 0u) << found.text << ", seed " << GetParam();
}

// The clerks have had an effect, and so must end each transaction, whose locks are often overdue.
TEST_P(TransactionStormTest, NoFailoverFailsOrRepeatsTheTransactionsOfAMethod) {
  constexpr int64_t kRounds = 40;
  const TransactOptions options{.limit = absl::Milliseconds(GetParam() % 2 == 0 ? 10'000 : 50)};
  size_t ended = 0;
  HostClerk([options, &ended](ActorContext& context) -> Task<void> {
    if (context.key() == "clerk") {
      for (uint64_t i = 0; i < kPurses; ++i) context.Tell<Puppet>(Name(i)).Act();
      co_return;
    }
    for (int64_t round = 0; round < kRounds; ++round) {
      const std::string from = Name(context.Random() % kPurses);
      const auto pause = absl::Milliseconds(context.Random() % 4 == 0 ? 25 : 0);
      const auto body = [&](Transaction& tx) -> Task<void> {
        co_await tx.Get<Purse>(from).Withdraw(1);
        co_await context.Sleep(pause);
        co_await tx.Get<Purse>("own" + context.key()).Deposit(1);
      };
      auto paid = Transact(context, body, options);
      co_await paid;
      co_await context.Sleep(absl::Milliseconds(context.Random() % 200));
    }
    ++ended;
  });
  Begin(GetParam());
  Wait(Clerk().Act());
  Random random(GetParam());
  for (int i = 0; i < 5; ++i) Trouble(random);
  ASSERT_TRUE(cluster_->RunUntil([&ended] { return ended >= kPurses; }, absl::Minutes(2)));
  for (uint64_t i = 0; i < kPurses; ++i) EXPECT_EQ(Balance("own" + Name(i)), kRounds) << i;
  EXPECT_EQ(PlainSum(), kAll - int64_t{kPurses} * kRounds);
}

TEST_P(TransactionStormTest, NobodySeesAHalfThroughFaultsOfAllKinds) {
  Begin(GetParam());
  Random random(GetParam());
  traffic_.options.limit = absl::Milliseconds(GetParam() % 2 == 0 ? 2000 : 50);
  StartTraffic(random);
  sim::Arena arena(*cluster_, random.Fork("faults"));
  sim::Storm storm(arena, sim::DrawNemeses(arena.random));
  storm.Rage(absl::Seconds(6));
  storm.Heal();
  ASSERT_TRUE(cluster_->AwaitStable(absl::Minutes(2))) << cluster_->Describe() << "\n"
                                                       << absl::StrJoin(storm.said(), "\n");
  const auto found = End();
  EXPECT_EQ(found.wrong, 0u) << found.text << ", seed " << GetParam() << "\n"
                             << absl::StrJoin(storm.said(), "\n");
}

INSTANTIATE_TEST_SUITE_P(Seeds, TransactionStormTest,
                         ::testing::ValuesIn(SeedsOr(1, ShortOrFull(2, 10))));

// ---- Tests that switch off a rule, and expect a fault

class TransactionWithoutTest : public TransactionStormTest {};

TEST_P(TransactionWithoutTest, ALockOutsideOfTheBatchIsFoundOut) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kSavepointOutsideBatch);
  EXPECT_TRUE(IsFoundOut());
}

TEST_P(TransactionWithoutTest, ALockThatEndsByItselfIsFoundOut) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kLockEndsByItself);
  EXPECT_TRUE(IsFoundOut());
}

TEST_P(TransactionWithoutTest, AnAnswerBeforeTheDecisionIsFoundOut) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kOverTooSoon);
  EXPECT_TRUE(IsFoundOut());
}

TEST_P(TransactionWithoutTest, AFinishThatIsConfirmedBeforeItIsSafeIsFoundOut) {
  REQUIRE_MUTATIONS();
  if (ShortOrFull(0, 1) == 0) GTEST_SKIP() << "needs hundreds of seeds: TEST_SIZE=full";
  const Mutating mutating(kConfirmedEarly);
  EXPECT_TRUE(IsFoundOut());
}

// The lock on p0 ends at its time limit, which undoes the withdrawal. Then the transaction locks p0
// again and calls p1. The transaction must notice that its first lock has ended, or p1 gets money
// that p0 has not paid.
TEST_P(TransactionWithoutTest, AGrantThatIsNotComparedIsFoundOut) {
  for (const bool without : MutationOffAndOn()) {
    const Mutating mutating(kGrantNotCompared, without);
    Begin(GetParam());
    int runs = 0;
    Wait(Transact(*client_,
                  [&](Transaction& tx) -> Task<void> {
                    co_await tx.Get<Purse>("p0").Withdraw(10);
                    auto pause = After(absl::Milliseconds(++runs == 1 ? 1000 : 1));
                    co_await pause;
                    co_await tx.Get<Purse>("p0").Deposit(0);
                    co_await tx.Get<Purse>("p1").Deposit(10);
                  },
                  {.limit = absl::Milliseconds(300)}));
    EXPECT_EQ(PlainSum(), without ? kAll + 10 : kAll);
  }
}

// The actor "first" decides the outcome of the transaction. At the time limit it aborts, but its
// node dies before the abort is replicated. Its next primary knows of no abort, and commits. So
// "first" must not report an abort to the actor `other` until all replicas have stored it.
// Otherwise `other` would roll back its part of a committed transaction.
TEST_P(TransactionWithoutTest, AnAnswerThatIsNotSafeIsFoundOut) {
  for (const bool without : MutationOffAndOn()) {
    const Mutating mutating(kToldEarly, without);
    cluster_.reset();
    Start({"a", "b", "c", "d", "e", "f"});
    const auto map = cluster_->NewestMap();
    auto shard = [&](const std::string& key) -> const ShardEntry& {
      return map->shards[ShardOf({capnp::typeId<Purse>(), key}, *map)];
    };
    std::string other;
    for (int i = 0; i < 1000; ++i) {
      other = "other" + std::to_string(i);
      const auto& replicas = shard("first").isr;
      if (std::ranges::find(replicas, shard(other).primary) == replicas.end()) break;
    }
    Wait(At("first").Deposit(kMoney));
    Wait(At(other).Deposit(kMoney));
    bool called = false;
    auto moved = Transact(*client_,
                          [&](Transaction& tx) -> Task<void> {
                            co_await tx.Get<Purse>("first").Withdraw(10);
                            co_await tx.Get<Purse>(other).Deposit(10);
                            called = true;
                            auto pause = After(absl::Milliseconds(250));
                            co_await pause;
                          },
                          {.limit = absl::Milliseconds(200)})
                     .AsPromise()
                     .eagerlyEvaluate(nullptr);
    ASSERT_TRUE(cluster_->RunUntil([&] { return called; }));
    const std::string decides = map->FindBoot(shard("first").primary)->name;
    for (ReplicaId replica : shard("first").isr) {
      const auto name = map->FindBoot(replica)->name;
      if (name != decides) cluster_->Partition(decides, name);
    }
    // Meanwhile the transaction exceeds its time limit, and the actor `other` asks the actor
    // "first" for the outcome.
    cluster_->Run(absl::Milliseconds(240));
    cluster_->Kill(decides);
    cluster_->Heal();
    Wait(Task<void>(kj::mv(moved)));
    EXPECT_EQ(Balance("first") + Balance(other), without ? 2 * kMoney - 10 : 2 * kMoney);
  }
}

// The node of a method dies after the commit. The replay must find the commit in the journal.
TEST_P(TransactionWithoutTest, ACommitThatIsInNoJournalIsFoundOut) {
  for (const bool without : MutationOffAndOn()) {
    const Mutating mutating(kJournalOutsideBatch, without);
    Begin(GetParam());
    auto paying = At("clerk").Try("pay p1 or else p0");
    cluster_->Run(absl::Milliseconds(500));
    cluster_->Kill(PrimaryOf("clerk"));
    Wait(kj::mv(paying));
    EXPECT_EQ(Balance("p1"), without ? kMoney + 2 : kMoney + 1);
  }
}

// The calling actor decides. Once it has told an overdue lock that the run is over, it must not
// commit that run.
TEST_P(TransactionWithoutTest, ACommitAfterTheCallerHasSaidOverIsFoundOut) {
  int runs = 0;
  HostClerk([&runs](ActorContext& context) -> Task<void> {
    const auto body = [&](Transaction& tx) -> Task<void> {
      co_await tx.Get<Purse>("p0").Withdraw(10);
      if (++runs == 1) co_await context.Sleep(absl::Seconds(1));
      co_await tx.Get<Purse>("p1").Deposit(10);
    };
    auto paid = Transact(context, body, {.limit = absl::Milliseconds(300)});
    co_await paid;
  });
  for (const bool without : MutationOffAndOn()) {
    const Mutating mutating(kOverTooSoon, without);
    runs = 0;
    Begin(GetParam());
    Wait(Clerk().Act());
    EXPECT_EQ(Balance("p0"), without ? kMoney : kMoney - 10);
    EXPECT_EQ(Balance("p1"), kMoney + 10);
  }
}

// The journal names the run, but lacks the answer to its withdrawal. If the replay made that call
// again under the same lock, it would find the purse empty.
TEST_P(TransactionWithoutTest, ARunThatOutlivesItsExecutionIsFoundOut) {
  HostClerk([](ActorContext& context) -> Task<void> {
    co_await context.Get<Purse>("fee").Deposit(1);
    auto paid = Transact(context, [&context](Transaction& tx) -> Task<void> {
      co_await MoveBody(tx, "rich", "poor", kMoney);
      co_await context.Sleep(absl::Seconds(1));
    });
    co_await paid;
  });
  for (const bool without : MutationOffAndOn()) {
    const Mutating mutating(kRunOutlivesExecution, without);
    Begin(GetParam());
    Wait(At("rich").Deposit(kMoney));
    auto acting = Clerk().Act();
    cluster_->Run(absl::Milliseconds(500));
    cluster_->Kill(cluster_->PrimaryOf(Clerk().id()));
    EXPECT_THAT(ErrorOf(kj::mv(acting).AsPromise()),
                HasSubstr(without ? "there is less in this purse" : "no error"));
    EXPECT_EQ(Balance("poor"), without ? 0 : kMoney);
  }
}

TEST_P(TransactionWithoutTest, ATellThatLeavesBeforeTheCommitIsFoundOut) {
  for (const bool without : MutationOffAndOn()) {
    const Mutating mutating(kToldBeforeCommit, without);
    Begin(GetParam());
    EXPECT_THAT(ErrorOf(Transact(*client_,
                                 [&](Transaction& tx) -> Task<void> {
                                   co_await tx.Get<Purse>("p0").Pass("p1", 10);
                                   auto pause = After(absl::Seconds(1));
                                   co_await pause;
                                   co_await Fail("rather not");
                                 })
                            .AsPromise()),
                HasSubstr("rather not"));
    EXPECT_EQ(PlainSum(), without ? kAll + 10 : kAll);
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, TransactionWithoutTest, ::testing::Values(uint64_t{1}));

}  // namespace
}  // namespace troupe
