// Tests of timers and reminders, also while nodes are killed.
#include <map>

#include "clerk_fixture.h"
#include "exported_actors.h"
#include "mutating.h"
#include "puppet.h"
#include "reminded_clerk.h"
#include "seeds.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/replication/shard_replica.h"
#include "troupe/actors/state/actor_books.h"
#include "troupe/reminders/reminders.h"

namespace troupe {
namespace {

class TimeTest : public ClerkFixture {
 protected:
  void HostClerks(ActorTypeOptions options = {}) {
    registry_.Host<RemindedClerk>([this] { return std::make_unique<RemindedClerk>(office_); },
                                  options);
  }
  void Remind(const std::string& key, absl::Duration after, absl::Duration every,
              CatchUp catch_up = CatchUp::kOnce, const std::string& name = "bell") {
    cluster_->Await(At(key).Remind(name, Milliseconds(after), Milliseconds(every),
                                   static_cast<uint16_t>(catch_up)));
  }

  using ClerkFixture::Start;
  // Starts nodes whose reminders follow a jump of the wall clock at once.
  void Start(std::vector<std::string> names) {
    auto options = Options();
    options.node.membership.clock_patience = absl::ZeroDuration();
    Start(std::move(names), options);
  }

  // Expects that the reminders ran for due times that are exactly `every` apart.
  static void ExpectRhythm(const std::vector<absl::Time>& served, absl::Duration every) {
    for (size_t i = 1; i < served.size(); ++i) {
      EXPECT_EQ(served[i] - served[i - 1], every) << "the " << i << "th";
    }
  }

  // Sets reminders that wake 24 Clerk actors each second, and kills each node twice. Between
  // reminders the actors are deactivated. Returns the number of errors: due times for which the
  // reminder did not run exactly once, actors whose calls to another actor did not take effect
  // exactly once, and replicas that differ.
  uint64_t WrongThroughKills() {
    constexpr int kClerks = 24;
    // Each OnReminder() sleeps, and then calls a counter. Kills must interrupt both, because the
    // replicas know of a turn only from its first call on.
    office_.reminders_take = absl::Milliseconds(100);
    office_.reminder_asks = 60;
    HostClerks({.idle_timeout = absl::Milliseconds(200)});
    Start({"a", "b", "c"}, Options());
    auto key = [](int i) { return "k" + std::to_string(i); };
    for (int i = 0; i < kClerks; ++i) {
      Remind(key(i), absl::Milliseconds(1000 + 41 * i), absl::Seconds(1), CatchUp::kAll);
    }
    for (int round = 0; round < 2; ++round) {
      for (const auto* name : {"a", "b", "c"}) {
        cluster_->Run(absl::Milliseconds(1500 + 137 * round));
        cluster_->Kill(name);
        cluster_->Run(absl::Seconds(2));
        cluster_->Restart(name);
        EXPECT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
      }
    }
    uint64_t wrong = 0;
    for (int i = 0; i < kClerks; ++i) {
      cluster_->Await(At(key(i)).Forget("bell"));
      Remind(key(i), absl::Hours(1), absl::ZeroDuration());
      const auto seen = Look(key(i));
      EXPECT_GE(seen.served.size(), 15u);
      for (size_t k = 1; k < seen.served.size(); ++k) {
        wrong += seen.served[k] - seen.served[k - 1] != absl::Seconds(1);
      }
      wrong += seen.missed;
      wrong += Get(key(i)) != seen.served.size();
    }
    return wrong + ReplicasThatDiffer();
  }

