// Execution: the function of one workflow while it is in memory (README.md, W1 to W5).
//
// The function runs only within Advance(), which is a turn of its actor. It hears its inputs one at
// a time. Its steps are compared with the history as far as that goes, and added to it from there
// on.
//
// Used on the actor's event loop. Destroy it if a turn of Advance() is undone.
#pragma once

#include <list>
#include <map>

#include "troupe/actors/activation/actor_parts.h"
#include "troupe/actors/channels/notes.h"
#include "troupe/workflows/run/history.h"

namespace troupe::workflows {

// The note of a workflow's call, and of the reply. The id of the workflow follows.
inline constexpr uint16_t kReplyMethod = PartMethod(Workflows::kTable, 0, kRecorded);
struct CallNote {
  ReplyNote reply = {kReplyMethod};
  Id128 run = {};
  uint32_t step = 0;
  uint32_t id_bytes = 0;
};

inline constexpr uint32_t kNoStep = UINT32_MAX;

class Execution final : private AnyWorkflow::Steps {
 public:
  class Owner {
   public:
    virtual void OnAttemptEnd(const std::string& id) = 0;  // Call StoreAttempts() between turns.
    virtual void Warn(const char* what, const std::string& id, const std::string& why) = 0;

   protected:
    ~Owner() = default;
  };

  // The step `alone` has thrown before, so it runs only as the first change of a turn (W2).
  Execution(ActorParts& actor, Histories& histories, Owner& owner, std::string id, uint32_t alone);
  ~Execution() noexcept;
  KJ_DISALLOW_COPY(Execution);

  // Runs the function until it waits or ends, and stores that. An ended workflow is `kept` so long.
  Task<void> Advance(ActorBase& object, absl::Duration kept);
  // Why the turn of Advance() must be undone, if it must.
  const std::optional<kj::Exception>& abort() const { return abort_; }
  struct Thrown {
    uint32_t number;
    Step step;
    bool alone;  // Nothing else is undone with it.
  };
  const std::optional<Thrown>& thrown() const { return thrown_; }  // If a step is the reason.

  // ---- Between turns
  bool Matches(const workflows::Record& stored) const;
  bool expects_soon() const;  // True while a call or an attempt is under way.
  bool attempts() const;
  void StartAttempts();
  void StoreAttempts();

 private:
  class CallsOrigin;
  struct Open {
    Step step;
    mutable kj::Own<kj::PromiseFulfiller<std::string>> fulfiller;
    // Of a wait for a signal.
    std::optional<std::string> signal = {};
    std::string tag = {};
    // Of an effect.
    RetryPolicy policy = {};
    Attempt attempt = nullptr;
    kj::Maybe<kj::Promise<void>> attempting = nullptr;
    std::optional<Outcome<std::string>> attempted = {};
  };
  struct Taken {
    uint32_t number;
    Step step;
    bool is_new;
  };

  // ---- What the workflow hears
  void Hear(Input input);
  void Begin(const std::string& params);
  Task<void> Finish(Task<void> function);
  void MatchSignals();
  bool AddDueInput();
  void CheckReplay();
  void Store(absl::Duration kept);
  void StoreSteps();
  void Stop();
  void Abort(kj::Exception why);
  void Diverge(const std::string& instead);

  // ---- What the workflow does
  const std::string& id() const override { return id_; }
  const ActorId& actor() const override { return actor_.id(); }
  kj::Own<CallOrigin> Origin() override;
  kj::Own<CallOrigin> CompensatingOrigin() override;
  void AddCompensation(kj::Function<kj::Promise<void>()> undo) override;
  std::string Record(std::string_view name, std::string_view tag,
                     kj::FunctionParam<std::string(ActorBase&)> work) override;
  kj::Promise<std::string> Wait(std::optional<std::string_view> signal, std::string tag,
                                absl::Duration limit) override;
  kj::Promise<std::string> Perform(std::string name, std::string_view what, RetryPolicy policy,
                                   Attempt attempt) override;
  bool Patched(std::string_view change) override;
  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            const Payload& params, const CallMetadata& metadata);
  void RequireOwnCode();
  kj::Exception WithClass(kj::Exception error) const;
  kj::Promise<std::string> NotingCancellation(kj::Promise<std::string> outcome);
  kj::Maybe<kj::Exception> RunStep(Step& step, kj::FunctionParam<std::string(ActorBase&)>& work);
  Task<void> MakeAttempt(uint32_t number, Open& open);
  std::optional<Taken> Take(Step step);
  std::optional<Step> NextKnownStep();
  kj::Promise<std::string> Await(Step step, kj::FunctionParam<void(const Taken&, Open&)> begin);
  bool replays() const { return heard_ <= record_.heard || steps_ < record_.steps; }
  int64_t Now(absl::Duration plus = {}) const { return absl::ToUnixNanos(actor_.WallNow() + plus); }

  ActorParts& actor_;
  Owner& owner_;
  Histories& histories_;
  const std::string id_;
  workflows::Record record_;
  CallMetadata metadata_;        // Of the call that has started the workflow.
  ActorBase* object_ = nullptr;  // Null unless the workflow's own code may run now.
  uint32_t heard_ = 0;
  uint32_t steps_ = 0;
  std::vector<Step> new_steps_;  // Of this turn.
  size_t new_bytes_ = 0;
  bool has_changes_ = false;  // In this turn.
  const uint32_t alone_;
  std::optional<Thrown> thrown_;
  bool stopped_ = false;  // The function is thrown away where it is.
  std::optional<kj::Exception> abort_;
  bool cancelled_ = false;            // And the function has not got that error yet.
  Status outcome_ = Status::RUNNING;  // Of the function. Its compensations may still run.
  std::string error_;
  bool ended_ = false;
  int64_t lease_end_ = 0;  // When the workflow is due if an attempt is lost.
  std::list<Input> signals_;
  std::map<uint32_t, Open> open_;
  std::vector<kj::Function<kj::Promise<void>()>> compensations_;
  const std::shared_ptr<Execution*> self_ = std::make_shared<Execution*>(this);  // For its refs.
  kj::Own<kj::PromiseFulfiller<void>> rests_;       // The function has done all that it can.
  kj::Own<kj::PromiseFulfiller<void>> step_ended_;  // For Finish().
  Deferred when_loop_rests_{[this] { rests_->fulfill(); }};
  std::optional<IncomingMessage> params_;
  std::optional<Task<void>> running_;
};

kj::Exception Cancelled();

}  // namespace troupe::workflows
