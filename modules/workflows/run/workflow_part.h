// WorkflowPart: gives the due workflows of one actor their turns, and takes what arrives for them.
//
// Used on the actor's event loop.
#pragma once

#include <set>

#include "troupe/actors/module_context.h"
#include "troupe/workflows/run/execution.h"
#include "troupe/workflows/run/stuck_workflows.h"

namespace troupe::workflows {

class WorkflowPart final : public DeepPart, private Execution::Owner {
 public:
  WorkflowPart(ActorAccess& access, absl::Duration kept)
      : actor(ActorParts::Of(access)), histories(access), kept(kept) {}

  ActorParts& actor;
  Histories histories;
  const absl::Duration kept;

  void Add(const std::string& id, const Record& record, const Input& input);
  void Review(const std::string& id) { to_review_.insert(id); }  // After the running turn.

 private:
  WakeTime NextWake() const override;
  void Wake(absl::Time now, std::optional<std::string_view> cut) override;
  void OnTurnEnd(Next next) override;
  bool TakesFailure(const kj::Exception& failure) override;
  void BetweenTurns() override;
  bool busy() const override;
  void OnErase() override;
  Names names() const override { return {"a workflow", "a workflow"}; }

  Payload Handle(InboundCall& reply) override;
  void OnAttemptEnd(const std::string& id) override;
  void Warn(const char* what, const std::string& id, const std::string& why) override;
  void CountIfStuck(const std::string& id);

  // Only those that will soon go on. The others are replayed when they do.
  std::map<std::string, Execution> executions_;
  std::map<std::string, uint32_t> alone_;  // For the next Execution.
  std::set<std::string> to_review_;
  std::optional<std::string> turn_;  // Whose turn runs, or has just ended.
  bool may_be_due_ = false;
  StuckWorkflows* const stuck_ =
      ModuleContext::NodeParts{actor.self.host, actor.self.type.extensions}
          .Find<StuckWorkflows>();  // Null without a node.
};

}  // namespace troupe::workflows