  // Compares the reminders of each actor across the nodes that store the same version of this
  // actor. Returns the number of mismatches.
  uint64_t ReplicasThatDiffer() {
    std::map<std::pair<ActorId, Version>, std::string> first;
    uint64_t differ = 0, looked = 0;
    for (const auto& name : cluster_->names()) {
      cluster_->node(name).ForEachReplica([&](const ShardReplica& replica) {
        replica.store().ForEach([&](const ActorId& actor, const StoredActor& held) {
          if (BooksSummary::Of(held.books).agenda == Agenda()) return;
          const RowId id{actor, IdOfRow(Reminders::kTable, kHeadRow)};
          const std::string row = *replica.store().Find(id.Encode())->state;
          auto [it, fresh] = first.try_emplace({actor, held.version}, row);
          differ += it->second != row;
          ++looked;
        });
      });
    }
    EXPECT_GT(looked, first.size());
    return differ;
  }
};

TEST_P(TimeTest, ATimerRunsItsTurnsInItsRhythm) {
  HostClerks();
  Start({"a", "b", "c"});
  Tick("x", absl::Milliseconds(100));
  cluster_->Run(absl::Milliseconds(1050));
  const auto seen = Look("x");
  EXPECT_GE(seen.ticked, 10u);
  EXPECT_LE(seen.ticked, 11u);
  cluster_->Await(At("x").StopTicking());
  const uint64_t ticked = Look("x").ticked;
  cluster_->Run(absl::Seconds(1));
  EXPECT_EQ(Look("x").ticked, ticked);
}

TEST_P(TimeTest, ATimerThatWasDueDuringABackupGoesOnAfterIt) {
  HostClerks();
  Start({"a", "b", "c"});
  Tick("x", absl::Milliseconds(1));
  ExportedActors backup;
  Finish(backup.Take(*client_));
  const uint64_t ticked = Look("x").ticked;
  cluster_->Run(absl::Milliseconds(100));
  EXPECT_GT(Look("x").ticked, ticked + 10);
}

TEST_P(TimeTest, TurnsOfATimerThatTakeLongNeverOverlap) {
  HostClerks();
  Start({"a", "b", "c"});
  Tick("x", absl::Milliseconds(1), false, 20);  // The timer's function makes 20 calls.
  cluster_->Run(absl::Seconds(2));
  EXPECT_EQ(office_.failures, 0u);
  EXPECT_EQ(Add("x"), 1u);  // Calls run between two runs of the timer's function.
  EXPECT_GT(Look("x").ticked, 10u);
}

TEST_P(TimeTest, ATimerGoesWithItsObjectAndWhatItDidStays) {
  HostClerks();
  Start({"a", "b", "c"});
  Tick("x", absl::Milliseconds(100));
  cluster_->Run(absl::Seconds(1));
  const uint64_t ticked = Look("x").ticked;
  cluster_->Kill(cluster_->PrimaryOf(ClerkId("x")));
  const auto after = Look("x");
  EXPECT_GE(after.ticked, ticked);
  EXPECT_EQ(after.ticks, 0u);
  cluster_->Run(absl::Seconds(5));
  EXPECT_EQ(Look("x").ticked, after.ticked);
}

TEST_P(TimeTest, ATimerThatOnActivateStartsRunsAgainAfterAFailedCall) {
  office_.tick_on_activation["x"] = 100;
  HostClerks();
  Start({"a", "b", "c"});
  EXPECT_EQ(Add("x"), 1u);
  const uint64_t object = Look("x").object;
  EXPECT_THAT(ErrorOf(At("x").Fail(0)), ::testing::HasSubstr("told to fail"));
  cluster_->Run(absl::Seconds(1));  // The failed actor is restarted without a call.
  const auto seen = Look("x");
  EXPECT_NE(seen.object, object);
  EXPECT_GE(seen.ticks, 9u);
}

TEST_P(TimeTest, AReminderIsServedOnTimeAndOnce) {
  HostClerks();
  Start({"a", "b", "c"});
  auto& clock = cluster_->world().machine(cluster_->PrimaryOf(ClerkId("x"))).control().clock();
  const absl::Time before = clock.WallNow();
  Remind("x", absl::Seconds(5), absl::ZeroDuration());
  cluster_->Run(absl::Seconds(4));
  EXPECT_TRUE(Look("x").served.empty());
  cluster_->Run(absl::Milliseconds(1100));
  const auto seen = Look("x");
  ASSERT_EQ(seen.served.size(), 1u);
  EXPECT_GE(seen.served[0], before + absl::Milliseconds(4990));
  cluster_->Run(absl::Minutes(1));
  EXPECT_EQ(Look("x").served.size(), 1u);
  EXPECT_EQ(Get("x"), 1u);
}

TEST_P(TimeTest, AReminderCanBeTakenBackAndSetAgain) {
  HostClerks();
  Start({"a", "b", "c"});
  Remind("x", absl::Seconds(5), absl::Seconds(5));
  Remind("x", absl::Seconds(20), absl::Seconds(5));
  cluster_->Run(absl::Seconds(18));
  EXPECT_TRUE(Look("x").served.empty());
  EXPECT_TRUE(cluster_->Await(At("x").Forget("bell")));
  cluster_->Run(absl::Minutes(1));
  EXPECT_TRUE(Look("x").served.empty());
}

TEST_P(TimeTest, OnlyWhatATurnThatSucceedsSetsIsKept) {
  HostClerks();
  Start({"a", "b", "c"});
  for (int i = 0; i < 64; ++i) {
    Remind("x", absl::Hours(1), absl::ZeroDuration(), CatchUp::kOnce, "n" + std::to_string(i));
  }
  EXPECT_THAT(ErrorOf(At("x").Remind("one too many", 0, 0, 0)), ::testing::HasSubstr("at most 64"));
}

TEST_P(TimeTest, AReminderOfAPassivatedActorWakesItAlsoOnAnotherNode) {
  HostClerks({.idle_timeout = absl::Seconds(2)});
  Start({"a", "b", "c"});
  Remind("x", absl::Seconds(30), absl::Seconds(10));
  cluster_->Run(absl::Seconds(10));
  EXPECT_EQ(Activations(), 0u);
  cluster_->Kill(cluster_->PrimaryOf(ClerkId("x")));
  cluster_->Run(absl::Seconds(45));
  const auto seen = Look("x");
  EXPECT_GE(seen.served.size(), 3u);
  EXPECT_EQ(seen.missed, 0u);
  ExpectRhythm(seen.served, absl::Seconds(10));
}

// After the restore, nobody calls the actor, so only its reminder can wake it. Before the restore,
// a call reads the actor in the new cluster. This must not prevent the restore.
TEST_P(TimeTest, AReminderOfARestoredActorWakesIt) {
  HostClerks();
  Start({"a", "b", "c"});
  Remind("x", absl::Seconds(30), absl::Seconds(10));
  ExportedActors backup;
  Finish(backup.Take(*client_));
  cluster_.reset();
  Start({"a", "b", "c"}, {.seed = GetParam() + 1000});
  EXPECT_TRUE(Look("x").served.empty());
  backup.PutInto(*cluster_, *client_);
  cluster_->Run(absl::Seconds(45));
  EXPECT_GE(Look("x").served.size(), 1u);
}

TEST_P(TimeTest, NoDueTimeIsLostOrServedTwiceThroughKills) { EXPECT_EQ(WrongThroughKills(), 0u); }

TEST_P(TimeTest, AReminderThatGoesOnOutsideTheBatchOfItsTurnIsFoundOut) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kReminderOutsideBatch);
  EXPECT_GT(WrongThroughKills(), 0u);
}

