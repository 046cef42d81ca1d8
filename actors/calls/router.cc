#include "troupe/actors/calls/router.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/calls/relayed_call.h"
#include "troupe/actors/calls/wait_method.h"
#include "troupe/actors/calls/worker_sender.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/rpc/small_message.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

// Limits for the open calls of a Router, and for the bytes of their parameters. If a limit is
// reached, further calls get OVERLOADED.
constexpr size_t kOutstandingMax = 1 << 16;
constexpr size_t kOutstandingBytesMax = 256 << 20;
constexpr absl::Duration kDeadlineCheck = absl::Milliseconds(20);
constexpr int kQuickRelayedAttempts = 8;

constexpr absl::Duration kRetryPause = absl::Milliseconds(5);
// With many stalled lanes, the pause is longer, so that the attempts leave time for other work.
constexpr absl::Duration kRetryPausePerLane = absl::Microseconds(5);

}  // namespace

Router::Router(Host& host, LinkPool& links, Surroundings& surroundings, Boot self)
    : host_(host),
      links_(links),
      surroundings_(surroundings),
      routes_(links, surroundings, self),
      next_pooled_(host.RandomId().lo),
      id_(self == 0 ? host.RandomId() : Id128{kWorkerSender, host.RandomId().lo}),
      tasks_(host.log(), "routing task failed") {}

Router::Caller::~Caller() noexcept(false) {
  for (auto& [actor, lane] : lanes_) {
    const auto why = absl::StrCat("the caller of ", NameOf(actor, router_.map().get()),
                                  " has ended, so it is not known whether the call took effect");
    for (auto* calls : {&lane->sent, &lane->waiting}) {
      while (!calls->empty()) router_.Complete(*calls->begin()->second, Disconnected(why));
    }
    router_.stalled_.erase(lane->number);
  }
}

kj::Promise<Payload> Router::Caller::Call(CallHeader header, Payload params, absl::Time deadline) {
  KJ_IF_MAYBE (refusal, router_.Refuse(header, params)) return kj::mv(*refusal);
  if (IsPoolKey(header.actor.key)) header.actor.key = PoolKey(router_.next_pooled_++);
  const uint64_t serial = router_.next_serial_++;
  // A waiting call has a lane of its own, because a stalled lane waits for all its answers.
  const bool waits = IsWait(header);
  if (waits && router_.outstanding() >= kOutstandingMax / 2)
    deadline = std::min(deadline, router_.host_.clock().Now() + kDeadlineWithoutWait);
  const auto [place, is_new] = waits ? lanes_.try_emplace(ActorId{0, absl::StrCat(serial)})
                                     : lanes_.try_emplace(header.actor);
  if (is_new) place->second.reset(new Lane{{}, this, place, serial});
  Lane& lane = *place->second;
  const bool to_observer = IsObserverKey(header.actor.key);
  if (to_observer && lane.sent.size() + lane.waiting.size() >= kLaneWindow) {
    return Overloaded(absl::StrCat(kLaneWindow, " calls of this caller to observer ",
                                   NameOf(header.actor, router_.map().get()),
                                   " are unanswered; call it later"));
  }
  // The client of an observer must not learn the id, with which it could call in this one's name.
  if (auto* id = std::get_if<ClientCall>(&header.id); id && id->sequence == 0 && !to_observer)
    *id = {router_.id_, serial};
  Outgoing& call =
      router_.open_.try_emplace(router_.open_.end(), serial, std::move(header), std::move(params))
          ->second;
  call.serial = serial;
  call.may_have_run = call.header.patience == wire::Patience::MAY_HAVE_RUN;
  call.lane = &lane;
  call.started = router_.host_.clock().Recent();
  call.deadline = deadline;
  auto answer = call.fulfiller.MakePromise();
  router_.outstanding_bytes_ += call.params.size_bytes();
  router_.first_deadline_ = std::min(router_.first_deadline_, deadline);
  router_.WatchDeadlines();
  lane.waiting.emplace_hint(lane.waiting.end(), serial, &call);
  lane.stalled ? router_.RefuseIfImpatient(call) : router_.Pump(lane);
  return answer;
}

