// Execution: one workflow while it is in memory (README.md).
//
// The workflow's code runs only within Advance(), which is a turn of its actor. It hears its inputs
// one at a time, and does all that follows from one before it hears the next. That makes it
// deterministic. Its steps are compared with the history as far as that goes, which is the
// *replay*, and added to the history from there on.
//
// A workflow consists of *sections*: first its function, and if that fails, one for each
// compensation. Each goes through the phases of `Phase`, and is closed by a step of the kind END.
// What the later sections need of a closed one is all in its steps. So its code need not fit any
// more: the replay *skips* it, which means that it reads the steps without running the code.
//
// Used on the actor's event loop. Destroy it if a turn of Advance() is undone.
#pragma once

#include <map>
#include <set>

#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/channels/notes.h"
#include "troupe/actors/type_table.h"
#include "troupe/runtime/deferred.h"
#include "troupe/runtime/task_group.h"
#include "troupe/workflows/run/bugs.h"
#include "troupe/workflows/run/effects.h"
#include "troupe/workflows/run/history.h"
#include "troupe/workflows/run/markers.h"
#include "troupe/workflows/run/remains.h"
#include "troupe/workflows/run/step_node.h"
#include "troupe/workflows/step_details.h"

namespace troupe::workflows {

// The methods by which the outcome of a call, and that of an awaited workflow, come back.
inline constexpr uint16_t kReplyMethod = PartMethod(Workflows::kTable, 0, kRecorded);
inline constexpr uint16_t kOutcomeMethod = PartMethod(Workflows::kTable, 1, kRecorded);

// The note of a workflow's call, and of the reply. The id of the workflow follows.
struct CallNote {
  enum class Purpose : uint32_t { kCall, kResult, kCancelChild };
  ReplyNote reply = {kReplyMethod};
  Id128 run = {};
  uint32_t generation = 0;
  uint32_t step = 0;
  Purpose purpose = Purpose::kCall;
  uint32_t id_bytes = 0;
};
std::string NoteOfCall(const std::string& id, const Record& record, uint32_t step,
                       CallNote::Purpose purpose);

class Execution final : private Steps, private StepNode::Listener {
 public:
  // All that an execution needs beside its history. So it can be replayed without a node.
  class Owner {
   public:
    virtual const ActorId& actor_id() const = 0;
    virtual const ActorType& type() const = 0;
    virtual const TypeTable& types() const = 0;
    virtual std::string NameOf(const ActorId& actor) const = 0;
    virtual absl::Time Now() const = 0;
    virtual const Log& log() const = 0;
    virtual void* FindProvided(ActorBase& object, ProvidedType type) const = 0;
    virtual kj::Own<CallOrigin> OriginOfTurns() = 0;  // For refs that a step puts into the state.
    virtual void SetMetadata(const CallMetadata& metadata) = 0;  // Of the running turn.
    virtual uint32_t format_level() const { return 1; }          // Only matters for new steps.
    virtual bool keeps_histories() const { return true; }  // Of workflows that have completed.
    virtual std::string JsonOf(capnp::DynamicStruct::Reader) const { return ""; }  // No secrets.
    virtual std::vector<std::string> SecretsOfStateIn(std::string_view /*bytes*/) { return {}; }
    // These throw OVERLOADED if the message has fields that only a newer program knows (P6.8).
    virtual void RequireKnownParams(const MethodInfo& /*method*/, std::string_view /*message*/) {}
    virtual void RequireKnownResults(uint64_t /*type*/, uint64_t /*interface_id*/,
                                     uint16_t /*method_id*/, std::string_view /*message*/) {}

    // Returns what Patched() answers to new work. Only a node has a reason to say no.
    virtual bool IsMarkerOn(std::string_view /*name*/) { return true; }

    // ---- Replay() calls none of these. They are part of the running turn.
    virtual void Tell(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                      const Payload& params, const CallMetadata& metadata,
                      std::string_view note) = 0;
    // The function has failed, or a compensation was given up.
    virtual void OnError(const std::string& id, const Record& record,
                         const kj::Exception& error) = 0;
    // All steps of the workflow are in its history by now.
    virtual void KeepDeadLetter(const std::string& id, const Record& record, const Owed& owed,
                                std::string error) = 0;
    // Writes the record of a workflow that has ended with these results or this error.
    virtual void End(const std::string& id, Record& record, const Input& outcome) = 0;
    virtual void Warn(const char* what, const std::string& id, const std::string& why) = 0;

