#include "troupe/http/server/node_pages.h"

#include <utility>

#include "troupe/actors/worker/worker_self.h"

namespace troupe {

// Runs `ask` on the control loop.
template <typename T, typename Ask>
kj::Promise<T> NodePages::AskNode(Ask ask) {
  return worker_.host.timer().timeoutAfter(5 * kj::SECONDS,
                                           troupe::AskNode<T>(worker_, std::move(ask)));
}

kj::Promise<std::string> NodePages::Metrics() { return AskNode<std::string>(&CollectMetrics); }

kj::Promise<std::string> NodePages::WhyNotReady() {
  return AskNode<std::string>([](NodeSelf& node) { return node.WhyNotReady(); })
      .catch_([](kj::Exception&&) -> std::string { return "this node is too busy to answer"; });
}

}  // namespace troupe
