// Saga: a sequence of steps, each of which calls another actor. Each step also has a second call,
// which undoes the first one. No actor is locked while the saga runs.
//
//   Task<void> Resume(ResumeContext& work) override {
//     Saga saga(work, trip_.number, trip_.progress);
//     saga.Step([&](Id128 id) { return work.Get<Flight>(trip_.flight, id).Book(trip_.seat); },
//               [&](Id128 id) { return work.Get<Flight>(trip_.flight, id).Cancel(trip_.seat); });
//     saga.Step(...);
//     auto ended = saga.Run();
//     SagaOutcome outcome = co_await ended;
//     auto turn = work.InTurn([&] { ...; context().CancelResume(); });
//     co_await turn;
//   }
//
// To begin a saga, a method stores the saga's data (here trip_) in the actor's state and calls
// RequestResume(). If the node dies, another node continues the saga. If a step fails with FAILED,
// the steps before it are undone, the last one first, and the saga ends. After any other error,
// Run() rejects. Then Resume() rejects, too, and the framework calls it again after a pause. So a
// step is repeated until it returns results or FAILED. The calls of the saga have the same ids in
// every run of Resume(), so each call takes effect only once.
//
// Use a Saga only within Resume(). The actor must save the SagaProgress as part of its state.
#pragma once

#include <cstdint>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "kj/async.h"
#include "kj/function.h"
#include "troupe/actors/actor.h"
#include "troupe/patterns/saga.capnp.h"
#include "troupe/runtime/ids.h"
#include "troupe/runtime/task.h"

namespace troupe {

struct SagaProgress {
  uint32_t done = 0;  // Number of steps that are done and not undone.
  bool failed = false;
  uint32_t failed_step = 0;
  std::string error;
  std::vector<std::string> trouble;
  bool refused = false;

  void Write(schema::SagaProgress::Builder out) const;
  static SagaProgress Read(schema::SagaProgress::Reader in);
};

struct SagaOutcome {
  bool done = false;                 // True if all steps are done. If not, see the other fields.
  uint32_t failed_step = 0;          // Number of the failed step. 0: the first one.
  std::string error;                 // The error message of the failed step.
  std::vector<std::string> trouble;  // Errors of steps that could not be undone.
  // True if the callee of the failed step returned the error. False if the error comes from troupe,
  // because the call can never be made or its answer is no longer kept.
  bool refused = false;
};

class Saga {
 public:
  // `number` must differ from the numbers of all other sagas that the actor ever runs. For a new
  // saga, `progress` is empty. Else it is the progress that the actor has saved. `progress` and
  // `work` must live until Run() has ended.
  Saga(ResumeContext& work, uint64_t number, SagaProgress& progress)
      : work_(work), number_(number), progress_(progress) {}
  KJ_DISALLOW_COPY(Saga);

  // Adds a step. `make` performs the step, and `undo` reverts it. Each of them takes a call id,
  // makes one call with this id, and returns the Task of the call. Add the same steps in the same
  // order each time that Resume() runs.
  // Keep the answers under 64 KiB, because troupe does not store larger ones. If Resume() runs
  // again and needs such an answer, the step counts as failed, and is undone with all steps before
  // it.
  template <typename Do, typename Undo>
  void Step(Do make, Undo undo) {
    steps_.push_back({Wrap(std::move(make)), Wrap(std::move(undo))});
  }

  // Runs the steps. If a step has failed, undoes the steps before it. May be called once.
  Task<SagaOutcome> Run();

 private:
  using Call = kj::Function<kj::Promise<void>(Id128)>;
  enum class Way : uint8_t { kDo, kUndo };
  struct StepCalls {
    Call make;
    Call undo;
  };

  template <typename Make>
  static Call Wrap(Make make) {
    return [make = std::move(make)](Id128 id) mutable -> kj::Promise<void> {
      auto promise = make(id).AsPromise();
      if constexpr (std::is_same_v<decltype(promise), kj::Promise<void>>) {
        return promise;
      } else {
        return promise.ignoreResult();
      }
    };
  }
  Id128 IdOf(uint32_t step, Way way) const;
  Task<void> DoSteps();
  Task<void> UndoSteps();

  ResumeContext& work_;
  const uint64_t number_;
  SagaProgress& progress_;
  // `progress_` is a part of the actor's state, so it may only be used within
  // ResumeContext::InTurn(). The rest of the time, the saga uses this copy of it.
  SagaProgress seen_;
  std::vector<StepCalls> steps_;
};

}  // namespace troupe
