#include "troupe/http/server/node_pages.h"

#include <memory>
#include <utility>

namespace troupe {

// Runs `ask` on the control loop.
template <typename T, typename Ask>
kj::Promise<T> NodePages::AskNode(Ask ask) {
  auto paf = kj::newPromiseAndFulfiller<T>();
  auto answer = std::make_shared<T>();
  worker_.control.OnNode(
      worker_.options.index,
      [answer, ask = std::move(ask)](NodeSelf& node) {
        return kj::Promise<T>(ask(node)).then([answer](T&& got) { *answer = std::move(got); });
      },
      [answer, done = kj::mv(paf.fulfiller)]() mutable { done->fulfill(std::move(*answer)); });
  return worker_.host.timer().timeoutAfter(5 * kj::SECONDS, kj::mv(paf.promise));
}

kj::Promise<std::string> NodePages::Metrics() { return AskNode<std::string>(&CollectMetrics); }

kj::Promise<std::string> NodePages::WhyNotReady() {
  return AskNode<std::string>([](NodeSelf& node) { return node.WhyNotReady(); })
      .catch_([](kj::Exception&&) -> std::string { return "this node is too busy to answer"; });
}

}  // namespace troupe
