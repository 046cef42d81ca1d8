// Ops: the module for those who run a cluster. A node with it reads its settings from a file
// (--config), writes the spans of traced calls (--trace), and tells `troupe status` what has
// happened to the cluster lately. It also serves `troupe backup`, `restore` and `trace`, and lets a
// new build check itself against a backup (--check-backup). The library has the command's side of
// status and backups, too.
#pragma once

#include <memory>

#include "troupe/actors/module.h"
#include "troupe/actors/program/program_command.h"

namespace troupe {

class SpanExport;

class Ops final : public Module, public ProgramCommand {
 public:
  void AddSettings(std::vector<SettingInfo>& table, SettingSources& sources) const override;
  std::optional<int> RunCommand(const Settings& settings, const Registry& registry) const override;
  absl::Status Configure(const Settings& settings, ProgramSetup& setup) override;
  std::unique_ptr<NodeExtension> Extend(NodeSelf& node) const override;
  void AddMethods(FrameworkMethods& methods) const override;
  std::shared_ptr<WorkerExtension> StartWorker(const WorkerParts& worker) const override;

 private:
  std::shared_ptr<SpanExport> spans_;  // Null if no collector gets the spans.
};

}  // namespace troupe
