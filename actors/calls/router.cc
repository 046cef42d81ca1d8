#include "troupe/actors/calls/router.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/call_wire.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/calls/plain_client.h"
#include "troupe/actors/calls/proxied_call.h"
#include "troupe/actors/calls/session_call.h"
#include "troupe/actors/calls/wait_method.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

// Limits for the open calls of a Router, and for the bytes of their parameters. If a limit is
// reached, further calls get OVERLOADED.
constexpr size_t kOutstandingMax = 1 << 16;
constexpr size_t kOutstandingBytesMax = 256 << 20;
// A lane has at most so many calls in flight, so that one caller cannot fill an actor's mailbox.
// Its further calls wait in the Router.
constexpr size_t kLaneWindow = 256;
// One timer looks at the deadlines of all calls, so a call may fail up to this much too late.
constexpr absl::Duration kDeadlineCheck = absl::Milliseconds(20);

// Stalled lanes are tried again after this pause.
constexpr absl::Duration kRetryPause = absl::Milliseconds(5);
// With many stalled lanes, the pause is longer, so that the attempts leave time for other work.
constexpr absl::Duration kRetryPausePerLane = absl::Microseconds(5);
// After so many attempts, the pauses of a proxied call grow with its age.
constexpr int kQuickProxiedAttempts = 8;

// Returns the sequence of the nearest earlier call of the lane that a shard keeps in order, or 0.
uint64_t PreviousSequence(const OpenCalls::Call& call) {
  for (auto* at = call.earlier_in_lane(); at != nullptr; at = at->earlier_in_lane()) {
    if (at->header.sending.sequence != 0) return at->header.sending.sequence;
  }
  return 0;
}

bool HostsType(const ClusterState& map, Boot node, uint64_t type) {
  const NodeEntry* const entry = map.FindBoot(node);
  return entry != nullptr && std::ranges::binary_search(entry->types, type);
}

}  // namespace

Router::Router(Host& host, LinkPool& links, Surroundings& surroundings, Boot self)
    : host_(host),
      surroundings_(surroundings),
      routes_(links, surroundings, self),
      next_pooled_(host.RandomId().lo),
      id_(self == 0 ? host.RandomId() : Id128{kWorkerSender, host.RandomId().lo}),
      tasks_(host.log(), "routing task failed") {}

// ---- Beginning and sending calls

Router::Caller::~Caller() noexcept(false) {
  while (Lane* lane = owner_.first_lane()) {
    while (OpenCalls::Call* call = lane->first()) {
      const auto why =
          absl::StrCat("the caller of ", NameOf(call->header.actor, router_.map().get()),
                       " has ended, so it is not known whether the call took effect");
      router_.Complete(*call, Disconnected(why));
    }
    router_.DropIfEmpty(*lane);
  }
}

kj::Promise<Payload> Router::Caller::Call(CallHeader header, Payload params, absl::Time deadline) {
  return router_.Begin(owner_, std::move(header), std::move(params), router_.host_.clock().Recent(),
                       deadline);
}

kj::Promise<Payload> Router::Caller::Call(CallHeader header, Payload params,
                                          const SendOptions& options, const CallMetadata& metadata,
                                          bool fail_fast) {
  header.metadata = metadata.And(options.metadata);
  header.is_read = options.is_read;
  if (fail_fast || options.fail_fast) header.patience = wire::Patience::FAIL_FAST;
  if (options.id) {
    header.id = ClientCall{*options.id, kChosenId};
    if (options.session) ProxyForSession(*options.session, header);
  }
  const absl::Time now = router_.host_.clock().Now();
  return router_.Begin(owner_, std::move(header), std::move(params), now,
                       now + std::min(options.TimeLimit(), kDeadlineMax));
}

