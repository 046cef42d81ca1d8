// Fuzzer: finds planted bugs, names their places, and lets correct actors pass.
#include "troupe/testing/fuzzer.h"
#include "troupe/actors/module_context.h"

#include <gmock/gmock.h>

#include <unordered_set>

#include "suspect.troupe.h"
#include "troupe/fetch/fetch.h"
#include "troupe/reminders/reminders.h"
#include "troupe/state_map/state_map.h"
#include "troupe/transactions/transaction.h"
#include "troupe/workflows/workflow.h"

void CrashInLineFour();

namespace troupe::testing {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;
using Other = Suspect::Ref;
using Answer = Task<int64_t>;

// Runs the code of the test.
struct Self final : Suspect::Actor, WithReminders {
  struct Code {
    std::function<Answer(Self&, Other, int64_t)> act;
    std::function<int64_t(Self&)> look;
    std::function<void(Self&, int64_t)> added;
    std::function<void(Self&)> activate, remind, load;
    std::function<void(const Self&)> save;
    std::function<Task<void>(Self&)> remind_and_wait;
    std::function<Task<void>(Workflow&, Other)> work;
    bool look_adds;
  };
  static inline Code code;

  Answer Act(Other other, int64_t n) override {
    if (code.act) co_return co_await code.act(*this, other, n);
    co_return state_.value += n;
  }
  Answer Look() const override {
    Self& self = const_cast<Self&>(*this);  // Bugs can get around `const`.
    if (code.look_adds) co_await self.Sink().Add(1);
    co_return code.look ? code.look(self) : state_.value;
  }
  Task<void> Add(int64_t n) override {
    if (n == 13) throw Error("bad luck");
    state_.value += n;
    if (code.added) code.added(*this, n);
    co_return;
  }
  Task<void> Refuse() override { throw TooMuch::Error({.by = 1}); }
  static Task<void> Work(Workflow& flow, Other other) { return code.work(flow, other); }
  Task<void> OnActivate() override {
    if (code.activate) code.activate(*this);
    co_return;
  }
  Task<void> OnReminder(const DueReminder&) override {
    if (code.remind) code.remind(*this);
    if (code.remind_and_wait) co_await code.remind_and_wait(*this);
  }
  void Save(SuspectState::Builder out) const override {
    if (code.save) code.save(*this);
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

  using Suspect::Actor::context;
  using Suspect::Actor::state_;
  int64_t unsaved = 0;
  std::optional<int64_t> cache;
  std::unordered_set<int64_t> members;
  StateMap<int64_t, int64_t> map{*this, "map"};
  ActorTimer timer;
};

class FuzzerTest : public ::testing::Test {
 protected:
  FuzzerTest() { code = {}; }

  std::string Search(FuzzerOptions options = {}) {
    options.loop_limit *= TROUPE_TEST_SLOWDOWN;
    Fuzzer fuzzer(options);
    fuzzer.Host<Self>(type_options_);
    fuzzer.Do("act", [](Scenario& scenario) -> Task<void> {
      const int64_t n = scenario.Number(1, 9);
      co_await scenario.bounds().Add(n, scenario.Any<Suspect>().Act(scenario.Any<Suspect>(), n));
    });
    fuzzer.Do("look",
              [](Scenario& scenario) -> Task<void> { co_await scenario.Any<Suspect>().Look(); });
    if (code.work)
      fuzzer.Do("work", [](Scenario& scenario) {
        return scenario.Any<Suspect>().Work(scenario.NewId(), scenario.Any<Suspect>());
      });
    fuzzer.FakeWeb([](Scenario& scenario, const WebRequest&) {
      return WebAnswer{scenario.Number(0, 4) == 2 ? 503u : 200u, {}, ""};
    });
    if (more) more(fuzzer);
    return fuzzer.Search();
  }
  void ExpectNoAlarm() { EXPECT_EQ(Search({.seeds = 30}), ""); }
  static void AddsUp(Fuzzer& fuzzer) {
    fuzzer.AtEnd([](Scenario& scenario) -> Task<void> {
      int64_t sum = 0;
      for (auto suspect : scenario.All<Suspect>()) sum += co_await suspect.Look();
      EXPECT_TRUE(scenario.bounds().Allows(sum));
    });
  }

