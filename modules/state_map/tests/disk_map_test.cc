// DiskMap in a cluster: its leaves stay on disk while the actor is active, and it has the
// guarantees of a StateMap all the same (docs/protocol.md P3.29).
#include "troupe/state_map/disk_map.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "cluster_fixture.h"
#include "depot.h"
#include "exported_actors.h"
#include "seeds.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/replication/shard_replica.h"
#include "troupe/runtime/fail.h"
#include "troupe/sim/sim_record_store.h"
#include "troupe/transactions/transaction.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;
using Model = std::map<int64_t, std::string>;

constexpr int64_t kKeys = 4000;
constexpr size_t kValueBytes = 500;

// Makes changes that depend only on `seed`, in the depot and in the model, and compares what it
// reads.
Task<uint64_t> Rummage(DepotActor& depot, Model& model, uint64_t seed) {
  Random random(seed);
  for (uint64_t left = random.Below(12); left > 0; --left) {
    const auto key = static_cast<int64_t>(random.Below(kKeys));
    const std::optional<std::string> found = co_await depot.cellar.Get(key);
    EXPECT_EQ(found.value_or("none"), model.contains(key) ? model[key] : "none") << key;
    const bool erases = random.Chance(0.5);
    for (int64_t next = key, end = key + 1 + static_cast<int64_t>(random.Below(20)); next < end;
         ++next) {
      if (erases) {
        const bool erased = co_await depot.cellar.Erase(next);
        EXPECT_EQ(erased, model.erase(next) == 1);
      } else {
        model[next] = std::string(random.Below(kValueBytes), static_cast<char>(seed));
        co_await depot.cellar.Put(next, model[next]);
      }
    }
  }
  co_return depot.cellar.size();
}

Task<uint64_t> Clear(DepotActor& depot) {
  depot.cellar.Clear();
  co_return 0;
}

class DiskMapTest : public ClusterFixture {
 protected:
  DiskMapTest() {
    registry_.Host<DepotActor>([this] { return std::make_unique<DepotActor>(steps_); });
    registry_ = registry_.OnDisk();
  }
  void SetUp() override {
    Begin(GetParam(), 2);
    Fill();
  }
  void Fill() {
    for (int64_t key = 0; key < kKeys; ++key) model_[key] = std::string(kValueBytes, 'v');
    Change([this](DepotActor& depot) -> Task<uint64_t> {
      for (const auto& [key, value] : model_) co_await depot.cellar.Put(key, value);
      co_return 0;
    });
    Cool();
  }
  void Begin(uint64_t seed, uint32_t shards) {
    sim::ClusterOptions options{.seed = seed, .config = {.shards = shards}};
    options.node.replica.resident_bytes = 0;
    Start({"a", "b", "c"}, options);
    // An actor then keeps 64 kB of leaves.
    for (const auto& node : cluster_->names())
      cluster_->world().SetMemory(node, 4'000'000, [] { return 0; });
  }
  void Cool() { cluster_->Run(absl::Seconds(4)); }
  uint32_t Step(DepotActor::Step work) {
    steps_.push_back(std::move(work));
    return static_cast<uint32_t>(steps_.size() - 1);
  }
  Depot::Ref Ref() { return client_->Get<Depot>(id_.key); }
  uint64_t Change(DepotActor::Step work) { return cluster_->Await(Ref().Change(Step(work))); }
  void Deactivate() {
    Change([](DepotActor& depot) -> Task<uint64_t> {
      depot.context().Deactivate();
      co_return 0;
    });
    Cool();
  }
  size_t BytesInStore(const std::string& node) {
    size_t bytes = 0;
    cluster_->node(node).ForEachReplica([&](auto& replica) { bytes += replica.store().bytes(); });
    return bytes;
  }
  // Returns a step that rummages in `changed`, which is model_ whenever the step begins.
  uint32_t RummageIn(Model& changed, uint64_t seed) {
    return Step([this, &changed, seed](DepotActor& depot) {
      return Rummage(depot, changed = model_, seed);
    });
  }
  Model Contents() {
    Model found;
    cluster_->Await(Ref().Look(Step([&found](DepotActor& depot) -> Task<uint64_t> {
      const auto entries = co_await depot.cellar.Ascending(SIZE_MAX);
      for (const auto& [key, value] : entries) found[key] = value;
      co_return 0;
    })));
    return found;
  }
  SimRecords& RecordsOf(const std::string& node) {
    return cluster_->world().disk(node).record_store();
  }
  // Returns how many records the primary reads for an entry.
  size_t ReadsFor(int64_t key) {
    const SimRecords& records = RecordsOf(cluster_->PrimaryOf(id_));
    const size_t before = records.scanned();
    cluster_->Await(Ref().Look(Step([key](DepotActor& depot) -> Task<uint64_t> {
      co_return co_await depot.cellar.Contains(key);
    })));
    return records.scanned() - before;
  }

