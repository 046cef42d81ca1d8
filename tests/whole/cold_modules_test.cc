// What the modules do for actors that are on disk only (docs/protocol.md P3.29, P6.34).
#include "cluster_fixture.h"
#include "dormouse.troupe.h"
#include "exported_actors.h"
#include "seeds.h"
#include "troupe/actors/module_context.h"
#include "troupe/actors/replication/shard_replica.h"
#include "troupe/ops/status/status_report.h"
#include "troupe/queries/queries.h"
#include "troupe/reminders/reminders.h"
#include "troupe/runtime/work.h"
#include "troupe/watches/watches.h"

namespace troupe {
namespace {

class DormouseActor final : public Dormouse::Actor, public WithReminders, public WithWatches {
 public:
  explicit DormouseActor(std::map<std::string, int>& woken) : woken_(woken) {}

 private:
  Task<void> Doze(uint32_t seconds) override {
    if (seconds > 0) SetReminder(context(), "wake", {.after = absl::Seconds(seconds)});
    ++naps_;
    co_return;
  }
  Task<void> Guard(std::string node) override {
    WatchNode(context(), node);
    co_return;
  }
  Task<void> Lull(uint32_t mice) override {
    while (mice > 0) context().Tell<Dormouse>(absl::StrCat("mouse", --mice)).Doze(0);
    co_return;
  }
  Task<void> Follow(std::string mouse) override {
    co_return WatchActor(context(), context().Get<Dormouse>(mouse));
  }
  Task<uint64_t> Naps() const override { co_return naps_; }
  Task<void> OnReminder(const DueReminder&) override {
    ++woken_[std::string(context().key())];
    for (int left = woken_.contains("heavily") ? 3 : 1; left > 0; --left)
      Spend(ModuleContext::Of(context()).node().host.clock(), Work::kTurn);
    if (woken_.contains("slowly")) co_await context().Sleep(absl::Seconds(2));
    if (woken_.contains("hungry"))
      SetReminder(context(), "a longer name than the first", {.after = absl::Hours(1)});
  }
  Task<void> OnNotice(const Notice&) override {
    ++woken_[std::string(context().key())];
    co_return;
  }
  void Save(DormouseState::Builder out) const override { out.setNaps(naps_); }
  void Load(DormouseState::Reader in) override { naps_ = in.getNaps(); }

  std::map<std::string, int>& woken_;
  uint64_t naps_ = 0;
};

class ColdModulesTest : public ClusterFixture {
 protected:
  static constexpr int kMice = 700;  // They fill several pages of each shard.

  ~ColdModulesTest() noexcept override { cluster_ = nullptr; }
  void Host(std::optional<absl::Duration> expire_after = std::nullopt) {
    registry_.Host<DormouseActor>(
        [this] { return std::make_unique<DormouseActor>(woken_); },
        {.idle_timeout = absl::Milliseconds(100), .durable = true, .expire_after = expire_after});
  }
  void Begin(uint32_t shards = 2) {
    sim::ClusterOptions options{.seed = GetParam() + shards, .config = {.shards = shards}};
    options.node.replica.resident_bytes = 0;
    options.world.work = work_;
    options.node.membership.clock_patience = absl::ZeroDuration();
    cluster_ = nullptr;
    Start({"a", "b", "c"}, options);
  }
  Dormouse::Ref At(int i) { return client_->Get<Dormouse>(absl::StrCat("mouse", i)); }
  void DozeAll(const std::function<uint32_t(int)>& seconds) {
    kj::Vector<kj::Promise<void>> all;
    for (int i = 0; i < kMice; ++i) all.add(At(i).Doze(seconds(i)));
    cluster_->Await(kj::joinPromises(all.releaseAsArray()));
    cluster_->Run(absl::Seconds(4));
  }
  size_t InMemory() {
    size_t entries = 0;
    for (const auto& node : cluster_->names()) {
      cluster_->node(node).ForEachReplica(
          [&](auto& replica) { entries += replica.store().size(); });
    }
    return entries;
  }
  int WokenOnce() {
    return static_cast<int>(
        std::ranges::count_if(woken_, [](auto& one) { return one.second == 1; }));
  }
  uint64_t Count(const char* where = "") {
    return cluster_->Await(ActorQueries(*client_).Count<Dormouse>({.where = where}));
  }

