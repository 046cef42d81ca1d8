// JournalFixture: a cluster of neighbors and puppets, for tests of methods that run again.
#pragma once

#include "neighbor_fixture.h"
#include "puppet.h"

namespace troupe {

class JournalFixture : public NeighborFixture {
 protected:
  void StartAnew(const ReplicaMutations& mutations = kNoMutations) {
    cluster_ = nullptr;
    log_ = {};
    StartWith({"a", "b", "c", "d", "e"}, mutations);
  }
  std::string NodeOf(const std::string& key) { return cluster_->PrimaryOf(IdOf(key)); }
  void HostPuppets(const ActorTypeOptions& options = {}) {
    registry_.Host<PuppetActor>([this] { return kj::heap<PuppetActor>(strings_); }, options);
  }
  // Returns the error of an act() whose node dies after half a second.
  std::string ActThroughAKill(const std::string& key) {
    auto puppet = client_->Get<Puppet>(key);
    auto acting = Begin(puppet.Act());
    cluster_->Run(absl::Milliseconds(500));
    cluster_->Kill(cluster_->PrimaryOf(puppet.id()));
    return ErrorOf(kj::mv(acting));
  }

  PuppetStrings strings_;
};

}  // namespace troupe
