#include "troupe/testing/watched_call.h"

#include <utility>

#include "troupe/runtime/task.h"

namespace troupe::testing {
namespace {

using troupe::internal::OwnPromiseNode;
using SharedNode = std::shared_ptr<OwnPromiseNode>;

// A promise that is ready when `awaited` is, and whose result `take` fills in.
class RelayNode final : public troupe::internal::FrameNode {
 public:
  using Take = kj::Function<void(kj::_::ExceptionOrValue&)>;

  template <typename T>
  static kj::Promise<T> Make(SharedNode awaited, Take take) {
    auto* const node = new RelayNode(std::move(awaited), kj::mv(take));
    return to<kj::Promise<T>>(troupe::internal::OwnNode(*node));
  }

  void destroy() override { delete this; }
  void onReady(kj::_::Event* event) noexcept override { (*awaited_)->onReady(event); }
  void get(kj::_::ExceptionOrValue& out) noexcept override { take_(out); }
  void tracePromise(kj::_::TraceBuilder&, bool) override {}

 private:
  RelayNode(SharedNode awaited, Take take) : awaited_(std::move(awaited)), take_(kj::mv(take)) {}

  const SharedNode awaited_;
  Take take_;
};

template <typename T>
SharedNode NodeOf(kj::Promise<T> promise) {
  return std::make_shared<OwnPromiseNode>(kj::_::PromiseNode::from(kj::mv(promise)));
}

}  // namespace

WatchedCall WatchCall(kj::Promise<Payload> call, std::shared_ptr<void> until_end,
                      kj::Function<void(const kj::Exception&)> on_error) {
  const SharedNode node = NodeOf(kj::mv(call));
  auto leave = [until_end = std::move(until_end)](kj::_::ExceptionOrValue& out) {
    out.as<kj::_::Void>().value = kj::_::Void();
  };
  auto take = [node, on_error = kj::mv(on_error)](kj::_::ExceptionOrValue& out) mutable {
    (*node)->get(out);
    KJ_IF_MAYBE (error, out.exception) on_error(*error);
  };
  kj::ForkedPromise<void> ended = RelayNode::Make<void>(node, kj::mv(leave)).fork();
  return {RelayNode::Make<Payload>(NodeOf(ended.addBranch()), kj::mv(take)), ended.addBranch()};
}

}  // namespace troupe::testing
