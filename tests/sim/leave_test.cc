// Tests of nodes that leave a cluster when they are asked to (docs/protocol.md P2.13).
#include <string>
#include <utility>
#include <vector>

#include "cluster_fixture.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class LeaveTest : public ClusterFixture {
 protected:
  void Fill() {
    for (int i = 0; i < 20; ++i) Add("k" + std::to_string(i), static_cast<uint64_t>(i) + 1);
  }
  void ExpectAllThere() {
    for (int i = 0; i < 20; ++i) {
      EXPECT_EQ(Get("k" + std::to_string(i)), static_cast<uint64_t>(i) + 1) << i;
    }
  }
  std::string NoticeOf(const std::string& node) {
    return cluster_->node(node).membership().notice();
  }
  bool Ends(const std::string& node, absl::Duration limit) {
    return cluster_->RunUntil([&] { return !cluster_->has(node); }, limit);
  }
};

TEST_P(LeaveTest, DoesNotEndTheLastReplicaAtItsLimit) {
  auto options = Options();
  options.config.replicas = 1;
  Start({"a", "b", "c"}, options);
  Fill();
  cluster_->Leave("b", absl::ZeroDuration());
  EXPECT_TRUE(Ends("b", absl::Seconds(20))) << cluster_->Describe();
  ExpectAllThere();
}

// After nodes a and b were killed, node c has the only replicas that are left. It cannot hand them
// over without a majority of the voters, so it must not end before the other nodes return.
TEST_P(LeaveTest, WaitsForAQuorumHoweverLong) {
  Start({"a", "b", "c"});
  Fill();
  const std::string holder = "c";
  for (const auto* other : {"a", "b"}) cluster_->Kill(other, SimDiskAfter::kKeep);
  cluster_->Run(absl::Seconds(3));
  cluster_->Leave(holder, absl::Seconds(1));
  EXPECT_FALSE(Ends(holder, absl::Seconds(20)));
  EXPECT_THAT(NoticeOf(holder), HasSubstr("told to end, but it may not leave yet"));
  cluster_->Restart("a");
  cluster_->Restart("b");
  EXPECT_TRUE(Ends(holder, absl::Seconds(20))) << cluster_->Describe();
  ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  ExpectAllThere();
}

TEST_P(LeaveTest, OfANodeThatIsCutOffWaitsUntilItHearsThatItMayEnd) {
  Start({"a", "b", "c", "d"});
  Fill();
  cluster_->Isolate("c");
  cluster_->Run(absl::Seconds(4));
  cluster_->Leave("c", absl::Seconds(1));
  EXPECT_FALSE(Ends("c", absl::Seconds(10)));
  cluster_->Heal();
  EXPECT_TRUE(Ends("c", absl::Seconds(20))) << cluster_->Describe();
  ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  ExpectAllThere();
}

TEST_P(LeaveTest, OfTheOnlyVoterHandsItsVoteOver) {
  Start({"a", "b"});
  Fill();
  const std::string voter = cluster_->NewestMap()->voters.front().node;
  const std::string other = voter == "a" ? "b" : "a";
  cluster_->Leave(voter);
  EXPECT_TRUE(Ends(voter, absl::Seconds(3))) << cluster_->Describe();
  cluster_->Run(absl::Seconds(1));
  const auto map = cluster_->NewestMap();
  ASSERT_EQ(map->voters.size(), 1u);
  EXPECT_EQ(map->voters.front().node, other);
  EXPECT_EQ(map->FindNode(voter)->state, NodeState::kLeft);
  ExpectAllThere();
}

TEST_P(LeaveTest, OfAllAtOnceEndsAllAtOnce) {
  Start({"a", "b", "c"});
  Fill();
  Random random(GetParam());
  for (const auto* name : {"a", "b", "c"}) {
    if (cluster_->has(name)) cluster_->Leave(name);
    cluster_->Run(absl::Milliseconds(random.Below(40)));
  }
  EXPECT_TRUE(cluster_->RunUntil([&] { return cluster_->names().empty(); }, absl::Seconds(6)))
      << cluster_->Describe();
}

