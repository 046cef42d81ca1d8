// Tests of what a bug in an actor costs (docs/protocol.md P8): code that crashes its node, and code
// that blocks its worker.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/numbers.h"
#include "buggy.h"
#include "seeds.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/ops/status/findings.h"
#include "troupe/queries/queries.h"
#include "troupe/queries/repairs.h"
#include "troupe/rpc/status.h"
#include "troupe/sim/cluster.h"
#include "troupe/sim/sim_bugs.h"

namespace troupe {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

class BugTest : public ::testing::TestWithParam<uint64_t> {
 protected:
  static constexpr int kBystanders = 24;

  // A bug is the name of a signal, "throw", the milliseconds for which it blocks, or one of those
  // of DamageHeap().
  BugTest() {
    const CommitBug commit = [this](const std::string& bug) -> kj::Promise<void> {
      if (bug.empty() || !armed_) return kj::READY_NOW;
      ++committed_;
      if (int64_t ms = 0; absl::SimpleAtoi(bug, &ms)) return SimBlock(absl::Milliseconds(ms));
      if (bug == "throw") throw std::runtime_error("told to throw");
      bug.starts_with("heap") ? DamageHeap(bug) : SimCrash(bug);
      return kj::READY_NOW;
    };
    BuggyActor::Register(buggy_, commit);
    buggy_.Intercept(std::make_shared<BuggyInterceptor>(commit));
    BuggyActor::Register(plain_, commit);
    BuggyActor::Register(brief_, commit, {.idle_timeout = absl::Seconds(5)});
    BuggyActor::Register(patient_, commit, {.block_limit = absl::InfiniteDuration()});
    BuggyActor::Register(mended_, [](const std::string&) { return kj::READY_NOW; });
    durable_ = plain_.OnDisk();
  }

  // With "heap", the allocator aborts in troupe's code, after the turn and before its changes leave
  // the node. With "heap of control", that happens on the control thread. With "heap at once", the
  // running code itself meets the damage, and with "heap of another" only the first time.
  void DamageHeap(const std::string& bug) {
    Host& worker = *UserCode::Current().owner().host;
    for (const std::string& name : cluster_->names()) {
      if (!cluster_->has(name)) continue;
      Machine& machine = cluster_->world().machine(name);
      for (size_t i = 0; i < machine.worker_count(); ++i) {
        if (&machine.worker(i) != &worker) continue;
        if (bug == "heap of another") armed_ = false;
        if (bug == "heap at once" || !armed_) return SimCrashInAllocator(machine, worker);
        Host& thread = bug == "heap of control" ? machine.control() : worker;
        aborts_.push_back(kj::evalLater([&machine, &thread] {
                            SimCrashInAllocator(machine, thread);
                          }).eagerlyEvaluate(nullptr));
      }
    }
  }

  void Start(const Registry& registry, std::vector<std::string> nodes = {"a", "b", "c"}) {
    aborts_.clear();
    cluster_ = nullptr;
    cluster_ = std::make_unique<sim::Cluster>(
        sim::ClusterOptions{.seed = GetParam(), .nodes = nodes, .workers = 1 + GetParam() % 2},
        registry);
    client_ = &cluster_->AddClient("client");
    ASSERT_TRUE(cluster_->AwaitStable());
    for (int i = 0; i < kBystanders; ++i) cluster_->Await(Bystander(i).Add(7));
    committed_ = 0;
  }

  Buggy::Ref Get(const std::string& key) { return client_->Get<Buggy>(key); }
  Buggy::Ref Bystander(int i) { return Get(absl::StrCat("k", i)); }
  absl::Time Now() { return cluster_->world().Now(); }

  template <typename T>
  std::string ErrorOf(Task<T> call) {
    return cluster_->Await(
        kj::mv(call).AsPromise().then([](auto&&...) { return std::string("no error"); },
                                      [](kj::Exception&& e) { return Words(e); }));
  }
  // Unlike ErrorOf(), lets no time pass.
  kj::Promise<std::string> Hit(const std::string& key, const char* place, const char* bug) {
    return Get(key)
        .Hit(place, bug)
        .AsPromise()
        .then([] { return std::string("no error"); }, [](kj::Exception&& e) { return Words(e); })
        .eagerlyEvaluate(nullptr);
  }
  // A one-way call goes from another actor to Buggy/bad.
  std::string ErrorOfHit(const std::string& key, const char* place, const char* bug) {
    return cluster_->Await(Hit(std::string_view(place) == "told" ? "teller" : key, place, bug));
  }

