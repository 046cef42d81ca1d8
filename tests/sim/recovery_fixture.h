// RecoveryFixture: sends operator commands to a cluster, and can start a node that creates a
// cluster of its own.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cluster_fixture.h"
#include "troupe/membership/service/operator_call.h"

namespace troupe {

class RecoveryFixture : public ClusterFixture {
 protected:
  OperatorReply Ask(const std::string& node, OperatorRequest::Kind kind,
                    std::vector<ShardId> shards = {}) {
    auto& host = cluster_->world().machine("client").control();
    return cluster_->Await(AskNode(host, cluster_->AddressOf(node), "troupe",
                                   {kind, std::move(shards)}, absl::Seconds(20)));
  }
  // Starts node c again without its seeds, so that it creates a cluster of its own.
  Node& StartAlone() {
    NodeOptions options;
    options.membership.node = "c";
    options.membership.listen = cluster_->AddressOf("c");
    options.membership.config = {.shards = 16};
    lone_ = std::make_unique<Node>(cluster_->world().Restart("c"), registry_.InMemory(), options);
    cluster_->world().OnDestroy("c", [this] { lone_ = nullptr; });
    auto started = lone_->Start();
    EXPECT_TRUE(started.ok()) << started;
    return *lone_;
  }
  void TearDown() override {
    if (lone_) cluster_->Kill("c");
  }
  std::unique_ptr<Node> lone_;
};

}  // namespace troupe