// A call passes some twenty small functions here, and as many in OnAnswer(). Both are flattened,
// because entering and leaving those functions would cost about as much as their work.
[[gnu::flatten]] kj::Promise<Payload> Router::Begin(OpenCalls::Owner& owner, CallHeader&& header,
                                                    Payload&& params, absl::Time now,
                                                    absl::Time deadline) {
  if (!refusal_.empty()) return Failed(refusal_);
  if (auto why = WhyNotCallable(header, params, map().get())) return *std::move(why);
  if (auto why = WhyNoRoomFor(owner, header, params)) return *std::move(why);
  if (IsPoolKey(header.actor.key) && NumberOfPoolKey(header.actor.key) != kToNewestSchema)
    header.actor.key = PoolKey(next_pooled_++);
  // A call to an observer gets no id, because the observer's client could use the id to make calls
  // in this Router's name.
  if (auto* id = std::get_if<ClientCall>(&header.id);
      id != nullptr && id->sequence == 0 && !IsObserverKey(header.actor.key))
    *id = {id_, calls_.next_serial()};
  // A call that waits for an actor's news stays in flight for long. It gets a lane of its own,
  // because a stalled lane could not go on until that call is answered.
  const bool waits_for_news = IsWait(header);
  if (waits_for_news && outstanding() >= kOutstandingMax / 2)
    deadline = std::min(deadline, now + kDeadlineWithoutWait);

  // The call of a session has no order, and must not hold up those of other principals (C25).
  const bool is_alone = waits_for_news || header.sending.sender.hi == kSessionSender;
  Call& call = calls_.Add(owner, std::move(header), std::move(params),
                          is_alone ? OpenCalls::Order::kAlone : OpenCalls::Order::kInLane);
  call.may_have_run = call.header.patience == wire::Patience::MAY_HAVE_RUN;
  call.started = now;
  call.deadline = deadline;
  auto answer = call.fulfiller.MakePromise();
  first_deadline_ = std::min(first_deadline_, deadline);
  WatchDeadlines();
  if (const Stall* stall = StallOf(call.lane())) {
    RefuseIfImpatient(call, *stall);
  } else {
    Pump(call.lane());
  }
  return answer;
}

std::optional<kj::Exception> Router::WhyNoRoomFor(const OpenCalls::Owner& owner,
                                                  const CallHeader& header,
                                                  const Payload& params) const {
  const auto name = [&] { return NameOf(header.actor, map().get()); };
  if (outstanding() >= kOutstandingMax) {
    return Overloaded(absl::StrCat("more than ", kOutstandingMax, " calls are unanswered; call ",
                                   name(), " later"));
  }
  if (outstanding_bytes() + params.size_bytes() > kOutstandingBytesMax) {
    return Overloaded(absl::StrCat("too many calls are unanswered: their parameters take ",
                                   outstanding_bytes(), " bytes; at most ", kOutstandingBytesMax,
                                   " are allowed; call ", name(), " later"));
  }
  // A client that is slow to answer for its observer must not use up the Router's room.
  if (IsObserverKey(header.actor.key) && !IsWait(header)) {
    const Lane* lane = calls_.FindLane(owner, header.actor);
    if (lane != nullptr && lane->size() >= kLaneWindow) {
      return Overloaded(absl::StrCat(kLaneWindow, " calls of this caller to observer ", name(),
                                     " are unanswered; call it later"));
    }
  }
  return std::nullopt;
}

bool Router::nearly_full() const {
  return outstanding() >= kOutstandingMax / 4 * 3 ||
         outstanding_bytes() >= kOutstandingBytesMax / 4 * 3;
}

// Sends as many waiting calls of the lane as it may. Destroys the lane if it has no calls left.
void Router::Pump(Lane& lane) {
  // A call to this process can end while it is being sent. The loop below then goes on by itself,
  // whereas a recursion could overflow the stack.
  if (lane.pumping) return;
  if (const Stall* stall = StallOf(lane); stall && !stall->rests_until && lane.in_flight() == 0)
    stalled_.erase(lane.id());
  while (lane.first_waiting() != nullptr && lane.in_flight() < kLaneWindow && !StallOf(lane)) {
    if (WaitsForRead(*lane.first_waiting())) break;  // The end of that read pumps again.
    lane.pumping = true;
    KJ_DEFER(lane.pumping = false);
    if (!SendNext(lane)) MarkStalled(lane);
  }
  DropIfEmpty(lane);
}

