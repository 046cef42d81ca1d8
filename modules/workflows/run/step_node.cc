#include "troupe/workflows/run/step_node.h"

#include "troupe/runtime/fail.h"
#include "troupe/workflows/recorded_value.h"
#include "troupe/workflows/started.h"

namespace troupe::workflows {
namespace {

// The trace has no room for a result, so its last node leaves its address here.
constinit thread_local TracedNode* traced_node = nullptr;

// Task hides its node, so this takes it apart and puts it together again.
TracedNode* NodeBelow(Task<void>& task) {
  kj::Promise<void> promise = kj::mv(task);
  TracedNode* const node = TracedNode::Below(kj::_::PromiseNode::from(promise));
  task = Task<void>(kj::mv(promise));
  return node;
}

}  // namespace

TracedNode* TracedNode::Below(kj::_::PromiseNode& promise) {
  kj::_::TraceBuilder trace(nullptr);
  traced_node = nullptr;
  promise.tracePromise(trace, /*stopAtNextEvent=*/true);
  return traced_node;
}

void TracedNode::tracePromise(kj::_::TraceBuilder&, bool) { traced_node = this; }

StepNode::~StepNode() noexcept(false) {
  if (!seen_ && *listener_ != nullptr) (*listener_)->OnDropped(step_);
}

void StepNode::Fulfill(std::string value) {
  result_.value = std::move(value);
  on_ready_.arm();
}

void StepNode::Reject(kj::Exception error) {
  result_.exception = kj::mv(error);
  on_ready_.arm();
}

void StepNode::Forgive() {
  if (*listener_ != nullptr) (*listener_)->Forgive(step_);
}

void StepNode::OnStartsWorkflow(uint64_t result_interface, std::string_view id) {
  if (*listener_ != nullptr) (*listener_)->OnChild(step_, result_interface, id);
}

void StepNode::get(kj::_::ExceptionOrValue& out) noexcept {
  seen_ = true;
  if (*listener_ != nullptr) (*listener_)->OnSeen(step_, result_.exception);
  out.as<std::string>() = kj::mv(result_);
}

// See CompensatingCall in compensate.h.
void LaterNode::OnStartsWorkflow(uint64_t result_interface, std::string_view id) {
  undo->arguments += recorded::Encode(std::pair(result_interface, std::string(id)));
}

void LaterNode::onReady(kj::_::Event* event) noexcept {
  if (event != nullptr) event->armBreadthFirst();
}

void LaterNode::get(kj::_::ExceptionOrValue& out) noexcept {
  out.addException(
      Failed("a call by Later() cannot be awaited: pass it to Undoable() or OnFailure()"));
}

std::shared_ptr<Undo> UndoOf(kj::_::PromiseNode& call) {
  auto* const node = dynamic_cast<LaterNode*>(TracedNode::Below(call));
  return node == nullptr ? nullptr : node->undo;
}

bool NoteChild(Task<void>& start, uint64_t result_interface, std::string_view id) {
  TracedNode* const node = NodeBelow(start);
  if (node != nullptr) node->OnStartsWorkflow(result_interface, id);
  return dynamic_cast<StepNode*>(node) != nullptr;
}

bool LeaveToResult(Task<void>& start) {
  auto& node = dynamic_cast<StepNode&>(*NodeBelow(start));
  if (node.has_failed()) return false;
  node.Forgive();
  const Task<void> dropped = kj::mv(start);
  return true;
}

}  // namespace troupe::workflows
