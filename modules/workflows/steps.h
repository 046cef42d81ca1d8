// Steps: what the classes of workflow.h need of the engine that runs a workflow. Not for users.
//
// Used on the actor's event loop. Values are bytes of recorded_value.h.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <typeinfo>
#include <vector>

#include "troupe/actors/actor.h"
#include "troupe/fetch/retries.h"
#include "troupe/runtime/log.h"

namespace troupe {
class Host;
class WebPlace;
}  // namespace troupe

namespace troupe::workflows {

class Steps;
struct StepDetails;

// Whether a step has changed something, which decides whether its compensation runs.
using Effect = OutsideEffect;

// How one attempt of an effect outside the cluster has ended.
struct Attempted {
  std::string value = {};
  Effect effect = Effect::kTaken;                // Of all attempts so far.
  std::shared_ptr<const Error> error = nullptr;  // Null if it has a value.
  std::optional<Retry> retry = std::nullopt;     // If set, the error is temporary.
  // For operators, if a service has answered: its status, and its body without credentials.
  uint16_t status = 0;
  std::string answer = {};
};

// How an effect is attempted.
struct Attempt {
  std::function<kj::Promise<Attempted>(Host& host, std::string key, EarlierAttempts earlier)> make;
  // Waits until an attempt may begin. Null if it always may.
  std::function<Task<kj::Own<WebPlace>>(Host& host)> wait_for_place = nullptr;
  // Says what operators should see of it. Only a new step calls this. May be null.
  std::function<void(StepDetails& details)> describe = nullptr;
};

// A compensation. Its kind, name and arguments go into the history.
struct Undo {
  // A kRequestOfAnswer becomes a kRequest when its step has been answered.
  enum class Kind : uint8_t { kCall, kRequest, kStep, kFunction, kRequestOfAnswer };
  // Gets the recorded `arguments`, and the effect of the step that it undoes.
  using Run = std::function<Task<void>(Steps& steps, std::string arguments, Effect effect)>;

  Kind kind;
  std::string name;      // For people.
  std::string identity;  // Must be the same in a replay, unlike the arguments.
  std::string arguments;
  Run run = nullptr;                 // A call needs none.
  std::vector<uint32_t> noted = {};  // The steps that have noted it.
  // For a kRequestOfAnswer: makes the arguments from the value of its step.
  std::function<std::string(std::string_view answer)> complete = nullptr;
};

class Steps {
 public:
  virtual const std::string& id() const = 0;
  virtual const ActorId& actor() const = 0;
  virtual const CallMetadata& metadata() const = 0;  // Of the call that has started the workflow.
  virtual const Log& log() const = 0;
  virtual void* FindProvided(ProvidedType type) const = 0;
  virtual uint32_t history_steps() const = 0;
  virtual bool HistoryIsLong() const = 0;

  // ---- The origins of refs
  virtual kj::Own<CallOrigin> Origin() = 0;           // Each call is a step.
  virtual kj::Own<CallOrigin> LaterOrigin() = 0;      // Each call only describes a compensation.
  virtual kj::Own<CallOrigin> SuccessorOrigin() = 0;  // A call names the successor.

  // ---- Steps. A replay must pass the same `tag`, `signal` and `what`.
  virtual std::string RunStep(std::string_view name, std::string_view tag,
                              kj::FunctionParam<std::string(ActorBase&)> work) = 0;
  virtual kj::Promise<std::string> Sleep(absl::Duration time, absl::Time until) = 0;  // The later.
  // `signal` is the id of the struct with the parameters. The result is empty after the limit.
  virtual kj::Promise<std::string> Receive(uint64_t signal, std::string_view name,
                                           absl::Duration limit) = 0;
  virtual kj::Promise<std::string> Perform(std::string name, std::string_view what,
                                           RetryPolicy policy, Attempt attempt) = 0;
  // Calls `drop`, which destroys the tasks that have lost a race.
  virtual void DropLosers(kj::FunctionParam<void()> drop) = 0;
  virtual bool Patched(std::string_view change) = 0;

  // ---- Compensations. `undo` is null if the user has passed a task that is none.
  // `step` is the promise of the step that it belongs to, or null.
  virtual void Note(Undo* undo, kj::_::PromiseNode* step) = 0;
  virtual void Withdraw(Undo* undo) = 0;
  virtual void Commit() = 0;

  // Keeps the message with the workflow's results, just before its function ends.
  virtual void SetResults(std::string message) = 0;

 protected:
  ~Steps() = default;
};

// Returns the compensation that `call` stands for, or null if it is no call by a LaterOrigin().
std::shared_ptr<Undo> UndoOf(kj::_::PromiseNode& call);
// The Undo::Run of a request, for a workflow whose code no longer gets to note it.
Task<void> SendRecordedRequest(Steps& steps, std::string arguments, Effect effect);

// A compensation that is refused runs so many times, with these pauses, before it is reported. Its
// temporary errors are retried for much longer, like those of any step.
inline constexpr uint32_t kUndoAttempts = 5;
inline absl::Duration PauseOfUndo(uint32_t failures) { return absl::Seconds(1 << failures); }

bool IsCancelled(const kj::Exception& error);  // True if it is thrown as a Cancelled.

}  // namespace troupe::workflows
