// Tests durable shards together with the contents of the disks: every primary that serves calls
// must have all answered writes.
//
// The test uses the real Apply(), and simulates disks, learners that catch up, and a primary. When
// an epoch begins, the primary makes all in-sync replicas equal to its own replica (P3.9). The
// primary answers a write when all in-sync replicas have it (P3.5).
#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "durable_fixture.h"
#include "mutating.h"
#include "troupe/runtime/random.h"

namespace troupe {
namespace {

class DurableWorld {
 public:
  explicit DurableWorld(uint64_t seed)
      : random_(seed), state_(DurableCluster(1 + random_.Below(5), 1, 1 + random_.Below(4))) {
    for (const NodeEntry& node : state_.nodes) alive_.insert(node.name);
  }

  // Takes one random action. Returns what went wrong, or "".
  std::string Step() {
    switch (random_.Below(16)) {
      case 0:
        alive_.erase(AnyName());
        break;
      case 1:
      case 2:
        Restart();
        break;
      case 3:
      // Marks down a dead node, and sometimes a live node.
      case 4: {
        const NodeEntry& node = AnyNode();
        const bool proven = !alive_.contains(node.name) && random_.Chance(0.5);
        if (alive_.contains(node.name) && random_.Chance(0.7)) break;
        Try(MarkDownOf(state_, node.name,
                       proven ? MarkDown::Grounds::kProofOfDeath : MarkDown::Grounds::kEvidence));
        break;
      }
      case 5:
        for (const NodeEntry& node : std::vector(state_.nodes)) {
          if (node.state == NodeState::kDown && Lives(node.boot)) {
            Try(ReadmitOf(state_, node.name));
          }
        }
        break;
      case 6:
        for (const Command& command : PlanRepairs(state_, 8)) Try(command);
        break;
      case 7:
        return CatchUp();
      // Removes some replicas from the in-sync replicas (ISR).
      case 8:
        Try(AlterOf(state_, kOnDisk, Without(shard().isr)));
        break;
      case 9:
        if (random_.Chance(0.3)) {
          Try(MovePrimary{kOnDisk, shard().epoch, shard().isr_version, shard().primary, 0});
        }
        break;
      case 10:
        if (random_.Chance(0.1)) {
          Try(SetConfig{0, static_cast<uint32_t>(1 + random_.Below(3))});
        }
        break;
      case 11:
        if (random_.Chance(0.1)) Leave();
        break;
      default:
        return Write();
    }
    if (shard().state == ShardState::kLost) return Lost();
    return "";
  }

  int answered() const { return last_; }
  int renamed() const { return renamed_; }
  int lost() const { return lost_; }

 private:
  const ShardEntry& shard() const { return state_.shards[kOnDisk]; }
  const NodeEntry& AnyNode() { return state_.nodes[random_.Below(state_.nodes.size())]; }
  std::string AnyName() { return AnyNode().name; }

  void Try(const Command& command) {
    auto applied = Apply(state_, command);
    if (applied.ok()) state_ = std::move(applied->state);
  }

  // Returns true if the process that holds this replica runs.
  bool Lives(ReplicaId replica) const {
    const NodeEntry* node = state_.FindBoot(replica);
    return node != nullptr && alive_.contains(node->name);
  }
  bool AllLive(const ReplicaSet& set) const {
    return std::all_of(set.begin(), set.end(),
                       [this](ReplicaId replica) { return Lives(replica); });
  }
  std::vector<int>& DiskOf(ReplicaId replica) { return disks_[state_.FindBoot(replica)->storage]; }

  ReplicaSet Without(ReplicaSet set) {
    std::erase_if(set, [this](ReplicaId replica) {
      return replica != shard().primary && random_.Chance(Lives(replica) ? 0.2 : 0.8);
    });
    return set;
  }

  void Restart() {
    const NodeEntry node = AnyNode();
    if (alive_.contains(node.name)) return;
    Join command = troupe::Restart(state_, node.name, ++nonces_);
    if (random_.Chance(0.05)) {
      command.storage = Id128{6, nonces_};
      gone_.insert(node.storage);
    }
    if (random_.Chance(0.1)) command.types = {kThing};
    renamed_ += Contains(Union(shard().isr, shard().elr), node.boot);
    alive_.insert(node.name);
    Try(command);
  }

