// Tests of indexes (README.md, I1 to I5).
#include <algorithm>
#include <map>
#include <tuple>

#include "errand_fixture.h"
#include "exported_actors.h"
#include "mutating.h"
#include "seeds.h"
#include "simulated_web.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/permissions/authorization.h"
#include "troupe/queries/index/index_mutations.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// The same type in a program that declares no index.
class FormerErrandActor final : public Actor<Errand, FormerErrandState> {
  kj::Promise<void> set(SetContext call) override {
    shop_ = call.getParams().getShop();
    open_ = call.getParams().getOpen();
    at_ = call.getParams().getAt();
    return kj::READY_NOW;
  }
  kj::Promise<void> get(GetContext /*call*/) override { return kj::READY_NOW; }
  void Save(FormerErrandState::Builder out) const override {
    out.setShop(shop_);
    out.setOpen(open_);
    out.setAt(at_);
    out.setWeight(static_cast<double>(at_) / 4);
  }
  void Load(FormerErrandState::Reader in) override {
    shop_ = in.getShop();
    open_ = in.getOpen();
    at_ = in.getAt();
  }

  std::string shop_;
  bool open_ = false;
  int64_t at_ = 0;
  StateMap<int64_t, std::string> log_{*this, "log"};
};

class IndexTest : public ErrandFixture {
 protected:
  static constexpr uint64_t kShops = 12;
  static constexpr size_t kAnchors = 24;  // These errands never change.
  static constexpr size_t kIndexes = 3;

  // What runs in the background.
  struct Storm {
    uint64_t errands = 80;
    bool stop = false;
    size_t running = 0;
    uint64_t answered = 0;
    uint64_t wrong = 0;  // Lookups that lacked an anchor, or showed a change that was undone.
  };

