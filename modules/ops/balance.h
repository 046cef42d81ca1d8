// LoadBalancing: the module that moves busy shards to less busy nodes. Without it, nodes only even
// out their numbers of shards. Shards move for their load only if all nodes have the module, and
// none has --move-busy-shards=false.
#pragma once

#include "troupe/actors/module.h"

namespace troupe {

class LoadBalancing final : public Module {
 public:
  void AddSettings(std::vector<SettingInfo>& table, SettingSources&) const override;
  absl::Status Configure(const Settings& settings, ProgramSetup&) override;
  std::shared_ptr<WorkerExtension> StartWorker(const WorkerParts& worker) const override;

 private:
  bool on_ = true;
};

}  // namespace troupe
