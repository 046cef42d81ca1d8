// A program's own objects, flags and log, in a node with real threads.
#include <gmock/gmock.h>

#include <cstdlib>
#include <future>
#include <mutex>

#include "counter.troupe.h"
#include "troupe/actors/client.h"
#include "troupe/actors/embedded_node.h"

namespace troupe {
namespace {

using ::testing::AllOf;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::ThrowsMessage;

struct Tuning {
  uint64_t step = 1;
  uint8_t level = 0;
  bool fast = false;
  absl::Duration pause = absl::Seconds(1);
  std::vector<std::string> peers;
  std::string password = "hunter2";

  void AddFlags(ProgramFlags& flags) {
    flags.Add("step", step, "What each call adds.").Expects("a number below 100", [this] {
      return step < 100;
    });
    flags.Add("level", level, "A small number.");
    flags.Add("fast", fast, "A switch.");
    flags.Add("pause", pause, "A time.");
    flags.Add("peers", peers, "A list.");
    flags.Add("password", password, "A secret.").Secret();
  }
};

// Does what the test has provided, so that the test needs only one class of actors.
struct Deed {
  std::function<Task<uint64_t>(ActorContext&)> run;
};
class DeedActor final : public Counter::Actor {
 public:
  static void Declare(Declarations& declare) { declare.Uses<Deed>(); }
  Task<uint64_t> Add(uint64_t) override { return context().Use<Deed>().run(context()); }
  Task<uint64_t> Value() const override { co_return context().Use<Tuning>().step; }
};

class OwnThings : public ::testing::Test {
 protected:
  static Main Program(std::vector<std::string> more = {}) {
    more.insert(more.end(), {"--listen", "127.0.0.1:0", "--shards", "4", "--workers", "1"});
    return Main(more).Provide(Deed()).Host<DeedActor>().LogTo([](const LogLine&) {});
  }
  static auto IsRefusedWith(const char* text) { return ThrowsMessage<Error>(HasSubstr(text)); }
  static auto Starting(Main main) {
    return [main] { EmbeddedNode node(main); };
  }
  static std::string OutputOf(Main main) {
    ::testing::internal::CaptureStdout();
    EXPECT_EQ(main.ReadSettings(), 0);
    return ::testing::internal::GetCapturedStdout();
  }
};

TEST_F(OwnThings, FlagsComeFromTheCommandLineAndTheEnvironment) {
  ::setenv("TROUPE_STEP", "3", 1);
  ::setenv("TROUPE_PAUSE", "2m", 1);
  Main main = Program({"--step=7", "--fast", "--peers", "a, b", "--peers", "c"});
  const auto code = main.ProvideFlags<Tuning>().ReadSettings();
  ::unsetenv("TROUPE_STEP");
  ::unsetenv("TROUPE_PAUSE");
  ASSERT_EQ(code, std::nullopt);
  const Tuning& tuning = main.Use<Tuning>();
  EXPECT_EQ(tuning.pause, absl::Minutes(2));
  EXPECT_TRUE(tuning.fast);
  EXPECT_THAT(tuning.peers, ElementsAre("a", "b", "c"));
  EXPECT_EQ(tuning.password, "hunter2");
  EmbeddedNode node(main);
  EXPECT_EQ(Client({node.address()}).Get<Counter>("a").Value().Wait(), 7u);
}

TEST_F(OwnThings, TheHelpListsFlagsButShowsNoSecret) {
  EXPECT_THAT(OutputOf(Program({"--help"}).ProvideFlags<Tuning>()),
              AllOf(HasSubstr("What each call adds. Expects a number below 100. [1]"),
                    HasSubstr("--listen"), Not(HasSubstr("hunter2"))));
  EXPECT_THAT(OutputOf(Program({"--print-config", "--password=swordfish"}).ProvideFlags<Tuning>()),
              AllOf(HasSubstr("step = 1 "), HasSubstr("# password is secret"),
                    Not(HasSubstr("swordfish"))));
}

TEST_F(OwnThings, AWrongFlagIsNamed) {
  const auto with = [](const char* flag) {
    return Starting(Program({flag}).ProvideFlags<Tuning>());
  };
  EXPECT_THAT(with("--step=100"), IsRefusedWith("step: expected a number below 100, got \"100\""));
  EXPECT_THAT(with("--level=256"), IsRefusedWith("expected a whole number from 0 to 255"));
  EXPECT_THAT(with("--stpe=1"), IsRefusedWith("the nearest known is --step"));
  struct Named {
    std::string flag, value = "";
    void AddFlags(ProgramFlags& flags) { flags.Add(flag, value, "").Required(); }
  };
  const auto named = [](const char* flag) { return Starting(Program().ProvideFlags(Named{flag})); };
  EXPECT_THAT(named("db-url"), IsRefusedWith("set the flag --db-url, or TROUPE_DB_URL"));
  EXPECT_THAT(named("listen"), IsRefusedWith("--listen, but that name is taken"));
  EXPECT_THAT(named("db_url"), IsRefusedWith("expected small letters, digits and '-'"));
}

TEST_F(OwnThings, AnotherParserGetsWhatIsLeft) {
  std::vector<std::string> words = {"app",    "--color", "red",         "--step", "5",     "-v",
                                    "--fast", "file",    "--workers=1", "--",     "--step"};
  std::vector<char*> argv;
  for (std::string& word : words) argv.push_back(word.data());
  int argc = static_cast<int>(argv.size());
  Main main;
  main.ProvideFlags<Tuning>().TakeFlagsFrom(argc, argv.data());
  EXPECT_THAT(std::vector<std::string>(argv.begin(), argv.begin() + argc),
              ElementsAre("app", "--color", "red", "-v", "file", "--", "--step"));
  ASSERT_EQ(main.ReadSettings(), std::nullopt);
  EXPECT_EQ(main.Use<Tuning>().step, 5u);
}

TEST_F(OwnThings, AFunctionGetsTheFlagsAndItsResultEndsBeforeThem) {
  struct First {
    std::shared_ptr<void> alive;
  };
  struct Second {
    ~Second() { EXPECT_FALSE(first.expired()); }
    std::weak_ptr<void> first;
  };
  uint64_t step = 0;
  std::weak_ptr<Second> second;
  EmbeddedNode node(Program({"--step=9"})
                        .Provide([&](First& first, const Tuning& tuning) {
                          step = tuning.step;
                          auto made = std::make_shared<Second>(first.alive);
                          second = made;
                          return made;
                        })
                        .Provide([] { return First{std::make_shared<int>()}; })
                        .ProvideFlags<Tuning>());
  EXPECT_EQ(step, 9u);
  EXPECT_FALSE(second.expired());
  node.Stop();
  EXPECT_TRUE(second.expired());
}

TEST_F(OwnThings, ANodeDoesNotStartWithoutItsObjects) {
  EXPECT_THAT(Starting(Main({"--listen", "127.0.0.1:0"}).Host<DeedActor>()),
              ThrowsMessage<Error>(AllOf(HasSubstr("actor type Counter uses"),
                                         HasSubstr("Deed, which the program does not provide"))));
  EXPECT_THAT(Starting(Program().Provide([]() -> int { throw std::runtime_error("no route"); })),
              IsRefusedWith("the function of Provide<int>() has failed: no route"));
  EXPECT_THAT(Starting(Program().Provide([](char&) { return 1; })),
              IsRefusedWith("Provide<int>() takes char, which the program does not provide"));
  EXPECT_THAT(
      Starting(Program().Provide([](char&) { return 1; }).Provide([](int&) { return 'c'; })),
      IsRefusedWith("needs its own result"));
  EXPECT_THAT(Starting(Program().Provide([] { return std::unique_ptr<Deed>(); })),
              IsRefusedWith("has returned null"));
  EXPECT_THAT(Starting(Program().Provide(std::make_shared<const Deed>())),
              IsRefusedWith("is provided as const"));
}

TEST_F(OwnThings, AnObjectThatNobodyDeclaresIsMissedAtTheStart) {
  std::mutex mutex;
  std::vector<std::string> lines;
  EmbeddedNode node(Program().LogTo([&](const LogLine& line) {
    const std::lock_guard lock(mutex);
    lines.push_back(line.ToString());
  }));
  EXPECT_THAT([&] { Client({node.address()}).Get<Counter>("a").Value().Wait(); },
              IsRefusedWith("Tuning, which the program does not provide"));
  node.Stop();
  EXPECT_THAT(lines,
              Contains(AllOf(HasSubstr("a class that is not provided"), HasSubstr("Tuning"))));
  EXPECT_THAT(lines, Not(Contains(AllOf(HasSubstr("is not provided"), HasSubstr("Deed")))));
}

TEST_F(OwnThings, AnObjectOutlivesAJobThatOutlivesItsNode) {
  std::promise<void> begun, may_end, freed;
  const auto block = [&](ActorContext& context) {
    return context.Offload([&, end = may_end.get_future().share()] {
      begun.set_value();
      end.wait();
      return uint64_t{0};
    });
  };
  const auto free = [&](int* object) {
    delete object;
    freed.set_value();
  };
  {
    EmbeddedNode node(Program().Provide(Deed{block}).Provide(std::shared_ptr<int>(new int, free)));
    Client client({node.address()});
    auto call = client.Get<Counter>("a").Add();
    begun.get_future().wait();
    try {
      node.Stop(absl::ZeroDuration());
    } catch (const Error&) {  // It may or may not have had the time to leave.
    }
  }
  auto done = freed.get_future();
  EXPECT_EQ(done.wait_for(std::chrono::seconds(0)), std::future_status::timeout);
  may_end.set_value();
  done.wait();
}

}  // namespace
}  // namespace troupe