  void HostBoth(ActorTypeOptions options = {}) {
    options.idle_timeout = absl::Seconds(1);
    registry_.Host<ErrandActor>(options);
    former_.Host<CounterActor>();
    former_.Host<PurseActor>();
    former_.Host<FormerErrandActor>(options);
  }
  void Found(uint32_t shards = 8, const Registry* program = nullptr) {
    sim::ClusterOptions options{.seed = GetParam() + 100 * clusters_++,
                                .workers = 1 + GetParam() % 2,
                                .config = {.shards = shards},
                                .on_disk = GetParam() % 3 != 0};
    if (program != nullptr) options.registries = {{"a", program}, {"b", program}, {"c", program}};
    cluster_ = nullptr;
    Start({"a", "b", "c"}, options);
  }
  void StartAgain(const std::string& node, const Registry& program) {
    cluster_->Kill(node, SimDiskAfter::kKeep);
    cluster_->SetProgram(node, program);
    cluster_->Restart(node);
    EXPECT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
  static std::string Shop(uint64_t number) { return absl::StrCat("shop", number % kShops); }
  static std::string Anchor(size_t number) { return absl::StrCat("anchor", number); }
  void SetMany(uint64_t count) {
    kj::Vector<kj::Promise<void>> calls;
    for (size_t i = 0; i < kAnchors; ++i)
      calls.add(ErrandAt(Anchor(i)).Set(absl::StrCat("fixed", i % 4), true, 0).AsPromise());
    for (uint64_t i = 0; i < count; ++i)
      calls.add(ErrandAt(absl::StrCat(i)).Set(Shop(i), true, 0).AsPromise());
    cluster_->Await(kj::joinPromises(calls.releaseAsArray()));
    cluster_->Run(absl::Seconds(1));
  }

  Task<void> Change(Random& random, uint64_t errands) {
    const std::string key = absl::StrCat(random.Below(errands));
    const std::string other = absl::StrCat(random.Below(errands));
    const std::string shop = Shop(random.Next());
    const int64_t at = static_cast<int64_t>(random.Below(20)) - 10;
    const uint64_t kind = random.Below(10);
    if (kind == 0) return Actors().Erase<Errand>(key).AsPromise().ignoreResult();
    if (kind > 2) return ErrandAt(key).Set(shop, kind % 2 == 0, at);
    return Transact(*client_, [=](Transaction& tx) {
      return SetBoth(tx, key, other, kind == 1 ? "undone" : shop);
    });
  }
  static Task<void> SetBoth(Transaction& tx, std::string key, std::string other, std::string shop) {
    co_await tx.Get<Errand>(key).Set(shop, true, 1);
    co_await tx.Get<Errand>(other).Set(shop, false, 2);
    if (shop == "undone") co_await Fail("told to fail");
  }
  Task<void> KeepChanging(Storm& storm, Random random, absl::Duration pause_time) {
    for (++storm.running; !storm.stop;) {
      auto change = Change(random, storm.errands);
      (void)co_await Settled(change);
      auto pause = After(pause_time);
      co_await pause;
    }
    --storm.running;
  }
  // Also keeps the anchors from expiring.
  Task<void> KeepLooking(Storm& storm, absl::Duration pause_time) {
    ++storm.running;
    for (size_t i = 0; !storm.stop; ++i) {
      const bool of_anchors = i % 5 < 4;
      auto lookup = Errands()
                        .WithDeadline(absl::Milliseconds(100))
                        .ByShop(of_anchors ? absl::StrCat("fixed", i % 5) : "undone");
      auto page = co_await Settled(lookup);
      storm.answered += page.ok() ? 1 : 0;
      if (page.ok() && page.value().keys.size() != (of_anchors ? kAnchors / 4 : 0)) ++storm.wrong;
      tasks_.add(
          ErrandAt(Anchor(i % kAnchors)).Get().AsPromise().ignoreResult().catch_([](auto&&) {}));
      auto pause = After(pause_time);
      co_await pause;
    }
    --storm.running;
  }
  void Calm(Storm& storm) {
    storm.stop = true;
    ASSERT_TRUE(cluster_->RunUntil([&] { return storm.running == 0; }, absl::Minutes(2)));
    cluster_->Run(absl::Seconds(5));
  }

  template <typename Lookup>
  std::vector<std::string> AllPages(bool descending, const Lookup& lookup) {
    std::vector<std::string> keys;
    std::string after;
    do {
      const IndexPage page = cluster_->Await(lookup(after));
      keys.insert(keys.end(), page.keys.begin(), page.keys.end());
      after = page.next;
    } while (!after.empty());
    if (descending) std::ranges::reverse(keys);
    return keys;
  }
  using Sorted = std::set<std::pair<int64_t, std::string>>;
  static std::vector<std::string> KeysIn(const Sorted& sorted) {
    std::vector<std::string> keys;
    for (const auto& [at, key] : sorted) keys.push_back(key);
    return keys;
  }
  // Returns how many lookups differ from what a query finds.
  size_t Differences(size_t limit = 3) {
    std::map<std::pair<std::string, bool>, Sorted> by_both;
    std::map<std::string, Sorted> by_shop;
    Sorted all;
    ActorQuery query{.with_state = true};
    do {
      const ActorPage page = cluster_->Await(Actors().List<Errand>(query));
      for (const ListedActor& actor : page.actors) {
        const auto state = actor.state<ErrandState>();
        by_both[{state.shop, state.open}].emplace(state.at, actor.key);
        by_shop[state.shop].emplace(0, actor.key);
        all.emplace(state.at, actor.key);
      }
      query.after = page.next;
    } while (query.after);
    size_t count = 0;
    for (uint64_t i = 0; i < 2 * kShops; ++i) {
      const bool open = i < kShops;
      const bool down = i % 3 == 0;
      const auto of_both = AllPages(down, [&](const std::string& after) {
        return Errands().ByShopAndOpen(Shop(i), open,
                                       {.descending = down, .limit = limit, .after = after});
      });
      const auto of_shop = AllPages(open, [&](const std::string& after) {
        return Errands().ByShop(Shop(i), {open, limit, after});
      });
      count += of_both != KeysIn(by_both[{Shop(i), open}]) ? 1 : 0;
      count += of_shop != KeysIn(by_shop[Shop(i)]) ? 1 : 0;
    }
    const auto of_all = AllPages(false, [&](const std::string& after) {
      return Errands().ByWeight({.limit = 10 * limit, .after = after});
    });
    return count + (of_all != KeysIn(all) ? 1 : 0);
  }
  // Only for shards that are in memory.
  size_t CountEntries() {
    size_t count = 0;
    for (const std::string& name : cluster_->names()) {
      cluster_->node(name).ForEachReplica([&](const ShardReplica& replica) {
        if (!replica.serving()) return;
        replica.store().ForEach([&](const ActorId& id, const StoredActor& stored) {
          count += IndexRowId::Decode(id) && !stored.tombstone() ? 1 : 0;
        });
      });
    }
    return count;
  }
  std::string ErrorOfLookup() {
    return ErrorOf(Errands().ByShop("fixed0").AsPromise().ignoreResult());
  }

  void CauseFault(Random& random) {
    const std::string node(1, static_cast<char>('a' + random.Below(3)));
    const auto a_while = [&] { cluster_->Run(absl::Milliseconds(random.Below(4000))); };
    const uint64_t kind = random.Below(5);
    if (kind == 0) {
      cluster_->Isolate(node);
      a_while();
      cluster_->Heal();
    } else if (kind == 1) {
      StartAgain(node, former_);
      a_while();
      StartAgain(node, registry_);
    } else if (kind == 2 && cluster_->options().on_disk) {
      for (const auto& name : cluster_->names()) cluster_->PowerOff(name, SimDiskAfter::kKeep);
      for (const auto& name : cluster_->names()) cluster_->Restart(name);
    } else {
      cluster_->PowerOff(node, SimDiskAfter::kKeep);
      a_while();
      cluster_->Restart(node);
    }
    EXPECT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
    a_while();
  }

  Registry former_;
  uint64_t clusters_ = 0;
};

TEST_P(IndexTest, FindsActorsInTheirOrderWithinBounds) {
  HostBoth();
  Found();
  Set("d", "roma", true, -300);
  Set("c", "roma", true, 0);
  Set("b", "roma", true, 256);
  Set("a", "roma", true, 256);
  Set("done", "roma", false, 1);
  Set("other", "rom", true, 1);
  const auto find = [&](const IndexRange<int64_t>& range) {
    return Keys(Errands().ByShopAndOpen("roma", true, range));
  };
  EXPECT_THAT(find({}), ElementsAre("d", "c", "a", "b"));
  EXPECT_THAT(find({.descending = true, .limit = 3}), ElementsAre("b", "a", "c"));
  EXPECT_THAT(find({.from = 0, .until = 256}), ElementsAre("c"));
  EXPECT_THAT(find({.descending = true, .from = 256, .until = -300}), ElementsAre("b", "a", "c"));
  EXPECT_THAT(find({.from = 5, .until = -5}), IsEmpty());
  EXPECT_THAT(Keys(Errands().ByWeight({.until = 0.25})), ElementsAre("d", "c"));
  EXPECT_THAT(cluster_->Await(ErrandAt("asker").OfShop("rom")), ElementsAre("other"));
  EXPECT_EQ(cluster_->Await(Errands().ByShop("roma", {.limit = 5})).next, "");
  EXPECT_ANY_THROW(find({.limit = 1001}));
  EXPECT_ANY_THROW(find({.after = "a"}));

  Set("c", "roma", false, 0);
  cluster_->Await(Actors().Erase<Errand>("a"));
  cluster_->Run(absl::Milliseconds(200));
  EXPECT_THAT(find({}), ElementsAre("d", "b"));
}

TEST_P(IndexTest, NeedsTheRightToList) {
  registry_.With<Authorization>(Permissions::Parse("anonymous = ['Errand']", "file"));
  HostBoth();
  Found();
  Set("a", "roma");
  EXPECT_THAT(ErrorOfLookup(), HasSubstr("not allowed: Errand.$list"));
}

TEST_P(IndexTest, ShowsATransactionOnlyWhenItIsFinal) {
  HostBoth();
  for (const bool mutated : MutationOffAndOn()) {
    const Mutating mutating(kIndexSeesTentative, mutated);
    Found();
    Set("a", "before");
    auto open = Transact(*client_,
                         [this](Transaction& tx) -> Task<void> {
                           co_await tx.Get<Errand>("a").Set("after", true, 0);
                           co_await tx.Get<Errand>("b").Set("after", true, 0);
                           auto pause = After(absl::Seconds(1));
                           co_await pause;
                         })
                    .AsPromise()
                    .eagerlyEvaluate(nullptr);
    cluster_->Run(absl::Milliseconds(500));
    EXPECT_EQ(Keys(Errands().ByShop("after")).empty(), !mutated);
    cluster_->Await(kj::mv(open));
    cluster_->Run(absl::Milliseconds(200));
    EXPECT_THAT(Keys(Errands().ByShop("after")), ElementsAre("a", "b"));
    EXPECT_THAT(Keys(Errands().ByShop("before")), IsEmpty());
  }
}

TEST_P(IndexTest, TakesInOldActorsWhileTheyChange) {
  HostBoth();
  for (const bool mutated : MutationOffAndOn()) {
    const Mutating mutating(kChangeOvertakesFilling, mutated);
    Found(2, &former_);
    Storm storm{.errands = 4000};
    SetMany(storm.errands);
    for (const char* node : {"a", "b"}) StartAgain(node, registry_);
    EXPECT_THAT(ErrorOfLookup(), HasSubstr("node c"));
    cluster_->Kill("c", SimDiskAfter::kKeep);
    ASSERT_TRUE(cluster_->AwaitStable());
    cluster_->SetProgram("c", registry_);
    cluster_->Restart("c");
    for (uint64_t i = 0; i < 16; ++i)
      tasks_.add(KeepChanging(storm, Random(i), absl::ZeroDuration()).AsPromise());
    cluster_->Await(Errands().ByShop("").AsPromise().ignoreResult().catch_(
        [this](auto&&) { return After(absl::Seconds(1)); }));
    Calm(storm);
    EXPECT_EQ(Differences(100) > 0, mutated);
  }
}

// Two nodes can report to the third, which has the first shard, but cannot send each other entries.
TEST_P(IndexTest, IsNotCompleteWhileEntriesAreUnderWay) {
  HostBoth({.durable = true});
  for (const bool mutated : MutationOffAndOn()) {
    const Mutating mutating(kFilledWithoutReceipts, mutated);
    sim::ClusterOptions options = Options();
    options.config.replicas = 1;
    cluster_ = nullptr;
    Start({"a", "b", "c"}, options);
    SetMany(200);
    const SharedMap map = cluster_->NewestMap();
    const ShardId shard = map->FirstShardOf(map->RoleOfType(capnp::typeId<Errand>()));
    const std::string first = map->FindBoot(map->shards[shard].primary)->name;
    std::vector<std::string> others = cluster_->names();
    std::erase(others, first);
    StartAgain(first, former_);
    cluster_->Partition(others[0], others[1]);
    StartAgain(first, registry_);
    cluster_->Run(absl::Seconds(5));
    EXPECT_EQ(ErrorOfLookup() == "no error", mutated);
    cluster_->Heal();
    cluster_->Run(absl::Seconds(10));
    EXPECT_EQ(Differences(100), 0U);
  }
}

TEST_P(IndexTest, IsFilledAgainAfterARollback) {
  HostBoth({.memory_only = true});
  for (const bool mutated : MutationOffAndOn()) {
    const Mutating mutating(kIndexSurvivesRollback, mutated);
    Found();
    Storm storm;
    SetMany(storm.errands);
    tasks_.add(KeepChanging(storm, Random(1), absl::Milliseconds(20)).AsPromise());
    for (int i = 0; i < 8; ++i) tasks_.add(KeepLooking(storm, absl::Milliseconds(5)).AsPromise());
    StartAgain("a", former_);
    cluster_->Run(absl::Seconds(5));
    EXPECT_THAT(ErrorOfLookup(), HasSubstr("node a"));
    WebClient& web = SimulatedWeb::Of(cluster_->world().machine("client").control());
    const std::string url = "http://" + cluster_->AddressOf("a") + "/indexes/Errand/byWeight";
    EXPECT_THAT(cluster_->Await(web.Send({url})).body, HasSubstr("index-incomplete"));
    StartAgain("a", registry_);
    cluster_->Run(absl::Seconds(2));
    Calm(storm);
    EXPECT_EQ(storm.wrong + Differences() > 0, mutated);
    if (mutated) continue;
    EXPECT_EQ(CountEntries(), kIndexes * Count<Errand>());
  }
}

TEST_P(IndexTest, EqualsAQueryAfterAStormAndARestore) {
  HostBoth({.expire_after = absl::Seconds(25)});
  Found();
  Storm storm;
  SetMany(2 * storm.errands);  // Half of them expire.
  Random random(GetParam());
  for (int i = 0; i < 3; ++i)
    tasks_.add(KeepChanging(storm, Random(random.Next()), absl::Milliseconds(40)).AsPromise());
  tasks_.add(KeepLooking(storm, absl::Milliseconds(20)).AsPromise());
  for (int i = 0; i < 4; ++i) CauseFault(random);
  ExportedActors backup;
  backup.TakeFrom(*cluster_, *client_);
  cluster_->Run(absl::Seconds(35));
  Calm(storm);
  EXPECT_GT(storm.answered, 0u);
  EXPECT_EQ(storm.wrong, 0u);
  EXPECT_LE(Count<Errand>(), storm.errands + kAnchors);
  EXPECT_EQ(Differences(), 0u);

  tasks_.set = nullptr;
  Found(5);
  backup.Restore(*cluster_, *client_);
  EXPECT_THAT(ErrorOfLookup(), HasSubstr("is filled after `troupe release`"));
  cluster_->Await(ClusterHold(*client_).ReleaseAsService());
  cluster_->Run(absl::Seconds(1));
  EXPECT_EQ(Keys(Errands().ByShop("fixed0")).size(), kAnchors / 4);
  EXPECT_EQ(Differences(), 0u);
}

TEST_P(IndexTest, IsFilledAgainAfterShardsWereLost) {
  HostBoth({.memory_only = true, .starts_empty = true});
  sim::ClusterOptions options = Options();
  options.config.replicas = 1;
  Start({"a", "b", "c"}, options);
  SetMany(80);
  cluster_->Kill("b");
  cluster_->Restart("b");
  ASSERT_TRUE(cluster_->AwaitStable());
  cluster_->Run(absl::Seconds(5));
  EXPECT_LT(Count<Errand>(), 80 + kAnchors);
  EXPECT_EQ(Differences(), 0u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, IndexTest, ::testing::ValuesIn(SeedsOr(1, 3)));

}  // namespace
}  // namespace troupe
