#include "troupe/actors/calls/router.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/calls/router_lane.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/rpc/small_message.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// Limits for the open calls of a Router, and for the bytes of their parameters. If a limit is
// reached, further calls get OVERLOADED.
constexpr size_t kOutstandingMax = 1 << 16;
constexpr size_t kOutstandingBytesMax = 256 << 20;

}  // namespace

Router::Router(Host& host, LinkPool& links, Surroundings& surroundings, Boot self)
    : host_(host),
      links_(links),
      surroundings_(surroundings),
      routes_(links, surroundings, self),
      next_pooled_(host.RandomId().lo),
      id_(host.RandomId()),
      tasks_(host.log(), "routing task failed") {}

Router::~Router() noexcept(false) = default;

Router::Caller::Caller(Router& router) : router_(router) {}

Router::Caller::~Caller() noexcept(false) {
  auto end = [this](Outgoing& call) {
    router_.Forget(call);
    call.fulfiller->reject(
        Disconnected(absl::StrCat("the caller of ", NameOf(call.header.actor, router_.map().get()),
                                  " has ended, so it is not known whether the call took effect")));
  };
  for (auto& [actor, lane] : lanes_) {
    for (const uint64_t number : lane->sent) {
      if (auto call = router_.in_flight_.extract(number)) end(*call.mapped());
    }
    for (auto& [serial, call] : lane->waiting) end(*call);
    router_.stalled_.erase(lane->number);
    router_.EndRest(*lane);
  }
}

bool Router::Caller::IsIdle(const ActorId& actor) const {
  if (router_.outstanding() == 0) return true;
  const auto lane = lanes_.find(actor);
  return lane == lanes_.end() || lane->second->idle();
}

void Router::Caller::SweepIdleLanes() {
  if (lanes_.size() < sweep_at_) return;
  std::erase_if(lanes_, [](auto& entry) { return entry.second->idle() && !entry.second->pumping; });
  sweep_at_ = 2 * lanes_.size() + 16;
}