  void Leave() {
    const NodeEntry node = AnyNode();
    Try(AdoptPendingVoters{state_.pending});
    Try(Drain{node.name, node.boot});
    for (int i = 0; i < 2; ++i) {
      for (const Command& command : PlanRepairs(state_, 1)) Try(command);
    }
    Try(troupe::Leave{node.name, node.boot});
    if (state_.FindNode(node.name)->state == NodeState::kLeft) alive_.erase(node.name);
  }

  // A new primary makes the state of all in-sync replicas equal to its own.
  std::string Reconcile(bool& serves) {
    const ShardEntry& now = shard();
    serves = now.state == ShardState::kActive && AllLive(now.isr);
    if (!serves || served_ == now.epoch) return "";
    served_ = now.epoch;
    const std::vector<int> own = DiskOf(now.primary);
    for (int id : answered_) {
      if (std::find(own.begin(), own.end(), id) == own.end()) {
        return absl::StrCat("answer ", id, " is not at replica ", now.primary,
                            ", which leads epoch ", now.epoch);
      }
    }
    for (ReplicaId replica : now.isr) DiskOf(replica) = own;
    return "";
  }

  // Writes one value. Either all replicas get it and the call is answered, or only some get it and
  // the primary dies.
  std::string Write() {
    bool serves = false;
    if (std::string wrong = Reconcile(serves); !wrong.empty() || !serves) return wrong;
    const bool all = random_.Chance(0.8);
    ++last_;
    for (ReplicaId replica : shard().isr) {
      if (all || random_.Chance(0.5)) DiskOf(replica).push_back(last_);
    }
    if (all && shard().isr.size() >= state_.min_isr(kOnDisk)) answered_.push_back(last_);
    if (!all) alive_.erase(state_.FindBoot(shard().primary)->name);
    return "";
  }

  std::string CatchUp() {
    bool serves = false;
    if (std::string wrong = Reconcile(serves); !wrong.empty() || !serves) return wrong;
    for (ReplicaId replica : shard().learners) {
      if (!Lives(replica)) continue;
      DiskOf(replica) = DiskOf(shard().primary);
      ReplicaSet grown = shard().isr;
      Insert(grown, replica);
      Try(AlterOf(state_, kOnDisk, grown));
      return "";
    }
    return "";
  }

  // Handles a shard that is LOST. If no disk was lost, returns an error. Otherwise starts the shard
  // again, without its old contents.
  std::string Lost() {
    if (gone_.empty()) return "lost though no disk is gone";
    Try(Recover{kOnDisk, shard().lineage});
    // If no node can store the shard at the moment, the shard stays LOST.
    if (shard().state == ShardState::kLost) return "";
    ++lost_;
    answered_.clear();
    disks_.clear();
    gone_.clear();
    return "";
  }

  Random random_;
  ClusterState state_;
  std::set<std::string> alive_;              // Names of nodes whose process runs.
  std::map<Id128, std::vector<int>> disks_;  // The writes on each disk, by storage id.
  std::set<Id128> gone_;
  std::vector<int> answered_;
  Epoch served_ = 0;
  uint64_t nonces_ = 1000;
  int last_ = 0, renamed_ = 0, lost_ = 0;
};

std::string Walk(uint64_t seeds, std::vector<int>* seen) {
  for (uint64_t seed = 1; seed <= seeds; ++seed) {
    DurableWorld world(seed);
    for (int i = 0; i < 600; ++i) {
      if (std::string wrong = world.Step(); !wrong.empty()) {
        return absl::StrCat("seed ", seed, ", step ", i, ": ", wrong);
      }
    }
    if (seen != nullptr) {
      (*seen)[0] += world.answered();
      (*seen)[1] += world.renamed();
      (*seen)[2] += world.lost();
    }
  }
  return "";
}

TEST(DurableContents, AreAtEveryPrimaryThatServes) {
  std::vector<int> seen(3);
  EXPECT_EQ(Walk(400, &seen), "");
  EXPECT_GT(seen[0], 10'000) << "writes";
  EXPECT_GT(seen[1], 2'000) << "replicas renamed";
  EXPECT_GT(seen[2], 20) << "shards lost with their disks";
}

TEST(DurableContents, AreFoundMissingWhenReplicasAreRenamedThoughTheirStorageIsGone) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kRenameAnyStorage);
  EXPECT_NE(Walk(400, nullptr), "");
}

TEST(DurableContents, AreFoundMissingWhenElrIsNotEmptied) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kElrNeverEmptied);
  EXPECT_NE(Walk(400, nullptr), "");
}

}  // namespace
}  // namespace troupe
