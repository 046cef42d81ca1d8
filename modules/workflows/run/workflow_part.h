// WorkflowPart: gives the due workflows of one actor their turns, and takes what arrives for them.
//
// All that must last is in `histories`. The part adds what only a live actor has: the executions
// that are in memory, their attempts, and the calls that wait for results.
//
// Used on the actor's event loop.
#pragma once

#include <set>

#include "troupe/actors/activation/actor_parts.h"
#include "troupe/actors/module_context.h"
#include "troupe/workflows/run/execution.h"
#include "troupe/workflows/run/held_calls.h"
#include "troupe/workflows/run/workflow_metrics.h"
#include "troupe/workflows/test_observer.h"

namespace troupe::workflows {

// Returns the note of `call` and the caller's id, if a workflow has made the call.
std::optional<std::pair<CallNote, std::string>> NoteOf(const InboundCall& call);

class ShownValues;

class WorkflowPart final : public DeepPart, private Execution::Owner, private Effects::Owner {
 public:
  WorkflowPart(ActorAccess& access, absl::Duration kept);
  // Throws FAILED if the program lacks the module.
  static WorkflowPart& Of(const ActorContext& context);

  ActorParts& actor;
  Histories histories;

  absl::Time EndOf(const std::string& id, const Record& record) const;  // Of one that has ended.

  // ---- These change the rows. `record` is that of a workflow that has not ended.
  void Add(const std::string& id, Record& record, Input input);
  void Cancel(const std::string& id, Record& record);
  void RetryNow(const std::string& id, Record& record);  // Of one that is stuck or failing.
  // Call this before a workflow ends without its code. Cancels its children, and keeps a dead
  // letter with the error `why` for each compensation that is due (W14).
  void LeaveRemains(const std::string& id, const Record& record, const std::string& why);
  void End(const std::string& id, Record& record, const Input& outcome) override;

 private:
  // ---- For the activation
  WakeTime NextWake() const override;
  uint32_t labels() const override { return histories.Statuses() | histories.IdLabels(); }
  void Wake(absl::Time now, std::optional<std::string_view> cut) override;
  void OnTurnEnd(Next next) override;
  bool TakesFailure(const kj::Exception& failure, Next next) override;
  // A workflow that has ended counts, too, until it is forgotten, because it keeps its id taken.
  bool HasOpenWork() const override { return histories.Statuses() != 0; }
  void BetweenTurns() override;
  Screening Screen(kj::Own<InboundCall>& call) override;
  Payload Handle(InboundCall& call) override;
  bool busy() const override;
  void OnErase() override;
  void OnStop() override { held_.Drop(); }
  Names names() const override { return {"a workflow", "a workflow"}; }

  // ---- For executions and their effects
  const ActorId& actor_id() const override { return actor.id(); }
  const ActorType& type() const override { return actor.type(); }
  const TypeTable& types() const override { return actor.self.worker.registry(); }
  std::string NameOf(const ActorId& id) const override { return actor.self.worker.NameOf(id); }
  absl::Time Now() const override { return actor.WallNow(); }
  const Log& log() const override { return actor.self.host.log(); }
  Host& host() const override { return actor.self.host; }
  void* FindProvided(ActorBase& object, ProvidedType type) const override;
  kj::Own<CallOrigin> OriginOfTurns() override { return actor.origins.OfTurns(); }
  void SetMetadata(const CallMetadata& metadata) override { actor.kept.turn->metadata = metadata; }
  bool IsMarkerOn(std::string_view name) override;
  void Tell(const ActorId& target, uint64_t interface_id, uint16_t method_id, const Payload& params,
            const CallMetadata& metadata, std::string_view note) override;
  void OnError(const std::string& id, const Record& record, const kj::Exception& error) override;
  void KeepDeadLetter(const std::string& id, const Record& record, const Owed& owed,
                      std::string error) override;
  void NoteFailing(const std::string& id, uint32_t number, const Step& step,
                   absl::Time until) override;
  void Warn(const char* what, const std::string& id, const std::string& why) override;
  uint32_t format_level() const override { return actor.self.worker.map().format_level; }
  bool keeps_histories() const override { return history_kept_ > absl::ZeroDuration(); }
  std::string JsonOf(capnp::DynamicStruct::Reader message) const override;
  std::vector<std::string> SecretsOfStateIn(std::string_view bytes) override;
  void RequireKnownParams(const MethodInfo& method, std::string_view message) override;
  void RequireKnownResults(uint64_t type, uint64_t interface_id, uint16_t method_id,
                           std::string_view message) override;
  kj::Promise<void> StepsAreSafe() override { return actor.kept.EarlierSafe(); }
  void OnAttemptEnd(const std::string& id) override;

  void KeepDeadLetter(const std::string& id, const Record& record, const Owed& owed,
                      std::string error, std::optional<ShownValues>& values);
  int64_t TimeToForget(const Record& record, absl::Time end) const;
  void Forget(const std::string& id, Record record, absl::Time now);
  bool MayRepeat(const Record& record, const Repeats& steps) const;
  void Pause(const std::string& id, Record& record, const kj::Exception& why);
  void TakeOutcome(InboundCall& reply);
  CallOutcome AddWaiter(const std::string& id, Record& record, const InboundCall& call);
  void TellWaiters(const std::string& id, Record& record, const Input& outcome);
  void Review(const std::string& id);
  void OnEnded(const std::string& id, const Record& record);
  void CountIfStuck(const std::string& id);

  const absl::Duration kept_;  // After its end, an id stays taken for at least so long.
  const absl::Duration history_kept_;
  std::map<std::string, Execution> executions_;        // The others are replayed when they go on.
  std::map<std::string, Execution::Lessons> lessons_;  // For the next Execution.
  HeldCalls held_{actor};
  std::optional<bool> state_has_secrets_;  // By its schema. Set when it is first needed.

  // ---- Work for the time after the running turn, which may still be undone
  std::set<std::string> to_review_;
  std::set<std::string> ended_;
  bool was_erased_ = false;
  bool may_be_due_ = false;

  std::optional<std::string> turn_;   // Whose turn runs, or has just ended.
  TestObserver* observer_ = nullptr;  // Of that turn. Null outside of tests.
  std::string signalled_;             // The workflow that the next Wake() should prefer.
  int wakes_before_signal_ = 0;
  WorkflowMetrics* const metrics_ =
      ModuleContext::NodeParts{actor.self.host, actor.self.type.extensions}
          .Find<WorkflowMetrics>();  // Null without a node.
};

}  // namespace troupe::workflows