   protected:
    ~Owner() = default;
  };

  // What the turns that were undone have found out.
  struct Lessons {
    uint32_t alone =
        kNoStep;  // This step has thrown, so it runs only as a turn's first change (W2).
    MarkerGuess guess = {};
    Repeats repeats = {};
  };
  Execution(Owner& owner, Histories& histories, std::string id, Lessons lessons);
  ~Execution() noexcept;
  KJ_DISALLOW_COPY(Execution);

  // Runs the workflow until it waits or ends, and stores that.
  Task<void> Advance(ActorBase& object) { return Run(object, Goal::kAdvance); }
  // Only compares the code with the history. Writes nothing, and runs no step, call or attempt.
  Task<void> Replay(ActorBase& object) { return Run(object, Goal::kReplay); }

  // Why the workflow cannot go on, if it cannot. The turn of Advance() must then be undone.
  const std::optional<kj::Exception>& abort() const { return abort_; }
  // Set if the reason may be a wrong answer of Patched(). Replay it again with this guess.
  const std::optional<MarkerGuess>& next_guess() const { return next_guess_; }
  // If the reason is a bug that the code has not caught: the steps that a retry may make again.
  const Repeats& to_repeat() const { return to_repeat_; }
  bool has_repeated() const { return !repeats_.empty(); }  // In the running turn.
  const Lessons& lessons() const { return lessons_; }
  const Markers& markers() const { return markers_; }
  struct Thrown {
    uint32_t number;
    Step step;
    bool alone;  // Nothing else is undone with it.
  };
  const std::optional<Thrown>& thrown() const { return thrown_; }  // If a step is the reason.

  // ---- Between turns
  bool Matches(const Record& stored) const;        // True if it can go on from `stored`.
  bool expects_soon() const { return busy_ > 0; }  // A call or an effect is open.
  uint32_t history_steps() const override { return steps_; }
  Effects& effects() { return effects_; }
  const Effects& effects() const { return effects_; }

 private:
  class CallsOrigin;
  enum class Goal : uint8_t { kAdvance, kReplay };
  enum class Phase : uint8_t {
    kRuns,     // The section's code runs or waits.
    kDrains,   // The code has ended, but calls, effects or cancelled children are still open.
    kSkips,    // The code was thrown away, and the section's steps are only read.
    kBetween,  // The section is closed. The next one begins when nothing is open.
    kEnded,
  };
  // A step whose outcome the workflow has not heard yet.
  struct Open {
    Step step;
    StepNode* node = nullptr;  // Null if no code holds its task.
    bool forgiven = false;     // Nobody needs to see its error.
    ActorId callee = {};
    uint64_t interface_id = 0;
    uint16_t method_id = 0;
  };
  struct Taken {
    uint32_t number;
    Step step;
    bool is_new;
  };
  // A signal that a RECEIVE has got, but that the code has not seen yet.
  struct Handed {
    Step step;
    uint32_t input;
    std::string message;
  };
  struct Child {
    std::set<uint32_t> starts = {};  // The steps that start it, unless they were refused.
    // The steps that await its result, each after the last start before it.
    std::vector<std::pair<uint32_t, uint32_t>> awaits = {};
    bool cancelled = false;
    bool inherited = false;  // An earlier generation has started it, and its end is not known.
  };
  struct Noted {
    Undo undo;
    uint32_t step;                    // Which it undoes, or kNoStep.
    std::string why_incomplete = {};  // Set if Undo::complete has thrown.
  };

  // ---- What the workflow hears
  Task<void> Run(ActorBase& object, Goal goal);
  bool FindInput(Goal goal, uint32_t fresh_inputs);
  bool EndWaitBefore(const Input& input);
  void Hear(Input input);
  void HearOutcome(Input input);
  void CompleteNotesOf(uint32_t step, std::string_view answer);
  bool HearOfChild(Child& child, Step::Kind kind, const Input& outcome);
  void InheritChildren();
  void HearOfInheritedChild(uint32_t input);
  void VoidBugs();
  int64_t TimeToGiveUp() const;
  void GiveUpOldCalls(int64_t now);
  void MatchSignals(uint64_t type);
  void ForgetSignal(const Step& receive);
  Open Close(uint32_t number);
  void Reject(uint32_t number, const kj::Exception& error);
  void MarkWait(uint32_t number, Step step, Step::Outcome outcome, uint32_t input = kNoStep);
  void OnSeen(uint32_t number, const kj::Maybe<kj::Exception>& error) override;
  void OnDropped(uint32_t number) override;
  void OnChild(uint32_t number, uint64_t result_interface, std::string_view id) override;
  void Forgive(uint32_t number) override;