kj::Promise<Payload> Router::Caller::Call(CallHeader header, Payload params, absl::Time deadline) {
  if (auto refusal = router_.Refuse(header, params); refusal != nullptr) {
    router_.NoteFailure(header, KJ_ASSERT_NONNULL(refusal));
    return kj::mv(KJ_ASSERT_NONNULL(refusal));
  }
  SweepIdleLanes();
  if (IsPoolKey(header.actor.key)) header.actor.key = PoolKey(router_.next_pooled_++);
  auto& lane = lanes_[header.actor];
  if (!lane) lane = std::make_unique<Lane>(router_.next_lane_++, IsObserverKey(header.actor.key));
  if (lane->to_observer && lane->in_flight + lane->waiting.size() >= kLaneWindow) {
    return Overloaded(absl::StrCat(kLaneWindow, " calls of this caller to observer ",
                                   NameOf(header.actor, router_.map().get()),
                                   " are unanswered; call it later"));
  }
  const uint64_t serial = router_.first_open_ + router_.has_ended_.size();
  router_.has_ended_.push_back(false);
  // The client of an observer must not learn the id, with which it could call in this one's name.
  if (auto* id = std::get_if<ClientCall>(&header.id); id && id->sequence == 0 && !lane->to_observer)
    *id = {router_.id_, serial};
  auto call = kj::heap<Outgoing>(serial, *lane, std::move(header), std::move(params), deadline);
  if (call->header.local_epoch != 0) call->shard = call->header.local_shard;
  auto answer = router_.Open(*call);
  lane->waiting.emplace_hint(lane->waiting.end(), serial, kj::mv(call));
  if (!lane->stalled) router_.Pump(*lane);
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

// Adds a call to the lists of open calls. Returns the promise for its answer.
kj::Promise<Payload> Router::Open(Outgoing& call) {
  auto paf = kj::newPromiseAndFulfiller<Payload>();
  call.fulfiller = kj::mv(paf.fulfiller);
  call.started = host_.clock().Now();
  deadlines_.emplace_hint(deadlines_.end(), std::pair(call.deadline, call.serial), &call);
  outstanding_bytes_ += call.params.size_bytes();
  WatchDeadlines();
  return kj::mv(paf.promise);
}

// Prepares a call for being sent, or sent again: gives it a new number, counts the attempt, and
// updates its header.
void Router::Number(Outgoing& call) {
  call.number = next_number_++;
  ++call.attempts;
  if (!call.shard || !IsOrdered(call.header)) return;
  Sending& sending = call.header.sending;
  sending = {id_, call.number, call.serial, call.lane->number, 0, first_open_};
  const auto& sent = call.lane->sent;
  for (auto at = sent.rbegin();
       call.lane->in_flight > 0 && at != sent.rend() && sending.previous == 0; ++at) {
    if (const auto open = in_flight_.find(*at); open != in_flight_.end())
      sending.previous = open->second->header.sending.sequence;
  }
  const auto unreported = unreported_.find(*call.shard);
  if (unreported == unreported_.end()) return;
  for (auto& ended = unreported->second; !ended.empty() && sending.ended.size() < kEndedCallsMax;
       ended.pop_back()) {
    if (ended.back() >= first_open_) sending.ended.push_back(ended.back());
  }
}

Router::Outgoing& Router::AddInFlight(kj::Own<Outgoing> call) {
  Lane& lane = *call->lane;
  if (lane.in_flight++ == 0) lane.sent.clear();
  if (lane.sent.size() >= 2 * kLaneWindow) {
    std::erase_if(lane.sent, [this](uint64_t number) { return !in_flight_.contains(number); });
  }
  lane.sent.push_back(call->number);
  return *(in_flight_[lane.sent.back()] = kj::mv(call));
}

void Router::DispatchHere(const Outgoing& call) {
  surroundings_.DispatchHere(kj::heap<InboundCall>(
      call.header, call.params, call.deadline, [this, number = call.number](CallOutcome&& outcome) {
        OnOutcome(number, std::move(outcome));
      }));
}

void Router::Transmit(kj::Own<Outgoing> owned, Place place, const std::string& node) {
  Number(*owned);
  Outgoing& call = AddInFlight(kj::mv(owned));
  call.node = node;
  if (place == Place::kHere) return DispatchHere(call);
  SmallMessage message;
  EncodeCall(call.number, call.header, call.deadline - host_.clock().Now(),
             message.initRoot<wire::CallFrame>());
  call.boot = map()->FindNode(node)->boot;
  links_.Find(node)->stream().Send(wire::KIND_CALL, message, call.params);
}

void Router::OnAnswer(kj::Own<Frame> frame) {
  const uint64_t number = frame->header<wire::AnswerFrame>().getNumber();
  OnOutcome(number, ReadAnswer(kj::mv(frame)));
}

void Router::OnOutcome(uint64_t number, CallOutcome&& outcome) {
  auto it = in_flight_.find(number);
  if (it == in_flight_.end()) return;  // The call has ended, or was sent again.
  auto call = kj::mv(it->second);
  in_flight_.erase(it);
  auto& lane = *call->lane;
  --lane.in_flight;
  if (auto* moved = std::get_if<Moved>(&outcome)) {
    if (map() && moved->map_version > map()->version) surroundings_.NeedNewerMap(map()->version);
    if (moved->come_back_in > absl::ZeroDuration()) Rest(lane, moved->come_back_in);
    Retract(kj::mv(call), std::move(moved->text));
    return;
  }
  AddTrouble(*call, outcome);
  Complete(kj::mv(call), std::move(outcome));
  GoOn(lane);
}

// If the last attempt of a call arrived after the deadline (Worker::Deliver), its error does not
// say why the call took so long. In this case, adds the reason why an earlier attempt was refused.
// Other errors stay as they are, because their texts say whether the call has taken effect.
void Router::AddTrouble(const Outgoing& call, CallOutcome& outcome) {
  const auto* error = std::get_if<kj::Exception>(&outcome);
  if (error == nullptr || call.trouble.empty() || ErrorCodeOf(*error) != ErrorCode::kArrivedLate)
    return;
  outcome.emplace<kj::Exception>(Overloaded(
      absl::StrCat(Words(*error), "; before that: ", call.trouble), ErrorCode::kArrivedLate));
}

// Removes a call that has ended from the lists of open calls.
void Router::Forget(const Outgoing& call) {
  deadlines_.erase({call.deadline, call.serial});
  outstanding_bytes_ -= call.params.size_bytes();
  NoteEnd(call);
}

// The next call to the same shard lets that drop the stored answer (C7).
void Router::NoteEnd(const Outgoing& call) {
  has_ended_[call.serial - first_open_] = true;
  for (; !has_ended_.empty() && has_ended_.front(); ++first_open_) has_ended_.pop_front();
  // By this answer, the shard sees that an earlier call which comes again was overtaken (C8).
  if (const auto& back = call.lane->waiting; !back.empty() && back.begin()->first < call.serial)
    return;
  if (call.serial > first_open_ && call.header.sending.sequence != 0)
    unreported_[*call.shard].push_back(call.serial);
}

void Router::Complete(kj::Own<Outgoing> call, CallOutcome&& outcome) {
  Forget(*call);
  if (const auto* error = std::get_if<kj::Exception>(&outcome)) NoteFailure(call->header, *error);
  Settle(*call->fulfiller, std::move(outcome));
}

// Reports a told call that is not made again (P6.6). Observers are left out, because they may miss
// calls anyway.
void Router::NoteFailure(const CallHeader& header, const kj::Exception& error) {
  if (ToldCall(header.id) == nullptr || error.getType() != kj::Exception::Type::FAILED) return;
  if (IsObserverKey(header.actor.key)) return;
  surroundings_.OnToldCallFailed(header, error);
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
        const bool here = call.node.empty();
        if (here && (call.header.local_epoch != 0 || call.lane->to_observer)) return false;
        const auto* node = here ? newest.FindBoot(routes_.self()) : newest.FindNode(call.node);
        // The process to which the call was sent has ended: the node is not in the map any more, or
        // has a new process. Do not wait for the end of the link, which may not be reported (P1.6).
        if (node == nullptr) return !here;
        if (!here && node->boot != call.boot) return true;
        const bool gone = node->state == NodeState::kFenced || node->state == NodeState::kLeft;
        return gone && (call.lane->to_observer || IsPoolKey(actor.key) ||
                        newest.shards[ShardOf(actor, newest)].primary != node->boot);
      },
      "the node was given up by the cluster");
  PumpStalled();
}