  const ActorId id_{capnp::typeId<Depot>(), "north"};
  std::deque<DepotActor::Step> steps_;
  Model model_;
};

TEST_P(DiskMapTest, KeepsOnlyItsIndexAndTheLastLeavesInMemory) {
  for (const auto& node : cluster_->names())
    EXPECT_LT(BytesInStore(node), kKeys * kValueBytes / 20) << node;
  cluster_->Kill(cluster_->PrimaryOf(id_));
  cluster_->Run(absl::Seconds(2));
  EXPECT_LT(ReadsFor(1000), 10u);
  EXPECT_EQ(ReadsFor(500), 1u);
  EXPECT_EQ(ReadsFor(500), 0u);
  for (int64_t key = 600; key < kKeys; key += 20) ReadsFor(key);
  EXPECT_EQ(ReadsFor(500), 1u);
}

TEST_P(DiskMapTest, SendsALeafWholeOnlyForItsFirstChangeSinceItWasFetched) {
  // A follower reads a leaf only to apply a patch.
  const auto reads_of_followers = [this](char letter) {
    const auto scanned = [this] {
      size_t records = 0;
      for (const auto& node : cluster_->names())
        records += node == cluster_->PrimaryOf(id_) ? 0 : RecordsOf(node).scanned();
      return records;
    };
    const size_t before = scanned();
    Change([this, letter](DepotActor& depot) -> Task<uint64_t> {
      model_[700][0] = letter;
      co_await depot.cellar.Put(700, model_[700]);
      co_return 0;
    });
    Cool();
    return scanned() - before;
  };
  Deactivate();
  EXPECT_EQ(reads_of_followers('a'), 0u);
  EXPECT_EQ(reads_of_followers('b'), 2u);
  Deactivate();
  EXPECT_LT(BytesInStore(cluster_->PrimaryOf(id_)), 2 * kValueBytes) << "the leaf is gone, too";
  cluster_->Kill(cluster_->PrimaryOf(id_));
  EXPECT_TRUE(Contents() == model_);
}

TEST_P(DiskMapTest, KeepsOnlyTheLastOfTheLeavesThatItHasWritten) {
  for (int64_t key = 0; key < kKeys; key += 20) {
    Change([key](DepotActor& depot) -> Task<uint64_t> {
      co_await depot.cellar.Put(key, "new");
      co_return 0;
    });
    if (key % 200 == 0) Cool();
  }
  Cool();
  EXPECT_LT(BytesInStore(cluster_->PrimaryOf(id_)), kKeys * kValueBytes / 20);
}

TEST_P(DiskMapTest, ListsEntriesAcrossLeaves) {
  Change([](DepotActor& depot) -> Task<uint64_t> {
    const auto up = co_await depot.cellar.From(700, 50);
    EXPECT_EQ(std::pair(up.front().key, up.back().key), (std::pair<int64_t, int64_t>(700, 749)));
    const auto down = co_await depot.cellar.DescendingFrom(30, 50);
    EXPECT_EQ(std::pair(down.front().key, down.back().key), (std::pair<int64_t, int64_t>(30, 0)));
    const auto last = co_await depot.cellar.Descending(1);
    EXPECT_EQ(last.at(0).key, kKeys - 1);
    const auto none = co_await depot.cellar.From(kKeys, 5);
    EXPECT_TRUE(none.empty());
    co_return 0;
  });
}

TEST_P(DiskMapTest, KeepsWhatWasAnsweredThroughKills) {
  Random random(GetParam());
  for (int round = 0; round < 60; ++round) {
    Model changed;
    auto call = Ref()
                    .Change(RummageIn(changed, random.Below(1 << 30)))
                    .AsPromise()
                    .eagerlyEvaluate(nullptr);
    const std::string victim = round % 10 == 0 ? cluster_->PrimaryOf(id_) : "";
    cluster_->Run(absl::Milliseconds(static_cast<int64_t>(random.Below(30))));
    if (!victim.empty()) cluster_->Kill(victim, SimDiskAfter::kKeep);
    const uint64_t size = cluster_->Await(kj::mv(call));
    model_ = std::move(changed);
    ASSERT_EQ(size, model_.size());
    if (round % 4 == 0) Cool();
    if (victim.empty()) continue;
    cluster_->Restart(victim);
    ASSERT_TRUE(cluster_->AwaitStable());
  }
  EXPECT_TRUE(Contents() == model_);
}

