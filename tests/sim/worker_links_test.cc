// Tests of the extra links by which a busy client reaches each worker of a node.
#include "troupe/actors/client/worker_links.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cluster_fixture.h"

namespace troupe {
namespace {

// Has three nodes, whose numbers of workers are in `workers_`. `links_` belong to a client whose
// first link leads to worker 0 of node "a".
class WorkerLinksTest : public ClusterFixture, LinkPool::Watcher, WorkerLinks::Owner {
 protected:
  void SetUp() override {
    Start({"a", "b", "c"},
          {.seed = GetParam(),
           .workers_of = [this](const std::string& node) { return workers_.at(node); },
           .config = {.shards = 32}});
    Host& host = cluster_->world().AddMachine("busy").control();
    LinkPool::Watcher& watcher = *this;
    WorkerLinks::Owner& owner = *this;
    first_.emplace(
        host, LinkKind::kData, 0, [this] { return Introduce(); }, watcher);
    first_->Want("a", cluster_->AddressOf("a"), 0);
    links_.emplace(host, *first_, 0, owner);
    links_->OnMap(*cluster_->NewestMap());
    cluster_->Run(absl::Milliseconds(100));
  }
  void TearDown() override {
    links_.reset();
    first_.reset();
  }

  // Makes so many calls to a shard of this worker of node "a". Returns the link of the last call.
  Link* Call(size_t worker, int count = 1) {
    const SharedMap map = cluster_->NewestMap();
    const NodeEntry& node = *map->FindNode("a");
    ShardId shard = 0;
    while (map->shards.at(shard).primary != node.boot || shard % node.workers != worker) ++shard;
    Link* link = nullptr;
    for (int i = 0; i < count; ++i) link = links_->NoteCall(shard, node.boot);
    cluster_->Run(absl::Milliseconds(50));
    return link;
  }

  Introduction Introduce() const override {
    Introduction ours;
    ours.role = Role::kClient;
    return ours;
  }
  void OnLinkUp(const std::string&, Link&) override {}
  void OnLinkFrame(const std::string&, Link&, Frame&) override {}
  void OnLinkDown(const std::string&, const LinkLoss&) override {}
  void OnWorkerLinkUp(Link&) override { ++open_; }
  void OnWorkerLinkFrame(Link&, Frame&) override {}
  void OnWorkerLinkDown(const Link&, const std::string&) override { --open_; }
  bool HasCallsOn(const Link&) const override { return has_calls_; }

  static constexpr int kBusy = WorkerLinks::kBusyCalls;
  std::map<std::string, size_t> workers_ = {{"a", 2}, {"b", 3}, {"c", 1}};
  std::optional<LinkPool> first_;
  std::optional<WorkerLinks> links_;
  int open_ = 0;
  bool has_calls_ = false;
};

TEST_P(WorkerLinksTest, TheMapHasTheWorkersOfFoundersAndOfNodesThatHaveRestarted) {
  const auto workers_of = [&](const char* node) {
    return cluster_->NewestMap()->FindNode(node)->workers;
  };
  EXPECT_THAT((std::vector{workers_of("a"), workers_of("b"), workers_of("c")}),
              ::testing::ElementsAre(2, 3, 1));
  workers_["c"] = 4;
  cluster_->Kill("c", SimDiskAfter::kKeep);
  cluster_->Restart("c");
  ASSERT_TRUE(cluster_->AwaitStable());
  EXPECT_EQ(workers_of("c"), 4);
}

TEST_P(WorkerLinksTest, OnlyManyCallsWithinASecondToAnotherWorkerOpenALink) {
  Call(0, 10 * kBusy);
  for (int i = 0; i < 8; ++i) {
    Call(1, kBusy / 4);
    cluster_->Run(WorkerLinks::kBusyWithin / 2);
  }
  EXPECT_EQ(open_, 0);
  EXPECT_EQ(Call(1, 3 * kBusy), nullptr) << "calls must not wait for the dial";
  EXPECT_EQ(open_, 1);
  EXPECT_NE(Call(1), nullptr);
  EXPECT_EQ(Call(0), nullptr);
}

TEST_P(WorkerLinksTest, ALinkIsClosedWhenTheClientIsQuietAndAwaitsNoAnswerOnIt) {
  for (int i = 0; i < 6; ++i) {
    Call(1, kBusy);
    cluster_->Run(WorkerLinks::kQuietTime * 0.6);
    ASSERT_EQ(open_, 1);
  }
  has_calls_ = true;
  cluster_->Run(2 * WorkerLinks::kQuietTime);
  EXPECT_EQ(open_, 1);
  has_calls_ = false;
  cluster_->Run(WorkerLinks::kQuietTime);
  EXPECT_EQ(open_, 0);
  Call(1, kBusy);
  EXPECT_EQ(open_, 1);
}

TEST_P(WorkerLinksTest, ABrokenLinkIsDialedAgainOnlyAfterAPause) {
  Call(1, kBusy);
  cluster_->world().ResetConnections("busy", "a");
  cluster_->Run(absl::Milliseconds(100));
  Call(1, kBusy);
  EXPECT_EQ(open_, 0);
  cluster_->Run(WorkerLinks::kPauseAfterLoss);
  Call(1, kBusy);
  EXPECT_EQ(open_, 1);
}

TEST_P(WorkerLinksTest, TheMapEndsTheLinkToANodeThatIsDown) {
  Call(1, kBusy);
  ClusterState map = *cluster_->NewestMap();
  links_->OnMap(map);
  EXPECT_EQ(open_, 1);
  map.nodes[0].state = NodeState::kDown;
  links_->OnMap(map);
  EXPECT_EQ(open_, 0);
}

// Each counter has several calls in flight, and each answer shows the place at which its call ran.
TEST_P(WorkerLinksTest, ABusyClientsCallsRunOnceAndInOrderThroughFailuresAndOtherCounts) {
  constexpr size_t kCounters = 100;
  uint64_t rounds = 0, answered = 0;
  const auto be_busy = [&] {
    for (int burst = 0; burst < 12; ++burst) {
      for (int i = 0; i < 3; ++i) {
        ++rounds;
        for (size_t key = 0; key < kCounters; ++key) {
          auto request = client_->Get<Counter>(std::to_string(key)).addRequest();
          request.setBy(1);
          tasks_.add(request.send().then([&answered, place = rounds](auto&& reply) {
            EXPECT_EQ(reply.getValue(), place);
            ++answered;
          }));
        }
      }
      cluster_->Run(absl::Microseconds(burst % 3 == 0 ? 20'000 : 100));
    }
  };
  be_busy();
  be_busy();
  cluster_->Kill("b", SimDiskAfter::kKeep);
  be_busy();
  workers_["b"] = 2;
  cluster_->Restart("b");
  ASSERT_TRUE(cluster_->AwaitStable());
  be_busy();
  cluster_->world().ResetConnections("client", "b");
  be_busy();
  cluster_->PowerOff("a", SimDiskAfter::kKeep);
  be_busy();
  EXPECT_TRUE(cluster_->RunUntil([&] { return answered == rounds * kCounters; }));
}

INSTANTIATE_TEST_SUITE_P(Seeds, WorkerLinksTest, ::testing::Range<uint64_t>(1, 3));

}  // namespace
}  // namespace troupe
