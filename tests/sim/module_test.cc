// Tests of what the core does for a user's module: rows, waking, and containing the module's bugs.
#include "cluster_fixture.h"
#include "seeds.h"
#include "tinker.troupe.h"
#include "troupe/actors/activation/framework_methods.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/module_context.h"
#include "troupe/sim/sim_bugs.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

// Is told the name of each function of the module that runs.
using OnHook = std::function<void(const std::string& hook, ActorAccess&)>;

// The head row has the time of an alarm, or 0. Row 1 gets a mark each time that the alarm rings.
struct AlarmPart final : ActorPart {
  AlarmPart(ActorAccess& actor, const OnHook& hook) : actor(actor), hook(hook) {
    hook("MakePart", actor);
  }
  ~AlarmPart() noexcept(false) override { hook("~ActorPart", actor); }
  void Set(absl::Duration after) {
    rows.Write(kHeadRow, absl::StrCat(absl::ToUnixMillis(actor.WallNow() + after)));
  }
  std::string Read(uint64_t number) const { return rows.Read(number) ? *rows.Read(number) : "-"; }

  WakeTime NextWake() const override {
    hook("NextWake", actor);
    const int64_t at = std::atoll(Read(kHeadRow).c_str());
    return at == 0 ? WakeTime() : WakeTime{absl::FromUnixMillis(at)};
  }
  void Wake(absl::Time, std::optional<std::string_view>) override {
    hook("Wake", actor);
    actor.StartTurn({{1, actor.turn_number()}, "", [this](ActorBase&) -> kj::Promise<void> {
                       rows.Write(1, Read(1) + "x");
                       return kj::READY_NOW;
                     }});
  }
  Names names() const override {
    hook("names", actor);
    return {};
  }
  void OnTurnEnd(Next) override {
    hook("OnTurnEnd", actor);
    rows.Write(kHeadRow, "0");
  }

  ActorAccess& actor;
  const OnHook& hook;
  Rows rows = actor.rows(kFirstOwnTable);
};

struct Alarms : Module {
  explicit Alarms(const OnHook& hook) : hook(hook) {}
  TableId table() const override { return kFirstOwnTable; }
  std::unique_ptr<ActorPart> MakePart(ActorAccess& actor) const override {
    return std::make_unique<AlarmPart>(actor, hook);
  }
  const OnHook& hook;
};

class ModuleTest : public ClusterFixture {
 protected:
  struct TinkerActor final : Tinker::Actor {
    explicit TinkerActor(ModuleTest& test) : test(test) {}
    Task<void> Run() override {
      if (test.pause_ > absl::ZeroDuration()) co_await context().Sleep(test.pause_);
      test.step_(static_cast<AlarmPart&>(
          ModuleContext::Of(context()).Access("it").Part(kFirstOwnTable, "Alarms", "it")));
    }
    void Save(TinkerState::Builder) const override {}
    void Load(TinkerState::Reader) override {}
    ModuleTest& test;
  };

  ModuleTest() {
    registry_.Host<TinkerActor>([this] { return std::make_unique<TinkerActor>(*this); },
                                {.idle_timeout = absl::Seconds(1)});
    without_ = registry_;
    registry_.With<Alarms>(hook_);
  }
  void TearDown() override {
    hook_ = [](auto&&...) {};
    cluster_ = nullptr;
  }

  std::string Do(const std::string& key, std::function<void(AlarmPart&)> step) {
    step_ = std::move(step);
    return ErrorOf(client_->Get<Tinker>(key).Run().AsPromise());
  }
  void SetAlarm(const std::string& key) {
    EXPECT_EQ(Do(key, [](AlarmPart& part) { part.Set(absl::Seconds(5)); }), "no error");
  }
  // Returns the row, or the error.
  std::string Read(const std::string& key, uint64_t number = 1) {
    std::optional<std::string> row;
    const std::string error = Do(key, [&](AlarmPart& part) { row = part.Read(number); });
    return row.value_or(error);
  }
  void KillPrimary() { cluster_->Kill(cluster_->PrimaryOf({capnp::typeId<Tinker>(), "x"})); }
  // Sets two alarms in one shard. Once the actors are idle, `hook` of the first commits `bug`.
  void RingWithABug(const std::string& hook, std::function<void()> bug) {
    cluster_ = nullptr;
    hook_ = [](auto&&...) {};
    Start({"a", "b", "c"});
    SetAlarm("{s}bad");
    SetAlarm("{s}good");
    cluster_->Run(absl::Seconds(4));
    hook_ = [=](const std::string& runs, ActorAccess& actor) {
      if (runs == hook && actor.id().key == "{s}bad") bug();
    };
    cluster_->Run(absl::Seconds(30));
  }