// Returns true if `call` may change its actor, and an earlier read of its lane is open (C8). All
// earlier calls are in flight. No change has passed a read among them, so only the last one
// matters.
bool Router::WaitsForRead(const Call& call) const {
  const Call* earlier = call.earlier_in_lane();
  if (earlier == nullptr || call.lane().owner().is_shared || !IsOrdered(call.header)) return false;
  while (earlier != nullptr && !IsOrdered(earlier->header)) earlier = earlier->earlier_in_lane();
  if (earlier == nullptr || !earlier->shard) return false;  // An observer's read is not sent again.
  const CallHeader &first = earlier->header, &second = call.header;
  if (first.method_id == second.method_id && first.interface_id == second.interface_id)
    return false;
  const auto reads = [this](const CallHeader& header) {
    return header.is_read || header.only_reads || surroundings_.IsReadOnlyMethod(header);
  };
  if (IsFromPlainClient(second) && !HostsType(*map(), routes_.self(), second.actor.type))
    return true;  // Nobody here can tell a read from a change.
  if (!reads(first) || reads(second)) return false;
  // An erasure is meant to end a read that is stuck, so nothing before it is held back either.
  const Call* later = &call;
  for (size_t i = 0; later != nullptr && i < kLaneWindow; ++i, later = later->later_in_lane()) {
    if (IsErase(later->header)) return false;
  }
  return true;
}

// Sends the first waiting call of the lane, or ends it if it can never be sent. Returns false if
// the call must go on waiting.
bool Router::SendNext(Lane& lane) {
  using enum CallRoutes::Place;
  Call& call = *lane.first_waiting();
  if (call.attempts > 0 && !call.fulfiller.waiting()) {
    Complete(call, Disconnected("cancelled"));
    return true;
  }
  const CallHeader& header = call.header;
  CallRoutes::Destination to =
      header.local_epoch != 0 ? CallRoutes::Destination{.place = kHere, .shard = header.local_shard}
                              : routes_.Find(header.actor, lane.boot, call.attempts);
  // If this call went to another node than the calls in flight, or failed, it would overtake them.
  if (lane.in_flight() > 0 && (to.boot != lane.boot || to.place == kNowhere || to.place == kLost))
    return false;
  const auto is_pooled = [&] { return IsPoolKey(header.actor.key); };
  if (to.place == kNowhere || (to.place == kLost && !is_pooled() &&
                               host_.clock().Now() - call.started < kRestartsEmptyWithin)) {
    call.trouble = std::move(to.why);
    return false;
  }
  if (to.place == kLost) {
    Complete(call, is_pooled() ? Unimplemented(to.why) : Overloaded(to.why, ErrorCode::kStateLost));
    return true;
  }
  // A shard that has restarted empty does not know whether an earlier sending has run, nor which
  // calls its method has made. So the call must not run there.
  const uint64_t lineage = to.shard ? map()->shards[*to.shard].lineage : 0;
  if (lineage != call.lineage && call.may_have_run && call.attempts > 0) {
    Complete(call, StateLost(*to.shard, *map()));
    return true;
  }
  call.shard = to.shard;
  call.lineage = lineage;
  lane.boot = to.boot;
  Transmit(call, ChooseLink(call, to));
  return true;
}

