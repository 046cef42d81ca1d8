// Single attacks on locks and one-way calls: each has an end, and an operator can bring it about.
#include "hostile_fixture.h"
#include "seeds.h"
#include "troupe/actors/client_access.h"
#include "troupe/queries/queries.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

class EndsTest : public HostileFixture {
 protected:
  static constexpr Id128 kRun{7, 7};
  EndsTest() { Begin(kFewRights, Options()); }

  Payload Ask(Liar& liar, const std::string& key, uint16_t method, const Payload& params) {
    Payload out;
    liar.Send(liar.Header(PurseId(key), kActivationInterface, method), params,
              [&out](const Payload& results) { out = results; });
    EXPECT_TRUE(cluster_->RunUntil([&liar] { return liar.unanswered() == 0; }));
    return out;
  }
  static Payload Locking(const std::string& first, Id128 run = kRun, int64_t age = INT64_MIN) {
    return Encode(TransactedCall{{run, age, absl::Hours(1), PurseId(first), {}},
                                 capnp::typeId<Purse>(),
                                 kLookMethod,
                                 EmptyResults()});
  }
  void LockBehind(const ActorId& first) {
    const TransactedCall call{
        {kRun, 0, kLockLimitMax, first, {}}, capnp::typeId<Purse>(), kLookMethod, EmptyResults()};
    Ask(*liar_, "p0", kTransactedMethod, Encode(call));
  }
  Grant Lock(const std::string& key, const std::string& first) {
    const auto answer = DecodeTransactedAnswer(Ask(*liar_, key, kTransactedMethod, Locking(first)));
    return std::get<TransactedAnswer::Done>(answer.body).grant;
  }
  std::string Commit(const std::string& key, const CommitRequest& request) {
    return DecodeCommitReply(Ask(*liar_, key, kCommitMethod, Encode(request))).trouble;
  }
  // Each run is older than those before it, so all of them may wait.
  void QueueLocks(const std::string& key) {
    for (uint32_t i = 0; i < 1500; ++i) {
      liar_->Send(liar_->Header(PurseId(key), kActivationInterface, kTransactedMethod),
                  Locking(key, {1, i}, INT64_MIN / 2 - i));
    }
    cluster_->Run(absl::Milliseconds(200));
  }
  void Tell(const ActorId& to) {
    Wait(
        client_->Get<Porter>("x").ByTell("", ReferTo<Porter>(ClientAccess(*client_).Origin(), to)));
  }
};

TEST_P(EndsTest, ARingOfLocksEndsWithinAMinuteAlsoThroughAFailover) {
  Lock("p0", "p1");
  Lock("p1", "p0");
  cluster_->Run(absl::Seconds(40));
  EXPECT_THAT(Waits(), HasSubstr("Purse/p0 0 is locked; transaction "));
  cluster_->Kill(PrimaryOf("p0"));
  cluster_->Run(absl::Seconds(10));
  EXPECT_EQ(Waits(), "");
}

TEST_P(EndsTest, OnlyTheFirstParticipantCommitsAndOnlyWithHostedOthers) {
  const Grant first = Lock("p0", "p0"), second = Lock("p1", "p0");
  EXPECT_EQ(Commit("p1", {kRun, second, {}}), "Purse/p1 is not its first participant");
  EXPECT_THAT(Commit("p0", {kRun, first, {{{kUnhostedType, "x"}, second}}}),
              HasSubstr("no node serves its participant "));
  EXPECT_EQ(Commit("p0", {kRun, first, {{PurseId("p1"), second}}}), "");
}

TEST_P(EndsTest, ALongMethodOfAFalseFirstParticipantKeepsNoLock) {
  auto dozing = client_->Get<Porter>("sleepy").Doze();
  cluster_->Run(absl::Milliseconds(200));
  LockBehind({capnp::typeId<Porter>(), "sleepy"});
  EXPECT_THAT(Waits(), HasSubstr("is locked"));
  Wait(At("p0").WithDeadline(absl::Seconds(4)).Deposit(1));
}

TEST_P(EndsTest, AClientNamesNoFirstParticipantThatItMayNotLock) {
  LockBehind({capnp::typeId<Counter>(), "x"});
  EXPECT_EQ(Waits(), "");
}

