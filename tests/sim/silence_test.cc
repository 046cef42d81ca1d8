// Tests of connections that the network silently drops: calls continue over new connections within
// two seconds, and no call is lost or done twice. Also tests how long a primary waits for a
// silent replica, and that a client uses the new cluster if the nodes that it knows create one.
#include "cluster_fixture.h"
#include "seeds.h"
#include "troupe/actors/call.capnp.h"
#include "troupe/actors/client_access.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

class SilenceTest : public ClusterFixture {
 protected:
  using Pairs = std::vector<std::pair<std::string, std::string>>;

  // Makes calls while a firewall repeatedly and silently drops connections between the machines of
  // each pair. `share` is the fraction of connections that it drops each time. Returns the longest
  // time without any answer, in seconds.
  double LongestGap(const Pairs& pairs, SimWays ways, double share = 1) {
    Start({"a", "b", "c"});
    Traffic traffic;
    DriveMany(traffic, 12);
    cluster_->Run(absl::Seconds(2));
    absl::Duration longest;
    uint64_t answered = 0;
    absl::Time last = cluster_->world().Now();
    cluster_->OnStep(
        [&] {
          uint64_t sum = 0;
          for (const auto& [key, count] : traffic.answered) sum += count;
          const absl::Time now = cluster_->world().Now();
          if (std::exchange(answered, sum) != sum) last = now;
          longest = std::max(longest, now - last);
        },
        absl::Milliseconds(5));
    for (int round = 0; round < 2; ++round) {
      for (const auto& [from, to] : pairs) {
        cluster_->world().ForgetConnections(from, to, ways, share);
      }
      cluster_->Run(absl::Seconds(7));
    }
    cluster_->OnStep([] {});
    StopAndCheck(traffic);
    return absl::ToDoubleSeconds(longest);
  }
  static Pairs All() {
    return {{"a", "b"}, {"a", "c"}, {"b", "c"}, {"client", "a"}, {"client", "b"}, {"client", "c"}};
  }
  // Makes calls while node c is paused for longer than FailureTimes::silence. `one_way` is
  // the latency of all messages from and to c. Returns how often the pause made a shard's set of
  // in-sync replicas change.
  uint64_t IsrChangesByAPause(absl::Duration one_way) {
    Start({"a", "b", "c"});
    Traffic traffic;
    DriveMany(traffic, 12);
    for (const auto* other : {"a", "b"}) {
      cluster_->world().SetLink(other, "c", {.latency_min = one_way, .latency_max = one_way});
    }
    cluster_->Run(absl::Seconds(5));
    const uint64_t before = SumOfIsrVersions();
    cluster_->Pause("c");
    cluster_->Run(absl::Milliseconds(450));
    cluster_->Resume("c");
    cluster_->Run(absl::Seconds(2));
    const uint64_t changes = SumOfIsrVersions() - before;
    StopAndCheck(traffic);
    return changes;
  }
  uint64_t SumOfIsrVersions() {
    const SharedMap map = cluster_->NewestMap();
    uint64_t sum = 0;
    for (const ShardEntry& shard : map->shards) sum += shard.isr_version;
    return sum;
  }
  std::string NoticeOf(const std::string& node) {
    auto status = cluster_->Await(ClientAccess(*client_).Status(node, absl::Seconds(5)));
    capnp::FlatArrayMessageReader reader(status.words());
    return std::string(reader.getRoot<wire::StatusFrame>().getNotice());
  }
};

TEST_P(SilenceTest, OfAllConnectionsHoldsCallsUpForTwoSeconds) {
  EXPECT_LT(LongestGap(All(), SimWays::kBoth), 2.0);
}

TEST_P(SilenceTest, OfAllConnectionsIsToldForAWhile) {
  Start({"a", "b", "c"});
  Traffic traffic;
  DriveMany(traffic, 12);
  cluster_->Run(absl::Seconds(2));
  for (const auto& [from, to] : All())
    cluster_->world().ForgetConnections(from, to, SimWays::kBoth, 1);
  cluster_->Run(absl::Seconds(7));
  StopAndCheck(traffic);
  EXPECT_THAT(NoticeOf("a"), HasSubstr("connections stopped carrying anything and were replaced"));
  cluster_->Run(absl::Seconds(11));
  EXPECT_EQ(NoticeOf("a"), "") << "one incident that is over is not the cause of the next wait";
}