  OnHook hook_ = [](auto&&...) {};
  std::function<void(AlarmPart&)> step_;
  absl::Duration pause_;
  Registry without_;
};

TEST_P(ModuleTest, RowsAreUndoneWithTheirTurnAndSurviveAKillEvenIfEmpty) {
  Start({"a", "b", "c"});
  Do("x", [](AlarmPart& part) {
    part.rows.Write(kHeadRow, "0");
    part.rows.Write(1, "kept");
    part.rows.Write(2, "");
  });
  const auto spoil = [](AlarmPart& part) {
    part.rows.Write(1, "undone");
    part.actor.Commit();
  };
  EXPECT_THAT(Do("x", spoil), HasSubstr("Commit() only between turns"));
  cluster_->Run(absl::Minutes(2));
  KillPrimary();
  EXPECT_EQ(Read("x"), "kept");
  EXPECT_EQ(Read("x", 2), "");
}

TEST_P(ModuleTest, AnIdleActorWakesOnceOnTheNextPrimary) {
  Start({"a", "b", "c"});
  SetAlarm("x");
  KillPrimary();
  int woken = 0;
  hook_ = [&](const std::string& hook, ActorAccess&) { woken += hook == "Wake"; };
  cluster_->Run(absl::Seconds(4.9));
  EXPECT_EQ(woken, 0);
  cluster_->Run(absl::Seconds(5));
  EXPECT_EQ(woken, 1);
  EXPECT_EQ(Read("x"), "-x");
}

TEST_P(ModuleTest, APartDoesNotWakeForWhatARunningCallCancels) {
  Start({"a"});
  SetAlarm("x");
  pause_ = absl::Seconds(6);
  Do("x", [](AlarmPart& part) { part.rows.Write(kHeadRow, "0"); });
  EXPECT_EQ(Read("x"), "-");
}

TEST_P(ModuleTest, AFunctionThatThrowsSuspendsOnlyItsActor) {
  for (const char* hook : {"MakePart", "names", "NextWake", "Wake", "OnTurnEnd"}) {
    RingWithABug(hook, [] { throw std::runtime_error("a bug of the module"); });
    EXPECT_EQ(Read("{s}good"), "-x") << hook;
    EXPECT_THAT(Read("{s}bad"), ::testing::ContainsRegex("is suspended.*a bug of the module"))
        << hook;
  }
}

TEST_P(ModuleTest, AFunctionThatCrashesCostsOneNode) {
  for (const char* hook : {"MakePart", "names", "NextWake", "Wake", "OnTurnEnd"}) {
    RingWithABug(hook, [] { SimCrash("SIGSEGV"); });
    const auto lives = [this](const std::string& node) { return cluster_->has(node); };
    EXPECT_THAT(Read("{s}bad"), HasSubstr("is suspended")) << hook;
    ASSERT_EQ(std::ranges::count_if(cluster_->names(), lives), 2) << hook;
    cluster_->Restart(*std::ranges::find_if_not(cluster_->names(), lives));
    cluster_->Run(absl::Seconds(20));
    EXPECT_EQ(Read("{s}good"), "-x") << hook;
  }
}

TEST_P(ModuleTest, ADestructorThatCrashesSuspendsItsActor) {
  RingWithABug("~ActorPart", [crashed = std::make_shared<bool>()] {
    if (!std::exchange(*crashed, true)) SimCrash("SIGSEGV");
  });
  EXPECT_THAT(Read("{s}bad"), HasSubstr("is suspended"));
}

