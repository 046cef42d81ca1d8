// Started: the task of a call that starts a workflow.
//
//   co_await invoice.Collect("march", 30);  // Waits until the start is stored.
//   WorkflowStart start = co_await invoice.Collect("march", 30).Answer();
//   uint64_t paid = co_await invoice.Collect("march", 30).Result();  // Until the workflow ends.
//   uint64_t paid = co_await invoice.CollectResult("march");         // The same, at any time.
//   co_await invoice.CollectAgain("march", start.run, 30);           // After that run has ended.
//
// Threads: as for any Task.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "troupe/actors/any_ref.h"
#include "troupe/runtime/task.h"

namespace troupe {

// The error of a workflow that was cancelled, for those who await its result.
inline constexpr ErrorCode kWorkflowCancelled{257};
// The deadline of a call that awaits a result has passed first. Call again to wait longer.
inline constexpr ErrorCode kWorkflowRunning{259};
// No workflow with this id was ever started, or it has ended so long ago that it is forgotten.
inline constexpr ErrorCode kWorkflowUnknown{261};
// A signal or a cancellation has come after the end of its workflow.
inline constexpr ErrorCode kWorkflowEnded{262};
// A signal has come while its workflow is being cancelled, compensates, or has already returned.
inline constexpr ErrorCode kWorkflowEnding{263};
// A start names the id of a workflow that has another method or other arguments.
inline constexpr ErrorCode kWorkflowIdTaken{264};

// The answer to the start of a workflow.
struct WorkflowStart {
  bool started = false;  // False if the id was taken, so that the call has done nothing.
  std::string run = {};  // Names the run that has the id now.
  bool ended = false;    // That run has ended, so the id can be started again.
};

namespace workflows {
WorkflowStart ReadStart(capnp::AnyStruct::Reader results);
// Who makes the calls of a ref: this thread's loop, a Client's own thread, or nobody.
enum class Sender : uint8_t { kThisLoop, kOtherThread, kNobody };
// Returns a task that ends as `start` does, and has then put its value into `answer`.
Task<void> KeepAnswer(Task<WorkflowStart> start, std::shared_ptr<WorkflowStart> answer,
                      Sender sender);
// Returns true if a workflow has made the call `start`, and tells it that this starts a child.
bool NoteChild(Task<void>& start, uint64_t result_interface, std::string_view id);
// Drops the step `start`, whose error then goes to the step that awaits the child's result. Returns
// false, and keeps it, if it has failed already.
bool LeaveToResult(Task<void>& start);
Completion* PastCompletion();
}  // namespace workflows

template <typename T>
class [[nodiscard]] Started : public Task<void> {
 public:
  // For generated code.
  using Ask = Task<T> (*)(const AnyRef& actor, std::string_view id);
  Started(Task<WorkflowStart> start, const AnyRef& actor, std::string_view id,
          uint64_t result_interface, Ask ask,
          std::shared_ptr<WorkflowStart> answer = std::make_shared<WorkflowStart>())
      : Task<void>(workflows::KeepAnswer(kj::mv(start), answer, SenderOf(actor))),
        actor_(actor),
        id_(id),
        ask_(ask),
        answer_(std::move(answer)),
        is_step_(!needs_no_loop() && workflows::NoteChild(*this, result_interface, id)) {}

  // Waits until the start is stored, and says whether it has started a workflow. Consumes this
  // task. With a Client that has its own thread, this function blocks for that time.
  Task<WorkflowStart> Answer() {
    Task<void> start = kj::mv(*this);
    if (!needs_no_loop())
      return kj::mv(start).AsPromise().then([answer = answer_] { return *answer; });
    try {
      start.Wait();
    } catch (const Error& error) {
      return {kj::Promise<WorkflowStart>(kj::Exception(error)), workflows::PastCompletion()};
    }
    return {kj::Promise<WorkflowStart>(*answer_), workflows::PastCompletion()};
  }

  // Waits for the workflow's results, or ends with its error. Consumes this task.
  //
  // A workflow waits for as long as it takes. Any other caller waits until the deadline of its ref,
  // and then gets an error with the code kWorkflowRunning. With a Client that has its own thread,
  // this function blocks until the start is stored.
  Task<T> Result() {
    Task<void> start = kj::mv(*this);
    if (is_step_) {
      if (workflows::LeaveToResult(start)) return ask_(actor_, id_);
      return kj::mv(start).AsPromise().then([]() -> T { KJ_UNREACHABLE; });
    }
    if (!needs_no_loop()) return AskAfter(kj::mv(start), actor_, id_, ask_);
    try {
      start.Wait();
    } catch (const Error& error) {
      return {kj::Promise<T>(kj::Exception(error)), workflows::PastCompletion()};
    }
    return ask_(actor_, id_);
  }

 private:
  static workflows::Sender SenderOf(const AnyRef& actor) {
    using enum workflows::Sender;
    if (actor.origin_.get() == nullptr) return kNobody;
    return actor.origin_->is_at_home() ? kThisLoop : kOtherThread;
  }
  // True for the refs of a Client with its own thread, and for those whose calls fail at once.
  bool needs_no_loop() const { return SenderOf(actor_) != workflows::Sender::kThisLoop; }
  static Task<T> AskAfter(Task<void> start, AnyRef actor, std::string id, Ask ask) {
    co_await start;
    auto asked = ask(actor, id);
    co_return co_await asked;
  }

  AnyRef actor_;
  std::string id_;
  Ask ask_;
  std::shared_ptr<WorkflowStart> answer_;
  bool is_step_;
};

}  // namespace troupe
