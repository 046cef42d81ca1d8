// Tests of the format level (docs/protocol.md P10): in the cluster map, and on simulated nodes
// whose programs pretend to be of two versions. `./dev versions` does the same with two real
// builds.
#include "troupe/membership/map/format_level.h"

#include "gmock/gmock.h"
#include "membership_world.h"
#include "troupe/membership/map/apply.h"
#include "troupe/membership/map/cluster_codec.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

// Returns a new cluster whose nodes n0, n1, ... know these levels.
ClusterState FoundedWithLevels(const std::vector<uint32_t>& levels) {
  std::vector<Founder> founders;
  for (const uint32_t level : levels) {
    Founder& founder = founders.emplace_back();
    founder.name = absl::StrCat("n", founders.size() - 1);
    founder.nonce = {founders.size(), 1};
    founder.types = {{77, "Thing"}};
    founder.known_level = level;
    founder.troupe_version = absl::StrCat("1.", level - 1, ".0");
  }
  return Found({7, 7}, {.shards = 4}, founders);
}

Join JoinWithLevel(uint32_t level) {
  Join join;
  join.node = "new";
  join.nonce = {99, 1};
  join.types = {{77, "Thing"}};
  join.known_level = level;
  return join;
}

TEST(FormatLevel, OfANewClusterIsTheHighestThatAllFoundersKnow) {
  EXPECT_EQ(FoundedWithLevels({3, 2, 3}).format_level, 2u);
}

TEST(FormatLevel, RisesOnlyIfAllMembersKnowItAlsoThoseThatAreDown) {
  ClusterState map = FoundedWithLevels({2, 2, 2, 1});
  map = Apply(map, MarkDown{"n3", 4})->state;
  EXPECT_THAT(std::string(Apply(map, RaiseLevel{2}).status().message()),
              HasSubstr("not all nodes know format level 2: upgrade n3 (troupe 1.0.0, down)"));
  map.nodes[3].state = NodeState::kLeft;
  EXPECT_FALSE(Apply(map, RaiseLevel{3}).ok());
  map = Apply(map, RaiseLevel{2})->state;
  EXPECT_EQ(map.format_level, 2u);
  EXPECT_EQ(Apply(map, RaiseLevel{1})->state, map) << "it never falls";
}