  SimWork work_;
  std::map<std::string, int> woken_;
};

TEST_P(ColdModulesTest, RemindersNeedNoMemoryAndComeInTime) {
  Host();
  Begin();
  DozeAll([](int i) { return i % 2 == 0 ? 20 : 3600; });
  EXPECT_LT(InMemory(), 30u);
  cluster_->Kill("a", SimDiskAfter::kKeep);
  cluster_->Restart("a");
  cluster_->Run(absl::Seconds(15));
  EXPECT_EQ(WokenOnce(), 0);
  cluster_->Run(absl::Seconds(3));
  EXPECT_EQ(WokenOnce(), kMice / 2);
  cluster_->Await(At(1).Doze(10));  // Earlier than all that the shard has listed.
  cluster_->Run(absl::Milliseconds(10'300));
  EXPECT_EQ(WokenOnce(), kMice / 2 + 1);
  cluster_->Run(absl::Seconds(4));
  EXPECT_LT(InMemory(), 30u);
}

TEST_P(ColdModulesTest, RemindersOfAClockThatWasAheadDoNotWaitForIt) {
  Host();
  Begin();
  for (const auto& node : cluster_->names()) cluster_->world().SetWallClock(node, absl::Hours(5));
  DozeAll([](int) { return 20; });
  for (const auto& node : cluster_->names())
    cluster_->world().SetWallClock(node, absl::ZeroDuration());
  cluster_->Run(absl::Seconds(40));
  EXPECT_EQ(WokenOnce(), kMice);
}

TEST_P(ColdModulesTest, AWatcherHearsOfItsNodeAfterAFailover) {
  Host();
  Begin(6);
  for (int i = 0; i < 20; ++i) cluster_->Await(At(i).Guard("a"));
  cluster_->Run(absl::Seconds(4));
  cluster_->Kill("a");
  cluster_->Run(absl::Seconds(2));
  EXPECT_EQ(WokenOnce(), 20);
}

TEST_P(ColdModulesTest, WatchersNeedNoMemoryAndHearOfEachNode) {
  Host();
  Begin(1);
  cluster_->Add("d");
  ASSERT_TRUE(cluster_->AwaitStable());
  for (int i = 0; i < kMice; ++i) cluster_->Await(At(i).Guard("d"));
  cluster_->Run(absl::Seconds(4));
  size_t most = 0;
  cluster_->OnStep([&] { most = std::max(most, InMemory()); });
  const std::string primary = cluster_->PrimaryOf(At(0).id());
  FlushRecordStores({primary});
  cluster_->Kill(primary, SimDiskAfter::kKeep);
  cluster_->Restart(primary);
  cluster_->Run(absl::Seconds(4));
  cluster_->OnStep([] {});
  EXPECT_LT(most, kMice / 2u);
  EXPECT_EQ(WokenOnce(), 0);
  cluster_->Kill("d");
  cluster_->Run(absl::Seconds(3));
  EXPECT_EQ(WokenOnce(), kMice);
}

TEST_P(ColdModulesTest, AnActiveWatcherHearsOfItsNodeAfterARestore) {
  registry_.Host<DormouseActor>([this] { return std::make_unique<DormouseActor>(woken_); },
                                {.durable = true});
  Begin(1);
  cluster_->Await(At(1).Doze(0));
  ExportedActors backup;
  backup.TakeFrom(*cluster_, *client_);
  cluster_->Await(ActorQueries(*client_).Erase(At(1).id()));
  const char* const node = cluster_->PrimaryOf(At(0).id()) == "a" ? "b" : "a";
  cluster_->Await(At(0).Guard(node));
  backup.PutInto(*cluster_, *client_);
  cluster_->Kill(node);
  cluster_->Run(absl::Seconds(3));
  EXPECT_EQ(WokenOnce(), 1);
}

TEST_P(ColdModulesTest, AreCountedAndExpire) {
  Host(absl::Seconds(30));
  Begin();
  DozeAll([](int) { return 0; });
  cluster_->Await(At(5).Doze(3600));
  EXPECT_EQ(Count(), kMice);
  EXPECT_EQ(Count("naps = 2"), 1u);
  EXPECT_LT(InMemory(), kMice / 2);
  cluster_->Run(absl::Seconds(45));
  EXPECT_EQ(Count(), 1u);
}

TEST_P(ColdModulesTest, AreInABackupAndAreNotOverwrittenByARestore) {
  Host();
  Begin();
  DozeAll([](int i) { return i % 2 == 0 ? 30 : 0; });
  ExportedActors backup;
  backup.TakeFrom(*cluster_, *client_);
  Begin(3);
  EXPECT_EQ(backup.PutInto(*cluster_, *client_).actors, kMice);
  cluster_->Run(absl::Seconds(40));
  EXPECT_EQ(WokenOnce(), kMice / 2);
  cluster_->Await(At(1).Doze(0));
  cluster_->Run(absl::Seconds(4));
  EXPECT_TRUE(backup.OfferTo(*cluster_, *client_).refused.contains(At(1).id()));
  EXPECT_EQ(cluster_->Await(At(1).Naps()), 2u);
}

TEST_P(ColdModulesTest, DueActorsStayOnDiskWhileMemoryIsLowAndOthersAreBusy) {
  Host();
  Begin();
  for (const auto& node : cluster_->names())
    cluster_->world().SetMemory(node, 100'000'000, [] { return 70'000'000; });
  DozeAll([](int) { return 10; });
  woken_["slowly"];
  ASSERT_TRUE(cluster_->RunUntil([&] { return woken_.size() > 1; }));
  cluster_->Run(absl::Seconds(1));
  EXPECT_LT(woken_.size(), 100u);
  cluster_->Run(absl::Seconds(40));
  EXPECT_EQ(WokenOnce(), kMice);
}

TEST_P(ColdModulesTest, RemindersThatAreRefusedKeepNoCallWaiting) {
  Host();
  work_ = SimWork::Typical();
  work_.turn = absl::Milliseconds(1);
  Begin(1);
  DozeAll([](int) { return 10; });
  cluster_->Await(At(kMice).Doze(0));
  woken_["hungry"];
  cluster_->world().SetMemory("a", 100'000'000, [] { return 85'000'000; });
  cluster_->Run(absl::Seconds(12));
  const absl::Time began = cluster_->world().Now();
  for (int i = 0; i < 20; ++i) cluster_->Await(At(kMice).Doze(0));
  EXPECT_LT((cluster_->world().Now() - began) / 20, absl::Milliseconds(20));
  cluster_->world().SetMemory("a", 0, [] { return 0; });
  cluster_->Run(absl::Seconds(8));
  EXPECT_EQ(woken_.size(), kMice + 1u);
}

TEST_P(ColdModulesTest, RemindersThatAreDueTogetherLetCallsPass) {
  Host();
  work_ = SimWork::Typical();
  work_.turn = absl::Microseconds(300);
  Begin(3);
  constexpr int kDue = 9000;
  const absl::Time due = cluster_->world().Now() + absl::Seconds(20);
  for (int i = 0; i < kDue;) {
    kj::Vector<kj::Promise<void>> some;
    const auto seconds = static_cast<uint32_t>(absl::ToInt64Seconds(due - cluster_->world().Now()));
    while (some.size() < 100) some.add(At(i++).Doze(seconds));
    cluster_->Await(kj::joinPromises(some.releaseAsArray()));
  }
  woken_["heavily"];
  ASSERT_TRUE(cluster_->RunUntil([&] { return woken_.size() > 1; }, absl::Seconds(30)));
  absl::Duration longest;
  while (woken_.size() <= kDue && cluster_->world().Now() < due + absl::Seconds(10)) {
    const absl::Time began = cluster_->world().Now();
    cluster_->Await(At(kDue).Doze(0));
    longest = std::max(longest, cluster_->world().Now() - began);
  }
  EXPECT_EQ(WokenOnce(), kDue);
  EXPECT_LT(longest, absl::Milliseconds(100));
}

TEST_P(ColdModulesTest, OneWayCallsWakeOnlySomeColdActorsAtATime) {
  Host();
  work_ = SimWork::Typical();
  work_.turn = absl::Microseconds(500);
  Begin(1);
  DozeAll([](int) { return 0; });
  constexpr int kTold = 6000;
  cluster_->Await(At(kTold).Lull(kTold));
  uint64_t active = 0;
  for (int i = 0; i < 30; ++i) {
    cluster_->Run(absl::Milliseconds(200));
    for (const auto& node : cluster_->Await(AskForStatus(*client_, absl::Seconds(1))).nodes)
      active = std::max(active, node.answer.actors);
  }
  EXPECT_LT(active, kTold / 4u);
  EXPECT_EQ(Count("naps > 0"), kTold);
}

TEST_P(ColdModulesTest, AnErasureSendsNoFloodOfNoticesIntoFullMemory) {
  Host();
  Begin();
  cluster_->Await(At(0).Doze(0));
  for (int i = 1; i <= 20; ++i) cluster_->Await(At(i).Follow("mouse0"));
  cluster_->world().SetMemory("a", 100'000'000, [] { return 78'000'000; });
  cluster_->Run(absl::Seconds(2));
  EXPECT_THAT(ErrorOf(ActorQueries(*client_).Erase(At(0).id()).AsPromise().ignoreResult()),
              ::testing::HasSubstr("is not erased, because its many watchers need notices"));
  cluster_->world().SetMemory("a", 0, [] { return 0; });
  cluster_->Run(absl::Seconds(3));
  EXPECT_EQ(WokenOnce(), 0);
  EXPECT_TRUE(cluster_->Await(ActorQueries(*client_).Erase(At(0).id())));
  cluster_->Run(absl::Seconds(1));
  EXPECT_EQ(WokenOnce(), 20);
}

INSTANTIATE_TEST_SUITE_P(Seeds, ColdModulesTest,
                         ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 5))));

}  // namespace
}  // namespace troupe