void Router::ForgetMap(const std::string& why) {
  routes_.SetMap(nullptr);
  std::vector<std::pair<absl::Time, uint64_t>> sent;
  for (auto& [due, call] : deadlines_) {
    if (!call->node.empty()) sent.push_back(due);
  }
  for (const auto& due : sent) {
    if (auto it = deadlines_.find(due); it != deadlines_.end()) End(*it->second, Disconnected(why));
  }
}

void Router::RefuseCalls(const std::string& why) {
  refusal_ = why;
  while (!deadlines_.empty()) End(*deadlines_.begin()->second, Failed(why));
}

void Router::RetractWhere(kj::Function<bool(const Outgoing&)> matches, const std::string& why) {
  std::vector<uint64_t> numbers;
  for (auto& [number, call] : in_flight_) {
    if (matches(*call)) numbers.push_back(number);
  }
  std::sort(numbers.begin(), numbers.end());
  for (uint64_t number : numbers) {
    auto it = in_flight_.find(number);
    if (it == in_flight_.end()) continue;
    const auto& call = *it->second;
    if (call.lane->to_observer) {  // The call may have run, so it is not sent again (P6.14).
      OnOutcome(number, Disconnected(absl::StrCat("the call to observer ",
                                                  NameOf(call.header.actor, map().get()),
                                                  " may not have reached it: ", why)));
    } else {
      it->second->may_have_run = true;
      OnOutcome(number, Moved{0, why});
    }
  }
}

void Router::OnLinkUp(const std::string&) { PumpStalled(); }

void Router::OnLinkDown(const std::string& node, const std::string& detail) {
  RetractWhere([&node](const Outgoing& call) { return call.node == node; },
               absl::StrCat("the connection to node ", node, " broke: ", detail));
}

}  // namespace troupe