TEST_P(EndsTest, NobodyEndsTheRunOfAnotherPrincipal) {
  const Grant grant = Lock("p0", "p0");
  const auto call = [this](uint16_t method, Payload params) {
    return cluster_->Await(ClientAccess(*client_).Origin()->Call(
        PurseId("p0"), kActivationInterface, method, params, {}));
  };
  call(kReleaseMethod, Encode(LockName{kRun, grant}));
  EXPECT_FALSE(
      DecodeCommitReply(call(kCommitMethod, Encode(CommitRequest{kRun, grant, {}}))).committed);
  EXPECT_EQ(Commit("p0", {kRun, grant, {}}), "");
}

TEST_P(EndsTest, ATransactionHasTheTokenOfItsFirstCall) {
  const auto with = [this](std::string second) {
    return ErrorOf(Transact(*client_, [&second](Transaction& tx) -> Task<void> {
                     co_await tx.Get<Purse>("p0").WithMetadata(kAuthorization, kFewRights).Look();
                     co_await tx.Get<Purse>("p1").WithMetadata(kAuthorization, second).Look();
                   }).AsPromise());
  };
  EXPECT_EQ(with(kFewRights), "no error");
  EXPECT_THAT(with(kNoRights), HasSubstr("all calls of a transaction must carry the same token"));
}

TEST_P(EndsTest, ACommittedReadStoresNoActor) {
  EXPECT_EQ(Commit("new", {kRun, Lock("new", "new"), {}}), "");
  EXPECT_EQ(cluster_->Await(ActorQueries(*client_).Count<Purse>()), kPurses);
}

TEST_P(EndsTest, AQueueOfLocksStarvesNeitherCallsNorTransactions) {
  QueueLocks("p0");
  QueueLocks("p1");
  Wait(At("p0").WithDeadline(absl::Seconds(3)).Deposit(1));
  for (int i = 0; i < 10; ++i) Wait(At("p0").WithDeadline(absl::Milliseconds(500)).Deposit(1));
  for (int i = 0; i < 5; ++i)
    Wait(Transact(*client_, Moving("p0", "p1", 1), {.deadline = absl::Seconds(5)}));
}

TEST_P(EndsTest, AQueueOfLocksEndsWithinAMinute) {
  QueueLocks("p0");
  cluster_->Run(absl::Seconds(50));
  EXPECT_EQ(Waits(), "");
}

TEST_P(EndsTest, SlowCallsDoNotKeepAnOverdueLock) {
  const ActorId actor{capnp::typeId<Porter>(), "x"};
  const TransactedCall call{{kRun, 0, kLockLimitMax, actor, {}}, actor.type, 5, EmptyResults()};
  for (int i = 0; i < 200; ++i)
    liar_->Send(liar_->Header(actor, kActivationInterface, kTransactedMethod), Encode(call));
  cluster_->Run(absl::Seconds(1));
  const absl::Time began = cluster_->world().Now();
  EXPECT_THAT(Waits(), HasSubstr("is locked"));
  Wait(client_->Get<Porter>("x").Knock());
  EXPECT_LT(cluster_->world().Now() - began, absl::Seconds(3));
}

TEST_P(EndsTest, AnOperatorEndsALockThroughTheFirstParticipant) {
  const Grant first = Lock("p0", "p0");
  Lock("p1", "p0");
  Lock("p2", "p2");
  EXPECT_THAT(Waits(Action::UNLOCK, "Purse/p1"), HasSubstr("Purse/p1"));
  cluster_->Run(absl::Milliseconds(300));
  EXPECT_THAT(Waits(), ::testing::StartsWith("Purse/p2"));
  EXPECT_THAT(Commit("p0", {kRun, first, {}}), HasSubstr("has ended"));
}

TEST_P(EndsTest, AOneWayCallToAMadeUpRefFailsSoonAndIsReported) {
  Tell({kUnhostedType, "x"});
  Tell(PurseId("p0"));
  cluster_->Run(absl::Seconds(35));
  EXPECT_EQ(Waits(), "");
  EXPECT_TRUE(cluster_->world().log().Contains("a one-way call is dropped"));
  EXPECT_EQ(Logged(Letter::Kind::kDead), 0u);
}

