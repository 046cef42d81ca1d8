// Router, part two: ends calls whose deadline has passed.
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/router_lane.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr absl::Duration kDeadlineCheck = absl::Milliseconds(20);

}  // namespace

void Router::WatchDeadlines() {
  if (watching_deadlines_) return;
  watching_deadlines_ = true;
  tasks_.add(host_.timer().afterDelay(ToKj(kDeadlineCheck)).then([this] {
    watching_deadlines_ = false;
    auto failure = kj::runCatchingExceptions([this] { Expire(); });
    KJ_IF_MAYBE (e, failure) {
      host_.log().Error("calls could not be ended", {{"error", Words(*e)}});
    }
    if (!deadlines_.empty()) WatchDeadlines();
  }));
}

void Router::Expire() {
  const absl::Time now = host_.clock().Now();
  while (!deadlines_.empty() && deadlines_.begin()->first.first <= now) {
    auto& call = *deadlines_.begin()->second;
    End(call, NoAnswer(call.header, map().get(), now - call.started, Explain(call)));
  }
  while (!resting_.empty() && resting_.begin()->first.first <= now) {
    Lane& lane = *resting_.begin()->second;
    EndRest(lane);
    size_t left = kLaneWindow;
    for (auto at = lane.waiting.begin(); at != lane.waiting.end() && left-- > 0; ++at)
      at->second->header.patience = wire::Patience::HAS_WAITED;
    GoOn(lane);
  }
}

// Ends a call with an error. The call may be in flight, or may still wait in its lane.
void Router::End(Outgoing& call, kj::Exception&& error) {
  auto& lane = *call.lane;
  kj::Own<Outgoing> owned;
  if (auto it = in_flight_.find(call.number); it != in_flight_.end()) {
    owned = kj::mv(it->second);
    in_flight_.erase(it);
    --lane.in_flight;
  } else {
    auto waiting = lane.waiting.find(call.serial);
    owned = kj::mv(waiting->second);
    lane.waiting.erase(waiting);
  }
  Complete(kj::mv(owned), kj::mv(error));
  GoOn(lane);
}

std::string Router::Explain(const Outgoing& call) const {
  const std::string where = call.number == 0    ? std::string("not sent")
                            : call.node.empty() ? std::string("waiting at this node")
                                                : absl::StrCat("sent to node ", call.node);
  return absl::StrCat(where, ", attempt ", call.attempts, call.trouble.empty() ? "" : "; ",
                      call.trouble);
}

}  // namespace troupe
