// Fuzzer: searches for bugs in your actors, with random calls and faults on a simulated cluster.
//
//   TEST(Counter, CountsEachCallOnce) {
//     Fuzzer fuzzer;
//     fuzzer.Host<CounterActor>();
//     fuzzer.Do("add", [](Scenario& scenario) -> Task<void> {
//       const int64_t by = scenario.Number(1, 9);
//       co_await scenario.bounds().Add(by, scenario.Get<Counter>("visits").Add(by));
//     });
//     fuzzer.AtEnd([](Scenario& scenario) -> Task<void> {
//       const uint64_t value = co_await scenario.Get<Counter>("visits").Value();
//       EXPECT_TRUE(scenario.bounds().Allows(value));
//     });
//     fuzzer.Run();
//   }
//
// Each seed runs in a child process, and several times there. So keep all that changes in
// Scenario::model(), and have no Harness or other thread meanwhile. docs/guide/testing.md lists
// what a Fuzzer notices without any condition. Misuse throws an Error. Source: Zeller &
// Hildebrandt, "Simplifying and Isolating Failure-Inducing Input", 2002.
#pragma once

#include <gtest/gtest-spi.h>

#include "troupe/testing/harness.h"
#include "troupe/testing/scenario.h"

namespace troupe::testing {

struct FuzzerOptions {
  size_t seeds = 200;  // The environment variable TROUPE_SEEDS overrides this.
  size_t steps = 40;   // The most actions and faults of one run, up to 1000.
  size_t clients = 3;  // Each does one action at a time.
  size_t keys = 3;     // How many actors of a type Scenario::Any() chooses from.
  // The longest jump of the wall clocks. They also jump so far before AtEnd(), up to 20 times, as
  // long as that wakes an actor. With zero, they never jump.
  absl::Duration jump = absl::Hours(1);
  bool timeouts = true;     // Some calls get so short a deadline that their outcome is unknown.
  bool power_cuts = false;  // All nodes lose power at once, which only durable actors survive.
  bool rollbacks = false;   // Updated nodes also go back to the version before (UpdateTo()).
  // If one call or timer leads to more turns than this, with no pause between them, the actors
  // count as never coming to rest.
  size_t chain_limit = 1000;
  // Code that takes so much processor time without waiting counts as an endless loop.
  absl::Duration loop_limit = absl::Seconds(2);
};

// All that a test has told its Fuzzer.
struct Script {
  using Code = std::function<Task<void>(Scenario&)>;
  using OnFailure = std::function<void(const std::string&)>;
  struct Action {
    std::string name;
    Code code;
    unsigned weight;
  };
  struct AllowedErrors {
    std::vector<std::string> texts;
    std::vector<ErrorCode> codes;
    std::vector<bool (*)()>
        classes;  // Each says whether the exception being handled has its class.
  };

  FuzzerOptions options;
  std::vector<std::function<void(Harness&)>> preparations;
  std::vector<Version> updates;
  std::vector<Action> actions;
  std::vector<Code> at_start, always, at_end;
  std::multimap<uint64_t, std::function<void(capnp::AnyPointer::Reader)>> of_states;
  std::function<WebAnswer(Scenario&, const WebRequest&)> web;
  std::optional<ProviderOptions> provider;
  std::vector<std::string> allowed;
  AllowedErrors allowed_errors;
  // Diverts the failures of GoogleTest, as long as the result lives.
  std::function<std::shared_ptr<void>(OnFailure)> divert;
};

class Fuzzer {
 public:
  explicit Fuzzer(FuzzerOptions options = {}) {
    script_.options = options;
    script_.divert = [](Script::OnFailure to) { return std::make_shared<Diversion>(to); };
  }
  ~Fuzzer() {
    if (!searched_) ADD_FAILURE() << "this Fuzzer has tested nothing: call fuzzer.Run()";
  }
  KJ_DISALLOW_COPY(Fuzzer);