TEST_P(TimeTest, WhatWasMissedIsMadeUpForAsTheReminderSays) {
  HostClerks({.idle_timeout = absl::Seconds(2)});
  Start({"a", "b", "c"});
  Remind("skip", absl::Seconds(10), absl::Seconds(10), CatchUp::kSkip);
  Remind("once", absl::Seconds(10), absl::Seconds(10), CatchUp::kOnce);
  Remind("all", absl::Seconds(10), absl::Seconds(10), CatchUp::kAll);
  cluster_->Run(absl::Seconds(5));
  // The clocks jump ahead by 65 s, as if no reminder had run for that long.
  for (const auto& name : cluster_->names()) {
    cluster_->world().SetWallClock(name, absl::Seconds(65));
  }
  cluster_->Run(absl::Seconds(1));
  const auto skip = Look("skip"), once = Look("once"), all = Look("all");
  EXPECT_EQ(skip.served.size(), 0u);
  EXPECT_EQ(once.served.size(), 1u);
  EXPECT_GE(once.missed, 5u);
  EXPECT_EQ(all.served.size(), once.missed + 1);
  ExpectRhythm(all.served, absl::Seconds(10));
  cluster_->Run(absl::Seconds(10));
  const auto next = Look("skip");
  EXPECT_EQ(next.served.size(), 1u);
  EXPECT_EQ(next.missed, once.missed + 1);
}

TEST_P(TimeTest, AReminderThatFailsAfterAnEffectIsADeadLetterAndGoesOnAtItsNextTime) {
  office_.counts_first = true;
  office_.counts_elsewhere = false;
  office_.fails_after_reminders.insert("k");
  HostClerks();
  Start({"a", "b", "c"});
  Remind("k", absl::Seconds(1), absl::Seconds(1));
  cluster_->Run(absl::Milliseconds(1900));
  office_.fails_after_reminders.clear();
  cluster_->Kill(cluster_->PrimaryOf(ClerkId("k")));
  cluster_->Run(absl::Seconds(5));
  EXPECT_EQ(office_.failures, 1u);
  EXPECT_EQ(Logged(Letter::Kind::kDead), 1u);
  EXPECT_GE(Look("k").served.size(), 2u);
}

