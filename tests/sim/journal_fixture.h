// JournalFixture: a cluster of neighbors and puppets, for tests of methods that run again.
#pragma once

#include "neighbor_fixture.h"
#include "puppet.h"

namespace troupe {

class JournalFixture : public NeighborFixture {
 protected:
  void StartAnew() {
    cluster_ = nullptr;
    log_ = {};
    Start({"a", "b", "c", "d", "e"});
  }
  std::string NodeOf(const std::string& key) { return cluster_->PrimaryOf(IdOf(key)); }
  void HostPuppets(const ActorTypeOptions& options = {}) {
    registry_.Host<PuppetActor>([this] { return std::make_unique<PuppetActor>(strings_); },
                                options);
  }
  // Returns the error of a call, "no error", or kPaused as soon as any run is paused.
  static constexpr const char* kPaused = "paused";
  std::string EndOf(kj::Promise<void> call) {
    std::string end;
    auto ended =
        call.then([&end] { end = "no error"; }, [&end](kj::Exception&& e) { end = Words(e); })
            .eagerlyEvaluate(nullptr);
    for (int i = 0; i < 6000 && end.empty(); ++i) {
      if (i % 100 == 0 && HasLogged("a run is paused")) return kPaused;
      cluster_->Run(absl::Milliseconds(10));
    }
    return end;
  }
  bool HasLogged(std::string_view text) { return cluster_->world().log().Contains(text); }
  // Returns the end of an act() whose node dies after half a second.
  std::string ActThroughAKill(const std::string& key) {
    auto puppet = client_->Get<Puppet>(key);
    auto acting = Begin(puppet.Act());
    cluster_->Run(absl::Milliseconds(500));
    cluster_->Kill(cluster_->PrimaryOf(puppet.id()));
    return EndOf(kj::mv(acting));
  }

  // Tells the puppet "{s}" to do `work`.
  void Tell(PuppetStrings::Work work) {
    successes_ = 0;
    strings_.task = [this, work](ActorContext& context) -> Task<void> {
      if (context.key() == "teller") co_return (void) context.Tell<Puppet>("{s}").Act();
      co_await work(context);
      ++successes_;
    };
    cluster_->Await(client_->Get<Puppet>("teller").Act());
  }
  bool Succeeds() {
    return cluster_->RunUntil([this] { return successes_ > 0; });
  }
  void KillPuppet() { cluster_->Kill(cluster_->PrimaryOf(client_->Get<Puppet>("{s}").id())); }

  PuppetStrings strings_;
  int successes_ = 0;
};

}  // namespace troupe