  // ---- The program
  template <typename ActorClass>
  void Host(ActorTypeOptions options = {}) {
    Prepare([=](Harness& harness) { harness.Host<ActorClass>(options); });
  }
  // Adds the next version of the program. Most runs update their nodes to it, one by one, between
  // actions and faults. Some runs stop at an earlier version, but all end with one on all nodes.
  void UpdateTo(Version version) { script_.updates.push_back(std::move(version)); }
  template <typename... ActorClasses>
  void UpdateTo() {
    UpdateTo(Version::Of<ActorClasses...>());
  }
  // Lets actors and workflows reach an object of the test, as Main does (Registry::Provide()). Each
  // run gets a new copy of a value, and a new result of a function. Behind a pointer, all runs
  // share one object, which must then not change. Conditions reach it by Scenario::Use().
  template <typename As = void, typename What>
  Fuzzer& Provide(What what) {
    static_assert(std::is_copy_constructible_v<What>,
                  "each run needs its own object: provide a function that makes it");
    Prepare([what](Harness& harness) { harness.Provide<As>(what); });
    return *this;
  }
  // Calls `prepare` before the nodes of each run start, for modules, fakes and factories.
  void Prepare(std::function<void(Harness&)> prepare) { script_.preparations.push_back(prepare); }
  // Answers each attempt of each Fetch(), as Harness::FakeWeb() does.
  void FakeWeb(std::function<WebAnswer(Scenario&, const WebRequest&)> answer) {
    script_.web = answer;
  }
  // Does the work of each request once, as Harness::FakeProvider() does.
  void FakeProvider(std::function<WebAnswer(Scenario&, const WebRequest&)> work,
                    ProviderOptions options = {}) {
    script_.web = std::move(work);
    script_.provider = options;
  }

  // ---- Calls and conditions. All of these may use EXPECT_EQ and the like, but not ASSERT_EQ.
  // Runs before all actions and faults. Its calls must succeed.
  void AtStart(Script::Code code) { script_.at_start.push_back(code); }
  // Adds an action, which clients choose in proportion to `weight`. An expected error (see
  // AllowError()) just ends the action, but it must succeed in some run.
  void Do(std::string name, Script::Code code, unsigned weight = 1) {
    script_.actions.push_back({name, code, weight});
  }
  // Runs after each action, while other clients and faults go on.
  void Always(Script::Code code) { script_.always.push_back(code); }
  // Sees each state of this struct that a turn leaves behind.
  template <typename State>
  void Always(std::function<void(const typename State::Value&)> check) {
    script_.of_states.emplace(capnp::typeId<State>(), [check](capnp::AnyPointer::Reader state) {
      check(State::Value::Read(state.getAs<State>()));
    });
  }
  // Runs when all faults are over and the actors have come to rest. Its calls must succeed.
  // Afterwards, no workflow may still wait for a signal without a time limit.
  void AtEnd(Script::Code code) { script_.at_end.push_back(code); }

  // ---- What your program does on purpose
  // Declared errors are expected, and so are those that faults and fakes cause. Any other error of
  // a method, timer, reminder, workflow or action is a finding, unless you allow it: by a part of
  // its message, by its code, or by the class with which it is thrown, or a base of that class.
  void AllowError(std::string text) { script_.allowed_errors.texts.push_back(std::move(text)); }
  void AllowError(ErrorCode code) { script_.allowed_errors.codes.push_back(code); }
  template <typename Class>
  void AllowError() {
    script_.allowed_errors.classes.push_back([] {
      try {
        throw;
      } catch (const Class&) {
        return true;
      } catch (...) {
        return false;
      }
    });
  }
  // Ignores the findings of any kind that contain this text.
  void Allow(std::string text) { script_.allowed.push_back(std::move(text)); }

  // ---- The search
  // Fails the test with the first finding, and the smallest run that shows it.
  void Run() {
    if (const std::string report = Search(); !report.empty()) ADD_FAILURE() << report;
  }
  // Returns that report instead. It is empty if nothing was found.
  [[nodiscard]] std::string Search() {
    searched_ = true;
    const auto* test = ::testing::UnitTest::GetInstance()->current_test_info();
    return Search(test ? std::string(test->test_suite_name()) + "." + test->name() : "*");
  }

 private:
  // All use of GoogleTest is in headers, because only the test's program links it.
  struct Diversion : ::testing::ScopedFakeTestPartResultReporter {
    explicit Diversion(Script::OnFailure to) : ScopedFakeTestPartResultReporter(nullptr), to(to) {}
    void ReportTestPartResult(const ::testing::TestPartResult& result) override {
      if (!result.failed()) return;
      to(std::string(result.file_name() ? result.file_name() : "") + ":" +
         std::to_string(result.line_number()) + ": " + result.message());
    }
    Script::OnFailure to;
  };

  std::string Search(const std::string& test) const;

  Script script_;
  bool searched_ = false;
};

}  // namespace troupe::testing