TEST(FormatLevel, KeepsAnOlderProgramFromJoining) {
  const ClusterState map = FoundedWithLevels({2, 2, 2});
  EXPECT_EQ(Apply(map, JoinWithLevel(1)).status().code(), absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(Apply(map, JoinWithLevel(3))->state.format_level, 2u);
}

TEST(FormatLevel, StopsAnOlderNodeFromReadingTheMapButNoOlderClient) {
  const uint32_t later = NewestFormatLevel() + 1;
  ClusterState before = FoundedWithLevels({later, later, later});
  before.format_level = later - 1;
  const ClusterState after = Apply(before, RaiseLevel{later})->state;
  EXPECT_TRUE(absl::IsUnimplemented(ApplyDiff(before, Diff(before, after)).status()));

  capnp::MallocMessageBuilder message;
  Write(after, message.initRoot<wire::ClusterState>());
  const auto of_client = Read(message.getRoot<wire::ClusterState>().asReader());
  ASSERT_TRUE(of_client.ok()) << of_client.status();
  EXPECT_EQ(*of_client, after);
}

class FormatLevelSim : public testing::TestWithParam<uint64_t> {
 protected:
  static constexpr uint32_t kOld = 1, kNew = 2;

  FormatLevelSim() : world_(GetParam(), {}, Disks::kKept) {
    world_.AddMachines(names_);
    for (const std::string& name : names_) EXPECT_TRUE(Start(name, kOld).ok());
    EXPECT_TRUE(Forms());
  }

  // A node reads its disk, and notes which level it knows, before TryStart() returns.
  absl::Status Start(const std::string& name, uint32_t known_level) {
    const PretendedFormatLevel program(known_level);
    return world_.TryStart(name, world_.OptionsOf(name, names_, 3));
  }
  absl::Status Restart(const std::string& name, uint32_t known_level) {
    if (world_.Has(name)) world_.Kill(name);
    world_.world().Restart(name);
    return Start(name, known_level);
  }
  void RestartAll(uint32_t known_level) {
    for (const std::string& name : names_)
      ASSERT_TRUE(Restart(name, known_level).ok() && Forms()) << world_.Log();
  }
  bool Forms() {
    return world_.Until([&] { return world_.Formed(names_); }, absl::Seconds(30));
  }
  std::string Raise() {
    std::optional<std::string> outcome;
    auto asked = world_["a"]
                     ->Submit(RaiseLevel{kNew})
                     .then([&] { outcome = "done"; }, [&](auto&& e) { outcome = Words(e); })
                     .eagerlyEvaluate(nullptr);
    world_.Until([&] { return outcome.has_value(); }, absl::Seconds(20));
    return outcome.value_or("no answer");
  }
  std::string WhyUnfit(const std::string& name) {
    world_.Until([&] { return !world_[name].unfit.empty(); }, absl::Seconds(10));
    return world_[name].unfit.empty() ? "" : world_[name].unfit.front();
  }

  const PretendedFormatLevel newest_{kNew};
  const std::vector<std::string> names_ = {"a", "b", "c"};
  MembershipWorld world_;
};

INSTANTIATE_TEST_SUITE_P(Seed, FormatLevelSim, testing::ValuesIn(SeedsOr(1, 3)));

TEST_P(FormatLevelSim, NodesCanGoBackUntilItIsRaised) {
  RestartAll(kNew);
  EXPECT_EQ(world_["a"].map()->format_level, kOld);
  RestartAll(kOld);
  EXPECT_THAT(Raise(), HasSubstr("not all nodes know format level 2"));
  RestartAll(kNew);
  ASSERT_EQ(Raise(), "done");
  world_.world().RunFor(absl::Seconds(2));
  const absl::Status old = Restart("c", kOld);
  EXPECT_TRUE(absl::IsFailedPrecondition(old)) << old;
  EXPECT_THAT(std::string(old.message()), HasSubstr("the data directory is too new"));
  ASSERT_TRUE(Restart("c", kNew).ok() && Forms()) << world_.Log();
}

TEST_P(FormatLevelSim, TheClusterRefusesAnOlderProgramWhoseDiskHasMissedTheRaise) {
  RestartAll(kNew);
  world_.Kill("c");
  ASSERT_EQ(Raise(), "done");
  ASSERT_TRUE(Restart("c", kOld).ok());
  ASSERT_TRUE(Start("x", kOld).ok());
  for (const char* name : {"c", "x"}) {
    EXPECT_THAT(WhyUnfit(name), HasSubstr("the cluster has format level 2")) << world_.Log();
    EXPECT_EQ(world_[name].boot(), 0u);
  }
  ASSERT_TRUE(Restart("c", kNew).ok() && Forms()) << world_.Log();
}

// Either the old program joins and the raise is refused, or the other way round.
TEST_P(FormatLevelSim, ARaiseAndTheStartOfAnOlderProgramExcludeEachOther) {
  RestartAll(kNew);
  ASSERT_TRUE(Restart("c", kOld).ok());
  world_.world().RunFor(absl::Milliseconds(GetParam() * 7 % 40));
  const bool raised = Raise() == "done";
  world_.world().RunFor(absl::Seconds(10));
  EXPECT_EQ(world_["a"].map()->format_level, raised ? kNew : kOld);
  EXPECT_EQ(world_["c"].boot() == 0, raised) << world_.Log();
  EXPECT_EQ(world_["c"].unfit.empty(), !raised) << world_.Log();
}

}  // namespace
}  // namespace troupe