  // ---- Sections
  bool Proceed(bool has_heard_input);
  void BeginFunction(const std::string& params);
  void BeginCompensation();
  Step StepOf(uint32_t number) const;
  kj::Exception WhyIncomplete(const Noted& noted) const;
  Effect EffectUndoneBy(const Noted& noted) const;
  void BeginCode(kj::FunctionParam<Task<void>()> code);
  void OnReturned();
  std::optional<kj::Exception> FindUnawaitedTask() const;
  void FailSection(kj::Exception error);
  void Interrupt();
  void EndSection();
  bool Skip();
  Step EndStep() const;
  void CloseSection(const Taken& end);
  void Stop();
  void Abort(kj::Exception why);
  void Abandon(kj::Exception why);
  void Reprove(std::string_view mistake);
  void Diverge(const std::string& instead);
  bool TryNextGuess();
  bool may_abandon() const;
  // An operator has told it to compensate. If a bug has made it stuck, its function first runs up
  // to that bug, because it may note further compensations on its way (W13).
  bool is_told_to_stop() const { return record_.forced && !record_.stall && in_function(); }

  // ---- What the workflow does
  const std::string& id() const override { return id_; }
  const ActorId& actor() const override { return owner_.actor_id(); }
  const CallMetadata& metadata() const override { return metadata_; }
  const Log& log() const override;
  void* FindProvided(ProvidedType type) const override;
  bool HistoryIsLong() const override;
  kj::Own<CallOrigin> Origin() override;
  kj::Own<CallOrigin> LaterOrigin() override;
  kj::Own<CallOrigin> SuccessorOrigin() override;
  std::string RunStep(std::string_view name, std::string_view tag,
                      kj::FunctionParam<std::string(ActorBase&)> work) override;
  kj::Promise<std::string> Sleep(absl::Duration time, absl::Time until) override;
  kj::Promise<std::string> Receive(uint64_t signal, std::string_view name,
                                   absl::Duration limit) override;
  kj::Promise<std::string> Perform(std::string name, std::string_view what, RetryPolicy policy,
                                   Attempt attempt) override;
  void DropLosers(kj::FunctionParam<void()> drop) override;
  bool Patched(std::string_view change) override;
  void Note(Undo* undo, kj::_::PromiseNode* step) override;
  void Withdraw(Undo* undo) override;
  void Commit() override;
  void SetResults(std::string message) override { results_ = std::move(message); }
  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            const Payload& params, const SendOptions& options);
  kj::Promise<Payload> DescribeCall(const ActorId& target, uint64_t interface_id,
                                    uint16_t method_id, const Payload& params,
                                    const CallMetadata& metadata);
  void NameSuccessor(uint64_t interface_id, uint16_t method_id, const Payload& params);
  std::string NameOfCall(const ActorId& target, uint64_t interface_id, uint16_t method_id) const;
  void Send(uint32_t number, CallNote::Purpose purpose, const ActorId& target,
            uint64_t interface_id, uint16_t method_id, const Payload& params,
            const CallMetadata& metadata);
  void CancelChild(const std::string& child);
  void RefuseIfCancelled(const Step& step);
  kj::Exception WithClass(kj::Exception error) const;
  std::optional<Taken> Take(Step step);
  Taken Append(Step step);
  void Register(const Taken& taken);
  void AddDetails(const Taken& taken, kj::FunctionParam<void(StepDetails&)> describe);
  void AddArguments(StepDetails& details, uint32_t number, const Payload& params,
                    const SendOptions& options);
  kj::Promise<std::string> Await(Step step, kj::FunctionParam<void(const Taken&)> begin);
  kj::Promise<std::string> Refuse(kj::Exception error);

