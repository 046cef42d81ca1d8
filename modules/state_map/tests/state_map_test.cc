// StateMap in a cluster: the entries have the guarantees of all state, and a change costs only what
// has changed (docs/protocol.md P6.26).
#include "troupe/state_map/state_map.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/module_context.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <ranges>

#include "cluster_fixture.h"
#include "depot.h"
#include "exported_actors.h"
#include "mutating.h"
#include "seeds.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/runtime/fail.h"
#include "troupe/storm/invariants.h"
#include "troupe/storm/nemesis.h"
#include "troupe/transactions/transaction.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

// What a depot should contain. Has the same members as a DepotActor, so that the functions below
// work on both.
struct DepotModel {
  uint64_t rounds = 0;
  struct Goods : std::map<int64_t, std::string> {
    void Put(int64_t key, std::string value) { (*this)[key] = std::move(value); }
    void Erase(int64_t key) { erase(key); }
    void Clear() { clear(); }
  } goods;
};

// Makes changes that depend only on `seed`.
void Restock(auto& depot, uint64_t seed) {
  Random random(seed);
  ++depot.rounds;
  if (random.Below(50) == 0) depot.goods.Clear();
  for (uint64_t left = random.Below(30); left > 0; --left) {
    const auto key = static_cast<int64_t>(random.Below(400)) - 200;
    if (random.Below(3) == 0) {
      depot.goods.Erase(key);
    } else {
      depot.goods.Put(key, std::string(random.Below(400), static_cast<char>(seed)));
    }
  }
}

uint64_t DigestOfDepot(const auto& depot) {
  uint64_t digest = depot.rounds * 1000 + depot.goods.size();
  for (const auto& [key, value] : depot.goods) {
    digest = digest * 31 + static_cast<uint64_t>(key) + std::hash<std::string>()(value);
  }
  return digest;
}

class StateMapFixture : public ClusterFixture {
 protected:
  StateMapFixture() {
    registry_.Host<DepotActor>([this] { return std::make_unique<DepotActor>(steps_); });
  }
  const ActorId depot_id_{capnp::typeId<Depot>(), "north"};

  // Stores `work`, and returns a number. A test passes this number to a method of the depot, which
  // then runs `work`. Use AsyncStep() for a coroutine, and Step() for a plain function.
  uint32_t AsyncStep(DepotActor::Step work) {
    steps_.push_back(std::move(work));
    return static_cast<uint32_t>(steps_.size() - 1);
  }
  uint32_t Step(std::function<void(DepotActor&)> work) {
    return AsyncStep([work](DepotActor& depot) -> Task<uint64_t> {
      work(depot);
      co_return DigestOfDepot(depot);
    });
  }
  Depot::Ref Ref() { return client_->Get<Depot>(depot_id_.key); }
  uint64_t Change(std::function<void(DepotActor&)> work) {
    return cluster_->Await(Ref().Change(Step(std::move(work))));
  }
  std::string ErrorOf(Task<uint64_t> call) {
    return ClusterFixture::ErrorOf(kj::mv(call).AsPromise().ignoreResult());
  }
  std::string ErrorOfChange(std::function<void(DepotActor&)> work) {
    return ErrorOf(Ref().Change(Step(std::move(work))));
  }
  uint64_t Digest() {
    return cluster_->Await(Ref().Look(Step([](DepotActor&) {})));
  }