// Returns the link to the worker that has the call's shard, if there is one, and else `to.link`. A
// lane changes its link only while it has no call in flight, because MayHaveOvertaken() relies on
// the order of its answers (C8).
Link* Router::ChooseLink(Call& call, const CallRoutes::Destination& to) {
  Lane& lane = call.lane();
  // A call that waits for news would keep an extra link open for ever.
  Link* const best = to.link != nullptr && to.shard && !IsWait(call.header)
                         ? surroundings_.WorkerLinkFor(*to.shard, to.boot)
                         : nullptr;
  if (lane.in_flight() == 0) lane.worker_link = best;
  return lane.worker_link != nullptr ? lane.worker_link : to.link;
}

// Sends the call by `link`, or hands it to this process if `link` is null. All earlier calls of its
// lane are in flight.
void Router::Transmit(Call& call, Link* link) {
  uint64_t number = next_number_++;
  if (IsProxied(call.header, id_)) {
    number = DescribeProxiedSending(call, number);
  } else if (call.shard && IsOrdered(call.header)) {
    DescribeOwnSending(call, number);
  }
  call.header.sending.lineage = call.lineage;
  if (call.may_have_run) call.header.patience = wire::Patience::MAY_HAVE_RUN;
  ++call.attempts;
  calls_.MarkSent(call, number);
  if (link == nullptr) {
    const auto answer = [this, number](CallOutcome&& outcome) {
      OnOutcome(number, std::move(outcome));
    };
    return surroundings_.DispatchHere(
        kj::heap<InboundCall>(call.header, call.params, call.deadline, answer));
  }
  SendCall(link->stream(), number, call.header, call.deadline - host_.clock().Recent(),
           call.params);
}

// Fills in the fields by which the shard runs the call once and in order (C7, C8).
void Router::DescribeOwnSending(Call& call, uint64_t number) {
  Sending& sending = call.header.sending;
  sending = {.sender = id_,
             .number = number,
             .sequence = call.serial(),
             .lane = call.lane().id(),
             .previous = PreviousSequence(call),
             .first_open = calls_.oldest()->serial()};
  for (auto& ended = UnreportedTo(*call.shard);
       !ended.empty() && sending.ended.size() < kEndedCallsMax; ended.pop_back()) {
    if (ended.back() >= sending.first_open) sending.ended.push_back(ended.back());
  }
}

// Completes the fields that the sender of a proxied call has set. Returns the sending's number.
uint64_t Router::DescribeProxiedSending(Call& call, uint64_t own_number) {
  constexpr uint64_t kOwnBits = (uint64_t{1} << kProxyShift) - 1;
  Sending& sending = call.header.sending;
  sending.number = (sending.number & ~kOwnBits) | (own_number & kOwnBits);
  // The shard must not forget a call that this Router may send again, whatever the sender says.
  sending.first_open = std::min(sending.first_open, call.lane().first()->header.sending.sequence);
  const Call* earlier = call.earlier_in_lane();
  sending.previous = earlier == nullptr ? 0 : earlier->header.sending.sequence;
  return sending.number;
}

// ---- Ending calls

[[gnu::flatten]] void Router::OnAnswer(Frame& frame) {
  ReceivedAnswer answer = ReadAnswer(frame);
  OnOutcome(answer.number, std::move(answer.outcome));
}

void Router::OnOutcome(uint64_t number, CallOutcome&& outcome) {
  Call* const call = calls_.FindInFlight(number);
  if (call == nullptr) return;  // The call has ended, has been sent again, or has never existed.
  if (auto* moved = outcome.moved()) return OnSentBack(*call, std::move(*moved));
  // The error "arrived late" does not say why the call took so long, nor whether an earlier sending
  // has run. If the Router knows more, the call stays open until Expire() gives a better error.
  if (const auto* error = outcome.error();
      error && !call->trouble.empty() && ErrorCodeOf(*error) == ErrorCode::kArrivedLate)
    return;
  End(*call, std::move(outcome));
}