TEST_P(ModuleTest, WakingCannotGrowWhileMemoryIsFull) {
  Start({"a"});
  SetAlarm("x");
  hook_ = [](const std::string& hook, ActorAccess& actor) {
    if (hook == "Wake") actor.rows(kFirstOwnTable).Write(2, "more");
  };
  cluster_->world().SetMemory("a", 100'000'000, [] { return 83'000'000; });
  cluster_->Run(absl::Seconds(30));
  EXPECT_EQ(Read("x", 2), "-");
  cluster_->world().SetMemory("a", 100'000'000, [] { return 1'000'000; });
  cluster_->Run(absl::Seconds(30));
  EXPECT_EQ(Read("x", 2), "more");
}

TEST_P(ModuleTest, AProgramWithoutItSaysSoAndLeavesItsDataAlone) {
  const Registry with = registry_.OnDisk();
  Registry program = with;
  auto options = Options();
  options.registries["a"] = &program;
  Start({"a"}, options);
  const auto run = [&](const Registry& next) {
    cluster_->Kill("a", SimDiskAfter::kKeep);
    program = next;
    cluster_->Restart("a");
    cluster_->Run(absl::Seconds(20));
  };
  SetAlarm("x");
  run(without_.OnDisk());
  const Payload status = cluster_->Await(ClientAccess(*client_).Status("a", absl::Seconds(2)));
  EXPECT_EQ(
      capnp::FlatArrayMessageReader(status.words()).getRoot<wire::StatusFrame>().getSuspended(),
      1u);
  EXPECT_THAT(Read("x"), HasSubstr("it has data of the module with table 32"));
  EXPECT_THAT(Read("y"), HasSubstr("but this program lacks the module: add With<Alarms>()"));
  auto called =
      ClientAccess(*client_).Origin()->Call({capnp::typeId<Tinker>(), "y"}, kActivationInterface,
                                            PartMethod(4, 0, kForClients), EmptyResults(), {});
  EXPECT_THAT(ErrorOf(called.ignoreResult()), HasSubstr(", which its caller uses"));
  run(with);
  EXPECT_EQ(Read("x"), "-x");
}

TEST_P(ModuleTest, ACallForAMissingModuleSaysWhatIsMissing) {
  Start({"a"});
  EXPECT_THAT(ErrorOf(client_->Pool<Tinker>().Run().AsPromise()),
              HasSubstr("the program of node a lacks the module for pools"));
  auto asked = ClientAccess(*client_).Origin()->Call(CounterId("x"), kActivationInterface, 99,
                                                     EmptyResults(), {});
  EXPECT_THAT(ErrorOf(asked.ignoreResult()),
              HasSubstr("lacks the module for troupe's own method 99"));
  const Payload status = cluster_->Await(ClientAccess(*client_).Status("a", absl::Seconds(2)));
  EXPECT_THAT(
      capnp::FlatArrayMessageReader(status.words()).getRoot<wire::StatusFrame>().getNotice().cStr(),
      HasSubstr("calls that were refused"));
}

TEST_P(ModuleTest, AUsersModuleCannotTakeATableOfTroupe) {
  struct Low : Module {
    TableId table() const override { return kFirstOwnTable - 1; }
  };
  EXPECT_THROW(registry_.With<Low>(), kj::Exception);
}

TEST_P(ModuleTest, AModuleCannotEnterAMethodOfTheCore) {
  struct Thief : Module {
    void AddMethods(FrameworkMethods& methods) const override {
      methods.Add(*this, {kStateMethod, "a look", FrameworkMethod::kOpenToClients, "look"});
    }
  };
  EXPECT_THROW(Registry().With<Thief>(), kj::Exception);
}

TEST_P(ModuleTest, TwoModulesCannotShareATable) {
  struct Others : Alarms {
    using Alarms::Alarms;
  };
  EXPECT_THROW(registry_.With<Others>(hook_), kj::Exception);
}

INSTANTIATE_TEST_SUITE_P(Seeds, ModuleTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(2, 10))));

}  // namespace
}  // namespace troupe
