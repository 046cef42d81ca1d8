// Tests of transactions over several actors: what they do, what they refuse, and what happens when
// two of them need the same actor.
#include "troupe/transactions/transaction.h"
#include "puppet.h"
#include "purse_fixture.h"
#include "seeds.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/child_key.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/runtime/fail.h"
#include "troupe/transactions/protocol/transaction_message.h"

namespace troupe {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

class TransactionTest : public PurseFixture {
 protected:
  template <typename Body>
  std::string ErrorOfTransact(Body body, TransactOptions options = {}) {
    return ErrorOf(Transact(*client_, std::move(body), options).AsPromise());
  }
  std::string ErrorOfTry(const std::string& what) {
    return ErrorOfTransact(
        [&](Transaction& tx) -> Task<void> { co_await tx.Get<Purse>("x").Try(what); });
  }
};

TEST_P(TransactionTest, TakesEffectAtAllItsParticipants) {
  Start({"a", "b", "c"});
  Fund();
  Wait(Transact(*client_, Moving("p0", "p1", 30)));
  EXPECT_EQ(Balance("p0"), kMoney - 30);
  EXPECT_EQ(Balance("p1"), kMoney + 30);
  EXPECT_EQ(Wait(Transact(*client_, [](Transaction& tx) { return SumBody(tx); })), kAll);
}

TEST_P(TransactionTest, ABodyThatThrowsChangesNothing) {
  Start({"a", "b", "c"});
  Fund();
  EXPECT_THAT(ErrorOfTransact([&](Transaction& tx) -> Task<void> {
                co_await tx.Get<Purse>("p1").Deposit(kMoney + 1);
                co_await tx.Get<Purse>("p0").Withdraw(kMoney + 1);
              }),
              HasSubstr("there is less in this purse"));
  EXPECT_THAT(ErrorOfTransact([&](Transaction& tx) -> Task<void> {
                co_await tx.Get<Purse>("p1").Deposit(1);
                co_await Fail("changed my mind");
              }),
              HasSubstr("changed my mind"));
  EXPECT_EQ(Balance("p0"), kMoney);
  EXPECT_EQ(Balance("p1"), kMoney);
  EXPECT_EQ(Look("p1").deposits, 1u);
}

TEST_P(TransactionTest, AMethodsErrorThatTheBodyHandlesIsNoObstacle) {
  Start({"a", "b", "c"});
  Fund();
  Wait(Transact(*client_, [&](Transaction& tx) -> Task<void> {
    auto first = tx.Get<Purse>("p0").Withdraw(kMoney + 1);
    auto outcome = co_await Settled(first);
    EXPECT_FALSE(outcome.ok());
    co_await tx.Get<Purse>("p0").Withdraw(1);
    co_await tx.Get<Purse>("p1").Deposit(1);
  }));
  EXPECT_EQ(Balance("p0"), kMoney - 1);
  EXPECT_EQ(Balance("p1"), kMoney + 1);
}

// The first participant decides whether the transaction is committed, and all others ask it for the
// outcome. So a call must be refused if it names a first participant that cannot decide. Otherwise
// the called actor would stay locked forever.
TEST_P(TransactionTest, NobodyIsLockedIfItsFirstParticipantCannotDecide) {
  Start({"a", "b", "c"});
  Fund();
  const ActorId purse{capnp::typeId<Purse>(), "p0"};
  const ActorId unknown{0xabcdefabcdef1234ull, "x"};
  const ActorId pool{capnp::typeId<Purse>(), PoolKey(1)};
  const ActorId child{capnp::typeId<Purse>(), ChildKey("x")};
  for (const ActorId& first : {unknown, pool, child}) {
    TransactedCall call{{Id128{1, 2}, 0, absl::Seconds(1), first, {}}, purse.type, 0, {}};
    call.params = EmptyResults();
    const auto error = ErrorOf(ClientAccess(*client_)
                                   .Origin()
                                   ->Call(purse, kActivationInterface, kTransactedMethod,
                                          Encode(call), {.deadline = absl::Seconds(1)})
                                   .ignoreResult());
    EXPECT_NE(error, "no error");
  }
  EXPECT_EQ(Balance("p0"), kMoney);
}

TEST_P(TransactionTest, OthersWaitUntilItIsOver) {
  Start({"a", "b", "c"});
  Fund();
  bool looked = false;
  kj::Promise<void> look = nullptr;
  auto transaction = Transact(*client_, [&](Transaction& tx) -> Task<void> {
    co_await tx.Get<Purse>("p0").Withdraw(10);
    look = At("p0")
               .Look()
               .AsPromise()
               .then([&](Purse::LookReply reply) {
                 looked = true;
                 EXPECT_EQ(reply.balance, kMoney - 10);
               })
               .eagerlyEvaluate(nullptr);
    auto pause = After(absl::Seconds(1));
    co_await pause;
    EXPECT_FALSE(looked);
    co_await tx.Get<Purse>("p1").Deposit(10);
  });
  Wait(kj::mv(transaction));
  Wait(Task<void>(kj::mv(look)));
  EXPECT_TRUE(looked);
}

TEST_P(TransactionTest, WhatItsCallsTellLeavesWithTheCommit) {
  Start({"a", "b", "c"});
  Fund();
  auto pass = [&](bool commit) {
    return [&, commit](Transaction& tx) -> Task<void> {
      co_await tx.Get<Purse>("p0").Pass("p1", 10);
      auto pause = After(absl::Seconds(1));
      co_await pause;
      if (!commit) co_await Fail("rather not");
    };
  };
  auto committed = pass(true);
  auto aborted = pass(false);
  EXPECT_THAT(ErrorOfTransact(std::ref(aborted)), HasSubstr("rather not"));
  cluster_->Run(absl::Seconds(2));
  EXPECT_EQ(Balance("p1"), kMoney);
  Wait(Transact(*client_, std::ref(committed)));
  EXPECT_TRUE(cluster_->RunUntil([&] { return Balance("p1") == kMoney + 10; }, absl::Seconds(5)));
  EXPECT_EQ(Balance("p0"), kMoney - 10);
}

// A transaction makes a one-way call to p1, which it also locks. The call is sent after the commit,
// but p1 stays locked until it learns of the commit. The call must still run.
TEST_P(TransactionTest, MayTellOneOfItsParticipants) {
  Start({"a", "b", "c"});
  Fund();
  Wait(Transact(*client_, [&](Transaction& tx) -> Task<void> {
    co_await tx.Get<Purse>("p0").Pass("p1", 10);
    co_await tx.Get<Purse>("p1").Deposit(1);
  }));
  EXPECT_TRUE(cluster_->RunUntil([&] { return Balance("p1") == kMoney + 11; }, absl::Seconds(5)));
}

TEST_P(TransactionTest, UndoesRemindersToo) {
  Start({"a", "b", "c"});
  Wait(At("x").Try("ring"));
  EXPECT_THAT(ErrorOfTransact([&](Transaction& tx) -> Task<void> {
                co_await tx.Get<Purse>("x").Try("silence");
                co_await tx.Get<Purse>("y").Try("ring");
                auto pause = After(absl::Seconds(1));
                co_await pause;
                co_await Fail("rather not");
              }),
              HasSubstr("rather not"));
  cluster_->Run(absl::Seconds(2));
  EXPECT_EQ(Look("x").rings, 1u);
  EXPECT_EQ(Look("y").rings, 0u);
  Wait(Transact(*client_, [&](Transaction& tx) -> Task<void> {
    co_await tx.Get<Purse>("y").Try("ring");
    auto pause = After(absl::Seconds(1));
    co_await pause;
  }));
  EXPECT_TRUE(cluster_->RunUntil([&] { return Look("y").rings == 1; }, absl::Seconds(5)));
}

// ---- What a transaction refuses

TEST_P(TransactionTest, WhatATurnInItMayNotDoIsRefused) {
  Start({"a", "b", "c"});
  Wait(At("x").Deposit(1));
  EXPECT_THAT(
      ErrorOfTry("erase"),
      AllOf(HasSubstr("actor Purse/x called Erase() in a call that is part of a transaction"),
            HasSubstr("do this in a method that is called outside of transactions")));
  EXPECT_THAT(ErrorOfTry("deactivate"), HasSubstr("called Deactivate() in a call that is part"));
  EXPECT_THAT(ErrorOfTry("transact"), HasSubstr("called Transact() in a call that is part"));
  EXPECT_THAT(ErrorOfTry("call"),
              HasSubstr("actor Purse/x called Purse/other in a call that is part of a transaction: "
                        "call it in the transaction's body, or by Tell()"));
  EXPECT_EQ(Balance("x"), 1);
}

TEST_P(TransactionTest, HasItsBounds) {
  Start({"a", "b", "c"});
  EXPECT_THAT(ErrorOfTransact([&](Transaction& tx) -> Task<void> {
                for (size_t i = 0; i <= kParticipantsMax; ++i) {
                  co_await tx.Get<Purse>("many" + std::to_string(i)).Deposit(1);
                }
              }),
              HasSubstr("a transaction has at most 64 participants"));
  EXPECT_THAT(ErrorOfTransact([&](Transaction& tx) -> Task<void> {
                for (size_t i = 0; i <= kTransactionCallsMax; ++i) {
                  co_await tx.Get<Purse>("many").Deposit(1);
                }
              }),
              HasSubstr("a transaction makes at most 256 calls"));
  EXPECT_EQ(Balance("many"), 0);
  EXPECT_THAT(
      ErrorOfTransact([](Transaction&) -> Task<void> { co_return; }, {.limit = absl::Minutes(2)}),
      HasSubstr("TransactOptions::limit must be from 1ms to 45s, got 2m"));
  Wait(At("big").Fill(5 << 20));
  EXPECT_THAT(ErrorOfTransact([](Transaction& tx) -> Task<void> {
                co_await tx.Get<Purse>("big").Fill(9 << 20);
              }),
              HasSubstr("at most 8388608 can be kept"));
}

TEST_P(TransactionTest, ARefOfItEndsWithItsBody) {
  Start({"a", "b", "c"});
  Purse::Ref kept;
  Wait(Transact(*client_, [&](Transaction& tx) -> Task<void> {
    kept = tx.Get(At("p0"));
    co_await kept.Deposit(1);
  }));
  EXPECT_THAT(ErrorOf(kept.Deposit(1).AsPromise().ignoreResult()),
              HasSubstr("a ref of a transaction was called after its body had ended"));
  EXPECT_EQ(Balance("p0"), 1);
}

TEST_P(TransactionTest, AnObserverIsNoParticipant) {
  Start({"a", "b", "c"});
  auto observer = client_->Observe<PurseActor>();
  EXPECT_THAT(ErrorOfTransact([&](Transaction& tx) -> Task<void> {
                co_await tx.Get(observer.ref()).Deposit(1);
              }),
              HasSubstr("an observer cannot be part of a transaction"));
}

TEST_P(TransactionTest, AClientHasSoManyAtATime) {
  Start({"a", "b", "c"});
  std::vector<Task<void>> many;
  auto begin = [&] {
    many.push_back(Transact(
        *client_, [](Transaction&) -> Task<void> { co_await kj::Promise<void>(kj::NEVER_DONE); }));
  };
  for (int i = 0; i < 256; ++i) begin();
  std::string text;
  try {
    begin();
  } catch (const kj::Exception& e) {
    text = Words(e);
  }
  EXPECT_THAT(text, HasSubstr("this client already has the maximum of 256 open transactions"));
  many.clear();
  Wait(Transact(*client_, Moving("p0", "p1", 0)));
}

TEST_P(TransactionTest, WhoBeginsItIsNoParticipant) {
  Start({"a", "b", "c"});
  Wait(At("p1").Deposit(5));
  EXPECT_THAT(ErrorOf(At("p0").Move("p1", "p0", 1).AsPromise().ignoreResult()),
              HasSubstr("began the transaction, and cannot be one of its participants"));
  EXPECT_EQ(Balance("p1"), 5);
}

// ---- Transactions that need the same actor

TEST_P(TransactionTest, ManyOverFewAllComeAbout) {
  Start({"a", "b", "c"});
  Fund();
  std::vector<kj::Promise<void>> all;
  for (int i = 0; i < 24; ++i) {
    const bool there = i % 2 == 0;
    all.push_back(Transact(*client_, Moving(there ? "p0" : "p1", there ? "p1" : "p0", 1))
                      .AsPromise()
                      .eagerlyEvaluate(nullptr));
  }
  const absl::Time began = cluster_->world().Now();
  for (auto& one : all) Wait(Task<void>(kj::mv(one)));
  EXPECT_LT(cluster_->world().Now() - began, absl::Seconds(10));
  EXPECT_EQ(Balance("p0"), kMoney);
  EXPECT_EQ(Balance("p1"), kMoney);
}

TEST_P(TransactionTest, ThatHasNoLockYetWaitsInsteadOfRunningAgain) {
  Start({"a", "b", "c"});
  int runs = 0;
  const auto body = [&runs](Transaction& tx) -> Task<void> {
    ++runs;
    co_await tx.Get<Purse>("hot").Deposit(1);
  };
  std::vector<Task<void>> all;
  for (int i = 0; i < 24; ++i) all.push_back(Transact(*client_, body));
  for (auto& one : all) Wait(kj::mv(one));
  EXPECT_EQ(runs, 24);
  EXPECT_EQ(Balance("hot"), 24);
}

TEST_P(TransactionTest, WhoDoesNotGetWhatAnotherHoldsIsToldByWhom) {
  Start({"a", "b", "c"});
  Fund();
  auto holder = Transact(*client_,
                         [&](Transaction& tx) -> Task<void> {
                           co_await tx.Get<Purse>("p0").Deposit(1);
                           auto pause = After(absl::Seconds(8));
                           co_await pause;
                         })
                    .AsPromise()
                    .eagerlyEvaluate(nullptr);
  cluster_->Run(absl::Milliseconds(500));
  // The second transaction has locked p1 when it meets the lock, so the ages decide. Both are in
  // their first attempt and count as equally old, so their random ids decide. The second one is
  // either restarted again and again, or waits until its deadline. The test accepts both errors.
  EXPECT_THAT(
      ErrorOfTransact(Moving("p1", "p0", 1), {.deadline = absl::Seconds(2)}),
      AllOf(
          HasSubstr(" has held it for "),
          AnyOf(AllOf(HasSubstr("the transaction was not committed within "), HasSubstr(" runs: "),
                      HasSubstr("it waits for Purse/p0; transaction ")),
                HasSubstr("Purse.deposit on Purse/p0 did not get its turn before its deadline"))));
  EXPECT_THAT(
      ErrorOf(At("p0").WithDeadline(absl::Seconds(1)).Deposit(1).AsPromise().ignoreResult()),
      AllOf(HasSubstr("did not get its turn before its deadline"), HasSubstr(" has held it for ")));
  Wait(Task<void>(kj::mv(holder)));
}

TEST_P(TransactionTest, ThatTakesLongerThanItsLimitIsUndoneAndRunsAgain) {
  Start({"a", "b", "c"});
  Fund();
  int runs = 0;
  Wait(Transact(*client_,
                [&](Transaction& tx) -> Task<void> {
                  co_await tx.Get<Purse>("p0").Withdraw(10);
                  co_await tx.Get<Purse>("p1").Deposit(10);
                  auto pause = After(absl::Milliseconds(++runs == 1 ? 1500 : 1));
                  co_await pause;
                },
                {.limit = absl::Milliseconds(300)}));
  EXPECT_EQ(runs, 2);
  EXPECT_EQ(Balance("p0"), kMoney - 10);
  EXPECT_EQ(Balance("p1"), kMoney + 10);
}

// Tries to add 1 to p0, and notes whether it has. It has another deadline when it runs again.
struct Errand {
  std::vector<absl::Duration> deadlines;
  std::vector<bool> committed = {};

