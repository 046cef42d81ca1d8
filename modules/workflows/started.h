// Started: the task of a call that starts a workflow.
//
//   co_await invoice.Collect("march", 30);                             // Until the start is
//   stored. uint64_t paid = co_await invoice.Collect("march", 30).Result();    // Until the
//   workflow ends. uint64_t paid = co_await invoice.CollectResult("march");           // The same,
//   at any time.
//
// Threads: as for any Task.
#pragma once

#include <string>
#include <string_view>

#include "troupe/actors/any_ref.h"
#include "troupe/runtime/task.h"

namespace troupe {

// The error of a workflow that was cancelled, for those who await its result.
inline constexpr ErrorCode kWorkflowCancelled{257};
// The deadline of a call that awaits a result has passed first. Call again to wait longer.
inline constexpr ErrorCode kWorkflowRunning{259};

namespace workflows {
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
  Started(Task<void> start, const AnyRef& actor, std::string_view id, uint64_t result_interface,
          Ask ask)
      : Task<void>(kj::mv(start)),
        actor_(actor),
        id_(id),
        ask_(ask),
        is_step_(!needs_no_loop() && workflows::NoteChild(*this, result_interface, id)) {}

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
  // True for the refs of a Client with its own thread, and for those whose calls fail at once.
  bool needs_no_loop() const {
    return actor_.origin_.get() == nullptr || !actor_.origin_->is_at_home();
  }
  static Task<T> AskAfter(Task<void> start, AnyRef actor, std::string id, Ask ask) {
    co_await start;
    auto asked = ask(actor, id);
    co_return co_await asked;
  }

  AnyRef actor_;
  std::string id_;
  Ask ask_;
  bool is_step_;
};

}  // namespace troupe
