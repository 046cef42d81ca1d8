// Finder: finds planted bugs, names their places, and lets correct actors pass.
#include "troupe/testing/finder.h"

#include <gmock/gmock.h>

#include <unordered_set>

#include "suspect.troupe.h"
#include "troupe/fetch/fetch.h"
#include "troupe/reminders/reminders.h"
#include "troupe/state_map/state_map.h"
#include "troupe/transactions/transaction.h"
#include "troupe/workflows/workflow.h"

namespace troupe::testing {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;
using Other = Suspect::Ref;
using Answer = Task<int64_t>;

// Runs the code of the test.
struct Self final : WithWorkflows<Suspect, Self>, Reminded {
  struct Code {
    std::function<Answer(Self&, Other, int64_t)> act;
    std::function<int64_t(Self&)> look;
    std::function<void(Self&)> activate, remind, load;
    std::function<Task<void>(Workflow&, Other)> work;
    bool look_adds;
  };
  static inline Code code;

  Answer Act(Other other, int64_t n) override {
    if (code.act) co_return co_await code.act(*this, other, n);
    co_return state_.value += n;
  }
  Answer Look() override {
    if (code.look_adds) co_await Sink().Add(1);
    co_return code.look ? code.look(*this) : state_.value;
  }
  Task<void> Add(int64_t n) override {
    if (n == 13) co_await Fail("bad luck");
    state_.value += n;
  }
  static Task<void> Work(Workflow& flow, Other other) { return code.work(flow, other); }
  Task<void> OnActivate() override {
    if (code.activate) code.activate(*this);
    co_return;
  }
  Task<void> OnReminder(const DueReminder&) override { co_return code.remind(*this); }
  void Save(SuspectState::Builder out) const override {
    auto state = state_;
    state.members.assign(members.begin(), members.end());
    state.Write(out);
  }
  void Load(SuspectState::Reader in) override {
    state_.value = in.getValue();
    for (int64_t member : in.getMembers()) members.insert(member);
    if (code.load) code.load(*this);
  }
  Other Sink(int64_t n = 0) { return context().Get<Suspect>("sink" + std::to_string(n)); }

  using WithWorkflows::context;
  using WithWorkflows::state_;
  int64_t unsaved = 0;
  std::optional<int64_t> cache;
  std::unordered_set<int64_t> members;
  StateMap<int64_t, int64_t> map{*this, "map"};
  ActorTimer timer;
};

class FinderTest : public ::testing::Test {
 protected:
  FinderTest() { code = {}; }

  std::string Search(FinderOptions options = {}) {
    options.loop_limit *= TROUPE_TEST_SLOWDOWN;
    Finder finder(options);
    finder.Host<Self>(type_options_);
    finder.Do("act", [](Play& play) -> Task<void> {
      const int64_t n = play.Number(1, 9);
      co_await play.tally().Add(n, play.Any<Suspect>().Act(play.Any<Suspect>(), n));
    });
    finder.Do("look", [](Play& play) -> Task<void> { co_await play.Any<Suspect>().Look(); });
    if (code.work)
      finder.Do("work", [](Play& play) {
        return play.Any<Suspect>().Work(play.NewId(), play.Any<Suspect>());
      });
    finder.FakeWeb([](Play& play, const WebRequest&) {
      return WebAnswer{play.Number(0, 4) == 2 ? 503u : 200u, {}, ""};
    });
    if (more) more(finder);
    return finder.Search();
  }
  void ExpectNoAlarm() { EXPECT_EQ(Search({.seeds = 30}), ""); }
  static void AddsUp(Finder& finder) {
    finder.AtEnd([](Play& play) -> Task<void> {
      int64_t sum = 0;
      for (auto suspect : play.All<Suspect>()) sum += co_await suspect.Look();
      EXPECT_TRUE(play.tally().Allows(sum));
    });
  }