TEST_P(EndsTest, AnOperatorSeesAndDropsWaitingOneWayCalls) {
  for (int i = 0; i < 3; ++i) Tell({capnp::typeId<Porter>(), "closed"});
  cluster_->Run(absl::Minutes(1));
  EXPECT_EQ(Waits(), "Porter/closed 3 from Porter/x: closed\\x1b[2J\n");
  EXPECT_EQ(Waits(Action::DROP_CALLS, "Porter/c"), "");
  EXPECT_NE(Waits(Action::DROP_CALLS, "Porter/c*"), "");
  cluster_->Kill(cluster_->PrimaryOf({capnp::typeId<Porter>(), "closed"}));
  cluster_->Run(absl::Seconds(3));
  EXPECT_EQ(Waits(), "");
  EXPECT_EQ(Logged(Letter::Kind::kDead), 0u);
}

TEST_P(EndsTest, OneWayCallsThatAreRefusedForAWeekFail) {
  liar_ = nullptr;
  cluster_ = nullptr;
  Start({"a"});
  for (int i = 0; i < 3; ++i) Tell({capnp::typeId<Porter>(), "closed"});
  cluster_->Run(absl::Seconds(1));
  cluster_->RemoveClient("client");
  for (const bool failed : {false, true}) {
    cluster_->Pause("a");
    cluster_->Run(absl::Hours(4 * 24));
    cluster_->Resume("a");
    cluster_->Run(absl::Seconds(10));
    EXPECT_EQ(
        cluster_->world().log().Contains("the calls of this caller were refused for a week: "),
        failed);
  }
  EXPECT_EQ(Logged(Letter::Kind::kCall), 0u);
}

TEST_P(EndsTest, OnlyAClientWithAStorageQuotaRunsOutOfNewActors) {
  for (const std::string& node : cluster_->names())
    cluster_->world().SetMemory(node, 10'000'000, [] { return 5'000'000; });
  cluster_->Run(absl::Seconds(2));
  const auto create = [this](const std::string& token) {
    std::string error = "no error";
    for (int i = 0; i < 400 && error == "no error"; ++i)
      error = ErrorOf(client_->Get<Porter>(absl::StrCat(token, i))
                          .WithMetadata(kAuthorization, token)
                          .Knock()
                          .AsPromise());
    return error;
  };
  EXPECT_THAT(create(kFewRights), HasSubstr("principal few has used up its storage quota of "));
  EXPECT_EQ(create(""), "no error");
}

TEST_P(EndsTest, AnOperatorSeesAndDropsAOneWayCallInAMailbox) {
  auto dozing = client_->Get<Porter>("sleepy").Doze();
  cluster_->Run(absl::Milliseconds(200));
  Tell({capnp::typeId<Porter>(), "sleepy"});
  cluster_->Run(absl::Seconds(1));
  EXPECT_EQ(Waits(), "Porter/sleepy 1 in its mailbox\n");
  EXPECT_NE(Waits(Action::DROP_CALLS, "Porter/sleepy"), "");
  EXPECT_EQ(Logged(Letter::Kind::kCall), 0u);
}

TEST_P(EndsTest, AOneWayCallAndAWatchWaitForAKnownTypeThatStartsLate) {
  const ActorId late{capnp::typeId<LatePorter>(), "x"};
  Tell(late);
  Wait(client_->Get<Porter>("y").KeepWatch("",
                                           ReferTo<Porter>(ClientAccess(*client_).Origin(), late)));
  cluster_->Run(absl::Minutes(1));
  EXPECT_EQ(Logged(Letter::Kind::kCall), 2u);
}

TEST_P(EndsTest, TheStatusShowsAKeyWithItsEscapesSpelledOut) {
  auto call = client_->Get<Counter>("\x1b[31m").neverRequest().send();
  cluster_->Run(absl::Seconds(4));
  EXPECT_THAT(Status(), ::testing::AllOf(HasSubstr("Counter/\\x1b[31m"), Not(HasSubstr("\x1b"))));
}

class TrustedEndsTest : public PurseFixture {};

TEST_P(TrustedEndsTest, AOneWayCallOfAnInheritedMethodWaitsForATypeThatStartsLate) {
  registry_.Host<PorterActor>();
  Start({"a"});
  const ActorId late{kUnhostedType, "x"};
  Wait(
      client_->Get<Porter>("x").ByTell("", ReferTo<Porter>(ClientAccess(*client_).Origin(), late)));
  cluster_->Run(absl::Minutes(1));
  EXPECT_GT(Logged(Letter::Kind::kCall), 0u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, TrustedEndsTest, ::testing::ValuesIn(SeedsOr(1, 1)));
INSTANTIATE_TEST_SUITE_P(Seeds, EndsTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 8))));

}  // namespace
}  // namespace troupe