  Self::Code& code = Self::code;
  std::function<void(Fuzzer&)> more;
  ActorTypeOptions type_options_;
};

constexpr char kUnsaved[] = "Suspect.act depends on a member that is not saved or not loaded";
constexpr char kOtherwise[] = "Suspect.act does something else when it runs again";

// ---- State

TEST_F(FuzzerTest, FindsAnUnsavedMemberUnlessItIsAllowed) {
  code.act = [](Self& self, Other, int64_t n) -> Answer { co_return self.unsaved += n; };
  EXPECT_THAT(Search(), AllOf(HasSubstr(kUnsaved), HasSubstr("reduced to 2 steps")));
  more = [](Fuzzer& fuzzer) { fuzzer.Allow(kUnsaved); };
  EXPECT_EQ(Search({.seeds = 3}), "");
}

TEST_F(FuzzerTest, FindsAnUnsavedMemberThatOnlyDecidesACallBesideATimer) {
  code.activate = [](Self& self) {
    self.timer = self.context().StartTimer({.every = absl::Milliseconds(50)}, [] {});
  };
  code.act = [](Self& self, Other other, int64_t) -> Answer {
    if (++self.unsaved == 3) self.context().Tell(other).Add(1);
    co_return 0;
  };
  EXPECT_THAT(Search(), HasSubstr(kUnsaved));
}

TEST_F(FuzzerTest, FindsWhatLoadForgets) {
  code.load = [](Self& self) { self.state_.value = 0; };
  EXPECT_THAT(Search(),
              ::testing::ContainsRegex("Load does not restore everything .*: value: [0-9]+ -> 0"));
}

TEST_F(FuzzerTest, FindsEachKindOfChangeInARead) {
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

TEST_F(FuzzerTest, MindsACacheOnlyIfItIsStale) {
  code.look = [](Self& self) { return *(self.cache = self.cache.value_or(self.state_.value)); };
  EXPECT_THAT(Search(), HasSubstr("Suspect.look depends on a member"));
  code.act = [](Self& self, Other, int64_t n) -> Answer {
    self.cache.reset();
    co_return self.state_.value += n;
  };
  ExpectNoAlarm();
}

TEST_F(FuzzerTest, AcceptsACacheOfAnotherActorsAnswer) {
  code.act = [](Self& self, Other, int64_t n) -> Answer {
    if (!self.cache) self.cache = co_await self.Sink().Look();
    co_return self.state_.value += n + *self.cache;
  };
  ExpectNoAlarm();
}

TEST_F(FuzzerTest, AcceptsWhatOnActivateDoes) {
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

TEST_F(FuzzerTest, FindsRealClocksRandomNumbersAndStatics) {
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
    EXPECT_THAT(Search(), AllOf(HasSubstr(kOtherwise), HasSubstr("reduced to 1 step"),
                                Not(HasSubstr("members"))));
  }
}

TEST_F(FuzzerTest, AcceptsTheTimeAndChanceOfTheContextInAllEffects) {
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

TEST_F(FuzzerTest, AllowsHarmlessChanceAsItAdvisesButNotInAwaitedCalls) {
  const std::string text = std::string(kOtherwise) + ", in its outcome";
  code.act = [](Self& self, Other other, int64_t n) -> Answer {
    if (n > 5) self.context().Tell(other).Add(time(nullptr));
    co_return self.state_.value = std::rand();
  };
  EXPECT_THAT(Search(),
              AllOf(HasSubstr("safe in production"), HasSubstr("Allow(\"" + text + "\")")));
  more = [&](Fuzzer& fuzzer) { fuzzer.Allow(text); };
  ExpectNoAlarm();
  code.act = [](Self& self, Other, int64_t) -> Answer {
    co_await self.Sink().Add(std::rand());
    co_return 0;
  };
  EXPECT_THAT(Search(), AllOf(HasSubstr(kOtherwise), Not(HasSubstr("safe in production"))));
}

TEST_F(FuzzerTest, MindsTheOrderOfAHashTableOnlyInWhatIsAwaited) {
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

TEST_F(FuzzerTest, FindsAWorkflowThatReplaysDifferently) {
  code.work = [](Workflow& flow, Other other) -> Task<void> {
    co_await other.Add(std::rand());
    co_await flow.Sleep(absl::Hours(48));
  };
  EXPECT_THAT(Search(), AllOf(HasSubstr("only in flow.Step()"), Not(HasSubstr("Patched"))));
  code.work = [](Workflow& flow, Other other) -> Task<void> {
    co_await other.Add(time(nullptr) / 86400);
    co_await flow.Sleep(absl::Hours(48));
  };
  EXPECT_THAT(Search(), HasSubstr("its code differs from its history"));
}

TEST_F(FuzzerTest, AcceptsTransactionsRemindersRequestsAndWorkflows) {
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
  code.work = [](Workflow& flow, Other) -> Task<void> {
    const int number = flow.Step("draw", [](Self&) { return std::rand(); });
    auto sent = Fetch(flow, {"https://pay.example", std::to_string(number)});
    co_await sent;
    co_await flow.Sleep(absl::Minutes(1));
    co_await flow.Get<Suspect>("left").Add(13);
  };
  more = [](Fuzzer& fuzzer) {
    fuzzer.AllowError("bad luck");
    AddsUp(fuzzer);
  };
  ExpectNoAlarm();
}

TEST_F(FuzzerTest, AcceptsPoolsAndFakes) {
  struct DoublerActor final : Doubler::Actor {
    Answer Twice(int64_t n) override { co_return 2 * n; }
  };
  code.act = [](Self& self, Other, int64_t n) -> Answer {
    co_await self.Sink(n > 7).Add(n);
    co_return co_await self.context().Pool<Doubler>().Twice(n);
  };
  more = [](Fuzzer& fuzzer) {
    fuzzer.Host<DoublerActor>();
    fuzzer.Prepare([](Harness& harness) {
      harness.Fake<Suspect>("sink0");
      harness.Fake<Suspect>("sink1").Fails("add", "the test has asked for this");
    });
  };
  ExpectNoAlarm();
}

// ---- Errors

constexpr char kNotAllowed[] = " throws an error that the test has not allowed: ";

TEST_F(FuzzerTest, FindsAnErrorAndAllowsItAsItAdvises) {
  code.act = [](Self& self, Other, int64_t n) -> Answer {
    co_await self.Sink().Add(n);
    co_return 0;
  };
  code.added = [](Self&, int64_t n) {
    if (n > 5) throw std::out_of_range("no shelf has the number " + std::to_string(n));
  };
  EXPECT_THAT(Search(), AllOf(HasSubstr(std::string("Suspect.add") + kNotAllowed +
                                        "std::out_of_range: no shelf has the number "),
                              HasSubstr("fuzzer.AllowError(\"no shelf has the number\");"),
                              HasSubstr("fuzzer.AllowError<std::out_of_range>();")));
  more = [](Fuzzer& fuzzer) { fuzzer.AllowError("no shelf has the number"); };
  EXPECT_EQ(Search({.seeds = 2}), "");
  more = [](Fuzzer& fuzzer) { fuzzer.AllowError<std::logic_error>(); };
  EXPECT_EQ(Search({.seeds = 2}), "");
  more = [](Fuzzer& fuzzer) {
    fuzzer.AllowError<std::runtime_error>();
    fuzzer.AllowError("no rack");
    fuzzer.AllowError(ErrorCode::kEnded);
  };
  EXPECT_THAT(Search({.steps = 4}), HasSubstr(kNotAllowed));
}

TEST_F(FuzzerTest, AllowsAnErrorByItsCode) {
  code.act = [](Self&, Other other, int64_t) { return other.Look(); };
  EXPECT_THAT(Search({.steps = 4, .keys = 1}), HasSubstr("AllowError(troupe::ErrorCode{12});"));
  more = [](Fuzzer& fuzzer) { fuzzer.AllowError(ErrorCode::kCallCycle); };
  EXPECT_EQ(Search({.seeds = 2, .steps = 4, .keys = 1}), "");
}

TEST_F(FuzzerTest, ExpectsAnErrorOnlyOfTheMethodThatDeclaresIt) {
  code.act = [](Self& self, Other, int64_t n) -> Answer {
    if (n > 5) throw TooMuch::Error({.by = n - 5});
    co_return self.state_.value += n;
  };
  EXPECT_EQ(Search({.seeds = 3}), "");
  code.look = [](Self&) -> int64_t { throw TooMuch::Error({.by = 1}); };
  EXPECT_THAT(Search({.steps = 8}), HasSubstr(std::string("Suspect.look") + kNotAllowed));
}

TEST_F(FuzzerTest, FindsErrorsOfTimersWorkflowsAndSave) {
  const FuzzerOptions few = {.steps = 4};
  code.activate = [](Self& self) {
    self.timer = self.context().StartTimer({.after = absl::Milliseconds(1)},
                                           []() -> void { throw Error("no power"); });
  };
  EXPECT_THAT(Search(few),
              AllOf(HasSubstr(std::string("a timer of Suspect") + kNotAllowed),
                    HasSubstr("no power\n  thrown at "), HasSubstr("fuzzer_test.cc:")));
  code = {};
  code.work = [](Workflow& flow, Other) -> Task<void> {
    co_await flow.Sleep(absl::Minutes(1));
    throw Error("no paper");
  };
  EXPECT_THAT(Search(few),
              HasSubstr(std::string("the workflow Suspect.work") + kNotAllowed + "no paper"));
  code = {};
  code.save = [](const Self& self) {
    if (self.state_.value > 5) throw Error("no room");
  };
  EXPECT_THAT(Search(few),
              HasSubstr(std::string("Save() of Suspect, after Suspect.act,") + kNotAllowed));
}

// ---- Progress

TEST_F(FuzzerTest, FindsAWorkflowThatWaitsForEver) {
  const auto approves = [](Fuzzer& fuzzer) {
    fuzzer.AtStart([](Scenario& scenario) -> Task<void> {
      co_await scenario.Get<Suspect>("k0").Work("first", scenario.Any<Suspect>());
    });
    fuzzer.AtEnd([](Scenario& scenario) { return scenario.Get<Suspect>("k0").Approve("first"); });
  };
  const FuzzerOptions few = {.seeds = 2, .steps = 4};
  more = approves;
  code.work = [](Workflow& flow, Other) -> Task<void> {
    if (flow.id() == "first") co_await flow.Receive<Suspect::Approve>();
  };
  EXPECT_EQ(Search(few), "");
  code.work = [](Workflow& flow, Other) -> Task<void> {
    if (flow.id() == "first") co_await flow.Receive<Suspect::Reject>();
  };
  constexpr char kForEver[] = "the workflow Suspect.work waits for ever";
  EXPECT_THAT(Search(few), AllOf(HasSubstr(kForEver), HasSubstr("reject")));
  more = [&](Fuzzer& fuzzer) {
    approves(fuzzer);
    fuzzer.Allow(kForEver);
  };
  EXPECT_EQ(Search(few), "");
}

TEST_F(FuzzerTest, LetsTimePassForAClientThatAwaitsAWorkflow) {
  code.work = [](Workflow& flow, Other) { return flow.Sleep(absl::Minutes(90)); };
  more = [](Fuzzer& fuzzer) {
    fuzzer.AtEnd([](Scenario& scenario) -> Task<void> {
      co_await scenario.Any<Suspect>().Work("last", scenario.Any<Suspect>()).Result();
    });
  };
  EXPECT_EQ(Search({.seeds = 2, .steps = 4}), "");
}

TEST_F(FuzzerTest, AcceptsAWorkflowThatWorksForEver) {
  code.work = [](Workflow& flow, Other other) -> Task<void> {
    for (;;) {
      co_await flow.Sleep(absl::Hours(24 * 365));
      co_await other.Add(1);
    }
  };
  EXPECT_EQ(Search({.seeds = 3, .steps = 8}), "");
}

TEST_F(FuzzerTest, FindsActorsThatNeverComeToRest) {
  const FuzzerOptions few = {.seeds = 3, .steps = 2, .chain_limit = 100};
  code.act = [](Self& self, Other, int64_t) -> Answer {
    self.context().Tell(self.Sink()).Add(160);
    co_return 0;
  };
  code.added = [](Self& self, int64_t n) { self.context().Tell(self.Sink(n % 2)).Add(n + 1); };
  EXPECT_THAT(Search(few), HasSubstr("do not come to rest: Suspect.act has led to more than 100"));
  code.added = [](Self& self, int64_t n) {
    if (n > 100) self.context().Tell(self.Sink(n % 2)).Add(n - 1);
  };
  EXPECT_EQ(Search(few), "");
  code.added = [](Self& self, int64_t) { Self::code.remind(self); };
  code.remind = [](Self& self) {
    SetReminder(self.context(), "again", {.after = absl::Milliseconds(1)});
  };
  EXPECT_THAT(Search(few), HasSubstr("do not come to rest: reminder \"again\""));
}

// ---- Failures

TEST_F(FuzzerTest, OutlivesCrashesAndEndlessLoops) {
  code.act = [](Self&, Other, int64_t n) -> Answer {
    if (n > 5) CrashInLineFour();
    co_return 0;
  };
  EXPECT_THAT(Search(), AllOf(HasSubstr("Suspect.act of Suspect/k0 crashes its node"),
                              HasSubstr("n = 6"), HasSubstr("Seed "),
                              ::testing::ContainsRegex("in CrashInLineFour.. at [^ ]*crash.cc:4\n"),
                              Not(HasSubstr("in troupe::testing::Performance"))));
  code.act = [](Self&, Other, int64_t) -> Answer {
    for (volatile bool on = true; on;) {
    }
    co_return 0;
  };
  EXPECT_THAT(Search({.steps = 2, .loop_limit = absl::Milliseconds(300)}),
              HasSubstr("is in an endless loop, or blocks its thread"));
}

TEST_F(FuzzerTest, FindsActorsThatWaitForEver) {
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

TEST_F(FuzzerTest, FindsFailuresThatNoCallerSees) {
  code.act = [](Self& self, Other other, int64_t n) -> Answer {
    self.context().Tell(other).Add(n + 6);
    co_return 0;
  };
  EXPECT_THAT(Search(), HasSubstr(std::string("Suspect.add") + kNotAllowed + "bad luck"));
  more = [](Fuzzer& fuzzer) { fuzzer.AllowError("bad luck"); };
  EXPECT_THAT(Search(), AllOf(HasSubstr("becomes a dead letter"), HasSubstr("Suspect.add")));
  code.act = [](Self& self, Other, int64_t) -> Answer {
    SetReminder(self.context(), "bill", {.after = absl::Hours(24 * 30)});
    co_return 0;
  };
  code.remind = [](Self&) { throw std::runtime_error("no address"); };
  EXPECT_THAT(Search(), HasSubstr(std::string("reminder \"bill\" of Suspect") + kNotAllowed));
  more = [](Fuzzer& fuzzer) { fuzzer.AllowError("no address"); };
  EXPECT_THAT(Search({.steps = 4}), AllOf(HasSubstr("keeps failing"), HasSubstr("no address")));
  code = {};
  code.activate = [](Self& self) {
    self.timer = self.context().StartTimer({.after = absl::Milliseconds(1)},
                                           []() -> void { throw Error("no address"); });
  };
  type_options_.supervision.failures_max = 1;
  EXPECT_THAT(Search({.steps = 4}), AllOf(HasSubstr("actor suspended"), HasSubstr("no address")));
}

// ---- Slips

constexpr FuzzerOptions kFewSteps = {.seeds = 5, .steps = 6};
constexpr char kUnawaited[] = "Suspect.act has not awaited a task that has failed";

TEST_F(FuzzerTest, FindsAFailedCallThatWasDroppedOrKept) {
  const auto is_report = AllOf(HasSubstr(std::string(kUnawaited) + ": TooMuch"),
                               HasSubstr("Keep each task, and co_await it"),
                               HasSubstr(std::string("Allow(\"") + kUnawaited + "\")"));
  code.act = [](Self& self, Other, int64_t) -> Answer {
    (void)self.Sink().Refuse();
    co_return 0;
  };
  EXPECT_THAT(Search(kFewSteps), is_report);
  code.act = [](Self& self, Other, int64_t) -> Answer {
    auto refused = self.Sink().Refuse();
    co_await self.Sink().Add(1);
    co_return 0;
  };
  EXPECT_THAT(Search(kFewSteps), is_report);
  code.act = [](Self& self, Other, int64_t) -> Answer {
    auto refused = self.Sink().Refuse();
    co_await self.Sink().Add(1);
    const auto outcome = co_await Settled(refused);
    co_return outcome.ok();
  };
  EXPECT_EQ(Search(kFewSteps), "");
}

TEST_F(FuzzerTest, FindsAFailedHelperAndADroppedTransaction) {
  code.act = [](Self&, Other, int64_t) -> Answer {
    auto helper = []() -> Task<void> { co_await Fail("no paper"); }();
    co_return 0;
  };
  more = [](Fuzzer& fuzzer) { fuzzer.AllowError("no paper"); };
  EXPECT_THAT(Search(kFewSteps), HasSubstr(std::string(kUnawaited) + ": no paper"));
  code.act = [](Self& self, Other, int64_t) -> Answer {
    (void)Transact(self.context(), [](Transaction& tx) { return tx.Get<Suspect>("left").Add(1); });
    co_return 0;
  };
  EXPECT_THAT(Search(kFewSteps), AllOf(HasSubstr(kUnawaited), HasSubstr("was dropped")));
}

TEST_F(FuzzerTest, LetsAnAllowedUnawaitedErrorEndAsOnANode) {
  code.act = [](Self& self, Other, int64_t n) -> Answer {
    auto refused = self.Sink().Refuse();
    co_await self.context().Sleep(absl::Milliseconds(200));
    co_return self.state_.value += n;
  };
  more = [](Fuzzer& fuzzer) {
    fuzzer.Allow(kUnawaited);
    fuzzer.Always<SuspectState>([](auto state) { EXPECT_EQ(state.value, 0); });
  };
  EXPECT_EQ(Search(kFewSteps), "");
  code.act = [](Self& self, Other, int64_t) -> Answer {
    auto refused = self.Sink().Refuse();
    co_await self.Sink().Add(0);
    co_return 0;
  };
  EXPECT_THAT(Search(kFewSteps), AllOf(HasSubstr("dead letter: what=Suspect.refuse on"),
                                       HasSubstr("Keep each task, and co_await it")));
}

TEST_F(FuzzerTest, FindsAMethodThatFailsForAnUnawaitedErrorInItsTransaction) {
  code.act = [](Self& self, Other, int64_t) -> Answer {
    auto moved = Transact(self.context(), [](Transaction& tx) -> Task<void> {
      auto refused = tx.Get<Suspect>("left").Add(13);
      co_await tx.Get<Suspect>("right").Add(1);
    });
    co_await moved;
    co_return 0;
  };
  more = [](Fuzzer& fuzzer) { fuzzer.Allow(std::string("Suspect.add") + kNotAllowed); };
  EXPECT_THAT(Search(kFewSteps), HasSubstr(std::string("Suspect.act") + kNotAllowed + "bad luck"));
}

TEST_F(FuzzerTest, FindsADeclaredErrorOfAOneWayCallUnlessItIsIgnoredOrAllowed) {
  code.act = [](Self& self, Other, int64_t) -> Answer {
    self.context().Tell(self.Sink()).Refuse();
    co_return 0;
  };
  EXPECT_THAT(Search(kFewSteps),
              AllOf(HasSubstr("TooMuch"), HasSubstr("{.ignore_declared_errors = true}"),
                    HasSubstr(R"(fuzzer.Allow("becomes a dead letter: what=Suspect.refuse");)")));
  more = [](Fuzzer& fuzzer) { fuzzer.Allow("becomes a dead letter: what=Suspect.refuse"); };
  EXPECT_EQ(Search(kFewSteps), "");
  more = nullptr;
  code.act = [](Self& self, Other, int64_t) -> Answer {
    self.context().Tell(self.Sink(), {.ignore_declared_errors = true}).Refuse();
    co_return 0;
  };
  EXPECT_EQ(Search(kFewSteps), "");
}

TEST_F(FuzzerTest, FindsAnOrdinaryCallInATransactionThoughItsErrorIsCaught) {
  std::function<Task<void>(Self&)> body;
  code.act = [&body](Self& self, Other, int64_t) -> Answer {
    auto moved = Transact(self.context(), [&](Transaction&) { return body(self); });
    const auto outcome = co_await Settled(moved);
    co_return outcome.ok();
  };
  body = [](Self& self) { return self.Sink().Add(1); };
  EXPECT_THAT(
      Search(kFewSteps),
      AllOf(HasSubstr("Suspect.act calls Suspect/sink0.add(n = 1) outside of its transaction"),
            HasSubstr("call actors by tx.Get()")));
  body = [](Self& self) -> Task<void> { co_return self.context().Tell(self.Sink()).Add(1); };
  EXPECT_THAT(Search(kFewSteps),
              AllOf(HasSubstr("outside of its transaction"), HasSubstr("cannot use Tell()")));
  body = [](Self& self) -> Task<void> { co_await self.Sink().Look(); };
  EXPECT_EQ(Search(kFewSteps), "");
}

TEST_F(FuzzerTest, FindsAWorkflowThatABugHasMadeStuck) {
  code.work = [](Workflow& flow, Other) -> Task<void> {
    co_await flow.Sleep(absl::Minutes(1));
    throw std::length_error("no paper");
  };
  EXPECT_THAT(Search(kFewSteps), AllOf(HasSubstr("a workflow is stuck"), HasSubstr("no paper"),
                                       HasSubstr("let it throw a troupe::Error")));
}

TEST_F(FuzzerTest, FindsAReminderThatKeepsFailingUnlessItsCauseIsMended) {
  code.act = [](Self& self, Other, int64_t) -> Answer {
    SetReminder(self.context(), "bill", {.after = absl::Seconds(1)});
    co_return 0;
  };
  code.remind_and_wait = [](Self& self) -> Task<void> {
    const int64_t funds = co_await self.Sink().Look();
    if (funds == 0) co_await self.Sink().Refuse();
  };
  const std::string report = Search(kFewSteps);
  EXPECT_THAT(report, AllOf(HasSubstr("reminder \"bill\" of Suspect keeps failing on Suspect/k"),
                            HasSubstr("TooMuch"), HasSubstr("Catch the error in OnReminder()"),
                            HasSubstr(R"(Allow("reminder \"bill\" of Suspect keeps failing"))")));
  more = [](Fuzzer& fuzzer) { fuzzer.Allow("reminder \"bill\" of Suspect keeps failing"); };
  EXPECT_EQ(Search(kFewSteps), "");
  more = [](Fuzzer& fuzzer) {
    fuzzer.AtEnd([](Scenario& scenario) { return scenario.Get<Suspect>("sink0").Add(1); });
  };
  EXPECT_EQ(Search(kFewSteps), "");
}

TEST_F(FuzzerTest, NamesNoPlaceForAnErrorThatHasOnlyMarks) {
  code.act = [](Self& self, Other, int64_t) -> Answer {
    co_await self.Sink().Add(1);
    co_return 0;
  };
  code.added = [](Self&, int64_t) { throw std::out_of_range("no shelf"); };
  more = [](Fuzzer& fuzzer) { fuzzer.Allow(std::string("Suspect.add") + kNotAllowed); };
  EXPECT_THAT(Search(kFewSteps), AllOf(HasSubstr(std::string("Suspect.act") + kNotAllowed),
                                       Not(HasSubstr("thrown at"))));
}

TEST_F(FuzzerTest, AHarnessFailsAMethodForItsUnawaitedErrorAlsoAfterADelay) {
  code.act = [](Self& self, Other, int64_t n) -> Answer {
    auto helper = []() -> Task<void> { co_await Fail("no paper"); }();
    co_return self.state_.value += n;
  };
  Harness harness;
  harness.Host<Self>();
  const Other suspect = harness.Get<Suspect>("k0");
  EXPECT_THAT(harness.Fails(suspect.Act(suspect, 1)), HasSubstr("no paper"));
  harness.NextCall(suspect).Waits(absl::Seconds(1));
  EXPECT_THAT(harness.Fails(suspect.Act(suspect, 1)), HasSubstr("no paper"));
  code.act = [](Self& self, Other, int64_t n) -> Answer {
    (void)self.Sink().Refuse();
    co_return self.state_.value += n;
  };
  EXPECT_THAT(harness.Fails(suspect.Act(suspect, 1)), HasSubstr("TooMuch"));
  EXPECT_EQ(harness.Await(suspect.Look()), 0);
}

// ---- Conditions

TEST_F(FuzzerTest, FindsWorkThatAFaultLosesAndReplaysIt) {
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

TEST_F(FuzzerTest, FindsNoHalfDoneMethodWhereAClientHasTimedOut) {
  code.act = [](Self& self, Other, int64_t n) -> Answer {
    auto outcome = co_await Settled(self.Sink().Add(n));
    if (outcome.ok()) self.state_.value -= n;
    co_return 0;
  };
  more = [](Fuzzer& fuzzer) {
    fuzzer.AtEnd([](Scenario& scenario) -> Task<void> {
      int64_t sum = co_await scenario.Get<Suspect>("sink0").Look();
      for (auto suspect : scenario.All<Suspect>()) sum += co_await suspect.Look();
      EXPECT_EQ(sum, 0);
    });
  };
  ExpectNoAlarm();
}

TEST_F(FuzzerTest, WaitsForAWorkflowThatStartsLate) {
  code.act = [](Self& self, Other, int64_t) -> Answer {
    self.timer = self.context().StartTimer({.after = absl::Seconds(5)}, [&self] {
      self.context().Tell(self.Sink()).Work("late", self.Sink(1));
    });
    co_return 0;
  };
  code.work = [](Workflow& flow, Other other) -> Task<void> {
    for (int i = 0; i < 6; ++i) co_await flow.Sleep(absl::Minutes(20));
    co_await other.Add(1);
  };
  Fuzzer fuzzer({.seeds = 1, .steps = 1});
  fuzzer.Host<Self>();
  fuzzer.Do("nothing", [](Scenario&) -> Task<void> { co_return; });
  fuzzer.AtStart([](Scenario& scenario) -> Task<void> {
    co_await scenario.Any<Suspect>().Act(scenario.Any<Suspect>(), 1);
  });
  fuzzer.AtEnd([](Scenario& scenario) -> Task<void> {
    const int64_t value = co_await scenario.Get<Suspect>("sink1").Look();
    EXPECT_EQ(value, 1);
  });
  fuzzer.Run();
}

TEST_F(FuzzerTest, ExplainsALongSleepAndALostState) {
  more = [](Fuzzer& fuzzer) {
    fuzzer.AtEnd([](Scenario& scenario) { return scenario.Sleep(absl::Hours(1)); });
  };
  EXPECT_THAT(Search({.seeds = 1, .steps = 1}),
              AllOf(HasSubstr("AtEnd() still waits"), HasSubstr("in scenario.Sleep()")));
  more = AddsUp;
  EXPECT_EQ(Search({.seeds = 10, .steps = 6, .power_cuts = true}), "");
  type_options_.memory_only = true;
  EXPECT_THAT(Search({.steps = 6, .power_cuts = true}), HasSubstr("memory-only actors do"));
}

TEST_F(FuzzerTest, ShowsTheFaultsOfALongStoryButNoIdleTimers) {
  code.activate = [](Self& self) {
    self.timer = self.context().StartTimer({.every = absl::Seconds(1)}, [] {});
  };
  more = [](Fuzzer& fuzzer) {
    const auto talk = [](Scenario& scenario) -> Task<void> {
      for (int i = 0; i < 30; ++i) co_await scenario.Any<Suspect>().Add(1);
      co_await scenario.Sleep(absl::Seconds(2));
    };
    fuzzer.AtStart(talk);
    fuzzer.AtEnd(talk);
    fuzzer.AtEnd([](Scenario&) -> Task<void> { throw Error("wrong"); });
  };
  EXPECT_THAT(
      Search({.seeds = 1, .steps = 1}),
      AllOf(HasSubstr("    ..."), HasSubstr("* the wall clocks jump"), Not(HasSubstr("a timer"))));
}

TEST_F(FuzzerTest, ChecksWhatMustAlwaysHold) {
  more = [](Fuzzer& fuzzer) {
    fuzzer.Always<SuspectState>([](auto state) { EXPECT_NE(state.value, 12); });
  };
  EXPECT_THAT(Search(), ::testing::ContainsRegex("saves value: [0-9]+ -> 12\n"));
  more = [](Fuzzer& fuzzer) {
    fuzzer.Always([](Scenario&) -> Task<void> { throw Error("wrong"); });
  };
  EXPECT_THAT(Search(), HasSubstr("Always() has thrown: wrong"));
}

TEST_F(FuzzerTest, RefusesATestThatTestsNothing) {
  code.look = [](Self&) -> int64_t { throw std::runtime_error("closed"); };
  more = [](Fuzzer& fuzzer) { fuzzer.AllowError("closed"); };
  EXPECT_THAT(Search({.seeds = 20}), HasSubstr("the action \"look\" has never succeeded"));
  code.act = [](Self& self, Other, int64_t) {
    return Other(ModuleContext::Of(self.context()).Origin(), {capnp::typeId<SuspectState>(), "x"},
                 {})
        .Look();
  };
  EXPECT_THAT(Search(), HasSubstr("whose type the test does not host"));
  const auto error_of = [](auto work) {
    auto error = kj::runCatchingExceptions(kj::mv(work));
    return Words(KJ_ASSERT_NONNULL(error));
  };
  EXPECT_NONFATAL_FAILURE(Fuzzer(), "this Fuzzer has tested nothing");
  EXPECT_THAT(error_of([] { Fuzzer().Run(); }), HasSubstr("a Fuzzer needs actions"));
  EXPECT_THAT(error_of([&] { Search({.clients = 0}); }), HasSubstr("a Fuzzer needs at least 1"));
  more = [](Fuzzer& fuzzer) { fuzzer.AllowError(""); };
  EXPECT_THAT(error_of([&] { Search(); }), HasSubstr("a Fuzzer needs a text or a code"));
  more = nullptr;
  setenv("TROUPE_REPLAY", "1:99", 1);
  KJ_DEFER(unsetenv("TROUPE_REPLAY"));
  EXPECT_THAT(error_of([&] { Search(); }), HasSubstr("TROUPE_REPLAY must be a seed"));
}

}  // namespace
}  // namespace troupe::testing