// Makes a call in flight wait for its next sending.
[[gnu::noinline]] void Router::OnSentBack(Call& call, Moved&& moved) {
  if (map() && moved.map_version > map()->version) surroundings_.NeedNewerMap(map()->version);
  // `call` is still in flight, and so keeps its lane stalled and alive while other calls end here.
  Stall& stall = MarkStalled(call.lane());
  if (moved.come_back_in > absl::ZeroDuration() && !stall.rests_until) {
    stall.rests_until = stall.busy_until =
        host_.clock().Now() + std::min(moved.come_back_in, kRestMax);
    for (Call* next = call.lane().first_waiting(); next != nullptr;) {
      Call& other = *std::exchange(next, next->later_in_lane());
      if (!other.in_flight()) RefuseIfImpatient(other, stall);
    }
  }
  // The sender of a proxied call can number it so that the shard always sends it back. That must
  // not keep two nodes busy.
  if (call.attempts > kQuickProxiedAttempts && !stall.rests_until && IsProxied(call.header, id_))
    stall.rests_until = host_.clock().Now() + (host_.clock().Now() - call.started) / 8;
  call.may_have_run |= moved.may_have_run;
  if (!call.fulfiller.waiting()) return End(call, Disconnected("cancelled"));
  calls_.MarkWaiting(call);
  call.trouble = std::move(moved.text);
  RefuseIfImpatient(call, stall);
}

// Ends the call, and lets its lane go on. May destroy the lane.
void Router::End(Call& call, CallOutcome&& outcome) {
  Lane& lane = call.lane();
  Complete(call, std::move(outcome));
  Pump(lane);
}

// Gives the outcome to the caller, and destroys the call. The lane stays.
void Router::Complete(Call& call, CallOutcome&& outcome) {
  // The shard learns of the end of the oldest call by Sending::first_open, and of any other by
  // Sending::ended. It then drops the stored answer (C7).
  if (call.shard && call.header.sending.sender == id_ && &call != calls_.oldest() &&
      !MayHaveOvertaken(call, outcome))
    UnreportedTo(*call.shard).push_back(call.serial());
  const auto removed = calls_.Remove(call);
  Settle(removed->fulfiller, std::move(outcome));
}

// Returns true if the call may have run before an earlier call of its lane that is still open. The
// shard must then remember it, to refuse that earlier call when it is sent again (C8).
bool Router::MayHaveOvertaken(const Call& call, const CallOutcome& outcome) const {
  if (call.earlier_in_lane() == nullptr) return false;
  const Call* waiting = call.lane().first_waiting();
  if (waiting != nullptr && waiting->serial() < call.serial()) return true;
  // All earlier calls are in flight. If the shard had sent one of them back, that would have
  // arrived before this call's answer. But a time-out can come first, or the link may have lost it.
  return outcome.results() == nullptr && call.deadline <= host_.clock().Now();
}

std::vector<uint64_t>& Router::UnreportedTo(ShardId shard) {
  if (shard >= unreported_.size()) unreported_.resize(shard + 1);
  return unreported_[shard];
}

void Router::DropIfEmpty(Lane& lane) {
  if (lane.size() == 0 && StallOf(lane) != nullptr) stalled_.erase(lane.id());
  calls_.DropIfEmpty(lane);
}

// ---- Stalled lanes

Router::Stall* Router::StallOf(const Lane& lane) {
  const auto found = stalled_.find(lane.id());
  return found == stalled_.end() ? nullptr : &found->second;
}

[[gnu::noinline]] Router::Stall& Router::MarkStalled(Lane& lane) {
  RetryLater(0);
  return stalled_.try_emplace(lane.id(), Stall{&lane}).first->second;
}

// Ends a waiting call that is to fail fast, if its lane rests because of overload. The call that
// has caused the rest may be patient, and may even be another user's (C20).
[[gnu::noinline]] void Router::RefuseIfImpatient(Call& call, const Stall& stall) {
  if (call.header.patience != wire::Patience::FAIL_FAST || call.may_have_run) return;
  const absl::Duration left = stall.busy_until - host_.clock().Now();
  if (left <= absl::ZeroDuration()) return;
  End(call, Overloaded(absl::StrCat("a call to ", NameOf(call.header.actor, map().get()),
                                    " did not run: its node has more work than it can do; "
                                    "call again in ",
                                    absl::ToInt64Milliseconds(left) + 1, " ms"),
                       ErrorCode::kBusy));
}