  Self::Code& code = Self::code;
  std::function<void(Finder&)> more;
  ActorTypeOptions type_options_;
};

constexpr char kUnsaved[] = "Suspect.act depends on a member that is not saved or not loaded";
constexpr char kOtherwise[] = "Suspect.act does something else when it runs again";

// ---- State

TEST_F(FinderTest, FindsAnUnsavedMemberUnlessItIsAllowed) {
  code.act = [](Self& self, Other, int64_t n) -> Answer { co_return self.unsaved += n; };
  EXPECT_THAT(Search(), AllOf(HasSubstr(kUnsaved), HasSubstr("reduced to 2 steps")));
  more = [](Finder& finder) { finder.Allow(kUnsaved); };
  EXPECT_EQ(Search({.seeds = 3}), "");
}

TEST_F(FinderTest, FindsAnUnsavedMemberThatOnlyDecidesACallBesideATimer) {
  code.activate = [](Self& self) {
    self.timer = self.context().StartTimer({.every = absl::Milliseconds(50)}, [] {});
  };
  code.act = [](Self& self, Other other, int64_t) -> Answer {
    if (++self.unsaved == 3) self.context().Tell(other).Add(1);
    co_return 0;
  };
  EXPECT_THAT(Search(), HasSubstr(kUnsaved));
}

TEST_F(FinderTest, FindsWhatLoadForgets) {
  code.load = [](Self& self) { self.state_.value = 0; };
  EXPECT_THAT(Search(), HasSubstr("Load does not restore everything"));
}

TEST_F(FinderTest, FindsEachKindOfChangeInARead) {
  code.look = [](Self& self) { return ++self.state_.value; };
  EXPECT_THAT(Search(), HasSubstr("Suspect.look is $readOnly, but changes the state"));
  code.look = [](Self& self) { return ++self.unsaved; };
  EXPECT_THAT(Search(), HasSubstr("Suspect.look is $readOnly, but changes a member"));
  code.look = [](Self& self) { return self.map.Put(1, 1), 0; };
  EXPECT_THAT(Search(), HasSubstr("Suspect.look does what troupe refuses"));
  code = {};
  code.look_adds = true;
  EXPECT_THAT(Search(), HasSubstr("Suspect.look does what troupe refuses"));
}

TEST_F(FinderTest, MindsACacheOnlyIfItIsStale) {
  code.look = [](Self& self) { return *(self.cache = self.cache.value_or(self.state_.value)); };
  EXPECT_THAT(Search(), HasSubstr("Suspect.look depends on a member"));
  code.act = [](Self& self, Other, int64_t n) -> Answer {
    self.cache.reset();
    co_return self.state_.value += n;
  };
  ExpectNoAlarm();
}

TEST_F(FinderTest, AcceptsACacheOfAnotherActorsAnswer) {
  code.act = [](Self& self, Other, int64_t n) -> Answer {
    if (!self.cache) self.cache = co_await self.Sink().Look();
    co_return self.state_.value += n + *self.cache;
  };
  ExpectNoAlarm();
}

TEST_F(FinderTest, AcceptsWhatOnActivateDoes) {
  code.activate = [](Self& self) {
    self.unsaved = 7;
    self.timer = self.context().StartTimer({.every = absl::Milliseconds(70)}, [&self] {
      if ((self.state_.value += self.unsaved) > 100) self.timer.Cancel();
    });
  };
  ExpectNoAlarm();
  code.activate = [](Self& self) { ++self.state_.value; };
  ExpectNoAlarm();
}

// ---- Second runs

TEST_F(FinderTest, FindsRealClocksRandomNumbersAndStatics) {
  static int64_t calls = 0;
  const std::function<int64_t()> sources[] = {
      [] { return time(nullptr) / 86400; },
      [] { return std::chrono::system_clock::now().time_since_epoch() / std::chrono::hours(1); },
      [] { return std::rand(); }, [] { return ++calls; }};
  for (const auto& source : sources) {
    code.act = [&](Self& self, Other, int64_t) -> Answer {
      self.state_.value = source();
      co_return 0;
    };
    EXPECT_THAT(Search(), AllOf(HasSubstr(kOtherwise), HasSubstr("reduced to 1 step")));
  }
}

TEST_F(FinderTest, AcceptsTheTimeAndChanceOfTheContextInAllEffects) {
  code.act = [](Self& self, Other other, int64_t) -> Answer {
    ActorContext& context = self.context();
    co_await self.Sink().Add(absl::ToUnixMillis(context.Now()) + context.Random() % 100);
    auto sent = Fetch(context, {"https://pay.example", absl::FormatTime(context.Now())});
    co_await sent;
    context.Tell(other).Add(absl::ToUnixMillis(context.Now()));
    co_return 0;
  };
  ExpectNoAlarm();
}

TEST_F(FinderTest, AllowsHarmlessChanceAsItAdvisesButNotInAwaitedCalls) {
  const std::string text = std::string(kOtherwise) + ", in its outcome";
  code.act = [](Self& self, Other other, int64_t n) -> Answer {
    if (n > 5) self.context().Tell(other).Add(time(nullptr));
    co_return self.state_.value = std::rand();
  };
  EXPECT_THAT(Search(),
              AllOf(HasSubstr("safe in production"), HasSubstr("Allow(\"" + text + "\")")));
  more = [&](Finder& finder) { finder.Allow(text); };
  ExpectNoAlarm();
  code.act = [](Self& self, Other, int64_t) -> Answer {
    co_await self.Sink().Add(std::rand());
    co_return 0;
  };
  EXPECT_THAT(Search(), AllOf(HasSubstr(kOtherwise), Not(HasSubstr("safe in production"))));
}

TEST_F(FinderTest, MindsTheOrderOfAHashTableOnlyInWhatIsAwaited) {
  code.act = [](Self& self, Other, int64_t n) -> Answer {
    self.members.insert(n);
    for (int64_t member : self.members) co_await self.Sink().Add(member);
    co_return 0;
  };
  EXPECT_THAT(Search(), HasSubstr("Suspect.act d"));
  code.act = [](Self& self, Other, int64_t n) -> Answer {
    self.members.insert(n);
    for (int64_t member : self.members) self.context().Tell(self.Sink(member)).Add(1);
    co_return 0;
  };
  ExpectNoAlarm();
}

TEST_F(FinderTest, FindsAWorkflowThatReplaysDifferently) {
  code.work = [](Workflow<Self>& flow, Other other) -> Task<void> {
    co_await other.Add(std::rand());
    co_await flow.Sleep(absl::Hours(48));
  };
  EXPECT_THAT(Search(), AllOf(HasSubstr("only in flow.Step()"), Not(HasSubstr("Patched"))));
  code.work = [](Workflow<Self>& flow, Other other) -> Task<void> {
    co_await other.Add(time(nullptr) / 86400);
    co_await flow.Sleep(absl::Hours(48));
  };
  EXPECT_THAT(Search(), HasSubstr("its code differs from its history"));
}

TEST_F(FinderTest, AcceptsTransactionsRemindersRequestsAndWorkflows) {
  code.act = [](Self& self, Other, int64_t n) -> Answer {
    auto moved = Transact(self.context(), [n](Transaction& tx) -> Task<void> {
      co_await tx.Get<Suspect>("left").Add(-n);
      co_await tx.Get<Suspect>("right").Add(n + 5);
    });
    co_await moved;
    self.map.Put(0, self.map.Get(0).value_or(0) + n);
    SetReminder(self.context(), "book", {.after = absl::Minutes(n)});
    co_return 0;
  };
  code.remind = [](Self& self) { self.state_.value = *self.map.Get(0); };
  code.work = [](Workflow<Self>& flow, Other) -> Task<void> {
    const int number = flow.Step("draw", [](Self&) { return std::rand(); });
    auto sent = flow.Fetch({"https://pay.example", std::to_string(number)});
    co_await sent;
    co_await flow.Sleep(absl::Minutes(1));
    co_await flow.Get<Suspect>("left").Add(13);
  };
  more = AddsUp;
  ExpectNoAlarm();
}

TEST_F(FinderTest, AcceptsPoolsAndFakes) {
  struct DoublerActor final : Doubler::Actor {
    Answer Twice(int64_t n) override { co_return 2 * n; }
  };
  code.act = [](Self& self, Other, int64_t n) -> Answer {
    co_await self.Sink().Add(n);
    co_return co_await self.context().Pool<Doubler>().Twice(n);
  };
  more = [](Finder& finder) {
    finder.Host<DoublerActor>();
    finder.Prepare([](Harness& harness) { harness.Fake<Suspect>("sink0"); });
  };
  ExpectNoAlarm();
}

// ---- Failures

TEST_F(FinderTest, OutlivesCrashesAndEndlessLoops) {
  code.act = [](Self&, Other, int64_t n) -> Answer { co_return n > 5 ? std::abort(), 0 : 0; };
  EXPECT_THAT(Search(), AllOf(HasSubstr("Suspect.act of Suspect/k0 crashes its node"),
                              HasSubstr("n = 6"), HasSubstr("Seed ")));
  code.act = [](Self&, Other, int64_t) -> Answer {
    for (volatile bool on = true; on;) {
    }
    co_return 0;
  };
  EXPECT_THAT(Search({.steps = 2, .loop_limit = absl::Milliseconds(300)}),
              HasSubstr("is in an endless loop, or blocks its thread"));
}

TEST_F(FinderTest, FindsActorsThatWaitForEver) {
  code.act = [](Self& self, Other other, int64_t n) -> Answer {
    if (other.id() != self.context().id()) co_await other.Add(n);
    co_return 0;
  };
  ExpectNoAlarm();  // One of them gives way.
  code.act = [](Self& self, Other other, int64_t n) -> Answer {
    co_await self.Sink().Add(n);
    if (other.id() != self.context().id()) co_await other.Add(n);
    co_return 0;
  };
  EXPECT_THAT(Search(), HasSubstr("call cycle"));
  code.act = [](Self&, Other other, int64_t) { return other.Look(); };
  EXPECT_THAT(Search({.keys = 1}), HasSubstr("call cycle"));
  code.act = [](Self&, Other, int64_t) { return kj::Promise<int64_t>(kj::NEVER_DONE); };
  EXPECT_THAT(Search({.steps = 1, .keys = 1}), HasSubstr("the run does not come to an end"));
}

TEST_F(FinderTest, FindsFailuresThatNoCallerSees) {
  code.act = [](Self& self, Other other, int64_t n) -> Answer {
    self.context().Tell(other).Add(n + 6);
    co_return 0;
  };
  EXPECT_THAT(Search(), AllOf(HasSubstr("becomes a dead letter"), HasSubstr("Suspect.add")));
  code.act = [](Self& self, Other, int64_t) -> Answer {
    SetReminder(self.context(), "bill", {.after = absl::Hours(24 * 30)});
    co_return 0;
  };
  code.remind = [](Self&) { throw std::runtime_error("no address"); };
  EXPECT_THAT(Search(), AllOf(HasSubstr("actor suspended"), HasSubstr("no address")));
}

// ---- Conditions

TEST_F(FinderTest, FindsWorkThatAFaultLosesAndReplaysIt) {
  code.act = [](Self& self, Other, int64_t n) -> Answer {
    self.unsaved += n;
    self.timer = self.context().StartTimer({.after = absl::Seconds(5)}, [&self] {
      self.state_.value += std::exchange(self.unsaved, 0);
    });
    co_return 0;
  };
  more = AddsUp;
  const std::string report = Search({.steps = 8});
  ASSERT_THAT(report,
              AllOf(HasSubstr("a condition does not hold"), HasSubstr("reduced to 2 steps")));
  const size_t at = report.find('=', report.find("TROUPE_REPLAY")) + 1;
  setenv("TROUPE_REPLAY", report.substr(at, report.find(' ', at) - at).c_str(), 1);
  KJ_DEFER(unsetenv("TROUPE_REPLAY"));
  EXPECT_EQ(Search({.steps = 8}), report);
}

TEST_F(FinderTest, FindsNoHalfDoneMethodWhereAClientHasTimedOut) {
  code.act = [](Self& self, Other, int64_t n) -> Answer {
    auto outcome = co_await Settled(self.Sink().Add(n));
    if (outcome.ok()) self.state_.value -= n;
    co_return 0;
  };
  more = [](Finder& finder) {
    finder.AtEnd([](Play& play) -> Task<void> {
      int64_t sum = co_await play.Get<Suspect>("sink0").Look();
      for (auto suspect : play.All<Suspect>()) sum += co_await suspect.Look();
      EXPECT_EQ(sum, 0);
    });
  };
  ExpectNoAlarm();
}

TEST_F(FinderTest, WaitsForAWorkflowThatStartsLate) {
  code.act = [](Self& self, Other, int64_t) -> Answer {
    self.timer = self.context().StartTimer({.after = absl::Seconds(5)}, [&self] {
      self.context().Tell(self.Sink()).Work("late", self.Sink(1));
    });
    co_return 0;
  };
  code.work = [](Workflow<Self>& flow, Other other) -> Task<void> {
    for (int i = 0; i < 6; ++i) co_await flow.Sleep(absl::Minutes(20));
    co_await other.Add(1);
  };
  Finder finder({.seeds = 1, .steps = 1});
  finder.Host<Self>();
  finder.Do("nothing", [](Play&) -> Task<void> { co_return; });
  finder.AtStart(
      [](Play& play) -> Task<void> { co_await play.Any<Suspect>().Act(play.Any<Suspect>(), 1); });
  finder.AtEnd([](Play& play) -> Task<void> {
    const int64_t value = co_await play.Get<Suspect>("sink1").Look();
    EXPECT_EQ(value, 1);
  });
  finder.Run();
}

TEST_F(FinderTest, ExplainsALongSleepAndALostState) {
  more = [](Finder& finder) {
    finder.AtEnd([](Play& play) { return play.Sleep(absl::Hours(1)); });
  };
  EXPECT_THAT(Search({.seeds = 1, .steps = 1}),
              AllOf(HasSubstr("AtEnd() still waits"), HasSubstr("in play.Sleep()")));
  more = AddsUp;
  EXPECT_EQ(Search({.seeds = 10, .steps = 6, .power_cuts = true}), "");
  type_options_.memory_only = true;
  EXPECT_THAT(Search({.steps = 6, .power_cuts = true}), HasSubstr("$Troupe.memoryOnly actors do"));
}

TEST_F(FinderTest, ShowsTheFaultsOfALongStoryButNoIdleTimers) {
  code.activate = [](Self& self) {
    self.timer = self.context().StartTimer({.every = absl::Seconds(1)}, [] {});
  };
  more = [](Finder& finder) {
    const auto talk = [](Play& play) -> Task<void> {
      for (int i = 0; i < 30; ++i) co_await play.Any<Suspect>().Add(1);
      co_await play.Sleep(absl::Seconds(2));
    };
    finder.AtStart(talk);
    finder.AtEnd(talk);
    finder.AtEnd([](Play&) -> Task<void> { co_await Fail("wrong"); });
  };
  EXPECT_THAT(
      Search({.seeds = 1, .steps = 1}),
      AllOf(HasSubstr("    ..."), HasSubstr("* the wall clocks jump"), Not(HasSubstr("a timer"))));
}

TEST_F(FinderTest, ChecksWhatMustAlwaysHold) {
  more = [](Finder& finder) {
    finder.Always<SuspectState>([](auto state) { EXPECT_NE(state.getValue(), 12); });
  };
  EXPECT_THAT(Search(), HasSubstr("saves (value = 12"));
  more = [](Finder& finder) { finder.Always([](Play&) -> Task<void> { co_await Fail("wrong"); }); };
  EXPECT_THAT(Search(), HasSubstr("Always() has thrown: wrong"));
}

TEST_F(FinderTest, RefusesATestThatTestsNothing) {
  code.look = [](Self&) -> int64_t { throw std::runtime_error("closed"); };
  EXPECT_THAT(Search({.seeds = 20}), HasSubstr("the action \"look\" has never succeeded"));
  code.act = [](Self& self, Other, int64_t) {
    return Other(self.context().Origin(), {capnp::typeId<SuspectState>(), "x"}, {}).Look();
  };
  EXPECT_THAT(Search(), HasSubstr("whose type the test does not host"));
  const auto error_of = [](auto work) {
    auto error = kj::runCatchingExceptions(kj::mv(work));
    return Words(KJ_ASSERT_NONNULL(error));
  };
  EXPECT_NONFATAL_FAILURE(Finder(), "this Finder has tested nothing");
  EXPECT_THAT(error_of([] { Finder().Run(); }), HasSubstr("a Finder needs actions"));
  EXPECT_THAT(error_of([&] { Search({.clients = 0}); }), HasSubstr("a Finder needs at least 1"));
  setenv("TROUPE_REPLAY", "1:99", 1);
  KJ_DEFER(unsetenv("TROUPE_REPLAY"));
  EXPECT_THAT(error_of([&] { Search(); }), HasSubstr("TROUPE_REPLAY must be a seed"));
}

}  // namespace
}  // namespace troupe::testing
