// Tests of ordinary slips in methods, transactions and reminders: none of them may go unseen.
#include <stdexcept>

#include "endings_fixture.h"
#include "troupe/fetch/fetch.h"
#include "troupe/queries/queries.h"
#include "troupe/runtime/fail.h"
#include "troupe/transactions/transaction.h"

namespace troupe::endings {
namespace {

using ::testing::Each;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class SlipsTest : public EndingsFixture {
 protected:
  using Body = std::function<Task<void>(ActorContext&, Transaction&)>;

  void SetUp() override { Start(); }
  std::string WordsOfTransaction(const Body& body) {
    return WordsOfJob([&body](ActorContext& context) {
      return Transact(context, [&](Transaction& tx) { return body(context, tx); });
    });
  }
};

Task<void> TakeFromEmpty(ActorContext& context) { co_await context.Get<Till>("empty").Take(5); }

// ---- Errors that nobody awaits

TEST_F(SlipsTest, AnUnawaitedCallAfterAnEffectCanBeRetriedAfterAFailover) {
  EXPECT_EQ(WordsOfJob([](ActorContext& context) -> Task<void> {
              auto debited = context.Get<Till>("ann").Take(5);
              co_await context.Get<Till>("bob").Put(5);
            }),
            "no error");
  KillNodeOf(TheHand());
  EXPECT_EQ(JobsDone(), 1u);
  const auto dead = DeadLetters();
  ASSERT_THAT(dead, SizeIs(1));
  EXPECT_EQ(dead[0].what, "Till.take on Till/ann, which Jobs.job on Hand/hand has not awaited");
  EXPECT_EQ(dead[0].type, capnp::typeId<Till>());
  EXPECT_THAT(dead[0].trouble, HasSubstr("Declined"));
  cluster_->Await(TheTill("ann").Put(7));
  EXPECT_EQ(RetryDeadLetters().count, 1u);
  EXPECT_EQ(CentsOf("ann"), 2);
  EXPECT_THAT(DeadLetters(), IsEmpty());
}

TEST_F(SlipsTest, AReplayNoticesAnUnawaitedErrorOnce) {
  script_.job = [](ActorContext& context) -> Task<void> {
    (void)context.Get<Till>("ann").Take(5);
    co_await context.Get<Till>("bob").Put(5);
    co_await context.Sleep(absl::Seconds(2));
  };
  const Answer& answer = Begin(TheHand().Job());
  cluster_->Run(absl::Seconds(1));
  KillNodeOf(TheHand());
  cluster_->Run(absl::Seconds(10));
  EXPECT_TRUE(answer.has_come && !answer.error);
  EXPECT_THAT(DeadLetters(), SizeIs(1));
}

TEST_F(SlipsTest, TheErrorOfAnUnawaitedCoroutineCounts) {
  EXPECT_THAT(WordsOfJob([](ActorContext& context) -> Task<void> {
                auto helper = TakeFromEmpty(context);
                co_await context.Sleep(absl::Seconds(1));
              }),
              HasSubstr("Declined"));
  EXPECT_EQ(JobsDone(), 0u);
}

Task<void> Move(Till::Ref from, Till::Ref to) {
  co_await from.Put(-5);
  co_await to.Put(5);
}

TEST_F(SlipsTest, ACoroutineThatIsCutShortFailsItsTransaction) {
  EXPECT_THAT(WordsOfTransaction([](ActorContext& context, Transaction& tx) -> Task<void> {
                auto moved =
                    Move(tx.Get(context.Get<Till>("ann")), tx.Get(context.Get<Till>("bob")));
                co_return;
              }),
              HasSubstr("a coroutine was dropped while it waited for a change"));
  EXPECT_EQ(CentsOf("ann"), 0);
  EXPECT_EQ(CentsOf("bob"), 0);
}

TEST_F(SlipsTest, ACoroutineThatIsCutShortLeavesADeadLetter) {
  for (int i = 0; i < 16; ++i) {  // Some of the tills are in the caller's shard.
    const std::string from = "ann" + std::to_string(i);
    EXPECT_EQ(WordsOfJob([&from](ActorContext& context) -> Task<void> {
                auto moved = Move(context.Get<Till>(from), context.Get<Till>("bob"));
                co_return;
              }),
              "no error");
  }
  const auto dead = DeadLetters();
  ASSERT_THAT(dead, SizeIs(16));
  EXPECT_THAT(dead[0].trouble, HasSubstr("a coroutine was dropped while it waited for a change"));
}

TEST_F(SlipsTest, ACallWhoseTaskIsDroppedIsNoSlipIfItSucceeds) {
  EXPECT_EQ(WordsOfJob([](ActorContext& context) -> Task<void> {
              auto paid = context.Get<Till>("bob").Put(5);
              co_return;
            }),
            "no error");
  EXPECT_EQ(CentsOf("bob"), 5);
  EXPECT_THAT(DeadLetters(), IsEmpty());
}

TEST_F(SlipsTest, NobodyNeedsToAwaitARead) {
  EXPECT_EQ(WordsOfJob([](ActorContext& context) -> Task<void> {
              auto spare = context.Get<Till>("ann").WithDeadline(absl::ZeroDuration()).Cents();
              co_await context.Sleep(absl::Seconds(1));
            }),
            "no error");
  EXPECT_EQ(JobsDone(), 1u);
}

TEST_F(SlipsTest, AnErrorThatIsHandledDoesNotCount) {
  EXPECT_EQ(WordsOfJob([](ActorContext& context) -> Task<void> {
              auto first = context.Get<Till>("empty").Take(1);
              auto second = TakeFromEmpty(context);
              co_await context.Get<Till>("bob").Put(5);
              EXPECT_FALSE((co_await Settled(second)).ok());
              try {
                co_await first;
                ADD_FAILURE();
              } catch (const Declined::Error& declined) {
                EXPECT_FALSE(declined.is_bug());
              }
            }),
            "no error");
  EXPECT_THAT(DeadLetters(), IsEmpty());
}

TEST_F(SlipsTest, TheBugOfAnUnawaitedOffloadFailsTheMethod) {
  script_.job = [](ActorContext& context) -> Task<void> {
    auto work = context.Offload([] { throw std::length_error("too long"); });
    co_await context.Sleep(absl::Seconds(1));
  };
  const auto& error = ErrorOf(TheHand().Job());
  EXPECT_TRUE(error && error->is_bug());
}

TEST_F(SlipsTest, ADroppedRequestLeavesADeadLetter) {
  EXPECT_EQ(WordsOfJob([](ActorContext& context) -> Task<void> {
              const WebRequest charge{.url = "http://pay.example/charges", .body = "5"};
              auto charged = Fetch(context, charge);
              co_return;
            }),
            "no error");
  const auto dead = DeadLetters();
  ASSERT_THAT(dead, SizeIs(1));
  EXPECT_THAT(dead[0].trouble, HasSubstr("was dropped before its answer"));
  EXPECT_EQ(RetryDeadLetters().skipped, 1u);
}

TEST_F(SlipsTest, ADroppedTransactionFailsTheMethod) {
  EXPECT_THAT(WordsOfJob([](ActorContext& context) -> Task<void> {
                auto paid =
                    Transact(context, [](Transaction& tx) { return tx.Get<Till>("ann").Put(5); });
                co_return;
              }),
              HasSubstr("a transaction was dropped before its end"));
  EXPECT_EQ(JobsDone(), 0u);
}

TEST_F(SlipsTest, AnErrorSaysWhetherItsMethodHasHadAnEffect) {
  for (const bool has_effect : {false, true}) {
    script_.job = [has_effect](ActorContext& context) -> Task<void> {
      if (has_effect) co_await context.Get<Till>("bob").Put(5);
      throw std::out_of_range("no such element");
    };
    const auto& error = ErrorOf(TheHand().Job());
    EXPECT_TRUE(error && error->is_bug() && error->from_callee() &&
                IsAfterEffect(*error) == has_effect);
  }
}

TEST_F(SlipsTest, APoolPassesOnOnlyTheErrorsThatItsMethodDeclares) {
  const auto has_value = [](const std::optional<Error>& error) {
    return error && internal::FindValue(*error).has_value();
  };
  EXPECT_TRUE(has_value(ErrorOf(client_->Pool<Scales>().Declared())));
  EXPECT_FALSE(has_value(ErrorOf(client_->Pool<Scales>().Undeclared())));
}

// ---- Dead letters

TEST_F(SlipsTest, ASenderMayIgnoreDeclaredErrorsButNoOthers) {
  script_.job = [](ActorContext&) -> Task<void> { throw Error("jammed"); };
  Prepare([](ActorContext& context) -> Task<void> {
    context.Tell<Till>("empty", {.ignore_declared_errors = true}).Take(1);
    context.Tell<Hand>("other", {.ignore_declared_errors = true}).Job();
    co_return;
  });
  cluster_->Run(absl::Seconds(1));
  const auto dead = DeadLetters();
  ASSERT_THAT(dead, SizeIs(1));
  EXPECT_EQ(dead[0].trouble, "jammed");
}

TEST_F(SlipsTest, ADeadLetterOutlivesItsActorsOwnErasureButNotAnOperators) {
  Prepare([](ActorContext& context) -> Task<void> {
    context.Tell<Till>("ann").Take(1);
    context.Tell<Till>("ann").Close();
    co_return;
  });
  cluster_->Run(absl::Seconds(1));
  EXPECT_THAT(DeadLetters(), SizeIs(1));
  cluster_->Await(ActorQueries(*client_).Erase<Till>("ann"));
  EXPECT_THAT(DeadLetters(), IsEmpty());
}

TEST_F(SlipsTest, AnAcceptedReplayLeavesADeadLetterForEachOmittedEffect) {
  bool pays = true;
  script_.job = [&pays](ActorContext& context) -> Task<void> {
    if (pays) co_await context.Get<Till>("ann").Put(25);
    if (pays) co_await context.Get<Till>("bob").Put(25);
    co_await context.Sleep(absl::Seconds(2));
  };
  const Answer& answer = Begin(TheHand().Job());
  cluster_->Run(absl::Seconds(1));
  pays = false;
  KillNodeOf(TheHand());
  cluster_->Run(absl::Seconds(8));
  EXPECT_EQ(Ask(RepairSubject::kRuns, RepairAction::kAccept).count, 1u);
  cluster_->Run(absl::Seconds(5));
  EXPECT_TRUE(answer.has_come && !answer.error);
  std::vector<std::string> omitted;
  for (const RepairEntry& dead : DeadLetters()) omitted.push_back(dead.effects.at(0));
  EXPECT_THAT(omitted,
              ::testing::UnorderedElementsAre("Till.put on Till/ann", "Till.put on Till/bob"));
}

// ---- Transactions

TEST_F(SlipsTest, AnUnawaitedErrorFailsItsTransaction) {
  const auto body = [](Transaction& tx) -> Task<void> {
    auto debited = tx.Get<Till>("ann").Take(5);
    co_await tx.Get<Till>("bob").Put(5);
  };
  EXPECT_THAT(WordsOf(Transact(*client_, body)), HasSubstr("Declined"));
  EXPECT_THAT(WordsOfTransaction([&](ActorContext&, Transaction& tx) { return body(tx); }),
              HasSubstr("Declined"));
  EXPECT_EQ(CentsOf("bob"), 0);
}

TEST_F(SlipsTest, TheBodyOfATransactionChangesNothingOutsideIt) {
  const Script::Work slips[] = {
      [](ActorContext& context) { return context.Get<Till>("bob").Put(1); },
      [](ActorContext& context) { return context.Get<Till>(context.KeyBeside("near")).Put(1); },
      [](ActorContext& context) -> Task<void> { co_return (void) context.Get<Till>("bob").Put(1); },
      [](ActorContext& context) -> Task<void> { co_return context.Tell<Till>("bob").Put(1); },
      [](ActorContext& context) -> Task<void> {
        co_return GetTopic<Jobs>(context, "jobs").Tell([](auto& all) { all.Job(); });
      },
      [](ActorContext& context) -> Task<void> {
        const WebRequest charge{.url = "http://pay.example/charges", .body = "5"};
        co_await Fetch(context, charge);
      },
      [](ActorContext& context) {
        return Transact(context, [](Transaction& tx) { return tx.Get<Till>("bob").Put(1); });
      }};
  const std::string near = KeyBeside(TheHand().id(), "near");
  EXPECT_EQ(CentsOf(near), 0);  // It is active now, so a call to it would be a direct one.
  for (const Script::Work& slip : slips) {
    EXPECT_THAT(WordsOfTransaction([&slip](ActorContext& context, Transaction& tx) -> Task<void> {
                  co_await tx.Get<Till>("ann").Put(1);
                  co_await slip(context);
                }),
                HasSubstr("the body of a transaction cannot"));
  }
  EXPECT_THAT(WordsOf(Transact(*client_, [this](Transaction&) { return TheTill("bob").Put(1); })),
              HasSubstr("the body of a transaction cannot"));
  EXPECT_EQ(CentsOf("ann") + CentsOf("bob") + CentsOf(near), 0);
}

TEST_F(SlipsTest, ABodyMayReadAndTheRestOfItsMethodMayChangeMeanwhile) {
  EXPECT_EQ(WordsOfJob([](ActorContext& context) -> Task<void> {
              auto paid = Transact(context, [&context](Transaction& tx) -> Task<void> {
                const int64_t price = co_await context.Get<Till>("prices").Cents();
                co_await tx.Get<Till>("ann").Put(price + 1);
              });
              co_await context.Get<Till>("bob").Put(1);
              co_await paid;
            }),
            "no error");
  EXPECT_EQ(CentsOf("ann") + CentsOf("bob"), 2);
}

TEST_F(SlipsTest, OnActivateSeesNoChangeOfAnOpenTransactionAfterAFailedCall) {
  EXPECT_THAT(WordsOfTransaction([](ActorContext&, Transaction& tx) -> Task<void> {
                co_await tx.Get<Till>("ann").Put(500);
                co_await Settled(tx.Get<Till>("ann").Take(5000));
                co_await tx.Get<Till>("ann").Put(1);
              }),
              HasSubstr("make the call that may fail first"));
  EXPECT_EQ(WordsOfTransaction([](ActorContext&, Transaction& tx) -> Task<void> {
              co_await Settled(tx.Get<Till>("ann").Take(5000));
              co_await tx.Get<Till>("ann").Put(500);
            }),
            "no error");
  EXPECT_THAT(script_.seen_by_on_activate, Each(0));
}

TEST_F(SlipsTest, OnActivateSeesNoChangeOfAnOpenTransactionAfterAFailover) {
  const Answer& answer = Begin(Transact(*client_, [this](Transaction& tx) -> Task<void> {
    co_await tx.Get<Till>("ann").Put(500);
    co_await cluster_->world().machine("client").control().timer().afterDelay(2 * kj::SECONDS);
    co_await tx.Get<Till>("ann").Put(1);
  }));
  cluster_->Run(absl::Seconds(1));
  KillNodeOf(TheTill("ann"));
  ASSERT_TRUE(cluster_->RunUntil([&answer] { return answer.has_come; }));
  EXPECT_FALSE(answer.error);
  EXPECT_THAT(script_.seen_by_on_activate, Each(0));
  EXPECT_EQ(CentsOf("ann"), 501);
}

// ---- Reminders

TEST_F(SlipsTest, AFailingReminderHoldsUpNeitherCallersNorOtherReminders) {
  int attempts = 0;
  script_.job = [&attempts](ActorContext& context) {
    ++attempts;
    return TakeFromEmpty(context);
  };
  Prepare([](ActorContext& context) -> Task<void> {
    SetReminder(context, "job", {.every = absl::Seconds(1)});
    SetReminder(context, "other", {.after = absl::Seconds(20)});
    co_return;
  });
  script_.prepare = [](ActorContext& context) { return context.Get<Till>("rung").Put(1); };
  cluster_->Run(absl::Seconds(21));
  EXPECT_EQ(CentsOf("rung"), 1);
  EXPECT_THAT(attempts, ::testing::AllOf(::testing::Ge(7), ::testing::Le(10)));
  EXPECT_THAT(Retried(), HasSubstr("a reminder of Hand keeps failing, and is retried: 1, such as "
                                   "at Hand/hand: reminder job: Declined"));
  Prepare(
      [](ActorContext& context) -> Task<void> { co_return (void) CancelReminder(context, "job"); });
  EXPECT_EQ(Retried(), "");
}

TEST_F(SlipsTest, AFailingReminderGoesOnWhenItsCauseIsMendedAlsoAfterAFailover) {
  script_.job = TakeFromEmpty;
  Prepare([](ActorContext& context) -> Task<void> {
    co_return SetReminder(context, "job", {.after = absl::Seconds(1)});
  });
  cluster_->Run(absl::Seconds(5));
  KillNodeOf(TheHand());
  cluster_->Run(absl::Seconds(10));
  EXPECT_NE(Retried(), "");
  cluster_->Await(TheTill("empty").Put(12));
  cluster_->Run(absl::Seconds(30));
  EXPECT_EQ(CentsOf("empty"), 7);
  EXPECT_EQ(Retried(), "");
}

}  // namespace
}  // namespace troupe::endings
