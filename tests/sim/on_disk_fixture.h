// OnDiskFixture: a simulated cluster with data directories, in which Counter is durable although it
// does not ask for that.
#pragma once

#include "absl/strings/str_cat.h"
#include "cluster_fixture.h"
#include "troupe/sim/sim_log_files.h"
#include "troupe/sim/sim_record_store.h"

namespace troupe {

class OnDiskFixture : public ClusterFixture {
 protected:
  using Names = std::vector<std::string>;
  static constexpr int kCounters = 40;

  sim::ClusterOptions OnDisk() {
    sim::ClusterOptions options{.seed = GetParam(), .workers = 1 + GetParam() % 3, .on_disk = true};
    options.rebuild_after = MembershipOptions().rebuild_after;
    return options;
  }
  void StartOnDisk(Names names = {"a", "b", "c"}) { Start(std::move(names), OnDisk()); }
  void AwaitStable() { ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe(); }
  SimDisk& DiskOf(const std::string& name) { return cluster_->world().disk(name); }
  const NodeEntry& EntryOf(const std::string& name) {
    return *cluster_->NewestMap()->FindNode(name);
  }
  bool InLog(const std::string& text) { return cluster_->world().log().Contains(text); }

  void PowerOffAll() {
    for (const auto& name : cluster_->names()) cluster_->PowerOff(name, SimDiskAfter::kKeep);
  }
  void RestartAll() {
    for (const auto& name : cluster_->names()) {
      cluster_->Restart(name);
      cluster_->Run(absl::Milliseconds(random_.Below(400)));
    }
    AwaitStable();
  }

  // Adds one to each of kCounters counters, which must then have `expected`.
  void AddToAll(uint64_t expected) {
    for (int i = 0; i < kCounters; ++i) EXPECT_EQ(Add(absl::StrCat("c", i)), expected) << i;
  }
  std::string ErrorOfGrow(const std::string& key, uint64_t bytes) {
    auto request = client_->Get<Counter>(key).growRequest();
    request.setBytes(bytes);
    return ErrorOf(request.send().ignoreResult());
  }

  Random random_{GetParam()};
};

}  // namespace troupe