// Tries all stalled lanes that neither rest nor have a call in flight. Returns how many of them had
// not rested before; for these, a newer map could help.
size_t Router::PumpStalled() {
  const absl::Time now = host_.clock().Now();
  size_t tried = 0;
  // Pump() changes stalled_, so each step looks up the next lane by its id.
  uint64_t id = 0;
  for (auto at = stalled_.begin(); at != stalled_.end(); at = stalled_.upper_bound(id)) {
    id = at->first;
    Stall& stall = at->second;
    Lane& lane = *stall.lane;
    if (lane.in_flight() > 0 || stall.rests_until > now) continue;
    if (std::exchange(stall.rests_until, std::nullopt)) {
      // The calls that go out now tell the worker that they have waited for their turn (C20).
      Call* call = lane.first();
      for (size_t i = 0; i < kLaneWindow && call != nullptr; ++i, call = call->later_in_lane()) {
        wire::Patience& patience = call->header.patience;
        if (patience != wire::Patience::FAIL_FAST) patience = wire::Patience::HAS_WAITED;
      }
    } else {
      ++tried;
    }
    KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { Pump(lane); })) {
      host_.log().Error("calls could not be sent", {{"lane", id}, {"error", Words(*e)}});
      if (lane.in_flight() == 0) MarkStalled(lane);  // Nothing else would try it again.
    }
  }
  return tried;
}

// Makes sure that PumpStalled() runs after a pause, and again for as long as lanes are stalled.
void Router::RetryLater(size_t lanes) {
  if (std::exchange(retrying_, true)) return;
  const absl::Duration pause = std::max(kRetryPause, lanes * kRetryPausePerLane);
  tasks_.add(host_.timer().afterDelay(ToKj(pause)).then([this] {
    const size_t stalled = stalled_.size();
    KJ_DEFER(retrying_ = false; if (stalled > 0) RetryLater(stalled));
    if (PumpStalled() > 0 && map()) surroundings_.NeedNewerMap(map()->version);
  }));
}

// ---- Events that concern many calls

// Runs `act` for each call that matches now, the oldest first. `act` may begin and end any calls.
void Router::ForEach(Matches matches, absl::FunctionRef<void(Call&)> act) {
  std::vector<uint64_t> serials;
  for (const Call* call = calls_.oldest(); call != nullptr; call = call->later()) {
    if (matches(*call)) serials.push_back(call->serial());
  }
  for (const uint64_t serial : serials) {
    if (Call* call = calls_.FindBySerial(serial)) act(*call);
  }
}

void Router::OnMap(SharedMap map) {
  if (routes_.map() && map->version <= routes_.map()->version) return;
  routes_.SetMap(std::move(map));
  refusal_.clear();
  RetractWhere([this](const Call& call) { return IsGivenUp(call); },
               "the node was given up by the cluster");
  PumpStalled();
}

// Returns true if the map says that no answer is to be expected for this call in flight.
bool Router::IsGivenUp(const Call& call) const {
  const ActorId& actor = call.header.actor;
  // A call to this node can be given up, too, because it may wait for a blocked worker (P8.3). But
  // local calls and calls to observers have no other place to go.
  const bool here = call.lane().boot == 0;
  if (here && (call.header.local_epoch != 0 || IsObserverKey(actor.key))) return false;
  const NodeEntry* node = map()->FindBoot(here ? routes_.self() : call.lane().boot);
  // If the process is no longer in the map, it has ended. Do not wait for the end of its link,
  // which may never be reported (P1.6).
  if (node == nullptr) return !here;
  return !node->alive() && (IsObserverKey(actor.key) || IsPoolKey(actor.key) ||
                            map()->shards[ShardOf(actor, *map())].primary != node->boot);
}