  static Task<void> Body(Transaction& tx) { co_await tx.Get<Purse>("p0").Deposit(1); }
  Task<void> operator()(ActorContext& context) {
    auto added = Transact(context, [](Transaction& tx) { return Body(tx); },
                          {.deadline = deadlines.at(committed.size())});
    const auto outcome = co_await Settled(added);
    co_await context.Get<Purse>("witness").Deposit(1);
    committed.push_back(outcome.ok());
    co_await context.Sleep(absl::Seconds(1));
  }
};

TEST_P(TransactionTest, OfAReplayedMethodEndsAsBeforeWhateverTimeIsLeft) {
  Errand errand;
  PuppetStrings strings{.task = std::ref(errand)};
  registry_.Host<PuppetActor>([&] { return std::make_unique<PuppetActor>(strings); });
  for (const bool commits : {true, false}) {
    errand = {{absl::Seconds(20), absl::Milliseconds(300)}};
    if (!commits) std::ranges::reverse(errand.deadlines);
    Start({"a", "b", "c"});
    KJ_DEFER(cluster_ = nullptr);
    // The holder grows older by losing its lock once.
    int runs = 0;
    auto holder = Transact(*client_,
                           [&](Transaction& tx) -> Task<void> {
                             co_await tx.Get<Purse>("p0").Deposit(0);
                             auto pause = After(absl::Seconds(++runs == 1 ? 4 : 2));
                             co_await pause;
                           },
                           {.limit = absl::Seconds(3)});
    cluster_->Run(absl::Milliseconds(4500));
    auto runner = client_->Get<Puppet>("runner");
    auto acting = runner.Act();
    ASSERT_TRUE(cluster_->RunUntil([&] { return !errand.committed.empty(); }));
    cluster_->Run(absl::Milliseconds(100));
    cluster_->Kill(cluster_->PrimaryOf(runner.id()));
    Wait(kj::mv(acting));
    EXPECT_THAT(errand.committed, ::testing::ElementsAre(commits, commits));
    EXPECT_EQ(Balance("p0"), commits);
  }
}

TEST_P(TransactionTest, OfAReplayedMethodMeetsThePassingErrorThatItMetBefore) {
  Start({"a", "b", "c"});
  auto paying = At("clerk").Try("pay p1 or else p0");
  cluster_->Run(absl::Milliseconds(700));
  cluster_->Kill(PrimaryOf("clerk"));
  Wait(kj::mv(paying));
  EXPECT_EQ(Balance("p0"), 1);
  EXPECT_EQ(Balance("p1"), 0);
}

// The transaction's own calls are accepted, however many other calls wait for the actor.
TEST_P(TransactionTest, ItsOwnCallsFindRoomInAFullMailbox) {
  Start({"a", "b", "c"});
  Fund();
  std::vector<kj::Promise<void>> others;
  Wait(Transact(*client_, [&](Transaction& tx) -> Task<void> {
    co_await tx.Get<Purse>("p0").Deposit(1);
    for (int c = 0; c < 6; ++c) {
      const TaskGroup::Scope not_the_body({});
      auto& other = cluster_->AddClient("other" + std::to_string(c));
      for (int i = 0; i < 250; ++i) {
        others.push_back(other.Get<Purse>("p0").Deposit(0).AsPromise().ignoreResult().catch_(
            [](kj::Exception&&) {}));
      }
    }
    auto pause = After(absl::Seconds(1));
    co_await pause;
    auto refused = TaskGroup().Run([this] { return At("p0").Deposit(1); });
    const auto outcome = co_await Settled(refused);
    EXPECT_THAT(Words(outcome.error()), AllOf(HasSubstr("the mailbox of Purse/p0 is full"),
                                              HasSubstr(" has held it for 1")));
    co_await tx.Get<Purse>("p0").Deposit(1);
  }));
  for (auto& other : others) Wait(Task<void>(kj::mv(other)));
  EXPECT_EQ(Balance("p0"), kMoney + 2);
}

TEST_P(TransactionTest, ItsCommitDoesNotWaitForTheTurnsOfOtherActors) {
  auto options = Options();
  options.workers = 1;
  options.world.work = SimWork::Typical();
  options.world.work.turn = absl::Milliseconds(3);
  Start({"a"}, options);
  std::vector<Task<Purse::LookReply>> others;
  absl::Time body_ended;
  Wait(Transact(*client_, [&](Transaction& tx) -> Task<void> {
    co_await tx.Get<Purse>("p0").Deposit(1);
    for (uint64_t i = 1; i <= 200; ++i) others.push_back(At(Name(i)).Look());
    auto pause = After(absl::Milliseconds(20));
    co_await pause;
    body_ended = cluster_->world().Now();
  }));
  EXPECT_LT(cluster_->world().Now() - body_ended, absl::Milliseconds(100));
  for (auto& other : others) Wait(kj::mv(other));
}

TEST_P(TransactionTest, AHeldActorMovesWithItsHold) {
  Start({"a", "b", "c"});
  Fund();
  const std::string left = PrimaryOf("p0");
  bool looked = false;
  kj::Promise<void> look = nullptr;
  Wait(Transact(*client_, [&](Transaction& tx) -> Task<void> {
    co_await tx.Get<Purse>("p0").Withdraw(10);
    look = At("p0")
               .Look()
               .AsPromise()
               .then([&](Purse::LookReply reply) {
                 looked = true;
                 EXPECT_EQ(reply.balance, kMoney - 11);
               })
               .eagerlyEvaluate(nullptr);
    cluster_->Leave(left);
    auto pause = After(absl::Seconds(3));
    co_await pause;
    EXPECT_FALSE(cluster_->has(left));
    EXPECT_FALSE(looked);
    co_await tx.Get<Purse>("p0").Withdraw(1);
    co_await tx.Get<Purse>("p1").Deposit(11);
  }));
  Wait(Task<void>(kj::mv(look)));
  EXPECT_EQ(PlainSum(), kAll);
  EXPECT_EQ(Balance("p0"), kMoney - 11);
}

// ---- The client that began a transaction dies

TEST_P(TransactionTest, WhoseClientDiesAtAnyMomentLeavesNoHold) {
  Start({"a", "b", "c"});
  Fund();
  for (int64_t step = 0; step < 60; ++step) {
    const std::string name = "asker" + std::to_string(step);
    auto& asker = cluster_->AddClient(name);
    cluster_->Await(asker.Connected(absl::Seconds(5)).AsPromise().then([] { return 0; }));
    auto asked = Transact(asker, Moving("p0", "p1", 1), {.limit = absl::Seconds(1)})
                     .AsPromise()
                     .catch_([](kj::Exception&& e) {
                       EXPECT_EQ(e.getType(), kj::Exception::Type::DISCONNECTED) << Words(e);
                     })
                     .eagerlyEvaluate(nullptr);
    cluster_->Run(absl::Microseconds(200 * step));
    cluster_->RemoveClient(name);
    const absl::Time began = cluster_->world().Now();
    const int64_t first = Balance("p0"), second = Balance("p1");
    EXPECT_EQ(first + second, 2 * kMoney) << "step " << step;
    EXPECT_LT(cluster_->world().Now() - began, absl::Seconds(5)) << "step " << step;
  }
  EXPECT_LT(Balance("p0"), kMoney);  // The last transactions were committed.
}

TEST_P(TransactionTest, ThatIsDroppedLetsGoAtOnce) {
  Start({"a", "b", "c"});
  Fund();
  {
    auto dropped = Transact(*client_, [&](Transaction& tx) -> Task<void> {
      co_await tx.Get<Purse>("p0").Withdraw(1);
      co_await tx.Get<Purse>("p1").Deposit(1);
      co_await kj::Promise<void>(kj::NEVER_DONE);
    });
    cluster_->Run(absl::Seconds(1));
  }
  const absl::Time began = cluster_->world().Now();
  EXPECT_EQ(Balance("p0"), kMoney);
  EXPECT_EQ(Balance("p1"), kMoney);
  EXPECT_LT(cluster_->world().Now() - began, absl::Seconds(1));
}

TEST_P(TransactionTest, AnActorWhoseMethodHasAbortedItIsActivatedAgainWithoutACall) {
  PuppetStrings strings;
  strings.method = [](ActorContext&) { KJ_FAIL_REQUIRE("told to fail"); };
  registry_.Host<PuppetActor>([&strings] { return std::make_unique<PuppetActor>(strings); });
  Start({"a", "b", "c"});
  const auto body = [](Transaction& tx) -> Task<void> { return tx.Get<Puppet>("x").Act(); };
  EXPECT_THAT(ErrorOf(Transact(*client_, body).AsPromise()), HasSubstr("told to fail"));
  cluster_->Run(absl::Seconds(1));
  EXPECT_EQ(strings.activations, 2);
}

INSTANTIATE_TEST_SUITE_P(Seeds, TransactionTest, ::testing::ValuesIn(SeedsOr(1, 3)));

}  // namespace
}  // namespace troupe
