// Router: calls to refs in results that have not arrived yet (promise pipelining).
#include <utility>

#include "troupe/actors/calls/router_lane.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {

uint64_t Router::LastSent() const {
  const auto last = in_flight_.find(next_number_ - 1);
  const bool sent = last != in_flight_.end() && last->second->serial == next_serial_ - 1 &&
                    !last->second->node.empty();
  return sent ? next_number_ - 1 : 0;
}

kj::Promise<std::optional<Payload>> Router::CallEarly(uint64_t after,
                                                      const std::vector<uint16_t>& path,
                                                      const CallHeader& header,
                                                      const Payload& params, absl::Time deadline,
                                                      uint64_t& number) {
  number = 0;
  std::string node;
  if (const auto call = in_flight_.find(after); call != in_flight_.end()) {
    node = call->second->node;
  } else if (const auto early = early_.find(after); early != early_.end()) {
    node = early->second.node;
  }
  Link* const link = node.empty() ? nullptr : links_.Find(node);
  if (link == nullptr) return std::optional<Payload>();
  number = next_number_++;
  const absl::Duration time_left = deadline - host_.clock().Now();
  capnp::MallocMessageBuilder message;
  auto frame = message.initRoot<wire::CallFrame>();
  EncodeCall(number, header, time_left, frame);
  frame.setAfter(after);
  frame.setPath(kj::arrayPtr(path.data(), path.size()));
  link->stream().Send(wire::KIND_CALL, message, params);
  auto paf = kj::newPromiseAndFulfiller<std::optional<Payload>>();
  early_[number] = {node, kj::mv(paf.fulfiller)};
  // If there is no answer in time, resolve to nothing. The caller then makes the call in the
  // ordinary way, and the error of this second attempt says which node is slow.
  auto late =
      host_.timer().afterDelay(ToKj(time_left)).then([] { return std::optional<Payload>(); });
  return paf.promise.exclusiveJoin(kj::mv(late));
}

// Ends the early calls that were sent to a node. An empty name stands for all nodes.
void Router::EndEarly(const std::string& node) {
  for (auto it = early_.begin(); it != early_.end();) {
    if (!node.empty() && it->second.node != node) {
      ++it;
      continue;
    }
    it->second.fulfiller->fulfill(std::nullopt);
    it = early_.erase(it);
  }
}

}  // namespace troupe
