// OwnOrigin: sends calls from a worker for its clients of HTTP and standard Cap'n Proto RPC, and
// shares the room for unanswered calls among their principals.
//
// Used on one event loop only. This object and its promises may outlive the worker, but Call() must
// not be called then.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "troupe/actors/call_origin.h"
#include "troupe/actors/calls/router.h"
#include "troupe/actors/channels/principal.h"
#include "troupe/actors/worker/inbound_links.h"
#include "troupe/actors/worker/worker_self.h"
#include "troupe/rpc/status.h"

namespace troupe {

class OwnOrigin final : public CallOrigin {
 public:
  OwnOrigin(WorkerSelf& self, Router& router, Router::Caller& caller)
      : self_(self), router_(router), caller_(caller) {}

  // Returns an origin that shares the room of this one, but is a caller of its own.
  kj::Own<CallOrigin> ForOneCaller() {
    auto caller = kj::heap<Router::Caller>(router_);
    auto origin = kj::refcounted<OwnOrigin>(self_, router_, *caller);
    origin->own_caller_ = kj::mv(caller);
    origin->bytes_of_ = bytes_of_;
    return origin;
  }

  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const SendOptions& options) override {
    CallHeader header{target, interface_id, method_id};
    uint64_t principal = 0;
    if (self_.rights.authorizer() != nullptr && self_.map) {
      // The node of the actor judges the call. Still, a call that is clearly forbidden is refused
      // here already, so that it takes no room.
      CallHeader copy = header;
      copy.metadata = options.metadata;
      if (auto why = self_.rights.Admit(copy, *self_.map)) return *std::move(why);
      principal = AccountOf(copy);
    }
    self_.memory.OnTaken(params.size_bytes() + kWaitingCallBytes);
    if (auto why = self_.WhyNoMemoryFor(params.size_bytes(), BytesHeldAgainst(principal)))
      return Overloaded(*why);
    const size_t bytes = std::max(params.size_bytes(), kCountedBytesMin);
    auto answer = caller_.Call(std::move(header), std::move(params), options);
    if (principal == 0) return answer;
    (*bytes_of_)[principal] += bytes;
    return answer.attach(kj::defer([bytes_of = bytes_of_, principal, bytes] {
      if (((*bytes_of)[principal] -= bytes) == 0) bytes_of->erase(principal);
    }));
  }

 private:
  // A smaller call counts as this size, because the router also limits the number of calls.
  static constexpr size_t kCountedBytesMin = 4 << 10;

  // A principal's own calls count three times, so that it leaves room for other principals and for
  // the public port.
  size_t BytesHeldAgainst(uint64_t principal) const {
    const auto own = bytes_of_->find(principal);
    return router_.outstanding_bytes() + router_.outstanding() * kWaitingCallBytes +
           (own == bytes_of_->end() ? 0 : 2 * own->second);
  }

  WorkerSelf& self_;
  Router& router_;
  Router::Caller& caller_;
  kj::Own<Router::Caller> own_caller_;  // Set by ForOneCaller().
  // The size of each principal's unanswered calls, through all origins of the worker.
  using BytesOf = std::map<uint64_t, size_t>;
  std::shared_ptr<BytesOf> bytes_of_ = std::make_shared<BytesOf>();
};

}  // namespace troupe
