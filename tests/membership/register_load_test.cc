// Tests that the register keeps making changes when all nodes ask for many changes at once, and
// when the voters answer slowly (docs/protocol.md P2.7).
#include <algorithm>

#include "absl/strings/match.h"
#include "cluster_fixture.h"
#include "membership_world.h"

namespace troupe {
namespace {

// Five nodes with disks and 512 shards. On request, each primary removes a follower from the
// in-sync set of each of its shards, as primaries do after a bad moment of the network.
class RegisterUnderLoad : public testing::TestWithParam<uint64_t> {
 protected:
  void SetUp() override {
    nodes_.AddMachines(names_);
    for (const auto& name : names_) {
      MembershipOptions options = nodes_.OptionsOf(name, names_, 5);
      options.config.shards = 512;
      nodes_.Start(name, std::move(options));
    }
    ASSERT_TRUE(nodes_.Until([&] { return nodes_.Formed(names_) && nodes_.Voters("a") == 5; },
                             absl::Seconds(10)));
    nodes_.world().RunFor(absl::Seconds(1));
  }

  void SetLatency(int least_ms, int most_ms) {
    nodes_.world().SetDefaultLink({absl::Milliseconds(least_ms), absl::Milliseconds(most_ms)});
  }

  // Each primary retries its command until the command succeeds, for the first `shards` shards.
  void AskForChanges(ShardId shards) {
    const ClusterState map = *nodes_["a"].map();
    for (ShardId shard = 0; shard < shards; ++shard) {
      const ShardEntry& entry = map.shards[shard];
      std::vector<ReplicaId> isr = entry.isr;
      isr.erase(
          std::ranges::find_if(isr, [&](ReplicaId replica) { return replica != entry.primary; }));
      ++unanswered_;
      asking_.push_back(Ask(map.FindBoot(entry.primary)->name, AlterOf(map, shard, isr))
                            .eagerlyEvaluate(nullptr));
    }
  }

  // Returns how long it takes until all commands are answered, but at most 10 s.
  absl::Duration TimeOfChanges() {
    const absl::Time began = nodes_.world().Now();
    nodes_.Until([&] { return unanswered_ == 0; }, absl::Seconds(10));
    return nodes_.world().Now() - began;
  }

  void SlowDisks(int least_ms, int most_ms) {
    for (const auto& name : names_) {
      nodes_.world().disk(name).write_min = absl::Milliseconds(least_ms);
      nodes_.world().disk(name).write_max = absl::Milliseconds(most_ms);
    }
  }

  // Makes `node` ask the voters to confirm the map again and again, with pauses of 50 ms.
  kj::Promise<void> KeepConfirming(const std::string& node) {
    kj::Timer& timer = nodes_.world().machine(node).control().timer();
    return nodes_[node]
        ->Confirm()
        .then([&timer](SharedMap) { return timer.afterDelay(50 * kj::MILLISECONDS); })
        .then([this, node] { return KeepConfirming(node); });
  }

  const std::vector<std::string> names_ = {"a", "b", "c", "d", "e"};
  MembershipWorld nodes_{GetParam(), {}, Disks::kKept};

 private:
  kj::Promise<void> Ask(const std::string& node, const AlterIsr& command) {
    return nodes_[node]
        ->Submit(command, absl::Seconds(2))
        .then([] { return true; }, [](kj::Exception&& e) { return !IsLate(e); })
        .then([this, node, command](bool answered) -> kj::Promise<void> {
          if (!answered) return Ask(node, command);
          --unanswered_;
          return kj::READY_NOW;
        });
  }
  static bool IsLate(const kj::Exception& e) { return absl::StrContains(Words(e), "in time"); }

  size_t unanswered_ = 0;
  std::vector<kj::Promise<void>> asking_;
};

INSTANTIATE_TEST_SUITE_P(Seed, RegisterUnderLoad, testing::ValuesIn(SeedsOr(1, 2)));

TEST_P(RegisterUnderLoad, VotersDoNotCompeteWithACoordinatorThatWorksThroughALongQueue) {
  SetLatency(10, 30);
  AskForChanges(512);
  EXPECT_LT(TimeOfChanges(), absl::Milliseconds(800));
  EXPECT_FALSE(nodes_.Logged("state=down"));
}

TEST_P(RegisterUnderLoad, ChangesGoOnSoonAfterEveryVoterWasAskedForAllOfThem) {
  SetLatency(10, 30);
  for (const auto& name : names_) nodes_.world().disk(name).Set(SimDiskFault::kStall);
  AskForChanges(512);
  nodes_.world().RunFor(absl::Seconds(5));
  for (const auto& name : names_) nodes_.world().disk(name).Clear(SimDiskFault::kStall);
  EXPECT_LT(TimeOfChanges(), absl::Seconds(4));
}

TEST_P(RegisterUnderLoad, ChangesGoOnIfAllDisksAreSlow) {
  SlowDisks(120, 200);
  AskForChanges(64);
  EXPECT_LT(TimeOfChanges(), absl::Seconds(8));
}

// A voter with a full disk drops its requests. The slow change has stretched the attempt time.
TEST_P(RegisterUnderLoad, DroppedRequestsAreRetriedSoonThoughVotersWereSlow) {
  SlowDisks(700, 700);
  AskForChanges(1);
  ASSERT_LT(TimeOfChanges(), absl::Seconds(10));
  SlowDisks(1, 2);
  for (const auto& name : names_) nodes_.world().disk(name).Set(SimDiskFault::kFull);
  AskForChanges(1);
  nodes_.world().RunFor(absl::Milliseconds(750));
  for (const auto& name : names_) nodes_.world().disk(name).Clear(SimDiskFault::kFull);
  EXPECT_LT(TimeOfChanges(), absl::Milliseconds(400));
}

TEST_P(RegisterUnderLoad, ChangesGoOnIfTheNetworkIsSlow) {
  SetLatency(60, 80);
  AskForChanges(64);
  EXPECT_LT(TimeOfChanges(), absl::Seconds(4));
}

TEST_P(RegisterUnderLoad, ANodeThatWaitsForSlowVotersIsNotMarkedDown) {
  SlowDisks(300, 350);
  nodes_.world().RunFor(absl::Seconds(6));
  AskForChanges(1);
  EXPECT_LT(TimeOfChanges(), absl::Seconds(8));
  nodes_.world().RunFor(absl::Seconds(3));
  EXPECT_FALSE(nodes_.Logged("state=down"));
}

TEST_P(RegisterUnderLoad, ANodeThatDoesNotReachTheCoordinatorIsAnsweredInItsPauses) {
  auto busy = KeepConfirming("a").eagerlyEvaluate(nullptr);
  nodes_.world().Partition("a", "e");
  for (int i = 0; i < 5; ++i) {
    const absl::Time asked = nodes_.world().Now();
    nodes_["e"]->Confirm().wait(nodes_.world().scope());
    EXPECT_LT(nodes_.world().Now() - asked, absl::Milliseconds(800));
  }
  EXPECT_FALSE(nodes_.Logged("state=down"));
}

}  // namespace
}  // namespace troupe