// The node dies while OnReminder() runs. When OnReminder() runs again on the next node, it must get
// the same due time as before, although a later due time has passed by then.
TEST_P(TimeTest, AReminderWhoseNodeDiedInItsTurnIsToldTheSameOnTheNextNode) {
  office_.counts_first = true;
  office_.counts_elsewhere = false;
  office_.reminders_take = absl::Seconds(30);
  HostClerks();
  Start({"a", "b", "c"});
  Remind("k", absl::Seconds(1), absl::Seconds(1));
  cluster_->Run(absl::Milliseconds(2500));
  const uint64_t counted = Get("k");
  EXPECT_GT(counted, 0u);
  cluster_->Kill(cluster_->PrimaryOf(ClerkId("k")));
  cluster_->Run(absl::Seconds(2));
  EXPECT_EQ(Get("k"), counted)
      << "the reminder makes its call again with the same id, so the call must not count again";
}

TEST_P(TimeTest, AClockThatIsWrongForAMomentServesNothingEarly) {
  HostClerks();
  Start({"a", "b", "c"}, Options());
  Remind("x", absl::Minutes(1), absl::ZeroDuration());
  for (const auto ahead : {absl::Hours(2), absl::ZeroDuration()}) {
    for (const auto& name : cluster_->names()) cluster_->world().SetWallClock(name, ahead);
    cluster_->Run(absl::Seconds(10));
  }
  EXPECT_TRUE(Look("x").served.empty());
  cluster_->Run(absl::Minutes(1));
  EXPECT_EQ(Look("x").served.size(), 1u);
}

// For five seconds the clocks of all nodes are two hours ahead. During this time, one reminder runs
// and another one is set. When the clocks are right again, both reminders must continue.
TEST_P(TimeTest, AClockThatWasAheadDoesNotSilenceReminders) {
  HostClerks({.idle_timeout = absl::Milliseconds(500)});
  Start({"a", "b", "c"});
  Remind("served", absl::Seconds(1), absl::Seconds(1));
  cluster_->Run(absl::Seconds(3));
  auto set_clocks = [this](absl::Duration ahead) {
    for (const auto& name : cluster_->names()) cluster_->world().SetWallClock(name, ahead);
  };
  set_clocks(absl::Hours(2));
  Remind("set", absl::Seconds(3), absl::Seconds(1));
  cluster_->Run(absl::Seconds(5));
  set_clocks(absl::ZeroDuration());
  const size_t before = Look("served").served.size();
  const size_t set_before = Look("set").served.size();
  cluster_->Run(absl::Seconds(10));
  EXPECT_GE(Look("served").served.size(), before + 8);
  EXPECT_GE(Look("set").served.size(), set_before + 8);
  EXPECT_EQ(Get("served"), Look("served").served.size());
  EXPECT_EQ(ReplicasThatDiffer(), 0u);
}