  // Adds entries with the keys from `begin` to `end` to the depot and to the model.
  void Fill(int64_t begin, int64_t end, size_t bytes) {
    auto fill = [=](auto& depot) {
      for (int64_t key = begin; key < end; ++key) {
        depot.goods.Put(key, std::string(bytes, static_cast<char>(key)));
      }
    };
    Change(fill);
    fill(model_);
  }
  void KillPrimary() {
    const std::string primary = cluster_->PrimaryOf(depot_id_);
    cluster_->Kill(primary);
    cluster_->Run(absl::Seconds(1));
    cluster_->Restart(primary);
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
  // Returns the version and size of each page on the node. A page is a part of a StateMap's
  // entries, and is stored like an actor of its own.
  std::map<ActorId, std::pair<Version, size_t>> PagesOn(const std::string& node) {
    std::map<ActorId, std::pair<Version, size_t>> out;
    cluster_->node(node).ForEachReplica([&](const ShardReplica& replica) {
      for (const auto& [id, version] : replica.store().ListAll()) {
        const StoredActor* page = replica.store().Find(id);
        if (page != nullptr && id.type == kRowType && !ChannelLog::IsSegment(id))
          out[id] = {version, page->state->size()};
      }
    });
    return out;
  }

  // Sends `count` random calls without waiting, and checks each answer against model_, a local copy
  // of the expected state. The calls of one client run in order, so model_ is updated when a call
  // is sent.
  void SendRandomCalls(Random& random, int count) {
    for (; count > 0; --count) {
      const uint64_t seed = random.Below(1 << 30), kind = random.Below(20);
      const bool fails = kind < 4, erases = kind == 4 && seed % 4 == 0;
      const uint32_t step = AsyncStep([=](DepotActor& depot) -> Task<uint64_t> {
        Restock(depot, seed);
        if (seed % 3 == 0) co_await depot.context().Sleep(absl::Milliseconds(1));
        if (fails) co_await Fail("the shelf broke");
        if (seed % 16 == 1) depot.context().Deactivate();
        if (erases) depot.context().Erase();
        co_return DigestOfDepot(depot);
      });
      if (!fails) Restock(model_, seed);
      ++unanswered_;
      tasks_.add(Ref().Change(step).AsPromise().then(
          [this, fails, expected = DigestOfDepot(model_)](uint64_t digest) {
            --unanswered_;
            if (fails || digest != expected) ++wrong_answers_;
          },
          [this, fails](kj::Exception&&) {
            --unanswered_;
            if (!fails) ++wrong_answers_;
          }));
      if (erases) model_ = {};
    }
  }
  void AwaitAnswers() {
    ASSERT_TRUE(cluster_->RunUntil([this] { return unanswered_ == 0; }, absl::Seconds(60)));
  }
  void CallThroughKills(int kills) {
    Random random(GetParam());
    for (; kills > 0; --kills) {
      SendRandomCalls(random, 30);
      cluster_->Run(absl::Microseconds(static_cast<int64_t>(random.Below(15'000))));
      KillPrimary();
      AwaitAnswers();
    }
  }

  std::deque<DepotActor::Step> steps_;
  DepotModel model_;
  size_t unanswered_ = 0;
  size_t wrong_answers_ = 0;
};

// ---- Tests with many seeds

class StateMapStormTest : public StateMapFixture {};

TEST_P(StateMapStormTest, KeepsWhatWasAnsweredThroughKillsAndFailedTurns) {
  Start({"a", "b", "c"});
  CallThroughKills(4);
  EXPECT_EQ(wrong_answers_, 0u);
  EXPECT_EQ(Digest(), DigestOfDepot(model_));
  Change([](DepotActor& depot) { depot.context().Erase(); });
  for (const std::string& node : cluster_->names()) EXPECT_TRUE(PagesOn(node).empty()) << node;
}

TEST_P(StateMapStormTest, MovesWithItsShard) {
  Start({"a", "b", "c", "d"});
  Random random(GetParam());
  SendRandomCalls(random, 60);
  const std::string leaving = cluster_->PrimaryOf(depot_id_);
  cluster_->Leave(leaving);
  ASSERT_TRUE(cluster_->RunUntil([&] { return !cluster_->has(leaving); }));
  SendRandomCalls(random, 10);
  AwaitAnswers();
  EXPECT_EQ(wrong_answers_, 0u);
}

TEST_P(StateMapStormTest, OfADurableTypeSurvivesWhenAllNodesLosePower) {
  registry_ = registry_.OnDisk();
  Start({"a", "b", "c"});
  Random random(GetParam());
  for (int round = 0; round < 3; ++round) {
    SendRandomCalls(random, 30);
    cluster_->Run(absl::Milliseconds(static_cast<int64_t>(random.Below(60))));
    for (const auto& node : cluster_->names()) cluster_->PowerOff(node, SimDiskAfter::kKeep);
    for (const auto& node : cluster_->names()) cluster_->Restart(node);
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
    AwaitAnswers();
  }
  EXPECT_EQ(wrong_answers_, 0u);
  EXPECT_EQ(Digest(), DigestOfDepot(model_));
}

// Calls may fail here, so the test does not know which of them take effect. But the actor counts
// its changes, and each call checks that the actor's maps have the entries that fit this count.
TEST_P(StateMapStormTest, FitsTheRestOfTheStateThroughFaultsOfAllKinds) {
  if (GetParam() % 2 == 0) registry_ = registry_.OnDisk();
  Start({"a", "b", "c"});
  sim::Invariants invariants(*cluster_, nullptr, [](const auto& checker, const auto& what) {
    ADD_FAILURE() << checker << ": " << what;
  });
  cluster_->OnStep([&] { invariants.Step(); }, absl::Milliseconds(10));
  std::vector<uint64_t> digests = {DigestOfDepot(model_)};  // By the number of rounds.
  const uint32_t step = AsyncStep([&](DepotActor& depot) -> Task<uint64_t> {
    if (DigestOfDepot(depot) != digests.at(depot.rounds)) ++wrong_answers_;
    Restock(depot, depot.rounds);
    if (depot.rounds == digests.size()) digests.push_back(DigestOfDepot(depot));
    co_await depot.context().Sleep(absl::Milliseconds(5));
    co_return depot.rounds;
  });
  uint64_t answered = 0;
  std::function<kj::Promise<void>()> call = [&] {
    return Ref()
        .Change(step)
        .AsPromise()
        .then(
            [&](uint64_t rounds) { EXPECT_LT(std::exchange(answered, rounds), rounds); },
            [](kj::Exception&& e) { EXPECT_THAT(Words(e), ::testing::Not(HasSubstr("StateMap"))); })
        .then(call);
  };
  auto calls = call().eagerlyEvaluate(nullptr);
  sim::Arena arena(*cluster_, Random(GetParam()));
  sim::Storm storm(arena, sim::DrawNemeses(arena.random));
  storm.Rage(absl::Seconds(5));
  storm.Heal();
  const uint64_t after_storm = answered + 10;
  EXPECT_TRUE(cluster_->RunUntil([&] { return answered >= after_storm; }, absl::Minutes(2)));
  EXPECT_EQ(wrong_answers_, 0u);
  cluster_->OnStep([] {});
}

INSTANTIATE_TEST_SUITE_P(Seeds, StateMapStormTest, ::testing::ValuesIn(SeedsOr(1, 6)));

class StateMapWithoutTest : public StateMapFixture {};

TEST_P(StateMapWithoutTest, PagesInALaterBatchAreFoundOut) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kRowsOutsideBatch);
  Start({"a", "b", "c"});
  CallThroughKills(8);
  EXPECT_GT(wrong_answers_, 0u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, StateMapWithoutTest, ::testing::Values(uint64_t{1}));

// ---- Tests of single guarantees

class StateMapTest : public StateMapFixture {
 protected:
  void SetUp() override { Start({"a", "b", "c"}); }
};

TEST_P(StateMapTest, RefusesChangesOnlyWhileTooManyPagesWaitForABatch) {
  std::string error;
  std::vector<kj::Promise<uint64_t>> calls;
  for (int64_t call = 0; call < 7; ++call) {
    const uint32_t step = AsyncStep([call](DepotActor& depot) -> Task<uint64_t> {
      // Lets the other calls into the mailbox. Otherwise the shard would slow them down.
      if (call == 0) co_await depot.context().Sleep(absl::Seconds(1));
      for (int64_t key = 0; key < 15; ++key)
        depot.goods.Put(call * 15 + key, std::string(1'000'000, 'v'));
      co_return 0;
    });
    calls.push_back(Ref().Change(step).AsPromise().eagerlyEvaluate(nullptr));
  }
  for (auto& call : calls) error += ClusterFixture::ErrorOf(call.ignoreResult());
  EXPECT_THAT(error, HasSubstr("still wait for the replicas"));
  EXPECT_EQ(ErrorOfChange([](DepotActor& depot) { depot.goods.Put(-1, "v"); }), "no error");
}

TEST_P(StateMapTest, LargerThanAFrameReachesNewReplicas) {
  for (int64_t key = 0; key < 2000; key += 500) Fill(key, key + 500, 10'000);
  // Restarts each node in turn. The node loses its replica and gets a snapshot from another node.
  // So in the end, every replica has been rebuilt from a snapshot.
  Random random(GetParam());
  for (const std::string& node : cluster_->names()) {
    cluster_->Kill(node);
    cluster_->Restart(node);
    Fill(5000, 5000 + static_cast<int64_t>(random.Below(100)), random.Below(1000));
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
  EXPECT_EQ(Digest(), DigestOfDepot(model_));
}

TEST_P(StateMapTest, AChangeReplicatesNoMoreInALargeMapThanInASmallOne) {
  const std::string follower = cluster_->PrimaryOf(depot_id_) == "a" ? "b" : "a";
  int64_t size = 0;
  for (const int64_t larger : {1000, 50'000}) {
    Fill(std::exchange(size, larger), larger, 16);
    const auto before = PagesOn(follower);
    Change([](DepotActor& depot) { depot.goods.Put(500, std::string(16, depot.rounds++)); });
    size_t bytes = 0;
    for (const auto& [id, page] : PagesOn(follower)) {
      if (!before.contains(id) || before.at(id) != page) bytes += page.second;
    }
    EXPECT_THAT(bytes, ::testing::AllOf(::testing::Gt(0u), ::testing::Le(4200u))) << size;
  }
}

TEST_P(StateMapTest, IsInABackupAndIsRestoredIntoOtherShards) {
  Fill(0, 1000, 10'000);
  ExportedActors backup;
  backup.TakeFrom(*cluster_, *client_);
  cluster_ = nullptr;
  Start({"a", "b", "c"}, {.seed = GetParam() + 1000, .config = {.shards = 5}});
  // Digest() activates the actor with empty maps. After the restore, the actor must see the
  // restored entries all the same.
  const uint64_t empty = Digest();
  backup.PutInto(*cluster_, *client_);
  backup.PutInto(*cluster_, *client_);  // A retried restore is no error.
  EXPECT_NE(Digest(), empty);
  KillPrimary();
  EXPECT_EQ(Digest(), DigestOfDepot(model_));

  // After this change, the actor differs from the backup only in a StateMap, not in the state that
  // Save() writes. The restore must notice the difference and refuse.
  Fill(7, 8, 1);
  const auto refusal = kj::runCatchingExceptions([&] { backup.PutInto(*cluster_, *client_); });
  EXPECT_THAT(Words(KJ_ASSERT_NONNULL(refusal)), HasSubstr("has another state"));
  EXPECT_EQ(Digest(), DigestOfDepot(model_));
}

TEST_P(StateMapTest, IsNotCountedAsActorsAndOutlivesAnIdleObject) {
  cluster_ = nullptr;
  Start({"a"}, {.config = {.shards = 1}});  // A small cluster lets time pass faster.
  Fill(0, 1000, 100);
  size_t actors = 0;
  cluster_->node("a").ForEachReplica(
      [&](const ShardReplica& replica) { actors += replica.store().size_without_rows(); });
  EXPECT_EQ(actors, 1u);
  cluster_->Run(absl::Minutes(12));  // The object and the stored answers are gone by then.
  EXPECT_EQ(Digest(), DigestOfDepot(model_));
}

TEST_P(StateMapTest, WorksForTheLongestKeyOfAnActor) {
  const auto depot = client_->Get<Depot>(std::string(kKeyBytesMax, 'k'));
  cluster_->Await(depot.Change(Step([](DepotActor& actor) { actor.goods.Put(1, "one"); })));
  EXPECT_EQ(PagesOn("a").size(), 2u);
  EXPECT_EQ(PagesOn("a"), PagesOn("b"));
}

TEST_P(StateMapTest, ChangedByATimerIsReplicated) {
  Change([](DepotActor& depot) {
    depot.timer = depot.context().StartTimer({.after = absl::Seconds(1)},
                                             [&depot] { depot.goods.Put(1, "one"); });
  });
  cluster_->Run(absl::Seconds(2));
  KillPrimary();
  model_.goods.Put(1, "one");
  EXPECT_EQ(Digest(), DigestOfDepot(model_));
}

TEST_P(StateMapTest, CannotBeChangedByReadOnlyMethods) {
  Fill(0, 10, 10);
  const uint32_t put = Step([](DepotActor& depot) { depot.goods.Put(1, "one"); });
  const char* const kInARead = "changes a StateMap in a $Troupe.readOnly method";
  EXPECT_THAT(ErrorOf(Ref().Look(put)), HasSubstr(kInARead));
}

TEST_P(StateMapTest, FollowsTheOutcomeOfATransactionThroughAFailover) {
  Fill(0, 300, 200);
  const auto change = [](auto& depot) {
    for (int64_t key = 0; key < 200; ++key) depot.goods.Erase(key);
    for (int64_t key = 250; key < 600; ++key) depot.goods.Put(key, std::string(150, 't'));
  };
  const uint32_t step = Step([change](DepotActor& depot) { change(depot); });
  for (const bool commits : {false, true}) {
    bool changed = false;
    const auto body = [&](Transaction& tx) -> Task<void> {
      co_await tx.Get<Depot>(depot_id_.key).Change(step);
      changed = true;
      auto pause = ClientAccess(*client_).timer().afterDelay(2 * kj::SECONDS);
      co_await pause;
      if (!commits) co_await Fail("changed its mind");
    };
    auto outcome = Transact(*client_, body)
                       .AsPromise()
                       .then([] { return true; }, [](kj::Exception&&) { return false; })
                       .eagerlyEvaluate(nullptr);
    ASSERT_TRUE(cluster_->RunUntil([&] { return changed; }));
    const std::string primary = cluster_->PrimaryOf(depot_id_);
    cluster_->Kill(primary);
    EXPECT_EQ(cluster_->Await(kj::mv(outcome)), commits);
    if (commits) change(model_);
    EXPECT_EQ(Digest(), DigestOfDepot(model_));
    cluster_->Restart(primary);
    ASSERT_TRUE(cluster_->AwaitStable());
  }
}

TEST_P(StateMapTest, LimitsWhatATransactionMayHaveToUndo) {
  const auto put = [this](int64_t begin, char letter) {
    return Step([=](DepotActor& depot) {
      for (int64_t key = begin; key < begin + 9; ++key)
        depot.goods.Put(key, std::string(1 << 20, letter));
    });
  };
  for (const int64_t begin : {0, 9}) cluster_->Await(Ref().Change(put(begin, 'a')));
  const uint64_t before = Digest();
  const uint32_t first = put(0, 'b'), second = put(9, 'b');
  const auto body = [&](Transaction& tx) -> Task<uint64_t> {
    co_await tx.Get<Depot>(depot_id_.key).Change(first);
    co_return co_await tx.Get<Depot>(depot_id_.key).Change(second);
  };
  EXPECT_THAT(ErrorOf(Transact(*client_, body)),
              HasSubstr("calls that can still be undone would change more than"));
  EXPECT_EQ(Digest(), before);
}

TEST_P(StateMapTest, LimitsWhatOneTurnChanges) {
  auto put_megabytes = [](DepotActor& depot, int64_t begin, int64_t end) {
    for (int64_t key = begin; key < end; ++key) depot.goods.Put(key, std::string(1 << 20, 'x'));
  };
  EXPECT_THAT(ErrorOfChange([=](DepotActor& depot) { put_megabytes(depot, 0, 20); }),
              HasSubstr("StateMap \"goods\" of actor Depot/north: this turn has changed 16 MiB"));
  Change([=](DepotActor& depot) { put_megabytes(depot, 0, 16); });
  Change([=](DepotActor& depot) { put_megabytes(depot, 16, 20); });

  // These calls wait behind a sleeper, and then run without a pause, so their changes pile up.
  std::vector<Task<uint64_t>> calls;
  calls.push_back(Ref().Change(AsyncStep([](DepotActor& depot) -> Task<uint64_t> {
    co_await ContextOf(depot).Sleep(absl::Milliseconds(100));
    co_return 0;
  })));
  for (int64_t key = 100; key < 180; key += 16) {
    calls.push_back(Ref().Change(AsyncStep([=](DepotActor& depot) -> Task<uint64_t> {
      put_megabytes(depot, key, key + 16);
      co_return 0;
    })));
  }
  EXPECT_THAT(ErrorOf(kj::mv(calls.back())),
              HasSubstr("MiB of earlier changes of the actor's maps still wait"));
}

TEST_P(StateMapTest, IteratesInBothDirectionsAlsoWhileItChanges) {
  Fill(-500, 500, 50);
  Change([](DepotActor& depot) {
    auto three_keys = [](auto range) {
      std::vector<int64_t> keys;
      for (const auto& entry : range | std::views::take(3)) keys.push_back(entry.key);
      return keys;
    };
    for (const auto& [key, value] : depot.goods) {
      depot.goods.Erase(key + 1);
    }
    EXPECT_EQ(depot.goods.size(), 500u);
    EXPECT_EQ(three_keys(depot.goods.From(-3)), (std::vector<int64_t>{-2, 0, 2}));
    EXPECT_EQ(three_keys(depot.goods.From(498)), (std::vector<int64_t>{498}));
    EXPECT_EQ(three_keys(depot.goods.Descending()), (std::vector<int64_t>{498, 496, 494}));
    EXPECT_EQ(three_keys(depot.goods.DescendingFrom(2)), (std::vector<int64_t>{2, 0, -2}));
    EXPECT_TRUE(depot.goods.DescendingFrom(-501).empty());
  });
}

TEST_P(StateMapTest, OfStructsMustBeDeclaredSoThatTheClusterKnowsThem) {
  const auto& type = *cluster_->NewestMap()->FindType(depot_id_.type);
  EXPECT_THAT(std::string(type.outline.text()), ::testing::HasSubstr(" weight "));
  for (const char* name : {"boxes", "waybills"}) {
    EXPECT_THAT(ErrorOfChange([name](DepotActor& depot) {
                  StateMap<int, Crate::Value>(depot, name).Put(1, {});
                }),
                ::testing::HasSubstr("the map is not declared"));
  }
}

TEST_P(StateMapTest, DoesNotCutANumberThatAWiderTypeHasStored) {
  Change([](DepotActor& depot) {
    StateMap<int64_t, int64_t> wide(depot, "n");
    wide.Put(-1, -1);
    wide.Put(1, int64_t{1} << 32);
    wide.Put(int64_t{1} << 32, 1);
    StateMap<int, double>(depot, "f").Put(1, 0.1);
  });
  using Narrow = StateMap<int, int>;
  Change([](DepotActor& depot) { EXPECT_EQ((*Narrow(depot, "n").begin()).value, -1); });
  const auto refused = HasSubstr("a stored number does not fit");
  EXPECT_THAT(ErrorOfChange([](DepotActor& depot) { Narrow(depot, "n").Get(1); }), refused);
  EXPECT_THAT(ErrorOfChange([](DepotActor& depot) { *Narrow(depot, "n").From(2).begin(); }),
              refused);
  EXPECT_THAT(ErrorOfChange([](DepotActor& depot) { StateMap<int, float>(depot, "f").Get(1); }),
              refused);
}

class ShedActor final : public Shed::Actor {
  Task<void> Store() override { co_return tools_.Put(1, 1); }
  StateMap<int, int> tools_{*this, "tools"};
};

TEST_P(StateMapTest, NeedsATypeWithStateOrItsLossWouldNotBeReported) {
  cluster_ = nullptr;
  registry_.Host<ShedActor>();
  Start({"a"});
  const auto error =
      kj::runCatchingExceptions([&] { cluster_->Await(client_->Get<Shed>("x").Store()); });
  EXPECT_THAT(Words(KJ_ASSERT_NONNULL(error)), HasSubstr("its type says that it has no state"));
}

TEST_P(StateMapTest, StoresNumbersStructsAndRefs) {
  struct Maps {
    DepotActor& depot;
    StateMap<std::string, int32_t> counts{depot, "counts"};
    StateMap<uint8_t, double> prices{depot, "prices"};
    StateMap<std::pair<std::string, int>, Crate::Value> crates{depot, "crates"};
    StateMap<int, Waybill> waybills{depot, "waybills"};
  };
  Change([](DepotActor& depot) {
    Maps maps{depot};
    maps.counts.Put("", -7);
    maps.counts.Put("none", 0);
    maps.prices.Put(255, 0.5);
    maps.crates.Put({"pears", 2}, {.label = "fragile", .weight = 1.5});
    capnp::MallocMessageBuilder message;
    auto waybill = message.initRoot<Waybill>();
    waybill.setFrom(depot.context().Get<Depot>("south"));
    waybill.initStops(1).set(0, "harbour");
    maps.waybills.Put(1, waybill);
  });
  KillPrimary();
  Change([](DepotActor& depot) {
    const Maps maps{depot};
    EXPECT_EQ(maps.counts.Get(""), -7);
    EXPECT_EQ(maps.counts.Get("none"), 0);
    EXPECT_FALSE(maps.counts.Get("other") || maps.counts.Contains("other"));
    EXPECT_EQ(maps.prices.Get(255), 0.5);
    EXPECT_TRUE((maps.crates.Get({"pears", 2}) == Crate::Value{"fragile", 1.5}));
    const auto waybill = maps.waybills.Get(1);
    EXPECT_STREQ(waybill->getStops()[0].cStr(), "harbour");
    EXPECT_EQ(Depot::Ref(waybill->getFrom()).key(), "south");
  });
}

INSTANTIATE_TEST_SUITE_P(Seeds, StateMapTest, ::testing::ValuesIn(SeedsOr(1, 1)));

}  // namespace
}  // namespace troupe
