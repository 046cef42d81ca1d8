// StepNode: the promise of one step, at the bottom of the Task that the workflow's code gets.
// LaterNode: the same for a call that only describes a compensation.
//
// An ordinary promise would not do, for two reasons. The engine must learn whether the code has
// seen an outcome or has dropped it: an unseen signal goes back, and an unseen error is reported.
// And Undoable() must find the step that a Task stands for. It follows the Task's continuations
// down to the node, as KJ does for a trace.
//
// Used on the actor's event loop. Like runtime/task_frame.h, this file uses internals of KJ.
#pragma once

#include <memory>
#include <string>

#include "troupe/runtime/recycled_promise.h"
#include "troupe/workflows/steps.h"

namespace troupe::workflows {

class TracedNode : public internal::RecycledNode {
 public:
  // Returns null if `promise` has no such node at its bottom, or a coroutine is in between.
  static TracedNode* Below(kj::_::PromiseNode& promise);

  virtual void OnStartsWorkflow(uint64_t result_interface, std::string_view id) = 0;

 private:
  void tracePromise(kj::_::TraceBuilder&, bool) final;
};

class StepNode final : public TracedNode {
 public:
  class Listener {
   public:
    virtual void OnSeen(uint32_t step, const kj::Maybe<kj::Exception>& error) = 0;
    virtual void OnDropped(uint32_t step) = 0;  // Before it was seen.
    virtual void OnChild(uint32_t step, uint64_t result_interface, std::string_view id) = 0;
    virtual void Forgive(uint32_t step) = 0;  // Nobody needs to see its error.

   protected:
    ~Listener() = default;
  };
  using SharedListener = std::shared_ptr<Listener*>;  // Points to null when the listener is gone.

  // `step` is kNoStep for a step that was refused before it began.
  StepNode(SharedListener listener, uint32_t step) : listener_(std::move(listener)), step_(step) {}
  ~StepNode() noexcept(false) override;

  uint32_t step() const { return step_; }
  bool BelongsTo(const Listener& listener) const { return *listener_ == &listener; }
  bool has_failed() const { return result_.exception != nullptr; }
  void Fulfill(std::string value);
  void Reject(kj::Exception error);
  void Forgive();

 private:
  void OnStartsWorkflow(uint64_t result_interface, std::string_view id) override;
  void onReady(kj::_::Event* event) noexcept override { on_ready_.init(event); }
  void get(kj::_::ExceptionOrValue& out) noexcept override;

  const SharedListener listener_;
  const uint32_t step_;
  bool seen_ = false;
  OnReadyEvent on_ready_;
  kj::_::ExceptionOr<std::string> result_;
};

class LaterNode final : public TracedNode {
 public:
  explicit LaterNode(Undo undo) : undo(std::make_shared<Undo>(std::move(undo))) {}

  const std::shared_ptr<Undo> undo;

 private:
  void OnStartsWorkflow(uint64_t result_interface, std::string_view id) override;
  void onReady(kj::_::Event* event) noexcept override;
  void get(kj::_::ExceptionOrValue& out) noexcept override;
};

}  // namespace troupe::workflows