  // ---- Storing
  void Store();
  void StoreSteps();
  void StoreWaiting();
  std::string DescribeFailure() const;
  std::string DescribeWaiting();
  void StoreEnd();
  void StoreSuccessor();
  void AskChild(const std::string& child, uint32_t step, CallNote::Purpose purpose);

  bool replays() const { return heard_ <= record_.heard || steps_ < record_.steps; }
  bool runs_own_code() const { return object_ != nullptr && !runs_step_; }
  bool in_function() const { return sections_ == 0; }
  int64_t Now(absl::Duration plus = {}) const { return absl::ToUnixNanos(owner_.Now() + plus); }

  Owner& owner_;
  Histories& histories_;
  const std::string id_;
  Record record_;          // As it was stored before the present input.
  CallMetadata metadata_;  // Of the call that has started the workflow.
  mutable std::optional<Log> log_;

  // ---- The place in the history
  uint32_t heard_ = 0;
  uint32_t steps_ = 0;
  size_t bytes_ = 0;  // Of the values that the code has got or noted, and so the same in a replay.
  uint16_t sections_ = 0;       // The closed ones.
  uint32_t section_began_ = 0;  // The number of the first step after them.
  Phase phase_ = Phase::kRuns;
  Markers markers_;

  // ---- The running turn
  ActorBase* object_ = nullptr;  // Null between turns.
  bool runs_step_ = false;
  bool drops_losers_ = false;
  bool needs_rest_ = false;           // Code may be ready to run.
  std::map<uint32_t, Step> changed_;  // The new steps, and the waits that have ended.
  size_t new_bytes_ = 0;
  bool has_changes_ = false;
  const Lessons lessons_;
  std::optional<Thrown> thrown_;
  bool stopped_ = false;  // The code is thrown away where it is, and so is this object.
  std::optional<kj::Exception> abort_;
  std::optional<MarkerGuess> next_guess_;
  Repeats repeats_;  // This turn makes them again when its replay comes by them.
  Repeats to_repeat_;
  std::vector<std::pair<Owed, std::string>> given_up_;  // Each with its error.

  // ---- Open steps. The maps after the first one are indexes, so that no input scans them all.
  std::map<uint32_t, Open> open_;
  size_t busy_ = 0;  // Those for which a section waits: calls, effects and cancelled children.
  std::set<std::pair<int64_t, uint32_t>> timers_;
  std::map<uint64_t, std::set<uint32_t>> receivers_;             // By the type of signal.
  std::map<uint64_t, std::map<uint32_t, std::string>> signals_;  // Unread, by type and input.
  std::map<uint32_t, Handed> handed_;
  std::set<uint32_t> skipped_signals_;  // Inputs to come, which a skipped step has read.
  std::map<uint32_t, kj::Exception> unseen_errors_;
  StepBugs bugs_;
  std::map<std::string, Child> children_;  // Those that may still run, by OtherWorkflow::Encode().
  Effects effects_{id_};

  // ---- Cancellation and compensation
  bool cancelled_ = false;
  uint32_t refusals_ = 0;           // How often the function has felt the cancellation.
  bool has_got_cancelled_ = false;  // One of its waits has thrown Cancelled.
  std::vector<Effect> effect_of_;   // By step. kUnknown beyond its end.
  std::map<uint32_t, Noted> noted_;
  std::multimap<uint32_t, uint32_t> await_answers_;  // The notes of Undo::complete, by step.
  Owed compensation_ = {};                           // The present one.

  // ---- Outcomes
  bool returned_ = false;               // The section's code has ended,
  std::optional<kj::Exception> error_;  // and this is its error.
  std::string results_;
  std::optional<std::string> successor_;  // Its parameters.
  std::optional<kj::Exception> failure_;  // Of the function, once its section is closed.
  Status status_ = Status::COMPLETED;     // With which the workflow ends.
  uint16_t failed_compensations_ = 0;
  std::string first_failed_compensation_;

  const StepNode::SharedListener self_ = std::make_shared<Listener*>(static_cast<Listener*>(this));
  Fulfiller<void> rests_;  // The code has done all that it can.
  Deferred when_loop_rests_{[this] { rests_.Fulfill(); }};
  std::optional<IncomingMessage> params_;
  TaskGroup tasks_;  // Of the present section's code.
  Continuation code_;
};

}  // namespace troupe::workflows
