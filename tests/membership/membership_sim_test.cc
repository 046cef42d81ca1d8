// Tests of membership in whole simulated clusters: nodes create a cluster, join it, die and come
// back.
#include <algorithm>

#include "gmock/gmock.h"
#include "membership_world.h"
#include "mutating.h"
#include "troupe/membership/control.capnp.h"
#include "troupe/membership/map/placement.h"
#include "troupe/rpc/link_rpc.h"

namespace troupe {
namespace {

// Simulates that an operator copies the data directory, and that the next process uses the copy.
void CopyInPlace(SimDisk& disk) { disk.CopyFrom(disk); }

using testing::HasSubstr;
using Names = std::vector<std::string>;

// Every test runs with several seeds. Set TROUPE_SEEDS=A..B to choose other seeds.
class MembershipSim : public testing::TestWithParam<uint64_t> {
 protected:
  uint64_t seed() const { return GetParam(); }
};

INSTANTIATE_TEST_SUITE_P(Seed, MembershipSim, testing::ValuesIn(SeedsOr(1, 3)));

// Starts three nodes, which create a cluster together.
void FoundThree(MembershipWorld& world) {
  const Names names = {"a", "b", "c"};
  world.AddMachines(names);
  for (const auto& name : names) world.Start(name, world.OptionsOf(name, names, 3));
  ASSERT_TRUE(world.Until([&] { return world.Formed(names); }, absl::Seconds(5))) << world.Log();
  ASSERT_TRUE(world.Until([&] { return world.Voters("a") == 3; }, absl::Seconds(2))) << world.Log();
  world.world().RunFor(absl::Seconds(1));
}

// The same with any nodes, of which the first three or five vote.
void Found(MembershipWorld& world, const Names& names) {
  world.AddMachines(names);
  const auto expect = static_cast<uint32_t>(names.size());
  for (const auto& name : names) world.Start(name, world.OptionsOf(name, names, expect));
  const size_t voters = names.size() < 5 ? 3 : 5;
  const auto whole = [&] { return world.Formed(names) && world.Voters("a") == voters; };
  ASSERT_TRUE(world.Until(whole, absl::Seconds(9))) << world.Log();
  world.world().RunFor(absl::Seconds(1));
}

size_t CountDown(const ClusterState& map) {
  return static_cast<size_t>(
      std::count_if(map.nodes.begin(), map.nodes.end(),
                    [](const NodeEntry& node) { return node.state == NodeState::kDown; }));
}

// Returns true if the maps of all nodes in `alive` show `dead` as down, and other nodes as
// primaries of all shards.
bool TakenOver(MembershipWorld& world, const Names& alive, const std::string& dead, Boot boot) {
  for (const auto& name : alive) {
    const auto map = world[name].map();
    const NodeEntry* entry = map->FindNode(dead);
    if (entry == nullptr || (entry->boot == boot && entry->state != NodeState::kDown)) return false;
    for (const auto& shard : map->shards) {
      if (shard.primary == boot || !map->IsUp(shard.primary)) return false;
    }
  }
  return true;
}

// Ignores all frames of a link, and records whether the link has ended.
struct Deaf final : Link::Receiver {
  void OnFrame(Link&, Frame&) override {}
  void OnEnd(Link&, LinkEnd, std::string) override { ended = true; }
  bool ended = false;
};

// A client says that it is the next process of node b, and reports that b has died.
TEST_P(MembershipSim, AClientCannotHaveANodeMarkedDown) {
  MembershipWorld world(seed());
  FoundThree(world);
  world.AddMachines({"stranger"});
  auto& host = world.world().machine("stranger").control();
  const Boot boot = world["b"].boot();
  std::vector<std::unique_ptr<Deaf>> deaf;
  std::vector<kj::Own<Link>> links;
  for (const char* node : {"a", "b", "c"}) {
    Introduction ours;
    ours.role = Role::kClient;
    ours.node = "b";
    ours.nonce = host.RandomId();
    ours.boot = boot + 100;
    auto dialing = DialLink(host, world.At(node), LinkKind::kControl, 0, ours, absl::Seconds(1))
                       .then([&](DialedLink&& dialed) { links.push_back(kj::mv(dialed.link)); })
                       .eagerlyEvaluate(nullptr);
    const size_t before = links.size();
    ASSERT_TRUE(world.Until([&] { return links.size() > before; }, absl::Seconds(2)));
    ASSERT_NE(links.back().get(), nullptr);
    deaf.push_back(std::make_unique<Deaf>());
    links.back()->Start(*deaf.back());
    capnp::MallocMessageBuilder message;
    auto evidence = message.initRoot<wire::control::EvidenceReport>();
    evidence.setSubject("b");
    evidence.setBoot(boot);
    evidence.setKind(Evidence::EXITED);
    links.back()->Send(wire::control::KIND_EVIDENCE, message);
  }
  world.world().RunFor(absl::Seconds(3));
  for (const auto& end : deaf) EXPECT_TRUE(end->ended);
  EXPECT_EQ(CountDown(*world["a"].map()), 0u);
  EXPECT_EQ(world["b"].boot(), boot);
}

TEST_P(MembershipSim, OnlyANodeCanCallTheMethodsForNodes) {
  MembershipWorld world(seed());
  FoundThree(world);
  world.AddMachines({"stranger"});
  auto& host = world.world().machine("stranger").control();
  for (const Role role : {Role::kClient, Role::kNode}) {
    Introduction ours;
    ours.role = role;
    ours.node = "stranger";
    ours.known_level = UINT32_MAX;
    ours.nonce = host.RandomId();
    std::optional<Visit> visit;
    auto vote = [](Link& link) {
      return link.rpc().Remote<wire::control::Peer>().voteRequest().send().ignoreResult();
    };
    auto visiting = VisitAddress(host, world.At("a"), ours, absl::Seconds(1), kj::mv(vote))
                        .then([&](Visit&& done) { visit = std::move(done); })
                        .eagerlyEvaluate(nullptr);
    ASSERT_TRUE(world.Until([&] { return visit.has_value(); }, absl::Seconds(2)));
    EXPECT_EQ(visit->outcome, DialOutcome::kConnected);
    EXPECT_EQ(visit->answered, role == Role::kNode) << visit->problem;
  }
}

TEST_P(MembershipSim, AMapComesFromAnotherNodeIfTheFirstThatIsAskedDoesNotAnswer) {
  MembershipWorld world(seed());
  FoundThree(world);
  world.world().ForgetConnections("a", "c");
  const uint64_t before = world["a"].map()->version;
  auto changed = world["a"]->Submit(SetConfig{.min_isr_setting = 1}).eagerlyEvaluate(nullptr);
  EXPECT_TRUE(world.Until([&] { return world["c"].map()->version > before; }, absl::Seconds(0.7)));
}

// A node may come back immediately after it was first marked down. The second time, it must
// wait 2 s, then 4 s, and so on. So a node that fails again and again does less harm.
TEST_P(MembershipSim, ADownNodeIsHeldTheLongerTheOftenerItWasMarkedDown) {
  MembershipWorld world(seed());
  FoundThree(world);
  for (const int64_t held : {0, 2, 4}) {
    const NodeEntry c = *world["a"].map()->FindNode("c");
    auto down = world["a"]->Submit(MarkDown{"c", c.boot, c.readmissions}).eagerlyEvaluate(nullptr);
    ASSERT_TRUE(
        world.Until([&] { return world.StateIn("c", "c") == NodeState::kDown; }, absl::Seconds(2)));
    world.world().RunFor(absl::Seconds(held) + absl::Milliseconds(100 - 200 * (held > 0)));
    EXPECT_EQ(world.StateIn("a", "c"), NodeState::kDown) << held;
    EXPECT_TRUE(
        world.Until([&] { return world.StateIn("c", "c") == NodeState::kUp; }, absl::Seconds(1)))
        << held;
  }
}

// The map still shows two replicas in sync, but one of them is of no use.
TEST_P(MembershipSim, ADownNodeIsNotHeldWhileOneOfTheLastTwoIsStranded) {
  MembershipWorld world(seed());
  FoundThree(world);
  const auto c_is = [&](NodeState state, absl::Duration limit) {
    return world.Until([&] { return world.StateIn("c", "c") == state; }, limit);
  };
  for (int i = 0; i < 3; ++i) {  // The third MarkDown holds it for 4 s.
    ASSERT_TRUE(c_is(NodeState::kUp, absl::Seconds(3)));
    world.world().RunFor(absl::Milliseconds(100));
    const NodeEntry c = *world["a"].map()->FindNode("c");
    auto down = world["a"]->Submit(MarkDown{"c", c.boot, c.readmissions}).eagerlyEvaluate(nullptr);
    ASSERT_TRUE(c_is(NodeState::kDown, absl::Seconds(2)));
  }
  world.world().RunFor(absl::Seconds(1));
  for (const char* other : {"b", "c"}) {
    world.world().Refuse("a", other);
    world.world().ResetConnections("a", other);
  }
  auto unanswered = world["a"]->Confirm().eagerlyEvaluate(nullptr);
  EXPECT_TRUE(c_is(NodeState::kUp, absl::Seconds(2))) << world.Log();
}

// The last link to the coordinator ends with a restart. The others must not keep yielding to it.
TEST_P(MembershipSim, ANodeJoinsAgainThoughNobodyCanDialTheCoordinator) {
  for (int round = 0; round < 10; ++round) {
    MembershipWorld world(seed() * 10 + round, {}, Disks::kKept);
    world.world().SetDefaultLink({absl::Milliseconds(2), absl::Milliseconds(5 + 3 * round)});
    FoundThree(world);
    for (const char* other : {"b", "c"}) world.world().Refuse(other, "a");
    world.world().ResetConnections("c", "a");
    world.world().RunFor(absl::Milliseconds(2500));
    world.Kill("b");
    world.Restart("b");
    EXPECT_TRUE(world.Until([&] { return world["b"].boot() != 0; }, absl::Seconds(1))) << round;
  }
}

TEST_P(MembershipSim, DownNodesComeBackIfTheyCannotDialTheOnlyOtherNode) {
  MembershipWorld world(seed());
  FoundThree(world);
  auto first = world["a"]->Submit(MarkDown{"b", world["b"].boot(), 0}).eagerlyEvaluate(nullptr);
  auto second = world["a"]->Submit(MarkDown{"c", world["c"].boot(), 0}).eagerlyEvaluate(nullptr);
  ASSERT_TRUE(world.Until([&] { return CountUp(*world["b"].map()) == 1; }, absl::Seconds(1)));
  for (const char* down : {"b", "c"}) {
    world.world().Refuse(down, "a");
    world.world().ResetConnections(down, "a");
  }
  EXPECT_TRUE(
      world.Until([&] { return world.StateIn("b", "b") == NodeState::kUp; }, absl::Seconds(2)));
}

TEST_P(MembershipSim, TheLastReplicaOfAShardComesBackWithALinkToOneVoter) {
  MembershipWorld world(seed());
  const Names names = {"a", "b", "c", "d"};
  world.AddMachines(names);
  for (const auto& name : names) {
    auto options = world.OptionsOf(name, names, 4);
    if (name != "d") options.types.clear();
    world.Start(name, options);
  }
  ASSERT_TRUE(world.Until([&] { return world.Formed(names); }, absl::Seconds(5)));
  world.world().RunFor(absl::Seconds(1));
  const auto becomes = [&](NodeState state) {
    return world.Until([&] { return world.StateIn("d", "d") == state; }, absl::Seconds(1));
  };
  auto down = world["a"]->Submit(MarkDown{"d", world["d"].boot(), 0}).eagerlyEvaluate(nullptr);
  ASSERT_TRUE(becomes(NodeState::kDown));
  ASSERT_EQ(world["d"].map()->shards[0].state, ShardState::kNoPrimary);
  for (const char* other : {"b", "c"}) {
    world.world().Refuse("d", other);
    world.world().ResetConnections("d", other);
  }
  world.world().RunFor(absl::Milliseconds(800));
  EXPECT_EQ(world.StateIn("d", "d"), NodeState::kDown) << "replicas with better links come first";
  EXPECT_TRUE(becomes(NodeState::kUp)) << world.Log();
}

TEST_P(MembershipSim, ADeadVoterIsReplacedBeforeADownOneThatLives) {
  MembershipWorld world(seed());
  FoundThree(world);
  world.AddMachines({"d"});
  world.Start("d", world.OptionsOf("d", {"a"}));
  ASSERT_TRUE(world.Until([&] { return world.Formed({"a", "b", "c", "d"}); }, absl::Seconds(5)));
  const SharedMap before = world["a"].map();
  world.Kill("b");
  auto down = world["a"]->Submit(MarkDown{"c", world["c"].boot(), 0}).eagerlyEvaluate(nullptr);
  ASSERT_TRUE(
      world.Until([&] { return world["a"].map()->voters != before->voters; }, absl::Seconds(2)));
  EXPECT_EQ(std::ranges::count(world["a"].map()->voters, "b", &VoterId::node), 0) << world.Log();
}

TEST_P(MembershipSim, ADownVoterWhoseNewProcessHasLostTheDiskIsReplacedFirst) {
  MembershipWorld world(seed(), {}, Disks::kKept);
  const Names names = {"a", "b", "c", "d", "e"};
  world.AddMachines({"a", "b", "c", "d", "e", "f"});
  for (const auto& name : names) world.Start(name, world.OptionsOf(name, names, 5));
  ASSERT_TRUE(world.Until([&] { return world.Formed(names); }, absl::Seconds(5)));
  world.world().RunFor(absl::Seconds(1));
  world.Kill("c", SimDiskAfter::kErase);
  world.world().RunFor(absl::Seconds(1));
  // Its new process gossips, but cannot join.
  auto options = world.OptionsOf("c", {"a"});
  options.types.front().role = "other";
  world.Restart("c", options);
  world.world().RunFor(absl::Seconds(2));
  ASSERT_EQ(world.StateIn("a", "c"), NodeState::kDown);
  const SharedMap before = world["a"].map();
  world.Start("f", world.OptionsOf("f", {"a"}));
  ASSERT_TRUE(world.Until([&] { return world["a"].map()->FindNode("f"); }, absl::Seconds(2)));
  world.world().ResetConnections("a", "b");
  world.world().RunFor(absl::Milliseconds(2));
  world.world().Partition("a", "b");  // So the coordinator has no link to one voter.
  ASSERT_TRUE(
      world.Until([&] { return world["a"].map()->voters != before->voters; }, absl::Seconds(0.4)));
  EXPECT_EQ(std::ranges::count(world["a"].map()->voters, "c", &VoterId::node), 0);
}

TEST_P(MembershipSim, NobodyServesBeforeAllFoundersHaveAccepted) {
  for (const bool broken : MutationOffAndOn()) {
    const Mutating mutating(kFoundingWithoutAll, broken);
    MembershipWorld world(seed(), {}, Disks::kKept);
    const Names names = {"a", "b", "c"};
    world.AddMachines(names);
    for (const char* name : {"c", "b", "a"}) {
      world.Start(name, world.OptionsOf(name, names, 3));
      world.world().RunFor(absl::Seconds(1));
      world.world().disk("c").Set(SimDiskFault::kStall);
    }
    EXPECT_EQ(world["a"].map() != nullptr, broken) << world.Log();
  }
}

TEST_P(MembershipSim, OneWithoutSeedsFoundsAlone) {
  MembershipWorld world(seed());
  world.AddMachines({"a"});
  auto& a = world.Start("a", world.OptionsOf("a", {}));
  ASSERT_TRUE(world.Until([&] { return world.Formed({"a"}); }, absl::Seconds(1))) << world.Log();
  EXPECT_EQ(a.boot(), 1);
  EXPECT_FALSE(a.map_before_boot());
  EXPECT_EQ(a->coordinator(), "a");
  EXPECT_EQ(world.Voters("a"), 1);
}

TEST_P(MembershipSim, OneWhoseOnlySeedIsItselfFoundsAlone) {
  MembershipWorld world(seed());
  world.AddMachines({"a"});
  world.world().AddName("cluster.test:7000", {"a"});
  auto options = world.OptionsOf("a", {"a"});
  world.Start("a", options);
  EXPECT_TRUE(world.Until([&] { return world.Formed({"a"}); }, absl::Seconds(3))) << world.Log();
}

TEST_P(MembershipSim, ThreeThatExpectThreeFoundTogether) {
  MembershipWorld world(seed());
  FoundThree(world);
  EXPECT_EQ(world["a"].map()->cluster, world["c"].map()->cluster);
  EXPECT_EQ(world["a"].joins(), 1);
  EXPECT_EQ(world["a"]->coordinator(), world["b"]->coordinator());
}

TEST_P(MembershipSim, NobodyServesBeforeAllThreeAreThere) {
  MembershipWorld world(seed());
  const Names names = {"a", "b", "c"};
  world.AddMachines(names);
  world.Start("a", world.OptionsOf("a", names, 3));
  world.Start("b", world.OptionsOf("b", names, 3));
  world.world().RunFor(absl::Seconds(5));
  EXPECT_EQ(world["a"].map(), nullptr);
  EXPECT_EQ(world["b"].map(), nullptr);
  world.Start("c", world.OptionsOf("c", names, 3));
  // Nodes a and b have failed to reach c for so long that they retry only every few seconds. The
  // cluster must still form quickly, because c dials a and b as soon as it starts.
  EXPECT_TRUE(world.Until([&] { return world.Formed(names); }, absl::Seconds(5))) << world.Log();
}

TEST_P(MembershipSim, AFounderThatDiesEarlyIsDoneWithout) {
  MembershipWorld world(seed());
  const Names names = {"a", "b", "c"};
  world.AddMachines(names);
  for (const auto& name : names) world.Start(name, world.OptionsOf(name, names, 3));
  world.world().RunFor(absl::Milliseconds(2 + 3 * seed()));
  world.Kill("a");
  world.world().RunFor(absl::Seconds(1));
  world.Restart("a");
  EXPECT_TRUE(world.Until([&] { return world.Formed(names); }, absl::Seconds(20))) << world.Log();
}

// Lets a and b wait two minutes for c. Then c starts with a --join list that demands another
// founder. So c refuses each founding that a proposes, and a withdraws it from b.
void StartThreeThatFailToFound(MembershipWorld& world) {
  const Names names = {"a", "b", "c"};
  world.AddMachines(names);
  for (const char* name : {"a", "b"}) world.Start(name, world.OptionsOf(name, names, 3));
  world.world().RunFor(absl::Minutes(2));
  world.Start("c", world.OptionsOf("c", {"a", "absent"}, 3));
  ASSERT_TRUE(
      world.Until([&] { return world.Logged("withdrawn by its founder"); }, absl::Seconds(10)))
      << world.Log();
}

constexpr char kFounderWarns[] = " W a founding given up";
constexpr char kOtherWarns[] = " W b the attempt to start a cluster has failed";

TEST_P(MembershipSim, AFoundingThatIsRetriedAndSucceedsIsNoWarning) {
  MembershipWorld world(seed());
  StartThreeThatFailToFound(world);
  world.world().RunFor(absl::Seconds(2));
  const Names names = {"a", "b", "c"};
  world.Kill("c");
  world.Restart("c", world.OptionsOf("c", names, 3));
  ASSERT_TRUE(world.Until([&] { return world.Formed(names); }, absl::Seconds(20))) << world.Log();
  EXPECT_FALSE(world.Logged(kFounderWarns) || world.Logged(kOtherWarns)) << world.Log();
}

TEST_P(MembershipSim, AFoundingThatKeepsFailingIsAWarning) {
  MembershipWorld world(seed());
  StartThreeThatFailToFound(world);
  world.world().RunFor(absl::Seconds(35));
  EXPECT_TRUE(world.Logged(kFounderWarns) && world.Logged(kOtherWarns)) << world.Log();
}

TEST_P(MembershipSim, ANodeThatWaitsForItsDiskFoundsNothingWhenItIsDialed) {
  MembershipWorld world(seed(), {}, Disks::kKept);
  world.AddMachines({"a", "b", "c"});
  world.world().disk("b").Set(SimDiskFault::kStall);
  world.Start("b", world.OptionsOf("b", {"a"}));
  world.Start("c", world.OptionsOf("c", {"b"}));
  world.world().RunFor(absl::Seconds(2));
  world.world().disk("b").Clear(SimDiskFault::kStall);
  world.world().RunFor(absl::Seconds(5));
  EXPECT_EQ(world["b"].map(), nullptr) << "its seed may be in a cluster" << world.Log();
}

// A node in the --join list that does not answer may be in a cluster, so new nodes must not create
// another cluster. Here c loses its memory. Node c and the new nodes d and e reach each other, but
// not a and b. Nodes c, d and e would be enough to create a cluster.
TEST_P(MembershipSim, NewNodesFoundNothingWhileASeedIsSilent) {
  for (const bool broken : MutationOffAndOn()) {
    MembershipWorld world(seed());
    FoundThree(world);
    const Names names = {"a", "b", "c"};
    world.AddMachines({"d", "e"});
    for (const char* one : {"a", "b"}) {
      for (const char* other : {"c", "d", "e"}) world.world().Partition(one, other);
    }
    world.Kill("c");
    const Mutating mutating(kFoundingWithoutSeeds, broken);
    const auto options_of = [&](const char* name) { return world.OptionsOf(name, names, 3); };
    world.Restart("c", options_of("c"));
    for (const char* name : {"d", "e"}) world.Start(name, options_of(name));
    for (const char* name : {"c", "d", "e"}) {
      if (broken) world[name].on_map = [](const SharedMap&) {};  // The two clusters will differ.
    }
    const auto founded = [&] { return world["c"].map() || world["d"].map() || world["e"].map(); };
    EXPECT_EQ(world.Until(founded, absl::Seconds(20)), broken) << world.Log();
    if (broken) continue;
    EXPECT_THAT(world["d"]->notice(), testing::HasSubstr("waiting for " + world.At("a")));
    world.world().HealAll();
    const auto formed = [&] { return world.Formed({"a", "b", "c", "d", "e"}); };
    EXPECT_TRUE(world.Until(formed, absl::Seconds(30))) << world.Log();
  }
}

// Nodes a, b and c are enough to create a cluster, but their --join lists only x and y. So a, b and
// c must wait for x and y.
TEST_P(MembershipSim, NodesThatNoSeedNamesWaitForThoseThatSeedsName) {
  MembershipWorld world(seed());
  const Names seeds = {"x", "y"};
  for (const char* name : {"a", "b", "c"}) world.Start(name, world.OptionsOf(name, seeds, 3));
  world.world().RunFor(absl::Seconds(5));
  EXPECT_EQ(world["a"].map(), nullptr);
  for (const auto& name : seeds) world.Start(name, world.OptionsOf(name, seeds, 3));
  const auto formed = [&] { return world.Formed({"a", "b", "c", "x", "y"}); };
  EXPECT_TRUE(world.Until(formed, absl::Seconds(30))) << world.Log();
}

// Without --expect, the seeds in --join decide which nodes create the cluster.
TEST_P(MembershipSim, ThreeWhoseSeedsNameOneAnotherFoundTogether) {
  MembershipWorld world(seed());
  const Names names = {"a", "b", "c"};
  world.AddMachines({"a", "b", "c", "0"});
  world.Start("a", world.OptionsOf("a", names));
  // The node named "0" is in nobody's --join list. So it takes no part in creating the cluster, and
  // joins afterwards.
  world.Start("0", world.OptionsOf("0", names));
  world.Start("b", world.OptionsOf("b", names));
  world.world().RunFor(absl::Seconds(5));
  EXPECT_EQ(world["a"].map(), nullptr) << "node c may be in a cluster already";
  EXPECT_TRUE(world.Logged("waiting for " + world.At("c"))) << world.Log();
  EXPECT_THAT(world["a"]->notice(), testing::HasSubstr("waiting for " + world.At("c")));
  world.Start("c", world.OptionsOf("c", names));
  const auto formed = [&] { return world.Formed({"a", "b", "c", "0"}); };
  EXPECT_TRUE(world.Until(formed, absl::Seconds(10))) << world.Log();
}

TEST_P(MembershipSim, ThreeWhoseSeedsDifferFoundNothingAndSaySo) {
  MembershipWorld world(seed());
  world.AddMachines({"a", "b", "c"});
  world.Start("a", world.OptionsOf("a", {"b"}));
  world.Start("b", world.OptionsOf("b", {"c"}));
  world.Start("c", world.OptionsOf("c", {"a"}));
  world.world().RunFor(absl::Seconds(15));
  for (const char* name : {"a", "b", "c"}) {
    EXPECT_EQ(world[name].map(), nullptr);
    EXPECT_THAT(world[name]->notice(), testing::HasSubstr("no cluster to join yet"));
  }
  EXPECT_TRUE(world.Logged("do not all list the same nodes")) << world.Log();
}

TEST_P(MembershipSim, AFourthJoins) {
  MembershipWorld world(seed());
  FoundThree(world);
  auto& d = world.Start("d", world.OptionsOf("d", {"b"}));
  ASSERT_TRUE(world.Until(
      [&] {
        return world.Formed({"a", "b", "c", "d"});
      },
      absl::Seconds(3)))
      << world.Log();
  EXPECT_FALSE(d.map_before_boot());
  EXPECT_GT(d.boot(), 3);
  // The new node must also become a member in gossip.
  world.world().RunFor(absl::Seconds(1));
  EXPECT_EQ(world["a"]->members().size(), 4);
}

// A node that cannot be dialed must not become a member. Otherwise two such nodes could become two
// of three voters, and never vote.
TEST_P(MembershipSim, WhoCannotBeDialedIsNoMemberAndSaysWhy) {
  for (const bool broken : MutationOffAndOn()) {
    const Mutating mutating(kUndialedJoins, broken);
    MembershipWorld world(seed());
    world.AddMachines({"a", "b", "elsewhere"});
    auto options = world.OptionsOf("a", {});
    world.Start("a", options);
    options = world.OptionsOf("b", {"a"});
    options.advertise = world.At("elsewhere");
    auto& b = world.Start("b", options);
    world.world().RunFor(absl::Seconds(12));
    EXPECT_EQ(world["a"].map()->FindNode("b") != nullptr, broken);
    if (broken) continue;
    EXPECT_THAT(b->notice(), HasSubstr("node a cannot dial " + options.advertise));
    EXPECT_TRUE(world.world().log().Contains("not joined yet"));
    // Now node b gets its correct address, as after a change in DNS.
    b->SetAddress(world.At("b"));
    EXPECT_TRUE(world.Until(
        [&] {
          return world.Formed({"a", "b"});
        },
        absl::Seconds(5)))
        << world.Log();
    EXPECT_EQ(world["a"].map()->FindNode("b")->addresses.front(), world.At("b"));
  }
}

// The coordinator proposes as often as the node asks, so in some phase the other voter always
// yields.
TEST_P(MembershipSim, ANodeThatIsCutOffFromABusyCoordinatorJoinsAtAnotherVoter) {
  for (int phase = 0; phase < 10; ++phase) {
    MembershipWorld world(seed());
    FoundThree(world);
    world.Kill("c");
    world.world().RunFor(absl::Seconds(1));
    world.world().Partition("a", "c");
    const absl::Duration latency = absl::Milliseconds(5);
    world.world().SetLink("b", "c", {.latency_min = latency, .latency_max = latency});
    auto& c = world.Restart("c");
    std::vector<kj::Promise<void>> proposals;
    for (int step = 0; step < 100; ++step) {
      if (step % 10 == phase)
        proposals.push_back(world["a"]->Submit(SetConfig{.min_isr_setting = 1}));
      world.world().RunFor(absl::Milliseconds(10));
    }
    EXPECT_NE(c.boot(), 0u) << "phase " << phase;
  }
}

// As when shards with one replica confirm each read.
TEST_P(MembershipSim, ANodeJoinsAlthoughACoordinatorThatItCannotReachNeverPauses) {
  MembershipWorld world(seed());
  FoundThree(world);
  world.Kill("c");
  world.world().RunFor(absl::Seconds(1));
  world.world().Partition("a", "c");
  auto& c = world.Restart("c");
  std::vector<kj::Promise<void>> proposals;
  for (int step = 0; step < 1000; ++step) {
    proposals.push_back(world["a"]->Submit(SetConfig{.min_isr_setting = 1}));
    world.world().RunFor(absl::Milliseconds(1));
  }
  EXPECT_NE(c.boot(), 0u);
}

TEST_P(MembershipSim, WhereAnotherProcessAnswersNobodyJoins) {
  MembershipWorld world(seed());
  world.AddMachines({"a", "b", "c"});
  world.Start("a", world.OptionsOf("a", {}));
  world.Start("c", world.OptionsOf("c", {"a"}));
  ASSERT_TRUE(world.Until([&] { return world.Formed({"a", "c"}); }, absl::Seconds(5)));
  auto options = world.OptionsOf("b", {"a"});
  options.advertise = world.At("c");
  auto& b = world.Start("b", options);
  world.world().RunFor(absl::Seconds(12));
  EXPECT_EQ(world["a"].map()->FindNode("b"), nullptr);
  EXPECT_THAT(b->notice(), HasSubstr("another process, node c, answers node a at"));
}

TEST_P(MembershipSim, VotersBecomeThree) {
  MembershipWorld world(seed());
  world.AddMachines({"a", "b", "c"});
  world.Start("a", world.OptionsOf("a", {}));
  world.Start("b", world.OptionsOf("b", {"a"}));
  ASSERT_TRUE(world.Until(
      [&] {
        return world.Formed({"a", "b"});
      },
      absl::Seconds(3)))
      << world.Log();
  EXPECT_EQ(world.Voters("a"), 1);
  world.Start("c", world.OptionsOf("c", {"a", "b"}));
  ASSERT_TRUE(world.Until(
      [&] {
        return world.Formed({"a", "b", "c"});
      },
      absl::Seconds(3)))
      << world.Log();
  EXPECT_TRUE(world.Until([&] { return world.Voters("c") == 3; }, absl::Seconds(2))) << world.Log();
}

class Death : public MembershipSim {
 protected:
  // Creates a cluster of three nodes and kills `victim`. Returns how long the other nodes took to
  // take over its shards.
  absl::Duration KillAndWait(MembershipWorld& world, const std::string& victim) {
    FoundThree(world);
    Names alive = {"a", "b", "c"};
    std::erase(alive, victim);
    const Boot boot = world[victim].boot();
    const absl::Time killed = world.world().Now();
    world.Kill(victim);
    EXPECT_TRUE(
        world.Until([&] { return TakenOver(world, alive, victim, boot); }, absl::Seconds(2)))
        << world.Log();
    return world.world().Now() - killed;
  }
};
INSTANTIATE_TEST_SUITE_P(Seed, Death, testing::ValuesIn(SeedsOr(1, 3)));

TEST_P(Death, OfAMemberIsFollowedByANewMap) {
  MembershipWorld world(seed());
  EXPECT_LT(KillAndWait(world, "c"), absl::Milliseconds(100)) << world.Log();
}

TEST_P(Death, OfTheCoordinatorToo) {
  MembershipWorld world(seed());
  EXPECT_LT(KillAndWait(world, "a"), absl::Milliseconds(300)) << world.Log();
  EXPECT_NE(world["b"]->coordinator(), "a");
}

TEST_P(Death, ObservedOnTheSameMachineIsProof) {
  SimOptions options;
  options.hardware = SimHardware::kShared;
  MembershipWorld world(seed(), options);
  EXPECT_LT(KillAndWait(world, seed() % 2 == 0 ? "a" : "b"), absl::Milliseconds(100))
      << world.Log();
  const Boot dead = seed() % 2 == 0 ? 1 : 2;
  bool no_wait = false;
  for (const auto& shard : world["c"].map()->shards) no_wait = no_wait || shard.no_wait == dead;
  EXPECT_TRUE(no_wait);
}

TEST_P(Death, OfAMachineIsFoundByGossip) {
  MembershipWorld world(seed());
  FoundThree(world);
  const Boot boot = world["b"].boot();
  world.world().PowerOff("b", SimDiskAfter::kKeep);
  EXPECT_TRUE(world.Until(
      [&] {
        return TakenOver(world, {"a", "c"}, "b", boot);
      },
      absl::Seconds(3)))
      << world.Log();
}

// When a node restarts, new links replace its old links. The end of an old link must not count as
// evidence that the node at the other end is dead. Otherwise the restarted node would suspect all
// other nodes at once, conclude that its own network is broken, and ignore the next real death.
TEST_P(Death, SoonAfterAReturnIsSeenAsFast) {
  SimOptions options;
  options.log_level = LogLevel::kDebug;
  MembershipWorld world(seed(), options);
  FoundThree(world);
  world.Kill("b");
  world.world().RunFor(
      // Depending on the random seed, b restarts while the other nodes are trying to reconnect to
      // it, or between two of their attempts.
      absl::Milliseconds(100 + 13 * seed() % 600));
  world.Restart("b");
  ASSERT_TRUE(world.Until(
      [&] {
        return world.Formed({"a", "b", "c"});
      },
      absl::Seconds(5)))
      << world.Log();
  world.world().RunFor(absl::Milliseconds(500));
  ASSERT_TRUE(world.Logged("about=b"));
  for (const char* alive : {"about=a", "about=c"}) EXPECT_FALSE(world.Logged(alive)) << world.Log();
  const Boot boot = world["a"].boot();
  const absl::Time killed = world.world().Now();
  world.Kill("a");
  EXPECT_TRUE(world.Until(
      [&] {
        return TakenOver(world, {"b", "c"}, "a", boot);
      },
      absl::Seconds(2)))
      << world.Log();
  EXPECT_LT(world.world().Now() - killed, absl::Milliseconds(300)) << world.Log();
}

TEST_P(MembershipSim, ARestartFasterThanDetectionGetsANewBoot) {
  MembershipWorld world(seed());
  FoundThree(world);
  const std::string victim = seed() % 2 == 0 ? "a" : "c";
  const Boot old = world[victim].boot();
  world.Kill(victim);
  auto& again = world.Restart(victim);
  ASSERT_TRUE(world.Until(
      [&] {
        return world.Formed({"a", "b", "c"});
      },
      absl::Seconds(5)))
      << world.Log();
  EXPECT_GT(again.boot(), old);
  for (const auto& shard : world["b"].map()->shards) {
    for (const auto* replicas : {&shard.isr, &shard.elr, &shard.learners}) {
      EXPECT_EQ(std::count(replicas->begin(), replicas->end(), old), 0);
    }
  }
}

TEST_P(MembershipSim, AMinorityChangesNothingAndComesBack) {
  MembershipWorld world(seed());
  FoundThree(world);
  const Boot boot = world["c"].boot();
  const uint64_t before = world["c"].map()->version;
  world.world().Isolate("c");
  ASSERT_TRUE(world.Until(
      [&] {
        return TakenOver(world, {"a", "b"}, "c", boot);
      },
      absl::Seconds(4)))
      << world.Log();
  EXPECT_EQ(world["c"].map()->version, before);
  std::string failed;
  auto confirmed = world["c"]
                       ->Confirm()
                       .then([&](SharedMap) { failed = "it did not"; },
                             [&](kj::Exception&& e) { failed = Words(e); })
                       .eagerlyEvaluate(nullptr);
  EXPECT_TRUE(world.Until([&] { return !failed.empty(); }, absl::Seconds(11)));
  EXPECT_NE(failed, "it did not");
  world.world().HealAll();
  // Node c is marked down but alive, so it asks to be readmitted, and keeps its boot number.
  EXPECT_TRUE(
      world.Until([&] { return world["a"].map()->IsUp(boot) && world["c"].map()->IsUp(boot); },
                  absl::Seconds(30)))
      << world.Log();
  EXPECT_EQ(world["a"].map()->FindNode("c")->readmissions, 1);
}

// A coordinator that is cut off considers all other nodes dead. When the network works again, the
// coordinator must not mark these nodes down.
TEST_P(MembershipSim, ACoordinatorThatWasCutOffMarksNobodyDownAfterwards) {
  MembershipWorld world(seed());
  FoundThree(world);
  const std::string cut_off = world["a"]->coordinator();
  const Boot boot = world[cut_off].boot();
  Names others = {"a", "b", "c"};
  std::erase(others, cut_off);
  world.world().Isolate(cut_off);
  ASSERT_TRUE(
      world.Until([&] { return TakenOver(world, others, cut_off, boot); }, absl::Seconds(4)))
      << world.Log();
  world.world().RunFor(absl::Seconds(2) + absl::Milliseconds(37 * seed()));
  world.world().HealAll();
  world.world().RunFor(absl::Seconds(20));
  for (const auto& name : others) {
    const auto map = world[cut_off].map();
    EXPECT_TRUE(map->IsUp(world[name].boot())) << world.Log();
    EXPECT_EQ(map->FindNode(name)->readmissions, 0) << world.Log();
  }
  EXPECT_TRUE(world["b"].map()->IsUp(boot)) << world.Log();
}

TEST_P(MembershipSim, AProcessThatStoodStillComesBack) {
  MembershipWorld world(seed());
  FoundThree(world);
  const Boot boot = world["b"].boot();
  world.world().Pause("b");
  ASSERT_TRUE(world.Until(
      [&] {
        return TakenOver(world, {"a", "c"}, "b", boot);
      },
      absl::Seconds(4)))
      << world.Log();
  world.world().Resume("b");
  EXPECT_TRUE(world.Until([&] { return world["a"].map()->IsUp(boot); }, absl::Seconds(20)))
      << world.Log();
}

TEST_P(MembershipSim, AConfirmIsAnsweredByAQuorum) {
  MembershipWorld world(seed());
  FoundThree(world);
  SharedMap got;
  auto confirmed = world["c"]
                       ->Confirm()
                       .then([&](SharedMap map) { got = map; })
                       .eagerlyEvaluate([](kj::Exception&& e) { ADD_FAILURE() << Words(e); });
  EXPECT_TRUE(world.Until([&] { return got != nullptr; }, absl::Milliseconds(100)));
}

TEST_P(MembershipSim, ALeaverIsGoneFromVotersMapAndGossip) {
  MembershipWorld world(seed());
  FoundThree(world);
  world.Start("d", world.OptionsOf("d", {"a"}));
  ASSERT_TRUE(world.Until([&] { return world.Formed({"a", "b", "c", "d"}); }, absl::Seconds(3)));
  world.world().RunFor(absl::Seconds(1));
  bool left = false;
  auto leaving = world["a"]
                     ->Leave(absl::Seconds(10))
                     .then([&] { left = true; })
                     .eagerlyEvaluate([](kj::Exception&& e) { ADD_FAILURE() << Words(e); });
  ASSERT_TRUE(world.Until([&] { return left; }, absl::Seconds(12))) << world.Log();
  EXPECT_EQ(world.StateIn("b", "a"), NodeState::kLeft) << world.Log();
  for (const auto& voter : world["b"].map()->voters) EXPECT_NE(voter.node, "a");
  EXPECT_EQ(world.Voters("b"), 3);
  leaving = nullptr;
  world.Kill("a");
  world.world().RunFor(absl::Seconds(2));
  EXPECT_EQ(world.StateIn("b", "a"), NodeState::kLeft);
}

TEST_P(MembershipSim, AWholeRestartFindsTheRegisterOnTheDisks) {
  MembershipWorld world(seed(), {}, Disks::kKept);
  FoundThree(world);
  const Id128 cluster = world["a"].map()->cluster;
  const uint64_t before = world["a"].map()->version;
  for (const auto* name : {"a", "b", "c"}) world.Kill(name);
  world.world().RunFor(absl::Seconds(1));
  for (const auto* name : {"c", "a", "b"}) world.Restart(name);
  ASSERT_TRUE(world.Until(
      [&] {
        return world.Formed({"a", "b", "c"});
      },
      absl::Seconds(10)))
      << world.Log();
  EXPECT_EQ(world["a"].map()->cluster, cluster);
  EXPECT_GT(world["a"].map()->version, before);
  EXPECT_GT(world["a"].boot(), before);
}

TEST_P(MembershipSim, AWholeRestartGoesOnWithoutOne) {
  MembershipWorld world(seed(), {}, Disks::kKept);
  FoundThree(world);
  for (const auto* name : {"a", "b", "c"}) world.Kill(name);
  for (const auto* name : {"c", "b"}) world.Restart(name);
  ASSERT_TRUE(world.Until(
      [&] {
        return world.Formed({"b", "c"});
      },
      absl::Seconds(10)))
      << world.Log();
  EXPECT_TRUE(
      world.Until([&] { return world.StateIn("b", "a") == NodeState::kDown; }, absl::Seconds(15)))
      << world.Log();
}

// Nodes that cannot reach a dead voter wait up to a second before they dial the voter again. When
// the voter comes back, they must dial the voter at once.
TEST_P(MembershipSim, AVoterThatComesBackIsDialedAtOnce) {
  MembershipWorld world(seed(), {}, Disks::kKept);
  FoundThree(world);
  world.Kill("b");
  world.Kill("c");
  world.world().RunFor(absl::Seconds(5) + absl::Milliseconds(100 * seed()));
  world.Restart("b");
  EXPECT_TRUE(world.Until([&] { return world["b"].boot() != 0; }, absl::Milliseconds(300)))
      << world.Log();
}

TEST_P(MembershipSim, TwoNodesWithOneNameAreToldSo) {
  MembershipWorld world(seed());
  FoundThree(world);
  world.AddMachines({"d"});
  const Boot boot = world["b"].boot();
  auto options = world.OptionsOf("d", {"a", "c"});
  options.node = "b";
  world.Start("d", options);
  EXPECT_TRUE(world.Until([&] { return world.Logged("two nodes with one name: choose"); },
                          absl::Seconds(10)))
      << world.Log();
  world.world().RunFor(absl::Seconds(5));
  EXPECT_EQ(world["d"].boot(), 0);
  EXPECT_TRUE(world["a"].map()->IsUp(boot)) << world.Log();
}

TEST_P(MembershipSim, AnotherClustersNameIsRefusedAndSaid) {
  MembershipWorld world(seed());
  FoundThree(world);
  world.AddMachines({"d"});
  auto options = world.OptionsOf("d", {"a"});
  options.cluster_name = "other";
  world.Start("d", options);
  world.world().RunFor(absl::Seconds(3));
  EXPECT_EQ(world["d"].map(), nullptr);
  EXPECT_TRUE(world.Logged("check --cluster and --join")) << world.Log();
}

TEST_P(MembershipSim, WhoWaitsForMoreNodesToFoundAClusterWithSaysWhomItHasMet) {
  MembershipWorld world(seed());
  world.AddMachines({"a", "b", "c"});
  for (const char* name : {"a", "b"}) {
    world.Start(name, world.OptionsOf(name, {"a", "b", "c"}, 3));
  }
  world.world().RunFor(absl::Seconds(15));
  EXPECT_TRUE(world.Logged("waiting for more nodes to found a cluster with")) << world.Log();
  EXPECT_TRUE(world.Logged("--expect 3, but only a, b have met")) << world.Log();
  EXPECT_EQ(world["a"].map(), nullptr);
  world.Start("c", world.OptionsOf("c", {"a", "b", "c"}, 3));
  const auto formed = [&] { return world.Formed({"a", "b", "c"}); };
  EXPECT_TRUE(world.Until(formed, absl::Seconds(15))) << world.Log();
}

TEST_P(MembershipSim, AnUnreachableSeedIsTriedForEver) {
  MembershipWorld world(seed());
  world.AddMachines({"a", "b"});
  world.Start("b", world.OptionsOf("b", {"a"}));
  world.world().RunFor(absl::Seconds(55));
  EXPECT_TRUE(world.Logged("I b seed not reached"));
  EXPECT_FALSE(world.Logged(" W b ")) << "the seed may be about to start";
  world.world().RunFor(absl::Seconds(120));
  EXPECT_TRUE(world.Logged("W b seed not reached, tried again"));
  EXPECT_EQ(world["b"].map(), nullptr);
  world.Start("a", world.OptionsOf("a", {}));
  EXPECT_TRUE(world.Until(
      [&] {
        return world.Formed({"a", "b"});
      },
      absl::Seconds(10)))
      << world.Log();
}

// A DNS cache may hide the other nodes for a while. A node must not add a wait of its own to that.
TEST_P(MembershipSim, ANodeJoinsSoonAfterItsSeedHasGotAnAddress) {
  MembershipWorld world(seed());
  FoundThree(world);
  auto options = world.OptionsOf("d", {});
  options.seeds = {"cluster.test:7000"};
  world.AddMachines({"d"});
  options.listen = world.At("d");
  world.Start("d", options);
  world.world().RunFor(absl::Seconds(35));
  EXPECT_EQ(world["d"].map(), nullptr);
  world.world().AddName("cluster.test", {"a", "b", "c"});
  const auto joined = [&] { return world.Formed({"a", "b", "c", "d"}); };
  EXPECT_TRUE(world.Until(joined, absl::Seconds(3))) << world.Log();
}

TEST_P(MembershipSim, ANameOfSeveralAddressesIsASeed) {
  MembershipWorld world(seed());
  FoundThree(world);
  world.world().AddName("cluster.test", {"a", "b", "c"});
  auto options = world.OptionsOf("d", {});
  options.seeds = {"cluster.test:7000"};
  world.AddMachines({"d"});
  options.listen = world.At("d");
  world.Start("d", options);
  EXPECT_TRUE(world.Until(
      [&] {
        return world.Formed({"a", "b", "c", "d"});
      },
      absl::Seconds(5)))
      << world.Log();
}

TEST_P(MembershipSim, WhoExpectsThreeButFindsAClusterJoinsIt) {
  MembershipWorld world(seed());
  FoundThree(world);
  const Id128 cluster = world["a"].map()->cluster;
  const Names late = {"d", "e", "f"};
  for (const auto& name : late) world.Start(name, world.OptionsOf(name, {"a", "d", "e", "f"}, 3));
  ASSERT_TRUE(world.Until(
      [&] {
        return world.Formed({"a", "d", "e", "f"});
      },
      absl::Seconds(10)))
      << world.Log();
  EXPECT_EQ(world["f"].map()->cluster, cluster);
}

TEST_P(MembershipSim, WhoExpectDifferentNumbersDoNotFoundTogether) {
  MembershipWorld world(seed());
  world.AddMachines({"a", "b"});
  world.Start("a", world.OptionsOf("a", {"b"}, 2));
  world.Start("b", world.OptionsOf("b", {"a"}, 3));
  world.world().RunFor(absl::Seconds(5));
  EXPECT_EQ(world["a"].map(), nullptr);
  EXPECT_EQ(world["b"].map(), nullptr);
}

TEST_P(MembershipSim, FoundersOfOneNameAreToldSo) {
  MembershipWorld world(seed());
  const Names machines = {"a", "b", "c"};
  world.AddMachines(machines);
  for (const auto& machine : machines) {
    auto options = world.OptionsOf(machine, machines, 3);
    if (machine == "c") options.node = "b";
    world.Start(machine, options);
  }
  world.world().RunFor(absl::Seconds(5));
  EXPECT_TRUE(world.Logged("two nodes with one name")) << world.Log();
  EXPECT_EQ(world["a"].map(), nullptr);
}

TEST_P(MembershipSim, TwoSurviveTheLossOfTheOneThatDoesNotVote) {
  MembershipWorld world(seed());
  world.AddMachines({"a", "b"});
  world.Start("a", world.OptionsOf("a", {}));
  world.Start("b", world.OptionsOf("b", {"a"}));
  ASSERT_TRUE(world.Until([&] { return world.Formed({"a", "b"}); }, absl::Seconds(3)));
  world.world().RunFor(absl::Seconds(1));
  EXPECT_TRUE(world.Logged("a cluster of two nodes survives only"));
  world.Kill("b");
  EXPECT_TRUE(world.Until([&] { return world.StateIn("a", "b") == NodeState::kDown; },
                          absl::Milliseconds(200)))
      << world.Log();
}

TEST_P(MembershipSim, TwoThatDieTogetherAreOneChangeOfTheMap) {
  SimOptions options;
  options.hardware = SimHardware::kShared;
  MembershipWorld world(seed(), options);
  const Names names = {"a", "b", "c", "d", "e"};
  world.AddMachines(names);
  for (const auto& name : names) world.Start(name, world.OptionsOf(name, names, 5));
  ASSERT_TRUE(world.Until([&] { return world.Formed(names); }, absl::Seconds(5))) << world.Log();
  world.world().RunFor(absl::Seconds(2));
  const size_t told = world["e"].told().size();
  world.Kill("a");
  world.Kill("d");
  auto down = [&](const std::string& name) { return world.StateIn("e", name) == NodeState::kDown; };
  EXPECT_TRUE(world.Until([&] { return down("a") && down("d"); }, absl::Milliseconds(100)))
      << world.Log();
  EXPECT_EQ(world["e"].told().size(), told + 1) << world.Log();
}

// Three of eight machines lose power. Gossip detects each of the three deaths at a different
// moment. Still, one change of the map must mark all three nodes down.
TEST_P(MembershipSim, ARackThatLosesPowerIsOneChangeOfTheMap) {
  MembershipWorld world(seed());
  const Names names = {"a", "b", "c", "d", "e", "f", "g", "h"};
  world.AddMachines(names);
  for (const auto& name : names) world.Start(name, world.OptionsOf(name, names, 8));
  ASSERT_TRUE(world.Until([&] { return world.Formed(names); }, absl::Seconds(5))) << world.Log();
  world.world().RunFor(absl::Seconds(2));
  const Names rack = {"f", "g", "h"};
  uint64_t changes = 0;
  size_t down_at_once = 0;
  world["a"].on_map = [&](const SharedMap& map) {
    size_t down = 0;
    for (const auto& name : rack) down += map->FindNode(name)->state == NodeState::kDown;
    if (down > down_at_once) ++changes;
    down_at_once = down;
  };
  for (const auto& name : rack) world.world().PowerOff(name, SimDiskAfter::kErase);
  EXPECT_TRUE(world.Until([&] { return down_at_once == 3; }, absl::Seconds(4))) << world.Log();
  EXPECT_EQ(changes, 1) << world.Log();
}

TEST_P(MembershipSim, ALinkThatFlapsIsNoChangeOfTheMap) {
  MembershipWorld world(seed());
  const Names names = {"a", "b", "c", "d", "e"};
  world.AddMachines(names);
  for (const auto& name : names) world.Start(name, world.OptionsOf(name, names, 5));
  ASSERT_TRUE(world.Until([&] { return world.Formed(names); }, absl::Seconds(5))) << world.Log();
  world.world().RunFor(absl::Seconds(2));
  const auto version = world["a"].map()->version;
  for (int i = 0; i < 100; ++i) {
    world.world().ResetConnections("b", "e");
    if (i % 10 == 5) world.world().Partition("b", "e");
    if (i % 10 == 9) world.world().Heal("b", "e");
    world.world().RunFor(absl::Milliseconds(60));
  }
  world.world().RunFor(absl::Seconds(1));
  EXPECT_EQ(world["a"].map()->version, version) << world.Log();
  EXPECT_EQ(CountDown(*world["a"].map()), 0);
}

TEST_P(MembershipSim, ARefusedCommandSaysWhy) {
  MembershipWorld world(seed());
  FoundThree(world);
  std::string why;
  auto refused = world["b"]
                     ->Submit(MarkDown{"c", world["c"].boot(), 7})
                     .then([&] { why = "done"; }, [&](kj::Exception&& e) { why = Words(e); })
                     .eagerlyEvaluate(nullptr);
  EXPECT_TRUE(world.Until([&] { return !why.empty(); }, absl::Seconds(1)));
  EXPECT_EQ(why, "node c has the readmission count 0, expected 7");
}

TEST_P(MembershipSim, AVoterWithADiskVotesAgain) {
  MembershipWorld world(seed(), {}, Disks::kKept);
  FoundThree(world);
  const auto voters = world["a"].map()->voters;
  world.Kill("b");
  world.Restart("b");
  ASSERT_TRUE(world.Until(
      [&] {
        return world.Formed({"a", "b", "c"});
      },
      absl::Seconds(5)))
      << world.Log();
  world.world().RunFor(absl::Seconds(1));
  EXPECT_EQ(world["a"].map()->voters, voters);
  // Without c, the map can change only if b votes: two of the three voters are needed.
  const Boot boot = world["c"].boot();
  world.Kill("c");
  EXPECT_TRUE(world.Until(
      [&] {
        return TakenOver(world, {"a", "b"}, "c", boot);
      },
      absl::Seconds(2)))
      << world.Log();
}

TEST_P(MembershipSim, AVoterWhoseDiskFailsDoesNotVote) {
  MembershipWorld world(seed(), {}, Disks::kKept);
  FoundThree(world);
  world.world().disk("c").Set(SimDiskFault::kFail);
  world.Start("d", world.OptionsOf("d", {"a"}));
  EXPECT_TRUE(world.Until(
      [&] {
        return world.Formed({"a", "b", "d"});
      },
      absl::Seconds(5)))
      << world.Log();
  EXPECT_TRUE(world.Logged("this node votes no more"));
}

TEST_P(MembershipSim, AVoterWhoseDiskCanBeWrittenAgainVotesAgain) {
  MembershipWorld world(seed(), {}, Disks::kKept);
  FoundThree(world);
  world.world().disk("c").Set(SimDiskFault::kFull);
  world.Kill("b");
  ASSERT_TRUE(
      world.Until([&] { return world.Logged("this node votes no more"); }, absl::Seconds(5)))
      << world.Log();
  // Node b is dead, so the map can change only when c votes again.
  world.world().RunFor(absl::Seconds(5.2));
  world.world().disk("c").Clear(SimDiskFault::kFull);
  const Boot boot = world["a"].map()->FindNode("b")->boot;
  EXPECT_TRUE(world.Until(
      [&] {
        return TakenOver(world, {"a", "c"}, "b", boot);
      },
      absl::Milliseconds(600)))
      << world.Log();
}

// Its Join needs another voter, which would yield to it for as long as it has other commands.
TEST_P(MembershipSim, ARestartedVoterDoesNotCoordinateBeforeItHasJoined) {
  MembershipWorld world(seed(), {}, Disks::kKept);
  FoundThree(world);
  world.world().PowerOff("a", SimDiskAfter::kKeep);
  world.Restart("a");
  EXPECT_TRUE(world.Until([&] { return world["b"]->coordinator() == "b"; }, absl::Seconds(2)));
  EXPECT_EQ(world["a"].boot(), 0u);
  EXPECT_TRUE(world.Until([&] { return world["b"]->coordinator() == "a"; }, absl::Seconds(1)));
}

// All nodes were draining when they ended. So when the first is back, the map asks for fewer
// voters.
TEST_P(MembershipSim, AStoppedClusterComesBackWithAnyMajorityOfItsVoters) {
  const std::pair<Names, Names> cases[] = {{{"a", "b", "d"}, {"a", "d"}},
                                           {{"a", "b", "c", "d"}, {"d", "b", "c"}},
                                           {{"a", "b", "c", "d", "e"}, {"a", "d", "e"}},
                                           {{"a", "b", "c", "d", "e"}, {"c", "d", "e"}},
                                           {{"a", "b", "c", "d", "e", "f"}, {"f", "a", "d", "e"}}};
  for (const auto& one : cases) {
    const Names &all = one.first, &back = one.second;
    for (int pause_ms : {0, 30, 160, 700}) {
      SCOPED_TRACE(absl::StrCat(all.size(), " nodes, ", back.front(), " first, pause ", pause_ms));
      MembershipWorld world(seed(), {}, Disks::kKept);
      Found(world, all);
      kj::Vector<kj::Promise<void>> drains;
      for (const auto& name : all) {
        drains.add(world["a"]->Submit(Drain{name, world[name].boot()}, absl::Seconds(1)));
        world.world().RunFor(absl::Milliseconds(pause_ms / 10));
      }
      world.world().RunFor(absl::Seconds(2));
      drains.clear();
      EXPECT_EQ(world.Voters("a"), all.size() < 5 ? 3u : 5u);
      for (const auto& name : all) world.Kill(name);
      for (const auto& name : back) {
        world.world().RunFor(absl::Milliseconds(pause_ms));
        world.Restart(name);
      }
      const auto whole = [&] { return world.Formed(back) && VotersAreWhole(*world["d"].map()); };
      EXPECT_TRUE(world.Until(whole, absl::Seconds(30)));
      EXPECT_GE(world.Voters("d"), 3u) << "one node must not become indispensable";
    }
  }
}

TEST_P(MembershipSim, NoChangeBeginsToVotersOfWhichMostAreDead) {
  MembershipWorld world(seed(), {}, Disks::kKept);
  Found(world, {"a", "b", "c", "d", "e"});
  const std::vector<VoterId> five = world["a"].map()->voters;
  for (const char* name : {"b", "c"}) world.Kill(name);
  ASSERT_TRUE(world.Until([&] { return CountDown(*world["a"].map()) == 2; }, absl::Seconds(3)));
  const SetPendingVoters to_abc{five, {five.begin(), five.begin() + 3}};
  auto asked = world["a"]->Submit(to_abc, absl::Seconds(1));
  EXPECT_TRUE(world.Until([&] { return world.Voters("a") == 3; }, absl::Seconds(2))) << world.Log();
}

TEST_P(MembershipSim, AReturningVoterMarksNobodyDownForHavingMissedTheVoters) {
  MembershipWorld world(seed(), {}, Disks::kKept);
  const Names names = {"a", "b", "c", "d", "e", "f", "g"};
  Found(world, names);
  for (const char* name : {"a", "b", "c", "d", "e"}) world.Kill(name);
  auto asked = world["f"]->Submit(SetConfig{}, absl::Seconds(1));
  world.Restart("a");
  EXPECT_EQ(world["a"]->notice(), "joining") << "it has not looked for the voters yet";
  world.world().RunFor(absl::Seconds(3));
  ASSERT_TRUE(world["f"]->IsStranded());
  EXPECT_THAT(world["a"]->notice(), HasSubstr("start the voters b, c, d, e"));
  for (const char* name : {"b", "c", "d", "e"}) world.Restart(name);
  world.world().RunFor(absl::Seconds(5));
  EXPECT_TRUE(world.Formed(names));
  EXPECT_FALSE(world.Logged("MarkDown f")) << world.Log();
}

// Gossip passes through f. Only a has a command by which it notices the partition.
TEST_P(MembershipSim, VotersThatAreCutOffTogetherDoNotCoordinateOneAfterTheOther) {
  MembershipWorld world(seed());
  Found(world, {"a", "b", "c", "d", "e", "f"});
  for (const char* other : {"c", "d", "e"}) {
    for (const char* name : {"a", "b"}) world.world().Partition(name, other);
  }
  auto asked = world["a"]->Submit(SetConfig{}, absl::Seconds(5)).eagerlyEvaluate(nullptr);
  const auto down = [&] { return world.StateIn("c", "b") == NodeState::kDown; };
  EXPECT_TRUE(world.Until(down, absl::Seconds(2))) << world.Log();
}

TEST_P(MembershipSim, DisksThatFillUpWhileTheClusterIsFoundedOnlyDelayThat) {
  for (const Names& names : {Names{"a"}, Names{"a", "b", "c"}}) {
    for (int64_t after = 0; after < 400; after += 10) {
      MembershipWorld world(seed(), {}, Disks::kKept);
      world.AddMachines(names);
      const Names seeds = names.size() == 1 ? Names() : names;
      const auto expect = static_cast<uint32_t>(names.size());
      for (const auto& name : names) world.Start(name, world.OptionsOf(name, seeds, expect));
      world.world().RunFor(absl::Milliseconds(after));
      for (const auto& name : names) world.world().disk(name).Set(SimDiskFault::kFull);
      world.world().RunFor(absl::Seconds(3));
      for (const auto& name : names) world.world().disk(name).Clear(SimDiskFault::kFull);
      EXPECT_TRUE(world.Until([&] { return world.Formed(names); }, absl::Seconds(10)))
          << names.size() << " nodes, full after " << after << " ms\n"
          << world.Log();
    }
  }
}

TEST_P(MembershipSim, ANodeThatStartsOnAFullDiskJoinsWhenThereIsRoom) {
  MembershipWorld world(seed(), {}, Disks::kKept);
  FoundThree(world);
  world.Kill("c");
  world.world().disk("c").Set(SimDiskFault::kFull);
  world.Restart("c");
  world.world().RunFor(absl::Seconds(5));
  EXPECT_FALSE(world.Formed({"a", "b", "c"}));
  world.world().disk("c").Clear(SimDiskFault::kFull);
  EXPECT_TRUE(world.Until(
      [&] {
        return world.Formed({"a", "b", "c"});
      },
      absl::Seconds(10)))
      << world.Log();
}

// AddCopyOfB() and StartCopyOfB() start a second process of node b on another machine, with a copy
// of b's disk.
void AddCopyOfB(MembershipWorld& world) {
  world.AddMachines({"copy"});
  world.world().disk("copy").CopyFrom(world.world().disk("b"));
}
void StartCopyOfB(MembershipWorld& world) {
  auto options = world.OptionsOf("copy", {"a", "c"});
  options.node = "b";
  world.Start("copy", options);
}

// A second process starts from a duplicate of the data directory of node b, while b still runs. It
// has b's name and ids, but not the file lock on b's own directory, which would prove that b is
// dead. So it must not replace b.
TEST_P(MembershipSim, ACopiedDirectoryStartedBesideTheOriginalReplacesNobody) {
  MembershipWorld world(seed(), {}, Disks::kKept);
  FoundThree(world);
  const auto voters = world["a"].map()->voters;
  const Boot boot = world["b"].boot();
  AddCopyOfB(world);
  StartCopyOfB(world);
  EXPECT_TRUE(world.Until([&] { return world.Logged("two nodes with one name: choose"); },
                          absl::Seconds(10)))
      << world.Log();
  world.world().RunFor(absl::Seconds(5));
  EXPECT_EQ(world["copy"].boot(), 0);
  EXPECT_TRUE(world["a"].map()->IsUp(boot)) << world.Log();
  // When c is dead, the register needs the vote of the original node b. The vote of the node that
  // runs on the copy of b's disk does not count.
  EXPECT_EQ(world["a"].map()->voters, voters);
  const Boot last = world["c"].boot();
  world.Kill("c");
  EXPECT_TRUE(world.Until(
      [&] {
        return TakenOver(world, {"a", "b"}, "c", last);
      },
      absl::Seconds(5)))
      << world.Log();
}

// The data directory of b is replaced by an old backup, which lacks the votes that b has cast
// since. So b must not vote under its old storage id.
TEST_P(MembershipSim, ARestoredDirectoryGetsAStorageIdOfItsOwn) {
  MembershipWorld world(seed(), {}, Disks::kKept);
  FoundThree(world);
  const auto old = *world["a"].map()->FindNode("b");
  world.AddMachines({"backup"});
  world.world().disk("backup").CopyFrom(world.world().disk("b"));
  // Restarts b twice. The backup was made earlier, so it lacks the nonces (random numbers that
  // identify processes) of the two new processes.
  for (int restart = 0; restart < 2; ++restart) {
    world.Kill("b");
    world.Restart("b");
    ASSERT_TRUE(world.Until(
        [&] {
          return world.Formed({"a", "b", "c"});
        },
        absl::Seconds(10)))
        << world.Log();
  }
  world.Kill("b");
  world.world().disk("b").CopyFrom(world.world().disk("backup"));
  world.Restart("b");
  ASSERT_TRUE(world.Until(
      [&] {
        return world.Formed({"a", "b", "c"}) && world.Voters("a") == 3;
      },
      absl::Seconds(20)))
      << world.Log();
  EXPECT_TRUE(world.Logged("the data directory is a copy"));
  const auto map = world["a"].map();
  EXPECT_NE(map->FindNode("b")->storage, old.storage);
  const VoterId gone{"b", old.storage};
  EXPECT_TRUE(world.Until(
      [&] {
        const auto& voters = world["a"].map()->voters;
        return std::find(voters.begin(), voters.end(), gone) == voters.end();
      },
      absl::Seconds(10)))
      << "a voter that has lost its promises must not count any more";
}

// A node writes the map to its disk in the background. If that write stalls and the node dies, the
// disk has a map that names an earlier process of the node. The directory is still the node's own,
// so the node must keep its storage id, on which its replicas and any vote depend. The test uses a
// node that does not vote, so that it can put back old records without taking back a vote.
TEST_P(MembershipSim, ADirectoryWhoseMapIsOlderThanTheLastStartIsNoCopy) {
  MembershipWorld world(seed(), {}, Disks::kKept);
  FoundThree(world);
  const auto await_all = [&] {
    const auto formed = [&] { return world.Formed({"a", "b", "c", "d"}); };
    EXPECT_TRUE(world.Until(formed, absl::Seconds(10))) << world.Log();
    world.world().RunFor(absl::Seconds(2));
  };
  world.Start("d", world.OptionsOf("d", {"a"}));
  await_all();
  const Id128 storage = world["a"].map()->FindNode("d")->storage;
  SimDisk& disk = world.world().disk("d");
  std::map<std::string, std::vector<std::byte>> old;  // Both of these records contain a map.
  for (const char* record : {"map", "acceptor"}) old[record] = disk.Contents(record).value();
  world.Kill("d");
  world.Restart("d");
  await_all();
  for (const auto& [record, contents] : old) {
    auto written = world.world().machine("d").data_directory()->Write(record, contents);
    world.world().RunFor(absl::Milliseconds(100));
    ASSERT_EQ(disk.Contents(record), contents);
  }
  world.Kill("d");
  // The partition keeps the node from fetching a newer map before it judges its directory.
  for (const char* other : {"a", "b", "c"}) world.world().Partition("d", other);
  world.Restart("d");
  world.world().RunFor(absl::Milliseconds(200));
  world.world().HealAll();
  await_all();
  EXPECT_EQ(world["a"].map()->FindNode("d")->storage, storage) << world.Log();
}

// All nodes are stopped before their data directories are copied. So no vote is missing in the
// copies, and the cluster may continue from them.
TEST_P(MembershipSim, AStoppedClusterGoesOnFromCopiesOfItsDirectories) {
  MembershipWorld world(seed(), {}, Disks::kKept);
  FoundThree(world);
  const Id128 cluster = world["a"].map()->cluster;
  const Names names = {"a", "b", "c"};
  for (const auto& name : names) world.Kill(name);
  for (const auto& name : names) CopyInPlace(world.world().disk(name));
  world.Restart("a");
  world.Restart("b");
  world.world().RunFor(absl::Seconds(15));
  EXPECT_EQ(world["a"].boot(), 0);
  EXPECT_THAT(world["a"]->notice(), testing::HasSubstr("start c too"));
  EXPECT_TRUE(world.Logged("this node is on a copied data directory")) << world.Log();
  world.Restart("c");
  ASSERT_TRUE(
      world.Until([&] { return world.Formed(names) && world.Voters("a") == 3; }, absl::Seconds(30)))
      << world.Log();
  EXPECT_EQ(world["a"].map()->cluster, cluster);
  EXPECT_EQ(world["a"].map()->generation, 2u);
}

TEST_P(MembershipSim, CopiesOfAllDirectoriesWaitAsLongAsAnOriginalRuns) {
  MembershipWorld world(seed(), {}, Disks::kKept);
  FoundThree(world);
  const Names names = {"a", "b", "c"}, copies = {"a2", "b2", "c2"};
  for (const auto& name : names) world.Kill(name);
  world.AddMachines(copies);
  for (const auto& name : names) {
    world.world().disk(name + "2").CopyFrom(world.world().disk(name));
  }
  // The nodes a2, b2 and c2 start with copies of the disks of a, b and c. They must not create a
  // cluster while the original node a runs, because a may have newer data than its copy.
  world.Restart("a");
  for (const auto& name : copies) {
    auto options = world.OptionsOf(name, copies);
    options.node = name.substr(0, 1);
    world.Start(name, options);
  }
  world.world().RunFor(absl::Seconds(20));
  for (const auto& name : copies) EXPECT_EQ(world[name].boot(), 0) << world.Log();
  world.Kill("a");
  EXPECT_TRUE(world.Until([&] { return world.Formed(copies); }, absl::Seconds(30))) << world.Log();
}

// The dead node may have voted after its directory was copied. So the copy must not vote under the
// dead node's id.
TEST_P(MembershipSim, ACopyOfADeadNodesDirectoryVotesUnderAnIdOfItsOwn) {
  MembershipWorld world(seed(), {}, Disks::kKept);
  FoundThree(world);
  const auto old = *world["a"].map()->FindNode("b");
  AddCopyOfB(world);
  world.Kill("b");
  StartCopyOfB(world);
  const VoterId gone{"b", old.storage};
  const auto replaced = [&] {
    const auto& map = *world["a"].map();
    return world["copy"].boot() > old.boot && map.IsUp(world["copy"].boot()) &&
           map.voters.size() == 3 && map.pending.empty() &&
           std::find(map.voters.begin(), map.voters.end(), gone) == map.voters.end();
  };
  EXPECT_TRUE(world.Until(replaced, absl::Seconds(20))) << world.Log();
  EXPECT_TRUE(world.Logged("the data directory was copied or moved"));
  EXPECT_NE(world["a"].map()->FindNode("b")->storage, old.storage);
}

// When a restarted node joins, a command of its old process may still be on its way. Nobody may
// execute this old command.
TEST_P(MembershipSim, ANewerRunVoidsTheOlderLinkAndItsUnreadFrames) {
  MembershipWorld world(seed());
  FoundThree(world);
  const Boot old = world["c"].boot();
  const Boot target = world["b"].boot();
  for (const auto* other : {"a", "b"}) {
    world.world().SetLink("c", other, {absl::Seconds(20), absl::Seconds(20)});
  }
  auto asked = world["c"]
                   ->Submit(Drain{"b", target}, absl::Seconds(1))
                   .catch_([](kj::Exception&&) {})
                   .eagerlyEvaluate(nullptr);
  world.world().RunFor(absl::Milliseconds(1));
  asked = nullptr;
  // Although the process of c is killed, the network still delivers the command that it has sent.
  world.Kill("c", SimDiskAfter::kErase);
  for (const auto* other : {"a", "b"}) world.world().ClearLink("c", other);
  world.Restart("c");
  ASSERT_TRUE(world.Until(
      [&] {
        return world.Formed({"a", "b", "c"});
      },
      absl::Seconds(15)))
      << world.Log();
  EXPECT_GT(world["c"].boot(), old);
  world.world().RunFor(absl::Seconds(30));
  EXPECT_EQ(world.StateIn("a", "b"), NodeState::kUp) << world.Log();
}

TEST_P(MembershipSim, ASingleNodeComesBackWithADamagedRecord) {
  for (const auto* record : {"identity", "acceptor", "map"}) {
    MembershipWorld world(seed(), {}, Disks::kKept);
    world.AddMachines({"a"});
    world.Start("a", world.OptionsOf("a", {}));
    ASSERT_TRUE(world.Until([&] { return world.Formed({"a"}); }, absl::Seconds(1)));
    world.world().RunFor(absl::Seconds(1));
    world.Kill("a");
    world.world().disk("a").Damage(record);
    world.world().Restart("a");
    ASSERT_TRUE(world.TryStart("a", world.OptionsOf("a", {})).ok()) << record;
    EXPECT_TRUE(world.Until([&] { return world.Formed({"a"}); }, absl::Seconds(20))) << world.Log();
    EXPECT_THAT(world.Log(), ::testing::HasSubstr("damaged")) << record;
  }
}

TEST_P(MembershipSim, ADirectoryWithoutItsIdentityIsLeftAsItIs) {
  MembershipWorld world(seed(), {}, Disks::kKept);
  world.AddMachines({"a"});
  auto written = world.world().machine("a").data_directory()->Write("map", {});
  world.world().RunFor(absl::Seconds(1));
  EXPECT_THAT(world.TryStart("a", world.OptionsOf("a", {})).ToString(),
              ::testing::HasSubstr("the data directory has lost its file"));
}

TEST_P(MembershipSim, AnothersDirectoryIsRefused) {
  MembershipWorld world(seed(), {}, Disks::kKept);
  world.AddMachines({"a"});
  world.Start("a", world.OptionsOf("a", {}));
  ASSERT_TRUE(world.Until([&] { return world.Formed({"a"}); }, absl::Seconds(1)));
  world.Kill("a");
  world.world().Restart("a");
  auto options = world.OptionsOf("a", {});
  options.node = "b";
  EXPECT_EQ(world.TryStart("a", options).code(), absl::StatusCode::kFailedPrecondition);
}

TEST_P(MembershipSim, OptionsThatContradictEachOtherAreRefused) {
  MembershipWorld world(seed());
  world.AddMachines({"a", "b", "c", "d"});
  EXPECT_EQ(world.TryStart("a", world.OptionsOf("a", {"a", "b", "c", "d"}, 2)).code(),
            absl::StatusCode::kInvalidArgument);
}

TEST(MembershipSimTrace, IsTheSameForTheSameSeed) {
  auto run = [](uint64_t seed) {
    MembershipWorld world(seed);
    FoundThree(world);
    world.Kill("a");
    world.world().RunFor(absl::Seconds(2));
    return world.world().trace_hash();
  };
  EXPECT_EQ(run(7), run(7));
  EXPECT_NE(run(7), run(8));
}

}  // namespace
}  // namespace troupe