TEST_P(TimeTest, ClocksThatAreApartServeNothingTwice) {
  HostClerks();
  Start({"a", "b", "c"});
  cluster_->world().SetWallClock("a", absl::Seconds(4));
  cluster_->world().SetWallClock("b", absl::ZeroDuration());
  cluster_->world().SetWallClock("c", absl::Seconds(-4));
  for (const auto* key : {"x", "y", "z"}) {
    Remind(key, absl::Seconds(2), absl::Seconds(2), CatchUp::kAll);
  }
  cluster_->Run(absl::Seconds(7));
  for (const auto* name : {"a", "b"}) {
    cluster_->Kill(name);
    cluster_->Run(absl::Seconds(7));
    cluster_->Restart(name);
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
  for (const auto* key : {"x", "y", "z"}) {
    const auto seen = Look(key);
    EXPECT_GE(seen.served.size(), 6u);
    ExpectRhythm(seen.served, absl::Seconds(2));
  }
}

TEST_P(TimeTest, AReminderThatFailsComesAgainUntilItSucceeds) {
  HostClerks();
  Start({"a", "b", "c"});
  Remind("x", absl::Seconds(1), absl::ZeroDuration());
  office_.fails_its_reminders.insert("x");
  cluster_->Run(absl::Milliseconds(1500));
  EXPECT_GE(office_.failures, 1u);
  EXPECT_TRUE(Look("x").served.empty());
  office_.fails_its_reminders.clear();
  cluster_->Run(absl::Seconds(10));
  EXPECT_EQ(Look("x").served.size(), 1u);
}

TEST_P(TimeTest, AReminderThatAlwaysFailsBacksOffAndIsServedOnceItCan) {
  HostClerks();
  Start({"a", "b", "c"});
  office_.fails_its_reminders.insert("x");
  Remind("x", absl::Seconds(1), absl::ZeroDuration());
  cluster_->Run(absl::Minutes(2));
  // The pauses double from 100 ms, and each is shortened by up to half.
  EXPECT_GE(office_.failures, 11u);
  EXPECT_LE(office_.failures, 12u);
  EXPECT_EQ(Add("x", 5), 5u);
  office_.fails_its_reminders.clear();
  cluster_->Run(absl::Minutes(5));
  EXPECT_EQ(Look("x").served.size(), 1u);
}

TEST_P(TimeTest, AnErasedActorBeginsAgainAndLeavesNothing) {
  HostClerks();
  Start({"a", "b", "c"});
  EXPECT_EQ(Add("x", 5), 5u);
  Remind("x", absl::Seconds(5), absl::Seconds(5));
  cluster_->Await(At("x").Erase());
  EXPECT_EQ(Look("x").value, 0u);
  EXPECT_EQ(office_.activated["x"], 2u);
  EXPECT_EQ(office_.deactivated["x"], 0u);
  cluster_->Kill(cluster_->PrimaryOf(ClerkId("x")));
  EXPECT_EQ(Look("x").value, 0u);
  cluster_->Run(absl::Seconds(20));
  EXPECT_TRUE(Look("x").served.empty());
  // Waits longer than the idle timeout, and longer than an actor keeps records of the calls that it
  // got.
  cluster_->Run(absl::Minutes(14));
  for (const auto& name : cluster_->names()) {
    if (!cluster_->has(name)) continue;
    EXPECT_EQ(StatusOf(name).stored, 0u) << name;
  }
  EXPECT_EQ(Add("x"), 1u);
}

TEST_P(TimeTest, AnErasedActorThatCallsOthersIsNotTakenForItsPast) {
  HostClerks();
  Start({"a", "b", "c"});
  for (int round = 0; round < 3; ++round) {
    for (int i = 0; i < 3; ++i) {
      Remind("x", absl::Seconds(i + 1), absl::ZeroDuration(), CatchUp::kOnce, std::to_string(i));
    }
    cluster_->Run(absl::Seconds(5));
    EXPECT_EQ(Look("x").served.size(), 3u);
    cluster_->Await(At("x").Erase());
    // After 13 minutes, nothing is left of x.
    cluster_->Run(round == 0 ? absl::Seconds(1) : absl::Minutes(13));
  }
  EXPECT_EQ(Get("x"), 9u);
}

// Its reminder lets another puppet count, and lasts a second.
class BillerActor final : public PuppetActor, public WithReminders {
 public:
  BillerActor(PuppetStrings& strings, std::vector<std::string>& ended)
      : PuppetActor(strings), ended_(ended) {}

 private:
  Task<void> OnReminder(const DueReminder& reminder) override {
    const uint64_t count = co_await context().Get<Puppet>("bank").Count();
    co_await context().Sleep(absl::Seconds(1));
    ended_.push_back(absl::StrCat(reminder.name, " ", count));
  }
  std::vector<std::string>& ended_;
};

TEST_P(TimeTest, AnInterruptedReminderGoesOnWhateverOnActivateDoes) {
  PuppetStrings strings{.method = [](ActorContext& context) {
    SetReminder(context, "bill", {.after = absl::Milliseconds(10)});
    SetReminder(context, "expire", {.after = absl::Hours(24)});
  }};
  std::vector<std::string> ended;
  registry_.Host<BillerActor>([&] { return std::make_unique<BillerActor>(strings, ended); });
  for (const std::string how : {"set", "cancel", "erase"}) {
    Start({"a", "b", "c"});
    KJ_DEFER(cluster_ = nullptr);
    auto biller = client_->Get<Puppet>("biller");
    cluster_->Await(biller.Act());
    cluster_->Run(absl::Milliseconds(500));
    strings.on_activate = [how, done = false](ActorContext& context) mutable {
      if (context.key() != "biller" || std::exchange(done, true)) return;
      if (how == "set") SetReminder(context, "bill", {.after = absl::Hours(1)});
      if (how == "cancel") CancelReminder(context, "bill");
      if (how == "erase") context.Erase();
    };
    cluster_->Kill(cluster_->PrimaryOf(biller.id()));
    cluster_->Run(absl::Seconds(5));
    EXPECT_EQ(std::exchange(ended, {}), std::vector<std::string>{"bill 1"}) << how;
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, TimeTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 3))));

}  // namespace
}  // namespace troupe
