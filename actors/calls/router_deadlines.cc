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

std::string WhatWasAsked(const CallHeader& header) {
  if (header.interface_id != kActivationInterface) return absl::StrCat("method ", header.method_id);
  if (header.method_id == kSchemaMethod) return "asked for the schema of its type";
  if (header.method_id == kStateMethod) return "asked for its state";
  return absl::StrCat("troupe's own method ", header.method_id);
}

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
    End(call, Overloaded(Explain(call)));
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
  const auto spent =
      absl::FormatDuration(absl::Floor(host_.clock().Now() - call.started, absl::Milliseconds(1)));
  const std::string where = call.number == 0    ? std::string("not sent")
                            : call.node.empty() ? std::string("waiting at this node")
                                                : absl::StrCat("sent to node ", call.node);
  return absl::StrCat("no answer from actor ", NameOf(call.header.actor, map().get()), ", ",
                      WhatWasAsked(call.header), ", within ", spent, " (", where, ", attempt ",
                      call.attempts, call.trouble.empty() ? "" : "; ", call.trouble, ")");
}

}  // namespace troupe