TEST_P(SilenceTest, OfSomeDatagramsIsNotTakenForAClosedPort) {
  Start({"a", "b", "c"});
  cluster_->world().SetDefaultLink({.loss = 0.1});
  for (int second = 0; second < 60; ++second) {
    cluster_->Run(absl::Seconds(1));
    for (const std::string& name : cluster_->names())
      ASSERT_THAT(cluster_->node(name).membership().LinkTroubles(), Not(HasSubstr("UDP")));
  }
}

TEST_P(SilenceTest, OfOneDirectionToo) { EXPECT_LT(LongestGap(All(), SimWays::kOne), 2.0); }

TEST_P(SilenceTest, OfTheOtherDirectionToo) {
  Pairs other = All();
  for (auto& [from, to] : other) std::swap(from, to);
  EXPECT_LT(LongestGap(other, SimWays::kOne), 2.0);
}

TEST_P(SilenceTest, OfTheClientsConnectionsToo) {
  EXPECT_LT(LongestGap({{"client", "a"}, {"client", "b"}, {"client", "c"}}, SimWays::kBoth), 2.0);
}

TEST_P(SilenceTest, OfSomeConnectionsBetweenTwoNodesToo) {
  EXPECT_LT(LongestGap({{"a", "b"}, {"b", "a"}}, SimWays::kBoth, 0.5), 2.0);
}

TEST_P(SilenceTest, OfTheIdleLinksOfADownNodeDoesNotDelayItsReplicas) {
  Start({"a", "b", "c"});
  const auto down = [this] {
    return cluster_->NewestMap()->FindNode("c")->state == NodeState::kDown;
  };
  cluster_->Pause("c");
  ASSERT_TRUE(cluster_->RunUntil(down, absl::Seconds(3)));
  cluster_->Resume("c");
  ASSERT_TRUE(cluster_->AwaitStable());
  // After a second MarkDown, the node stays out for long enough that its links get quiet.
  cluster_->Pause("c");
  ASSERT_TRUE(cluster_->RunUntil(down, absl::Seconds(3)));
  cluster_->Resume("c");
  cluster_->Run(absl::Seconds(1.9));
  ASSERT_TRUE(down());
  cluster_->world().ForgetConnections("b", "c");
  ASSERT_TRUE(cluster_->RunUntil([&] { return !down(); }, absl::Seconds(5)));
  const auto whole = [this] {
    return std::ranges::all_of(cluster_->NewestMap()->shards,
                               [](const ShardEntry& shard) { return shard.isr.size() == 3; });
  };
  EXPECT_TRUE(cluster_->RunUntil(whole, absl::Seconds(0.5))) << cluster_->Describe();
}

// ---- How long a primary waits for a silent replica

TEST_P(SilenceTest, AShortPauseRemovesAReplicaOnAFastNetwork) {
  EXPECT_GT(IsrChangesByAPause(absl::Milliseconds(1)), 0u);
}

TEST_P(SilenceTest, AShortPauseRemovesNoReplicaOnASlowNetwork) {
  EXPECT_EQ(IsrChangesByAPause(absl::Milliseconds(100)), 0u);
}

// ---- A new cluster on the same nodes

TEST_P(SilenceTest, AClientGoesOnWithTheClusterThatItsNodesFoundAgain) {
  Start({"a", "b", "c"});
  Add("x", 5);
  const Id128 old = ClientAccess(*client_).map()->cluster;
  for (const auto* name : {"a", "b", "c"}) cluster_->Kill(name);
  cluster_->Run(absl::Seconds(1));
  auto request = client_->Get<Counter>("x").addRequest();
  request.setBy(1);
  auto unsent = request.send().then([](auto&& reply) { return reply.getValue(); });
  for (const auto* name : {"a", "b", "c"}) cluster_->Restart(name);
  EXPECT_EQ(cluster_->Await(kj::mv(unsent), absl::Seconds(15)), 1u);
  EXPECT_NE(ClientAccess(*client_).map()->cluster, old);
  EXPECT_EQ(Add("x", 5), 6u);
}

TEST_P(SilenceTest, OfACallThatAnEndedClusterHadIsSaidWhatHappened) {
  Start({"a", "b", "c"});
  auto call = client_->Get<Counter>("x").neverRequest().send().ignoreResult();
  cluster_->Run(absl::Seconds(1));
  for (const auto* name : {"a", "b", "c"}) cluster_->Kill(name);
  for (const auto* name : {"a", "b", "c"}) cluster_->Restart(name);
  EXPECT_THAT(ErrorOf(kj::mv(call), absl::Seconds(15)), HasSubstr("the nodes have lost cluster"));
}

INSTANTIATE_TEST_SUITE_P(Seeds, SilenceTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 3))));

}  // namespace
}  // namespace troupe