  void ExpectBystandersAnswerBy(absl::Time limit) {
    std::vector<Task<uint64_t>> calls;
    for (int i = 0; i < kBystanders; ++i) calls.push_back(Bystander(i).Add(0));
    for (auto& call : calls) EXPECT_EQ(cluster_->Await(kj::mv(call)), 7u);
    EXPECT_LT(Now(), limit);
  }

  std::vector<std::string> Down() {
    std::vector<std::string> down = cluster_->names();
    std::erase_if(down, [this](const std::string& name) { return cluster_->has(name); });
    return down;
  }
  // Does what a process supervisor does.
  void Repair() {
    cluster_->Run(absl::Seconds(1));
    for (const std::string& name : Down()) cluster_->Restart(name);
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
  // Restarts dead nodes once a second. Returns how often that was necessary.
  int Supervise(int seconds) {
    int deaths = 0;
    for (int i = 0; i < seconds; ++i) {
      cluster_->Run(absl::Seconds(1));
      for (const std::string& name : Down()) {
        cluster_->Restart(name);
        ++deaths;
      }
    }
    return deaths;
  }
  void Resume(const std::string& key) {
    cluster_->Await(client_->Unsuspend({capnp::typeId<Buggy>(), key}, absl::Seconds(5)));
  }
  std::string Status() {
    cluster_->Run(absl::Milliseconds(100));
    Client& command = cluster_->AddClient(absl::StrCat("status", ++commands_));
    cluster_->Await(command.Connected(absl::Seconds(5)));
    return ToTable(cluster_->Await(AskForStatus(command, absl::Seconds(1))), Paint::kPlain);
  }

  bool armed_ = true;
  int committed_ = 0, commands_ = 0;
  Registry buggy_, plain_, brief_, patient_, mended_, durable_;
  std::unique_ptr<sim::Cluster> cluster_;
  Client* client_ = nullptr;
  std::vector<kj::Promise<void>> aborts_;
};

// ---- Crashes

TEST_P(BugTest, ACrashCostsItsCallAndOneNode) {
  for (const char* place : {"method", "after a wait", "continuation", "chain", "offload", "save",
                            "child", "callee", "direct read", "pool"}) {
    SCOPED_TRACE(place);
    Start(plain_);
    cluster_->Await(Get("bad").Add(5));
    const absl::Time begin = Now();
    EXPECT_THAT(
        ErrorOfHit("bad", place, "SIGFPE"),
        AllOf(HasSubstr("has crashed node"), HasSubstr("(SIGFPE), so the call is given up")));
    ExpectBystandersAnswerBy(begin + absl::Seconds(2));
    EXPECT_EQ(Down().size(), 1u);
    Repair();
    EXPECT_EQ(cluster_->Await(Get("bad").Value()), 5u);
    EXPECT_EQ(ErrorOfHit("bad", "method", ""), "no error");
    EXPECT_EQ(committed_, 1);
  }
}

TEST_P(BugTest, ACrashAfterAnEffectPausesItsRunUntilAnOperatorRetriesIt) {
  for (const auto& [bug, deaths] : {std::pair{"SIGFPE", 1}, {"heap", 3}}) {
    armed_ = true;
    Start(plain_);
    auto call = Hit("bad", "after a call", bug);
    EXPECT_EQ(Supervise(35), deaths) << bug;
    EXPECT_THAT(cluster_->Await(kj::mv(call)),
                AllOf(HasSubstr("is paused"), HasSubstr("has crashed node")));
    EXPECT_THAT(Status(), HasSubstr("1 run is paused and holds its actor: Buggy.hit on Buggy/bad"));
    ExpectBystandersAnswerBy(Now() + absl::Seconds(1));
    armed_ = false;
    const auto repair = [this](RepairAction action) {
      return cluster_->Await(troupe::Repair(*client_, {RepairSubject::kRuns, action})).count;
    };
    EXPECT_EQ(repair(RepairAction::kRetry), 1u);
    cluster_->Await(Get("bad").Value());
    EXPECT_EQ(repair(RepairAction::kList), 0u);
  }
}

TEST_P(BugTest, ANewBuildEndsARunThatACrashHasPaused) {
  Start(plain_);
  auto call = Hit("bad", "after a call", "SIGSEGV");
  EXPECT_EQ(Supervise(5), 1);
  for (const auto& name : cluster_->names()) {
    cluster_->SetProgram(name, mended_);
    cluster_->Kill(name, SimDiskAfter::kKeep);
    Repair();
  }
  EXPECT_EQ(cluster_->Await(Get("bad").Value()), 1000u);
  EXPECT_EQ(cluster_->Await(Get("witness").Value()), 1u);
}

TEST_P(BugTest, ADestructorOfAPoolThatCrashesCostsOneNode) {
  Start(plain_);
  EXPECT_THAT(ErrorOfHit("bad", "pool", "~SIGSEGV"), HasSubstr("so the call is given up"));
  Repair();
  EXPECT_EQ(committed_, 1);
}

TEST_P(BugTest, ADestructorThatThrowsIsOnlyLogged) {
  Start(plain_);
  EXPECT_EQ(ErrorOfHit("x", "destructor", "throw"), "no error");
  EXPECT_EQ(ErrorOfHit("y", "pool", "~throw"), "no error");
  EXPECT_EQ(ErrorOfHit("z", "child", "~throw"), "no error");
  cluster_->Run(absl::Seconds(2));
  EXPECT_THAT(cluster_->world().log().lines(),
              ::testing::Contains(HasSubstr("a destructor has failed")).Times(3));
}

TEST_P(BugTest, IdleActorsWaitAfterOneOfTheirDestructorsHasCrashed) {
  Start(brief_);
  for (int i = 0; i < 8; ++i) {
    EXPECT_EQ(ErrorOfHit(absl::StrCat("bad", i), "idle", "SIGSEGV"), "no error");
    cluster_->Run(absl::Milliseconds(120));
  }
  ASSERT_TRUE(cluster_->RunUntil([this] { return !Down().empty(); }));
  cluster_->Run(absl::Seconds(1.2));
  EXPECT_EQ(Down().size(), 1u);
  cluster_->Run(absl::Seconds(10));
  EXPECT_LE(Down().size(), 2u);
  armed_ = false;  // The last objects end with the test.
}

TEST_P(BugTest, ACrashOfAReadOrAnInterceptorCostsItsCall) {
  Start(buggy_);
  EXPECT_THAT(ErrorOf(Get("bad").Peek("SIGSEGV")),
              HasSubstr("Buggy.peek on Buggy/bad has crashed"));
  // A caller by HTTP retries a read under another id.
  EXPECT_THAT(ErrorOf(Get("bad").Peek("SIGSEGV")),
              HasSubstr("Buggy.peek on Buggy/bad has crashed"));
  Repair();
  auto marked = client_->Get<Buggy>("other", {.metadata = CallMetadata().With("bug", "SIGBUS")});
  EXPECT_THAT(ErrorOf(marked.Add(1)), HasSubstr("Buggy.add on Buggy/other has crashed"));
  cluster_->Run(absl::Seconds(5));
  EXPECT_EQ(ErrorOf(Get("bad").Peek("")), "no error");
  EXPECT_EQ(committed_, 2);
}

TEST_P(BugTest, ACrashWithoutACallerSuspendsTheActorOnAllNodesAndThroughRestarts) {
  for (const std::string place :
       {"told", "reminder", "timer", "load", "deactivate", "destructor"}) {
    SCOPED_TRACE(place);
    Start(durable_);
    (void)ErrorOfHit("bad", place.c_str(), "SIGSEGV");
    cluster_->Run(absl::Milliseconds(500));
    const auto suspended = HasSubstr("actor Buggy/bad is suspended: ");
    EXPECT_THAT(ErrorOf(Get("bad").Add(1)), suspended);
    ExpectBystandersAnswerBy(Now() + absl::Seconds(2));
    Repair();
    EXPECT_THAT(Status(), AllOf(HasSubstr("1 actor is suspended"), HasSubstr("(SIGSEGV)")));
    for (const auto& name : cluster_->names()) cluster_->Kill(name, SimDiskAfter::kKeep);
    Repair();
    cluster_->Run(absl::Minutes(place == "reminder" ? 6 : 0.05));
    EXPECT_THAT(ErrorOf(Get("bad").Value()), suspended);
    EXPECT_EQ(committed_, 1);
  }
}

TEST_P(BugTest, ASecondCrashSuspendsTheActorUntilAnOperatorResumesIt) {
  Start(plain_);
  for (int i = 0; i < 2; ++i) {
    EXPECT_THAT(ErrorOfHit("bad", "method", "SIGFPE"), HasSubstr("so the call is given up"));
    Repair();
  }
  EXPECT_THAT(ErrorOfHit("bad", "method", "SIGFPE"),
              HasSubstr("; a new build of the program resumes it, or `troupe resume Buggy/bad`"));
  Resume("bad");
  EXPECT_EQ(cluster_->Await(Get("bad").Add(1)), 1u);
  EXPECT_EQ(committed_, 2);
}

TEST_P(BugTest, AnErasureForgivesTheCrashesOfItsActor) {
  Start(plain_);
  cluster_->Await(Get("bad").Add(7));
  for (int i = 0; i < 2; ++i) {
    ErrorOfHit("bad", "method", "SIGFPE");
    Repair();
  }
  EXPECT_TRUE(cluster_->Await(ActorQueries(*client_).Erase<Buggy>("bad")));
  cluster_->Run(absl::Seconds(1));
  EXPECT_EQ(cluster_->Await(Get("bad").Add(1)), 1u);
}

TEST_P(BugTest, ANewBuildResumesTheActorAndRunsWhatHasWaited) {
  for (const auto& [place, value] : {std::pair("told", 1000u), {"reminder", 1001u}}) {
    SCOPED_TRACE(place);
    Start(plain_);
    (void)ErrorOfHit("bad", place, "SIGSEGV");
    Repair();
    ASSERT_EQ(committed_, 1);
    for (const auto& name : cluster_->names()) {
      cluster_->SetProgram(name, mended_);
      cluster_->Kill(name, SimDiskAfter::kKeep);
      Repair();
    }
    cluster_->Run(absl::Seconds(3));
    EXPECT_EQ(cluster_->Await(Get("bad").Value()), value);
    EXPECT_THAT(Status(), ::testing::StartsWith("1 crash in the last hour. "));
  }
}

TEST_P(BugTest, ANodeWhoseBuildKeepsCrashingGetsNoPrimariesWhileGoodOnesStandBy) {
  const auto install = [this](const Registry& program) {
    cluster_->SetProgram("a", program);
    cluster_->Kill("a", SimDiskAfter::kKeep);
    Repair();
    cluster_->Run(absl::Seconds(5));
  };
  const auto primaries_of_a = [this] {
    Client& command = cluster_->AddClient(absl::StrCat("status", ++commands_));
    cluster_->Await(command.Connected(absl::Seconds(5)));
    const ClusterState& map = *ClientAccess(command).map();
    return std::ranges::count(map.shards, map.FindNode("a")->boot, &ShardEntry::primary);
  };
  Start(mended_);
  install(plain_);
  int errors = 0;
  for (int i = 0; i < 100; ++i) {
    errors += ErrorOfHit(absl::StrCat("bad", i), "method", "SIGSEGV") != "no error";
    // After its second crash the node stays away, and the others must serve the method.
    if (committed_ < 2) Supervise(3);
  }
  EXPECT_EQ(errors, 2);
  Repair();
  cluster_->Run(absl::Seconds(10));
  EXPECT_EQ(primaries_of_a(), 0);
  EXPECT_THAT(Status(),
              ::testing::StartsWith("Build 00000001 keeps crashing, so a runs actors only"));
  EXPECT_EQ(committed_, 2);
  install(mended_);
  EXPECT_GT(primaries_of_a(), 0);
}

TEST_P(BugTest, TheStatusNamesAMethodThatThrowsUntilThatIsHalfAMinuteAgo) {
  Start(plain_);
  for (int i = 0; i < 30; ++i) (void)ErrorOfHit("bad", "method", "throw");
  EXPECT_THAT(Status(), AllOf(::testing::StartsWith("30 of 30 calls of Buggy.hit on "),
                              HasSubstr("For example Buggy/bad: "), HasSubstr("told to throw")));
  cluster_->Run(absl::Seconds(20));
  EXPECT_THAT(Status(), Not(HasSubstr("All is well")));
  cluster_->Run(absl::Seconds(12));
  EXPECT_THAT(Status(), HasSubstr("All is well"));
}

TEST_P(BugTest, AOneWayCallThatHasCrashedFailsWhenAnOperatorResumesItsActor) {
  Start(plain_);
  (void)ErrorOfHit("bad", "told", "SIGSEGV");
  Repair();
  Resume("bad");
  cluster_->Run(absl::Seconds(5));
  EXPECT_EQ(cluster_->Await(Get("bad").Value()), 0u);
  EXPECT_EQ(committed_, 1);
}

TEST_P(BugTest, AOneWayCallIsGivenUpThoughItsCrashHasUndoneTheTurnThatToldIt) {
  Start(plain_);
  (void)ErrorOfHit("teller", "told twice", "SIGSEGV");
  Repair();
  Resume("bad");
  cluster_->Run(absl::Seconds(5));
  EXPECT_EQ(committed_, 1);
}

TEST_P(BugTest, DeathsByOneKeyAfterAnotherDoNotOutrunTheRepair) {
  Start(plain_);
  EXPECT_THAT(ErrorOfHit("bad0", "method", "SIGFPE"), HasSubstr("given up"));
  auto second = Hit("bad1", "method", "SIGFPE");
  cluster_->Run(absl::Seconds(0.9));
  ASSERT_EQ(Down().size(), 1u);
  cluster_->Restart(Down().front());
  EXPECT_THAT(cluster_->Await(kj::mv(second)), HasSubstr("given up"));
  // However long the second repair takes, the method kills no more.
  for (int i = 2; i < 8; ++i) {
    EXPECT_THAT(ErrorOfHit(absl::StrCat("bad", i), "method", "SIGFPE"),
                HasSubstr("is refused until the cluster has all its nodes and replicas again"));
    cluster_->Run(absl::Seconds(2));
  }
  ExpectBystandersAnswerBy(Now() + absl::Seconds(1));
  EXPECT_EQ(committed_, 2);
  Repair();
  EXPECT_EQ(ErrorOfHit("good", "method", ""), "no error");
}

// The other nodes soon have all replicas again, but that is no repair.
TEST_P(BugTest, AMethodCostsALargeClusterNoThirdNodeWhileTwoAreDown) {
  Start(plain_, {"a", "b", "c", "d", "e"});
  for (int i = 0; i < 5; ++i) {
    (void)ErrorOfHit(absl::StrCat("bad", i), "method", "SIGFPE");
    cluster_->Run(absl::Seconds(2));
  }
  EXPECT_EQ(Down().size(), 2u);
  Repair();
  EXPECT_EQ(ErrorOfHit("good", "method", ""), "no error");
}

// After the second death, no map can say so any more.
TEST_P(BugTest, ManyBadKeysAtOnceLeaveOneNodeEvenIfNoneIsRestarted) {
  Start(plain_);
  (void)ErrorOfHit("bad", "method", "SIGFPE");
  std::vector<kj::Promise<std::string>> calls;
  for (int i = 0; i < 12; ++i) calls.push_back(Hit(absl::StrCat("bad", i), "method", "SIGFPE"));
  cluster_->Run(absl::Seconds(5));
  ASSERT_EQ(Down().size(), 2u);
  calls.clear();
  Repair();
  ExpectBystandersAnswerBy(Now() + absl::Seconds(2));
}

TEST_P(BugTest, OtherCallsOfTheMethodGoOnEvenIfTheNodeStaysAway) {
  Start(plain_);
  const absl::Time begin = Now();
  (void)ErrorOfHit("bad", "method", "SIGFPE");
  EXPECT_EQ(ErrorOfHit("good", "method", ""), "no error");
  EXPECT_LT(Now() - begin, absl::Seconds(2));
  EXPECT_THAT(Status(), AllOf(HasSubstr("(SIGFPE), which is down"), Not(HasSubstr("network"))));
}

TEST_P(BugTest, TheOnlyNodeLearnsOfItsCrashFromItsDisk) {
  Start(durable_, {"a"});
  auto call = Hit("bad", "method", "SIGABRT");
  Repair();
  EXPECT_THAT(cluster_->Await(kj::mv(call)), HasSubstr("has crashed node a (SIGABRT)"));
  EXPECT_EQ(committed_, 1);
}

TEST_P(BugTest, ANoteWithoutTheSecretOfItsProcessIsIgnored) {
  Start(plain_);
  const SharedMap map = cluster_->NewestMap();
  const NodeEntry& victim = *map->FindNode("a");
  const CrashNote note{.cluster = map->cluster, .secret = victim.nonce, .boot = victim.boot};
  auto& network = cluster_->world().machine("client").control().network();
  auto socket = network.Bind(cluster_->world().Ip("client") + ":0").value();
  for (const char* name : {"b", "c"}) socket->Send(cluster_->AddressOf(name), note.bytes());
  cluster_->Run(absl::Seconds(2));
  EXPECT_EQ(cluster_->NewestMap()->version, map->version);
}

// ---- Damaged memory

TEST_P(BugTest, ACallThatDamagesMemoryCostsThreeRestarts) {
  for (const char* place : {"method", "after a wait", "save", "callee", "pool"}) {
    SCOPED_TRACE(place);
    Start(plain_);
    cluster_->Await(Get("bad").Add(5));
    auto call = Hit("bad", place, "heap");
    EXPECT_EQ(Supervise(15), 3);
    EXPECT_THAT(cluster_->Await(kj::mv(call)),
                HasSubstr("(SIGABRT), so the call is given up: it seems to damage memory"));
    EXPECT_EQ(cluster_->Await(Get("bad").Value()), 5u);
    ExpectBystandersAnswerBy(Now() + absl::Seconds(1));
  }
}

TEST_P(BugTest, CodeWithoutACallerThatDamagesMemoryCostsThreeRestartsAndItsActor) {
  for (const char* place : {"told", "reminder", "timer", "load"}) {
    SCOPED_TRACE(place);
    Start(durable_);
    auto call = Hit(std::string_view(place) == "told" ? "teller" : "bad", place, "heap");
    int deaths = 0;
    std::vector<kj::Promise<uint64_t>> reads;  // Only a call activates an actor after a failover.
    for (int i = 0; i < 20; ++i) {
      deaths += Supervise(1);
      reads.push_back(Get("bad").Value().AsPromise().eagerlyEvaluate(nullptr));
    }
    EXPECT_EQ(deaths, 3);
    EXPECT_EQ(cluster_->Await(kj::mv(call)), "no error");
    EXPECT_THAT(ErrorOf(Get("bad").Add(1)), HasSubstr("actor Buggy/bad is suspended: "));
  }
}

// They are retried together with the culprit, at the same nodes.
TEST_P(BugTest, CallsBesideOneThatDamagesMemoryRunExactlyOnce) {
  constexpr int kCallsEach = 40;
  for (const char* bug : {"heap", "heap of control"}) {
    SCOPED_TRACE(bug);
    Start(plain_);
    std::vector<kj::Promise<uint64_t>> adds;
    const auto add = [&] {
      for (int i = 0; i < kBystanders * kCallsEach / 2; ++i)
        adds.push_back(Bystander(i % kBystanders).Add(1).AsPromise().eagerlyEvaluate(nullptr));
    };
    add();
    auto call = Hit("bad", "method", bug);
    add();
    EXPECT_LE(Supervise(20), 4) << "a crash may name one innocent call before the culprit";
    EXPECT_THAT(cluster_->Await(kj::mv(call)), HasSubstr("Buggy.hit on Buggy/bad has crashed"));
    for (auto& added : adds) cluster_->Await(kj::mv(added));
    for (int i = 0; i < kBystanders; ++i)
      EXPECT_EQ(cluster_->Await(Bystander(i).Value()), 7u + kCallsEach);
  }
}

TEST_P(BugTest, ACallThatMeetsTheDamageOfAnotherIsNotGivenUp) {
  Start(plain_);
  auto call = Hit("unlucky", "method", "heap of another");
  EXPECT_EQ(Supervise(8), 1);
  EXPECT_EQ(cluster_->Await(kj::mv(call)), "no error");
  EXPECT_EQ(cluster_->Await(Get("unlucky").Value()), 1000u);
}

TEST_P(BugTest, ACallThatMeetsItsOwnDamageCostsTwoRestarts) {
  Start(plain_);
  auto call = Hit("bad", "method", "heap at once");
  EXPECT_EQ(Supervise(10), 2);
  EXPECT_THAT(cluster_->Await(kj::mv(call)), HasSubstr("so the call is given up"));
}

TEST_P(BugTest, TheOnlyNodeFindsTheCallThatDamagesItsMemory) {
  Start(durable_, {"a"});
  auto call = Hit("bad", "method", "heap");
  EXPECT_EQ(Supervise(15), 3);
  EXPECT_THAT(cluster_->Await(kj::mv(call)), HasSubstr("has crashed node a (SIGABRT)"));
}

TEST_P(BugTest, ASuspectCostsALargeClusterNoThirdNodeWhileTwoAreDown) {
  Start(plain_, {"a", "b", "c", "d", "e"});
  auto call = Hit("bad", "method", "heap");
  cluster_->Run(absl::Seconds(15));
  EXPECT_EQ(Down().size(), 2u);
  ExpectBystandersAnswerBy(Now() + absl::Seconds(1));
}

TEST_P(BugTest, TheStatusCountsCrashesAndNeverBlamesTheNetworkForThem) {
  Start(plain_);
  auto call = Hit("bad", "method", "heap");
  for (int i = 0; i < 10; ++i) {
    Supervise(1);
    EXPECT_THAT(Status(), AllOf(Not(HasSubstr("network between")), Not(HasSubstr("All is well")),
                                Not(HasSubstr("cause is unknown"))));
  }
  Supervise(5);
  EXPECT_THAT(Status(), AllOf(::testing::StartsWith("3 crashes in the last hour. "),
                              HasSubstr("An unknown fault has crashed node "),
                              HasSubstr("Buggy.hit on Buggy/bad may have crashed node ")));
}

// ---- Blocked workers

TEST_P(BugTest, AnEndlessLoopCostsItsCallAndOneRestart) {
  for (const char* place : {"method", "after a wait", "pool"}) {
    SCOPED_TRACE(place);
    Start(plain_);
    const absl::Time begin = Now();
    auto call = Hit("bad", place, "999999999");
    cluster_->Run(absl::Milliseconds(50));
    ExpectBystandersAnswerBy(begin + absl::Seconds(2));
    EXPECT_THAT(cluster_->Await(kj::mv(call)),
                AllOf(HasSubstr("has blocked a worker of node"), HasSubstr("with Offload()")));
    EXPECT_THAT(Status(), HasSubstr(", which is down"));
    ASSERT_TRUE(cluster_->RunUntil([&] { return !Down().empty(); }, absl::Seconds(35)));
    EXPECT_THAT(cluster_->WhyEnded(Down().front()), HasSubstr("and only a restart can stop it"));
    Repair();
    EXPECT_EQ(cluster_->Await(Get("bad").Add(1)), 1u);
    EXPECT_EQ(committed_, 1);
  }
}

TEST_P(BugTest, AMethodThatStillBlocksOneNodeDoesNotRunOnAnother) {
  Start(plain_);
  EXPECT_THAT(ErrorOfHit("bad", "method", "999999999"), HasSubstr("with Offload()"));
  auto again = Hit("bad", "method", "999999999");
  cluster_->Run(absl::Seconds(3));
  ExpectBystandersAnswerBy(Now() + absl::Seconds(1));
  EXPECT_EQ(committed_, 1);
}

TEST_P(BugTest, AnActorIsResumedOnlyWhenItBlocksNoNodeAnyMore) {
  Start(plain_);
  (void)ErrorOfHit("bad", "told", "999999999");
  cluster_->Run(absl::Seconds(3));
  EXPECT_THROW(Resume("bad"), kj::Exception);
  ASSERT_TRUE(cluster_->RunUntil([&] { return !Down().empty(); }, absl::Seconds(35)));
  Repair();
  Resume("bad");
  cluster_->Run(absl::Seconds(5));
  EXPECT_EQ(committed_, 1);
}

TEST_P(BugTest, TheClusterRecoversByItselfFromTwoBlockedNodes) {
  Start(plain_);
  (void)ErrorOfHit("bad", "method", "999999999");
  auto second = Hit("worse", "method", "999999999");
  for (int i = 0; i < 40; ++i) {
    cluster_->Run(absl::Seconds(1));
    for (const std::string& name : Down()) cluster_->Restart(name);
  }
  ExpectBystandersAnswerBy(Now() + absl::Seconds(2));
}

TEST_P(BugTest, AMethodThatBlocksAndEndsCostsNoRestartAndNoSuspension) {
  Start(plain_);
  for (int i = 1; i <= 3; ++i) {
    const absl::Time begin = Now();
    EXPECT_THAT(ErrorOfHit("bad", "method", "5000"), HasSubstr("with Offload()"));
    ExpectBystandersAnswerBy(begin + absl::Seconds(2));
    ASSERT_TRUE(cluster_->AwaitStable());
    EXPECT_EQ(committed_, i);
  }
  EXPECT_EQ(Down().size(), 0u);
  EXPECT_EQ(cluster_->Await(Get("bad").Add(1)), 1u);
}

TEST_P(BugTest, AReminderThatBlocksAndEndsGetsDone) {
  Start(plain_);
  (void)ErrorOfHit("bad", "reminder", "3000");
  cluster_->Run(absl::Seconds(15));
  EXPECT_EQ(cluster_->Await(Get("bad").Value()), 1001u);
  EXPECT_EQ(committed_, 2);
}

TEST_P(BugTest, AMethodMayBlockIfItsTypeHasNoLimit) {
  Start(patient_);
  EXPECT_EQ(ErrorOfHit("slow", "method", "5000"), "no error");
  EXPECT_THAT(cluster_->NewestMap()->bugs, ::testing::IsEmpty());
}

TEST_P(BugTest, TimeInWhichTheProcessStandsStillDoesNotCount) {
  Start(plain_);
  auto call = Hit("slow", "method", "3500");
  cluster_->Run(absl::Milliseconds(300));
  for (const auto& name : cluster_->names()) cluster_->Pause(name);
  cluster_->Run(absl::Seconds(3));
  for (const auto& name : cluster_->names()) cluster_->Resume(name);
  EXPECT_EQ(cluster_->Await(kj::mv(call)), "no error");
  EXPECT_THAT(cluster_->NewestMap()->bugs, ::testing::IsEmpty());
}

TEST_P(BugTest, ShardsStayIfTooFewOtherReplicasCouldTakeThem) {
  Start(plain_);
  const std::string primary = cluster_->PrimaryOf({capnp::typeId<Buggy>(), "slow"});
  cluster_->Kill(primary == "a" ? "b" : "a", SimDiskAfter::kKeep);
  cluster_->Run(absl::Seconds(1));
  auto call = Hit("slow", "method", "5000");
  cluster_->Run(absl::Seconds(2));
  EXPECT_THAT(Status(), AllOf(HasSubstr("Buggy.hit on Buggy/slow has blocked a worker for"),
                              Not(HasSubstr("troupe recover"))));
  EXPECT_EQ(cluster_->Await(kj::mv(call)), "no error");
}

// Without data directories, the stuck node must not end while another voter is down.
TEST_P(BugTest, AStuckNodeThatCannotEndIsNotMarkedDownAgainAndAgain) {
  cluster_ = std::make_unique<sim::Cluster>(
      sim::ClusterOptions{
          .seed = GetParam(), .nodes = {"a", "b", "c"}, .diskless = {"a", "b", "c"}},
      plain_);
  client_ = &cluster_->AddClient("client");
  ASSERT_TRUE(cluster_->AwaitStable());
  cluster_->Kill(cluster_->PrimaryOf({capnp::typeId<Buggy>(), "slow"}) == "a" ? "b" : "a");
  cluster_->Run(absl::Seconds(1));
  auto call = Hit("slow", "method", "60000");
  cluster_->Run(absl::Seconds(5));
  const uint64_t version = cluster_->NewestMap()->version;
  cluster_->Run(absl::Seconds(50));  // Nor does it get shards when its sockets have filled up.
  EXPECT_EQ(cluster_->NewestMap()->version, version);
}

// The blocked primary cannot fill the replica that replaces the dead one. The third replica can.
TEST_P(BugTest, ShardsLeaveIfOneOtherReplicaAndASpareNodeCanTakeThem) {
  Start(plain_, {"a", "b", "c", "d"});
  const ActorId actor{capnp::typeId<Buggy>(), "slow"};
  const SharedMap map = cluster_->NewestMap();
  const ShardEntry& shard = map->shards[ShardOf(actor, *map)];
  const Boot follower = shard.isr[shard.isr[0] == shard.primary ? 1 : 0];
  const absl::Time begin = Now();
  auto call = Hit("slow", "method", "20000");
  cluster_->Run(absl::Milliseconds(50));
  cluster_->Kill(map->FindBoot(follower)->name, SimDiskAfter::kKeep);
  ExpectBystandersAnswerBy(begin + absl::Seconds(3));
}

// ---- What `troupe status` says meanwhile

TEST_P(BugTest, TheStatusDoesNotSayThatAllIsWellWhileCallsWait) {
  Start(plain_);
  std::vector<kj::Promise<std::string>> calls;
  for (int i = 0; i < 40; ++i) calls.push_back(Hit("busy", "method", "50"));
  cluster_->Run(absl::Seconds(1));
  EXPECT_THAT(Status(), AllOf(HasSubstr(" at Buggy/busy, which runs Buggy.hit"),
                              Not(HasSubstr("All is well"))));
}

INSTANTIATE_TEST_SUITE_P(Seeds, BugTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(2, 6))));

}  // namespace
}  // namespace troupe