// The first voters that end may take the majority from the others.
TEST_P(LeaveTest, OfAllEndsAllWhileTheyAreStillJoining) {
  const std::vector<std::string> names = {"a", "b", "c", "d", "e"};
  Start(names);
  cluster_->Run(absl::Seconds(1));  // All disks get a map.
  Random random(GetParam());
  const auto stop_all = [&] {
    for (const auto& name : names) cluster_->Leave(name);
    return cluster_->RunUntil([&] { return cluster_->names().empty(); }, absl::Seconds(8));
  };
  const auto has_joined = [this](auto& name) { return cluster_->node(name).membership().boot(); };
  for (int joined = 1; joined < std::ssize(names); ++joined) {
    if (GetParam() % 2 == 0) {
      ASSERT_TRUE(stop_all()) << cluster_->Describe();
    } else {
      for (const auto& name : names) cluster_->Kill(name, SimDiskAfter::kKeep);
    }
    for (const auto& name : names) {
      cluster_->Run(absl::Milliseconds(random.Below(GetParam() % 3 == 0 ? 1 : 200)));
      cluster_->Restart(name);
    }
    ASSERT_TRUE(
        cluster_->RunUntil([&] { return std::ranges::count_if(names, has_joined) >= joined; }));
    ASSERT_TRUE(stop_all()) << joined << cluster_->Describe();
    for (const auto& name : names) cluster_->Restart(name);
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
}

TEST_P(LeaveTest, OfANodeThatIsStillJoiningLeavesNoMemberBehind) {
  Start({"a", "b", "c"});
  Fill();
  Random random(GetParam());
  const auto entry = [this] { return *cluster_->NewestMap()->FindNode("c"); };
  for (const bool in_the_map : {false, true}) {
    const Boot old = entry().boot;
    cluster_->Kill("c", SimDiskAfter::kKeep);
    cluster_->Restart("c");
    cluster_->RunUntil([&] { return entry().boot != old; },
                       absl::Milliseconds(in_the_map ? 5000 : random.Below(30)));
    cluster_->Leave("c");
    ASSERT_TRUE(Ends("c", absl::Seconds(3))) << cluster_->Describe();
    cluster_->Run(absl::Seconds(2));
    EXPECT_FALSE(entry().alive()) << cluster_->Describe();
    ExpectAllThere();
    cluster_->Restart("c");
    ASSERT_TRUE(cluster_->AwaitStable(absl::Seconds(5))) << cluster_->Describe();
  }
}

TEST_P(LeaveTest, OfNodesThatAreStillJoiningDoesNotTakeTheMajorityAlong) {
  Start({"a", "b", "c"});
  Fill();
  for (const char* name : {"b", "c"}) {
    cluster_->Leave(name);
    ASSERT_TRUE(Ends(name, absl::Seconds(5)));
  }
  for (const char* name : {"b", "c"}) cluster_->Restart(name);
  cluster_->Run(absl::Milliseconds(GetParam()));
  for (const char* name : {"b", "c"}) cluster_->Leave(name);
  cluster_->Run(absl::Seconds(5));
  cluster_->Await(cluster_->node("a").membership().Confirm());
  EXPECT_EQ(Add("new"), 1u);
}

TEST_P(LeaveTest, OfTwoVotersEndsAlthoughTwoOthersHaveJustDied) {
  auto options = Options();
  options.config.replicas = 5;
  Start({"a", "b", "c", "d", "e"}, options);
  Fill();
  for (const char* name : {"d", "e"}) cluster_->PowerOff(name);
  for (const char* name : {"b", "c"}) cluster_->Leave(name);
  for (const char* name : {"b", "c"})
    EXPECT_TRUE(Ends(name, absl::Seconds(30))) << cluster_->Describe();
}

TEST_P(LeaveTest, IsNotFeltByCallersWhoeverLeads) {
  Start({"a", "b", "c", "d"});
  Traffic traffic;
  DriveMany(traffic, 20);
  cluster_->Run(absl::Seconds(1));
  cluster_->Leave(cluster_->Coordinator());
  cluster_->Run(absl::Seconds(4));
  EXPECT_EQ(cluster_->names().size(), 3u) << cluster_->Describe();
  StopAndCheck(traffic);
}

INSTANTIATE_TEST_SUITE_P(Seeds, LeaveTest, ::testing::Range<uint64_t>(1, 21));

}  // namespace
}  // namespace troupe