kj::Promise<Payload> Router::Caller::Call(CallHeader header, Payload params,
                                          const CallOptions& options, const CallMetadata& metadata,
                                          bool fail_fast) {
  header.metadata = metadata.And(options.metadata);
  if (fail_fast || options.fail_fast) header.patience = wire::Patience::FAIL_FAST;
  if (options.id) header.id = ClientCall{*options.id, kChosenId};
  const absl::Time deadline =
      router_.host_.clock().Now() + std::min(options.TimeLimit(), kDeadlineMax);
  return Call(std::move(header), std::move(params), deadline);
}

kj::Maybe<kj::Exception> Router::Refuse(const CallHeader& header, const Payload& params) const {
  if (!refusal_.empty()) return Failed(refusal_);
  if (auto why = WhyNotCallable(header, params, map().get())) return *std::move(why);
  if (outstanding() >= kOutstandingMax) {
    return Overloaded(absl::StrCat("more than ", kOutstandingMax, " calls are unanswered; call ",
                                   NameOf(header.actor, map().get()), " later"));
  }
  if (outstanding_bytes_ + params.size_bytes() > kOutstandingBytesMax) {
    return Overloaded(absl::StrCat("too many calls are unanswered: their parameters take ",
                                   outstanding_bytes_, " bytes; at most ", kOutstandingBytesMax,
                                   " are allowed; call ", NameOf(header.actor, map().get()),
                                   " later"));
  }
  return nullptr;
}

bool Router::nearly_full() const {
  return outstanding() >= kOutstandingMax / 4 * 3 ||
         outstanding_bytes_ >= kOutstandingBytesMax / 4 * 3;
}

void Router::OnAnswer(kj::Own<Frame> frame) {
  const uint64_t number = frame->header<wire::AnswerFrame>().getNumber();
  OnOutcome(number, ReadAnswer(kj::mv(frame)));
}

void Router::OnOutcome(uint64_t number, CallOutcome&& outcome) {
  auto it = in_flight_.find(number);
  if (it == in_flight_.end()) return;  // The call has ended, or was sent again.
  Outgoing& call = *it->second;
  Lane& lane = *call.lane;
  // This error does not say why the call took so long, nor whether an earlier sending has run.
  if (const auto* late = std::get_if<kj::Exception>(&outcome);
      late && !call.trouble.empty() && ErrorCodeOf(*late) == ErrorCode::kArrivedLate)
    return;  // Expire() says both.
  auto* const moved = std::get_if<Moved>(&outcome);
  if (moved == nullptr) return End(call, std::move(outcome));

  if (map() && moved->map_version > map()->version) surroundings_.NeedNewerMap(map()->version);
  if (moved->come_back_in > absl::ZeroDuration() && !lane.rests_until)
    Rest(lane, std::min(moved->come_back_in, kRestMax));
  // Its sender can make the shard send it back for ever, which must not keep two nodes busy.
  if (call.attempts > kQuickRelayedAttempts && !lane.rests_until && IsRelayed(call.header, id_))
    lane.rests_until = host_.clock().Now() + (host_.clock().Now() - call.started) / 8;
  call.may_have_run |= moved->may_have_run;
  Stall(lane);
  if (!call.fulfiller.waiting()) return End(call, Disconnected("cancelled"));
  in_flight_.erase(std::exchange(call.number, 0));
  call.trouble = std::move(moved->text);
  lane.waiting.insert(lane.sent.extract(call.serial));
  RefuseIfImpatient(call);
}

// The lane must have a call in flight, which keeps it alive.
void Router::Rest(Lane& lane, absl::Duration time) {
  lane.rests_until = lane.busy_until = host_.clock().Now() + time;
  for (auto at = lane.waiting.begin(); at != lane.waiting.end();) RefuseIfImpatient(*at++->second);
}

