// Tests of reminders that follow a calendar, in a cluster whose nodes die and whose clocks jump.
#include <map>

#include "cluster_fixture.h"
#include "digest.h"
#include "local_times.h"
#include "puppet.h"
#include "seeds.h"
#include "troupe/reminders/reminders.h"

namespace troupe {
namespace {

// For each due time whose OnReminder() has ended: what the actor "counter" has answered to it.
using Served = std::map<absl::Time, uint64_t>;

// OnReminder() has an effect, and then takes two seconds, in which its node may die.
class RemindedPuppet final : public PuppetActor, public WithReminders {
 public:
  RemindedPuppet(PuppetStrings& strings, Served& served) : PuppetActor(strings), served_(served) {}

 private:
  Task<void> OnReminder(const DueReminder& reminder) override {
    auto counting = context().Get<Puppet>("counter").Count();
    const uint64_t count = co_await counting;
    auto slept = context().Sleep(absl::Seconds(2));
    co_await slept;
    served_[reminder.due] = count;
  }
  Served& served_;
};

class CalendarReminderTest : public ClusterFixture {
 protected:
  void Begin(const std::string& now, std::vector<std::string> names = {"a", "b", "c"}) {
    registry_.Host<DigestActor>();
    registry_.Host<RemindedPuppet>(
        [this] { return std::make_unique<RemindedPuppet>(strings_, served_); });
    auto options = Options();
    options.node.membership.clock_patience = absl::ZeroDuration();
    Start(std::move(names), options);
    JumpTo(now);
  }
  // Sets all clocks to two seconds before `time`, and runs until a second after it.
  void JumpTo(const std::string& time) {
    const absl::Time now = cluster_->world().machine("client").control().clock().WallNow();
    for (const auto& name : cluster_->names())
      cluster_->world().SetWallClock(name, LocalTimeOf(time) - absl::Seconds(2) - now);
    cluster_->Run(absl::Seconds(3));
  }
  // Returns the error, if there is one.
  std::string Set(const ReminderOptions& options) {
    strings_.method = [options](ActorContext& context) { SetReminder(context, "bell", options); };
    return ErrorOf(client_->Get<Puppet>("x").Act().AsPromise());
  }
  void KillAndRestartThePrimary() {
    const std::string node = cluster_->PrimaryOf(client_->Get<Puppet>("x").id());
    cluster_->Kill(node);
    cluster_->Run(absl::Seconds(3));
    cluster_->Restart(node);
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
  // Expects that the reminder has taken effect once for each of these times, and for no other.
  void ExpectServed(std::initializer_list<const char*> times) {
    cluster_->Run(absl::Seconds(3));
    Served expected;
    for (const char* time : times) expected.emplace(LocalTimeOf(time), expected.size() + 1);
    EXPECT_EQ(served_, expected);
    EXPECT_EQ(cluster_->Await(client_->Get<Puppet>("counter").Count()), times.size() + 1);
  }

  const ReminderOptions nightly_{.cron = "30 2 * * *", .time_zone = "Europe/Berlin"};
  PuppetStrings strings_;
  Served served_;
};

TEST_P(CalendarReminderTest, AMovedTimeRunsOnceForEachDateAlsoIfItHasPassedAlready) {
  Begin("2026-01-05 00:00Z");
  ASSERT_EQ(Set({.cron = "0 2 * * *", .time_zone = "UTC"}), "no error");
  JumpTo("2026-01-05 02:00Z");
  cluster_->Run(absl::Seconds(3));
  ASSERT_EQ(Set({.cron = "0 3 * * *", .time_zone = "UTC"}), "no error");
  JumpTo("2026-01-05 03:00Z");
  JumpTo("2026-01-06 02:30Z");
  ASSERT_EQ(Set({.cron = "0 1 * * *", .time_zone = "UTC"}), "no error");
  cluster_->Run(absl::Seconds(1));
  ExpectServed({"2026-01-05 02:00Z", "2026-01-06 01:00Z"});
}

TEST_P(CalendarReminderTest, TheDigestOfTheGuideComesOnWorkingDaysAtTheLocalTime) {
  Begin("2026-03-06 00:00Z", {"a"});  // The Friday before New York changes its clocks.
  const auto digest = client_->Get<Digest>("ann");
  cluster_->Await(digest.Subscribe("America/New_York"));
  for (const auto& [time, sent] :
       {std::pair("2026-03-06 07:29-05:00", 0u), std::pair("2026-03-06 07:30-05:00", 1u),
        std::pair("2026-03-09 07:29-04:00", 1u), std::pair("2026-03-09 07:30-04:00", 2u)}) {
    JumpTo(time);
    EXPECT_EQ(cluster_->Await(digest.Sent()), sent) << time;
  }
}

TEST_P(CalendarReminderTest, ItRunsOnceEachNightThoughItsNodeDiesAndAnHourRepeats) {
  Begin("2026-10-24 00:00Z");
  ASSERT_EQ(Set(nightly_), "no error");
  for (const char* time : {"2026-10-24 02:30+02:00", "2026-10-25 02:30+02:00",
                           "2026-10-25 02:30+01:00", "2026-10-26 02:30+01:00"}) {
    JumpTo(time);
    KillAndRestartThePrimary();
  }
  ExpectServed({"2026-10-24 02:30+02:00", "2026-10-25 02:30+02:00", "2026-10-26 02:30+01:00"});
}

TEST_P(CalendarReminderTest, AClockThatWasAheadNeitherRepeatsNorSilencesIt) {
  Begin("2026-06-01 00:00Z");
  ASSERT_EQ(Set(nightly_), "no error");
  for (const char* time :
       {"2026-06-01 02:30+02:00", "2026-06-01 02:00+02:00", "2026-06-01 02:30+02:00"}) {
    JumpTo(time);
    cluster_->Run(absl::Seconds(2));
  }
  EXPECT_EQ(served_, (Served{{LocalTimeOf("2026-06-01 02:30+02:00"), 1}}));

  JumpTo("2036-01-01 12:00Z");
  cluster_->Run(absl::Seconds(2));
  JumpTo("2026-06-01 12:00Z");
  JumpTo("2026-06-02 02:30+02:00");
  cluster_->Run(absl::Seconds(2));
  EXPECT_EQ(served_[LocalTimeOf("2036-01-01 02:30+01:00")], 2u);
  EXPECT_EQ(served_[LocalTimeOf("2026-06-02 02:30+02:00")], 3u);
}

// The second call comes while missed due times still wait, which a new reminder would not have.
TEST_P(CalendarReminderTest, SettingAnEqualOneAgainChangesNothing) {
  Begin("2026-06-01 12:00Z", {"a"});
  ASSERT_EQ(Set({.cron = "@daily", .time_zone = "UTC", .catch_up = CatchUp::kAll}), "no error");
  strings_.task = [](ActorContext& context) -> Task<void> {
    auto slept = context.Sleep(absl::Seconds(4));
    co_await slept;
    SetReminder(context, "bell",
                {.cron = "0 0 * * *", .time_zone = "UTC", .catch_up = CatchUp::kAll});
  };
  auto acted = client_->Get<Puppet>("x").Act().AsPromise().eagerlyEvaluate(nullptr);
  JumpTo("2026-06-03 12:00Z");
  EXPECT_EQ(ErrorOf(kj::mv(acted)), "no error");
  cluster_->Run(absl::Seconds(2));
  ExpectServed({"2026-06-02 00:00Z", "2026-06-03 00:00Z"});
}

TEST_P(CalendarReminderTest, ANodeWithoutTheZoneKeepsItsOffsetAndSaysSo) {
  Begin("2026-06-01 00:00Z");
  ASSERT_EQ(Set(nightly_), "no error");
  JumpTo("2026-06-01 02:30+02:00");
  const WithoutZoneDatabase without;
  KillAndRestartThePrimary();
  EXPECT_EQ(Set(nightly_), "no error");
  EXPECT_THAT(Set({.cron = "@daily", .time_zone = "Asia/Tokyo"}),
              ::testing::HasSubstr("install the package tzdata"));
  JumpTo("2026-06-02 02:30+02:00");
  ExpectServed({"2026-06-01 02:30+02:00", "2026-06-02 02:30+02:00"});
  EXPECT_TRUE(cluster_->world().log().Contains("goes by the last known offset of its time zone"));
}

TEST_P(CalendarReminderTest, WrongOptionsGetAnErrorThatNamesThem) {
  Begin("2026-06-01 00:00Z", {"a"});
  const std::pair<ReminderOptions, const char*> table[] = {
      {{.cron = "@daily"}, "has `cron`, so it needs a `time_zone`"},
      {{.every = absl::Hours(24), .time_zone = "UTC"}, "has a `time_zone`, but no `cron`"},
      {{.every = absl::Hours(1), .cron = "@daily", .time_zone = "UTC"}, "cannot have `at`"},
      {{.cron = "0 0 30 2 *", .time_zone = "UTC"},
       "reminder bell has a wrong cron expression \"0 0 30 2 *\": the month 2 never has a day 30"},
      {{.cron = "@daily", .time_zone = "Berlin"}, "knows no time zone \"Berlin\""},
  };
  for (const auto& [options, error] : table) EXPECT_THAT(Set(options), ::testing::HasSubstr(error));
}

INSTANTIATE_TEST_SUITE_P(Seeds, CalendarReminderTest,
                         ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 3))));

}  // namespace
}  // namespace troupe