void Router::OnLinkDown(const std::string& node, const std::string& detail) {
  // Calls to processes that are not in the map have been retracted already, by OnMap().
  const NodeEntry* entry = map() ? map()->FindNode(node) : nullptr;
  if (entry == nullptr) return;
  const auto went_by_it = [boot = entry->boot](const Call& call) {
    return call.lane().boot == boot && call.lane().worker_link == nullptr;
  };
  RetractWhere(went_by_it, absl::StrCat("the connection to node ", node, " broke: ", detail));
}

void Router::OnWorkerLinkDown(const Link& link, const std::string& detail) {
  RetractWhere([&link](const Call& call) { return call.lane().worker_link == &link; },
               absl::StrCat("the connection to node ", link.peer().node, " broke: ", detail));
}

bool Router::HasCallsOn(const Link& link) const {
  for (const Call* call = calls_.oldest(); call != nullptr; call = call->later()) {
    if (call->in_flight() && call->lane().worker_link == &link) return true;
  }
  return false;
}

// Stops waiting for the answers of the matching calls in flight, and sends these calls again.
void Router::RetractWhere(Matches matches, const std::string& why) {
  const auto retract = [&](Call& call) {
    if (!IsObserverKey(call.header.actor.key))
      return OnOutcome(call.number(), Moved{.text = why, .may_have_run = true});
    // An observer stores no answers, so a second sending could run the call twice (P6.14).
    End(call,
        Disconnected(absl::StrCat("the call to observer ", NameOf(call.header.actor, map().get()),
                                  " may not have reached it: ", why)));
  };
  ForEach([&](const Call& call) { return call.in_flight() && matches(call); }, retract);
}

void Router::ForgetMap(const std::string& why) {
  routes_.SetMap(nullptr);
  ForEach([](const Call& call) { return call.attempts > 0 && call.lane().boot != 0; },
          [&](Call& call) { End(call, Disconnected(why)); });
}

void Router::RefuseCalls(const std::string& why) {
  refusal_ = why;
  ForEach([](const Call&) { return true; }, [&](Call& call) { End(call, Failed(why)); });
}

// Makes sure that deadlines are checked for as long as calls are open.
void Router::WatchDeadlines() {
  if (std::exchange(watching_deadlines_, true)) return;
  tasks_.add(host_.timer().afterDelay(ToKj(kDeadlineCheck)).then([this] {
    watching_deadlines_ = false;
    if (calls_.size() > 0) WatchDeadlines();
    if (const absl::Time now = host_.clock().Now(); now >= first_deadline_) Expire(now);
  }));
}

// Ends the calls whose deadlines have passed, and finds the first deadline of the others.
void Router::Expire(absl::Time now) {
  const auto is_late = [&](const Call& call) {
    if (call.deadline > now) first_deadline_ = std::min(first_deadline_, call.deadline);
    return call.deadline <= now;
  };
  first_deadline_ = absl::InfiniteFuture();
  ForEach(is_late, [&](Call& call) {
    End(call, NoAnswer(call.header, map().get(), now - call.started, Whereabouts(call)));
  });
}

// For error texts: says how far the call has come, and what has held it up.
std::string Router::Whereabouts(const Call& call) const {
  const NodeEntry* node = map() ? map()->FindBoot(call.lane().boot) : nullptr;
  std::string text = call.attempts == 0  ? "not sent"
                     : !call.in_flight() ? "waiting to be sent again"
                     : node == nullptr   ? "waiting at this node"
                                         : "sent to node " + node->name;
  absl::StrAppend(&text, ", attempt ", call.attempts);
  if (!call.trouble.empty())
    absl::StrAppend(&text, call.in_flight() ? "; before that: " : "; ", call.trouble);
  return text;
}

}  // namespace troupe