// A call that fails fast does not wait behind a patient one, which may be another user's (C20).
void Router::RefuseIfImpatient(Outgoing& call) {
  if (call.header.patience != wire::Patience::FAIL_FAST || call.may_have_run) return;
  const absl::Duration left = call.lane->busy_until - host_.clock().Now();
  if (left <= absl::ZeroDuration()) return;
  End(call, Overloaded(absl::StrCat("a call to ", NameOf(call.header.actor, map().get()),
                                    " did not run: its node has more work than it can do; "
                                    "call again in ",
                                    absl::ToInt64Milliseconds(left) + 1, " ms"),
                       ErrorCode::kBusy));
}

// Destroys the call.
void Router::Complete(Outgoing& call, CallOutcome&& outcome) {
  const auto owned = open_.extract(call.serial);
  Lane& lane = *call.lane;
  (in_flight_.erase(call.number) > 0 ? lane.sent : lane.waiting).erase(call.serial);
  outstanding_bytes_ -= call.params.size_bytes();
  // The next call to the same shard lets that drop the stored answer (C7). But it needs the answer
  // to see that an earlier call which comes again was overtaken (C8).
  const auto has_earlier = [&call](const auto& calls) {
    return !calls.empty() && calls.begin()->first < call.serial;
  };
  // A time-out, which the shard may report too, can come ahead of an earlier call's lost refusal.
  const auto timed_out = [&] {
    return !std::holds_alternative<Payload>(outcome) && call.deadline <= host_.clock().Now();
  };
  const bool may_have_overtaken =
      has_earlier(lane.waiting) || (has_earlier(lane.sent) && timed_out());
  if (call.header.sending.sender == id_ && has_earlier(open_) && !may_have_overtaken)
    unreported_[*call.shard].push_back(call.serial);
  Settle(call.fulfiller, std::move(outcome));
}

void Router::End(Outgoing& call, CallOutcome&& outcome) {
  Lane& lane = *call.lane;
  Complete(call, std::move(outcome));
  Pump(lane);
}

// `act` may begin and end any calls.
void Router::ForEach(Matches matches, absl::FunctionRef<void(Outgoing&)> act) {
  std::vector<uint64_t> serials;
  for (const auto& [serial, call] : open_) {
    if (matches(call)) serials.push_back(serial);
  }
  for (const uint64_t serial : serials) {
    if (const auto at = open_.find(serial); at != open_.end()) act(at->second);
  }
}

void Router::WatchDeadlines() {
  if (std::exchange(watching_deadlines_, true)) return;
  tasks_.add(host_.timer().afterDelay(ToKj(kDeadlineCheck)).then([this] {
    watching_deadlines_ = false;
    if (!open_.empty()) WatchDeadlines();
    if (const absl::Time now = host_.clock().Now(); now >= first_deadline_) Expire(now);
  }));
}

void Router::Expire(absl::Time now) {
  const auto end = [&](Outgoing& call) {
    const std::string where = call.attempts == 0        ? "not sent"
                              : call.number == 0        ? "waiting to be sent again"
                              : call.lane->node.empty() ? "waiting at this node"
                                                        : "sent to node " + call.lane->node;
    End(call, NoAnswer(call.header, map().get(), now - call.started,
                       absl::StrCat(where, ", attempt ", call.attempts,
                                    call.trouble.empty() ? ""
                                    : call.number == 0   ? "; "
                                                         : "; before that: ",
                                    call.trouble)));
  };
  const auto is_late = [&](const Outgoing& call) {
    if (call.deadline > now) first_deadline_ = std::min(first_deadline_, call.deadline);
    return call.deadline <= now;
  };
  first_deadline_ = absl::InfiniteFuture();
  ForEach(is_late, end);
}

void Router::OnMap(SharedMap map) {
  if (routes_.map() && map->version <= routes_.map()->version) return;
  routes_.SetMap(std::move(map));
  refusal_.clear();
  // Processes that have ended, according to the map, will never answer. Send the calls that they
  // have not answered to other nodes.
  RetractWhere(
      [this](const Outgoing& call) {
        const ClusterState& newest = *routes_.map();
        const auto& actor = call.header.actor;
        // A call that has stayed on this node may wait for a worker that is blocked (P8.3).
        const bool here = call.lane->node.empty();
        if (here && (call.header.local_epoch != 0 || IsObserverKey(actor.key))) return false;
        const auto* node =
            here ? newest.FindBoot(routes_.self()) : newest.FindNode(call.lane->node);
        // The process to which the call was sent has ended: the node is not in the map any more, or
        // has a new process. Do not wait for the end of the link, which may not be reported (P1.6).
        if (node == nullptr) return !here;
        if (!here && node->boot != call.lane->boot) return true;
        return !node->alive() && (IsObserverKey(actor.key) || IsPoolKey(actor.key) ||
                                  newest.shards[ShardOf(actor, newest)].primary != node->boot);
      },
      "the node was given up by the cluster");
  PumpStalled();
}