TEST_P(DiskMapTest, FollowsTheOutcomeOfATransactionThroughAFailover) {
  for (const bool commits : {false, true}) {
    Deactivate();  // The transaction must fetch its leaves.
    Model changed;
    bool done = false;
    const uint32_t step = Step([&](DepotActor& depot) -> Task<uint64_t> {
      changed = model_;
      for (uint64_t i = 0; i < 10; ++i) co_await Rummage(depot, changed, GetParam() + i);
      co_return 0;
    });
    const auto body = [&](Transaction& tx) -> Task<void> {
      co_await tx.Get<Depot>(id_.key).Change(step);
      done = true;
      auto pause = ClientAccess(*client_).timer().afterDelay(4 * kj::SECONDS);
      co_await pause;
      if (!commits) co_await Fail("changed its mind");
    };
    auto outcome = Transact(*client_, body).AsPromise().eagerlyEvaluate(nullptr);
    ASSERT_TRUE(cluster_->RunUntil([&] { return done; }));
    cluster_->Run(absl::Seconds(3));
    const std::string primary = cluster_->PrimaryOf(id_);
    cluster_->Kill(primary, SimDiskAfter::kKeep);
    EXPECT_THAT(ErrorOf(kj::mv(outcome)), HasSubstr(commits ? "no error" : "changed its mind"));
    if (commits) model_ = changed;
    EXPECT_TRUE(Contents() == model_) << commits;
    cluster_->Restart(primary);
    ASSERT_TRUE(cluster_->AwaitStable());
  }
}

TEST_P(DiskMapTest, CannotBeClearedInATransaction) {
  const uint32_t step = Step(Clear);
  const auto body = [&](Transaction& tx) -> Task<void> {
    co_await tx.Get<Depot>(id_.key).Change(step);
  };
  EXPECT_THAT(ErrorOf(Transact(*client_, body).AsPromise()), HasSubstr("DiskMap::Clear()"));
}

TEST_P(DiskMapTest, LeavesNoPageOnAnyDiskWhenItsActorIsErased) {
  cluster_->Kill("c", SimDiskAfter::kKeep);
  Change([](DepotActor& depot) -> Task<uint64_t> {
    depot.context().Erase();
    co_return 0;
  });
  Cool();
  cluster_->Restart("c");
  ASSERT_TRUE(cluster_->AwaitStable());
  Cool();
  for (const auto& node : cluster_->names())
    EXPECT_LT(RecordsOf(node).contents().size(), 20u) << node;
}

TEST_P(DiskMapTest, IsInABackupAsItWasAtTheCut) {
  ExportedActors backup;
  SimDisk& disk = cluster_->world().disk(cluster_->PrimaryOf(id_));
  disk.Set(SimDiskFault::kReadsStall);
  auto taking = backup.Take(*client_).AsPromise().eagerlyEvaluate(nullptr);
  cluster_->Run(absl::Milliseconds(300));
  Change(Clear);
  cluster_->Run(absl::Milliseconds(300));
  disk.Clear(SimDiskFault::kReadsStall);
  cluster_->Await(kj::mv(taking));
  cluster_ = nullptr;
  Begin(GetParam() + 1000, 3);
  backup.PutInto(*cluster_, *client_);
  Cool();
  EXPECT_TRUE(Contents() == model_);
}

TEST_P(DiskMapTest, ReachesANewReplicaWhileItIsCleared) {
  for (const bool reopens : {false, true}) {
    if (reopens) Fill();
    const std::string primary = cluster_->PrimaryOf(id_), other = primary == "a" ? "b" : "a";
    cluster_->Kill(other);
    cluster_->Restart(other);
    ASSERT_TRUE(cluster_->RunUntil([&] { return RecordsOf(other).contents().size() > 30; }));
    if (reopens) RecordsOf(primary).EndSnapshots();
    SimDisk& disk = cluster_->world().disk(primary);
    disk.Set(SimDiskFault::kReadsStall);
    Change(Clear);
    disk.Clear(SimDiskFault::kReadsStall);
    ASSERT_TRUE(cluster_->AwaitStable());
    Cool();
    EXPECT_LT(RecordsOf(other).contents().size(), 20u);
  }
}

TEST_P(DiskMapTest, IsNotReadAsAStateMap) {
  const uint32_t step = Step([](DepotActor& depot) -> Task<uint64_t> {
    co_return StateMap<int64_t, std::string>(depot, "cellar").size();
  });
  EXPECT_THAT(ErrorOf(Ref().Look(step).AsPromise().ignoreResult()),
              HasSubstr("old types and class"));
}

INSTANTIATE_TEST_SUITE_P(Seeds, DiskMapTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(2, 10))));

}  // namespace
}  // namespace troupe
