// Tests that a client finds its cluster again at new addresses, and never splits its calls
// between two clusters.
#include "cluster_fixture.h"
#include "troupe/actors/call.capnp.h"
#include "troupe/actors/client_access.h"

namespace troupe {
namespace {

class ClientClusterTest : public ClusterFixture {
 protected:
  // Makes a client that at first knows only `nodes`, the addresses (host:port) of some nodes.
  std::unique_ptr<Client> ClientOf(const std::string& name, std::vector<std::string> nodes) {
    ClientOptions options;
    options.nodes = std::move(nodes);
    options.name = name;
    return std::make_unique<Client>(cluster_->world().AddMachine(name).control(), options);
  }
  kj::Promise<uint64_t> AddBy(Client& client, const std::string& key) {
    auto request = client.Get<Counter>(key).addRequest();
    request.setBy(1);
    return request.send().then([](auto&& reply) { return reply.getValue(); });
  }
  void Name(std::vector<std::string> machines) {
    cluster_->world().AddName("cluster.test", std::move(machines));
  }
  // Starts another cluster, of the nodes p and q.
  std::vector<std::unique_ptr<Node>> StartOthers() {
    std::vector<std::unique_ptr<Node>> others;
    for (const std::string name : {"p", "q"}) {
      auto& machine = cluster_->world().AddMachine(name);
      NodeOptions options = Options().node;
      options.membership.node = name;
      options.membership.listen = cluster_->AddressOf(name);
      if (name == "q") options.membership.seeds = {cluster_->AddressOf("p")};
      others.push_back(std::make_unique<Node>(machine, registry_, options));
      EXPECT_TRUE(others.back()->Start().ok());
      cluster_->Await(others.back()->Ready());
    }
    return others;
  }
};

TEST_P(ClientClusterTest, AsksForTheStatusAgainOnANewLink) {
  Start({"a"});
  auto app = ClientOf("app", {cluster_->AddressOf("a")});
  cluster_->Await(
      ClientAccess(*app).Status("a", absl::Seconds(5)));  // Asked before there is any link.
  auto asked = ClientAccess(*app).Status("a", absl::Seconds(5));
  cluster_->world().ResetConnections("app", "a");
  const Payload status = cluster_->Await(kj::mv(asked));
  capnp::FlatArrayMessageReader reader(status.words());
  EXPECT_STREQ(reader.getRoot<wire::StatusFrame>().getNode().cStr(), "a");
}

TEST_P(ClientClusterTest, FollowsANameWhoseNodesAllHaveOtherAddresses) {
  Start({"a", "b", "c"});
  Name({"a", "b", "c"});
  auto app = ClientOf("app", {"cluster.test:7100"});
  EXPECT_EQ(cluster_->Await(AddBy(*app, "x")), 1u);
  // While the client is cut off, new nodes replace all nodes that the client knows.
  for (const char* node : {"a", "b", "c"}) cluster_->world().Partition("app", node);
  for (const char* node : {"d", "e", "f"}) cluster_->Add(node);
  ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  for (const char* node : {"a", "b", "c"}) {
    cluster_->Leave(node);
    ASSERT_TRUE(cluster_->RunUntil([&] { return !cluster_->has(node); }, absl::Seconds(60)));
  }
  Name({"d", "e", "f"});
  EXPECT_EQ(cluster_->Await(AddBy(*app, "x"), absl::Seconds(20)), 2u);
}

TEST_P(ClientClusterTest, MakesNoCallIfItWasGivenNodesOfTwoClusters) {
  Start({"a", "b", "c"});
  const auto others = StartOthers();
  Name({"b", "q"});
  cluster_->world().AddName("other.test", {"p"});
  const std::string a = cluster_->AddressOf("a"), p = cluster_->AddressOf("p");
  const std::vector<std::vector<std::string>> lists = {
      {a, p}, {p, a}, {"cluster.test:7100"}, {a, "other.test:7100"}};
  for (int i = 0; const auto& nodes : lists) {
    auto app = ClientOf(absl::StrCat("app", i++), nodes);
    const auto named = ::testing::HasSubstr("was given nodes of two clusters");
    EXPECT_THAT(ErrorOf(AddBy(*app, "x").ignoreResult(), absl::Seconds(2)), named) << i;
    EXPECT_THAT(ErrorOf(AddBy(*app, "x").ignoreResult(), absl::Seconds(2)), named) << i;
    EXPECT_THAT(ErrorOf(app->Connected(absl::Seconds(5)), absl::Seconds(2)), named) << i;
  }
  EXPECT_EQ(Get("x"), 0u);
}

TEST_P(ClientClusterTest, DoesNotWaitForASilentNodeOfItsCluster) {
  Start({"a", "b", "c"});
  auto app = ClientOf("app", {cluster_->AddressOf("a"), cluster_->AddressOf("b")});
  cluster_->world().Partition("app", "b");
  cluster_->Await(app->Connected(absl::Milliseconds(200)));
}

TEST_P(ClientClusterTest, StaysInItsClusterThoughANodeOfAnotherAnswersLater) {
  Start({"a", "b", "c"});
  EXPECT_EQ(Add("x"), 1u);
  auto others = StartOthers();
  auto app = ClientOf("app", {cluster_->AddressOf("a"), cluster_->AddressOf("p")});
  cluster_->world().Partition("app", "p");
  cluster_->Await(app->Connected(absl::Seconds(2)));
  cluster_->world().HealAll();
  const Id128 first = ClientAccess(*app).map()->cluster;
  for (int i = 0; i < 20; ++i) {
    EXPECT_EQ(cluster_->Await(AddBy(*app, "own")), static_cast<uint64_t>(i + 1));
    // Ends and restarts nodes of both clusters, so that both cluster maps change.
    if (i == 5) cluster_->Kill("c");
    if (i == 10) cluster_->Restart("c");
    if (i == 15) others.pop_back();
    cluster_->Run(absl::Seconds(1));
  }
  // Not even a long outage of its own cluster drives the client to the other one.
  for (const char* node : {"a", "b", "c"}) cluster_->world().Partition("app", node);
  cluster_->Run(absl::Seconds(40));
  ASSERT_NE(ClientAccess(*app).map(), nullptr);
  EXPECT_EQ(ClientAccess(*app).map()->cluster, first);
}

INSTANTIATE_TEST_SUITE_P(Seeds, ClientClusterTest, ::testing::Range<uint64_t>(1, 6));

}  // namespace
}  // namespace troupe