void Router::ForgetMap(const std::string& why) {
  routes_.SetMap(nullptr);
  ForEach([](const Outgoing& call) { return call.attempts > 0 && !call.lane->node.empty(); },
          [&](Outgoing& call) { End(call, Disconnected(why)); });
}

void Router::RefuseCalls(const std::string& why) {
  refusal_ = why;
  ForEach([](const Outgoing&) { return true; }, [&](Outgoing& call) { End(call, Failed(why)); });
}

void Router::RetractWhere(Matches matches, const std::string& why) {
  const auto retract = [&](Outgoing& call) {
    if (!IsObserverKey(call.header.actor.key))
      return OnOutcome(call.number, Moved{0, why, {}, true});
    // It must not run twice (P6.14).
    End(call,
        Disconnected(absl::StrCat("the call to observer ", NameOf(call.header.actor, map().get()),
                                  " may not have reached it: ", why)));
  };
  ForEach([&](const Outgoing& call) { return call.number != 0 && matches(call); }, retract);
}

void Router::OnLinkDown(const std::string& node, const std::string& detail) {
  RetractWhere([&node](const Outgoing& call) { return call.lane->node == node; },
               absl::StrCat("the connection to node ", node, " broke: ", detail));
}

// ---- Sends the calls of each lane in order, and again after a pause if they come back.

// Sends what may be sent. Destroys the lane if it has no calls left.
void Router::Pump(Lane& lane) {
  if (lane.pumping) return;  // A call to this node has ended at once.
  if (!lane.rests_until && (!lane.stalled || lane.sent.empty())) {
    lane.pumping = true;
    KJ_DEFER(lane.pumping = false);
    lane.stalled = false;
    while (!lane.stalled && !lane.waiting.empty() && lane.sent.size() < kLaneWindow) {
      if (!SendNext(lane)) Stall(lane);
    }
  }
  const bool idle = lane.sent.empty() && lane.waiting.empty();
  if (idle || !lane.stalled) stalled_.erase(lane.number);
  if (idle) lane.caller->lanes_.erase(lane.place);
}

// Returns false if the first waiting call must go on waiting.
bool Router::SendNext(Lane& lane) {
  using enum CallRoutes::Place;
  Outgoing& call = *lane.waiting.begin()->second;
  if (call.attempts > 0 && !call.fulfiller.waiting()) {
    Complete(call, Disconnected("cancelled"));
    return true;
  }
  const CallHeader& header = call.header;
  const auto [place, node, why, shard] =
      header.local_epoch != 0 ? CallRoutes::Destination{.place = kHere, .shard = header.local_shard}
                              : routes_.Find(header.actor, lane.node, call.attempts);
  const Boot boot = place == kNode ? map()->FindNode(node)->boot : 0;
  if (!lane.sent.empty() && (boot != lane.boot || place > kNode)) return false;
  const bool pooled = IsPoolKey(header.actor.key);
  if (place == kNowhere ||
      (place == kLost && !pooled && host_.clock().Now() - call.started < kBeginsAnew)) {
    call.trouble = why;
    return false;
  }
  const uint64_t lineage = shard ? map()->shards[*shard].lineage : 0;
  if (place == kLost) {
    Complete(call, pooled ? Unimplemented(why) : Overloaded(why, ErrorCode::kStateLost));
  } else if (std::exchange(call.lineage, lineage) != lineage && call.may_have_run &&
             call.attempts > 0) {
    // A shard that has restarted empty does not know the call, nor the calls that its method has
    // made.
    Complete(call, StateLost(*shard, *map()));
  } else {
    call.shard = shard;
    lane.node = node;
    lane.boot = boot;
    Transmit(call, place == kNode ? links_.Find(node) : nullptr);
  }
  return true;
}

// A null `link` leads to this node.
void Router::Transmit(Outgoing& call, Link* link) {
  Lane& lane = *call.lane;
  Sending& sending = call.header.sending;
  const bool relayed = IsRelayed(call.header, id_);
  call.number = next_number_++;
  if (relayed) {
    constexpr uint64_t kOwnBits = (uint64_t{1} << kRelayShift) - 1;
    call.number = sending.number = (sending.number & ~kOwnBits) | (call.number & kOwnBits);
  }
  in_flight_[call.number] = &call;
  ++call.attempts;
  if (call.may_have_run) call.header.patience = wire::Patience::MAY_HAVE_RUN;
  if (relayed) {
    const Outgoing& oldest = lane.sent.empty() ? call : *lane.sent.begin()->second;
    sending.first_open = std::min(sending.first_open, oldest.header.sending.sequence);
    sending.previous = lane.sent.empty() ? 0 : lane.sent.rbegin()->second->header.sending.sequence;
  } else if (call.shard && IsOrdered(call.header)) {
    sending = {id_, call.number, call.serial, lane.number, 0, open_.begin()->first};
    for (auto at = lane.sent.rbegin(); at != lane.sent.rend() && sending.previous == 0; ++at)
      sending.previous = at->second->header.sending.sequence;
    for (auto& ended = unreported_[*call.shard];
         !ended.empty() && sending.ended.size() < kEndedCallsMax; ended.pop_back()) {
      if (ended.back() >= sending.first_open) sending.ended.push_back(ended.back());
    }
  }
  sending.lineage = call.lineage;
  lane.sent.insert(lane.sent.end(), lane.waiting.extract(lane.waiting.begin()));
  if (link == nullptr) {
    const auto answer = [this, number = call.number](CallOutcome&& outcome) {
      OnOutcome(number, std::move(outcome));
    };
    return surroundings_.DispatchHere(
        kj::heap<InboundCall>(call.header, call.params, call.deadline, answer));
  }
  SmallMessage message;
  EncodeCall(call.number, call.header, call.deadline - host_.clock().Recent(),
             message.initRoot<wire::CallFrame>());
  link->stream().Send(wire::KIND_CALL, message, call.params);
}

void Router::Stall(Lane& lane) {
  lane.stalled = true;
  stalled_[lane.number] = &lane;
  RetryLater(0);
}

// Returns how many lanes it has tried for which a newer map could help.
size_t Router::PumpStalled() {
  const absl::Time now = host_.clock().Now();
  size_t tried = 0;
  for (auto at = stalled_.begin(); at != stalled_.end();) {
    const auto [number, lane] = *at++;
    if (!lane->sent.empty() || lane->rests_until > now) continue;
    size_t admitted = std::exchange(lane->rests_until, std::nullopt) ? kLaneWindow : 0;
    tried += admitted == 0;
    for (auto call = lane->waiting.begin(); call != lane->waiting.end() && admitted-- > 0; ++call) {
      wire::Patience& patience = call->second->header.patience;
      if (patience != wire::Patience::FAIL_FAST) patience = wire::Patience::HAS_WAITED;
    }
    KJ_IF_MAYBE (e, kj::runCatchingExceptions([this, lane = lane] { Pump(*lane); }))
      host_.log().Error("calls could not be sent", {{"lane", number}, {"error", Words(*e)}});
    at = stalled_.upper_bound(number);
  }
  return tried;
}

void Router::RetryLater(size_t lanes) {
  if (std::exchange(retrying_, true)) return;
  const absl::Duration pause = std::max(kRetryPause, lanes * kRetryPausePerLane);
  tasks_.add(host_.timer().afterDelay(ToKj(pause)).then([this] {
    const size_t stalled = stalled_.size();
    KJ_DEFER(retrying_ = false; if (stalled > 0) RetryLater(stalled));
    if (PumpStalled() > 0 && map()) surroundings_.NeedNewerMap(map()->version);
  }));
}

}  // namespace troupe
