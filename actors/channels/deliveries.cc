#include "troupe/actors/channels/deliveries.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/channels/notes.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/actors/state/replica_mutations.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/backoff.h"

namespace troupe {
namespace {

constexpr Backoff kTellAgain{absl::Milliseconds(20), absl::Seconds(2)};
// Calls to an observer are never retried, so several can be under way and stay in order (P6.14).
constexpr uint8_t kToldToObserverMax = 16;
constexpr uint16_t kAwaitedAtOnceMax = 256;
constexpr Backoff kHandOverAgain{absl::Milliseconds(5), absl::Milliseconds(40)};
constexpr int kDeliveriesPerLookAtSlice = 16;
constexpr size_t kLaneTroubleBytesMax = 300;

LaneKind KindOf(const Letter& letter) {
  return letter.told() ? LaneKind::kTold : LaneKind::kAwaited;
}

// Returns how much of its lane's room the letter takes while it is open. A letter without a
// deadline takes all the room, so that no later letter can overtake it.
int RoomOf(const Letter& letter) { return letter.patient() ? kAwaitedAtOnceMax : 1; }

// Lets the actor find the letter that stands for its call.
void Tie(CallHeader& call, HeldLetter& letter) { std::get<ActorCall>(call.id).letter = &letter; }

// Returns false for a letter that a module relies on, such as the outcome of a transaction.
bool MayBeDropped(const Letter& told) {
  const Letter::Content call = told.content();
  return call.interface_id != kActivationInterface || (HasFlag(call, kReturns) && !told.urgent());
}

// Returns true if this error ends the one-way call, instead of leading to a retry. UNIMPLEMENTED is
// retried, because a node with a newer program may still come, unless the sender has marked the
// call as optional or its time has lapsed.
bool EndsForGood(const Letter& told, kj::Exception::Type error, absl::Time wall_now) {
  if (error != kj::Exception::Type::UNIMPLEMENTED) return error == kj::Exception::Type::FAILED;
  const ReplyNote note = ReplyNoteOf(told);
  return note.optional || absl::ToUnixSeconds(wall_now) >= note.lapses;
}

}  // namespace

bool IsOutsideOfShards(ActorView target) {
  return IsObserverKey(target.key) || IsPoolKey(target.key);
}

Deliveries::Deliveries(Host& host, ChannelWorker& worker, Owner& owner)
    : host_(host),
      worker_(worker),
      owner_(owner),
      tasks_(host.log(), "one-way calls could not be delivered") {}

void Deliveries::Stop() { stopped_ = true; }

uint32_t Deliveries::Milliseconds() const {
  return static_cast<uint32_t>((host_.timer().now() - kj::origin<kj::TimePoint>()) /
                               kj::MILLISECONDS);
}

void Deliveries::Add(HeldLetter& letter) {
  letter.waits_since = Milliseconds();
  (letter.told() ? bytes_ : awaited_bytes_) += letter.bytes().size();
  LetterQueue& queue = letter.told() && !letter.urgent() ? arrived_ : pressing_;
  if (queue.empty() && !running_) owner_.DeliverSoon();
  queue.Push(letter);
}

// ---- Lanes

void Deliveries::Enqueue(HeldLetter& letter) {
  Lane& lane = LaneOf(letter);
  lane.waiting.Push(letter);
  GoOn(lane);
}

Deliveries::Lanes& Deliveries::AllLanes() {
  while (!pressing_.empty()) Enqueue(pressing_.Pop());
  while (!arrived_.empty()) Enqueue(arrived_.Pop());
  return lanes_;
}

Deliveries::Lane::Lane(const Letter& letter)
    : name(letter.lane()), kind(KindOf(letter)), room(letter.told() ? 1 : kAwaitedAtOnceMax) {}

Deliveries::Lane& Deliveries::LaneOf(const Letter& letter) {
  if (const auto found = lanes_.find(letter.lane()); found != lanes_.end()) return *found->second;
  auto lane = std::make_unique<Lane>(letter);
  if (letter.told() && IsOutsideOfShards(letter.target())) {
    lane->caller = std::make_unique<Router::Caller>(worker_.router());
    if (IsObserverKey(letter.target().key)) lane->room = kToldToObserverMax;
  }
  Lane& made = *lane;
  made.place = lanes_.emplace(made.name, std::move(lane)).first;
  return made;
}

void Deliveries::MakeReady(Lane& lane) {
  (lane.kind == LaneKind::kTold ? ready_told_ : ready_awaited_).push_back(&lane);
}

Deliveries::Lane* Deliveries::TakeReady(LaneKind kind) {
  const auto may_go = [this](const Lane& cold) {
    return cold.waiting.empty() || owner_.MayTell(cold.waiting.front().target());
  };
  auto& ready = kind == LaneKind::kAwaited                 ? ready_awaited_
                : !cold_.empty() && may_go(*cold_.front()) ? cold_
                                                           : ready_told_;
  if (ready.empty() || stopped_ || !owner_.AdmitsLetters(kind)) return nullptr;
  Lane* const lane = ready.front();
  ready.pop_front();
  lane->listed = false;
  return lane;
}

// Marks the lane as ready if its next letter may be handed over. Destroys the lane if it has no
// letters left.
void Deliveries::GoOn(Lane& lane) {
  if (lane.listed || lane.room <= 0) return;
  if (!lane.waiting.empty()) {
    lane.listed = true;
    MakeReady(lane);
    if (!running_) owner_.DeliverSoon();
  } else if (lane.open == 0) {
    lanes_.erase(lane.place);
  }
}

// ---- Handing over

void Deliveries::Run() {
  using enum TurnSlice::Actor;
  if (std::exchange(running_, true)) return;
  bool interrupted = false;
  KJ_DEFER(running_ = interrupted);
  TurnSlice& slice = worker_.slice();
  // If the time slice is used up, new one-way letters stay here. In a mailbox they would wait just
  // as long, and each would need a lane.
  const bool told_wait = slice.used_up();
  bool goes_on = true;
  for (int count = 1; goes_on && !stopped_; ++count) {
    interrupted = count % kDeliveriesPerLookAtSlice == 0 && slice.over();
    if (interrupted) return slice.Wait(*this, kHasRun);
    goes_on = HandOverNext(pressing_);
    goes_on |= !told_wait && HandOverNext(arrived_);
    if (!has_ready_lane()) continue;
    goes_on |= HandOverNext(LaneKind::kAwaited);
    goes_on |= HandOverNext(LaneKind::kTold);
  }
  if (!arrived_.empty() && !stopped_) slice.Wait(*this, kHasWaited, arrived_.size());
}

void Deliveries::OnSlice() {
  // If a slice has ended before all letters had run, sort them into lanes, so that their callers
  // take turns.
  if (running_) AllLanes();
  running_ = false;
  Run();
}

// These two return false if no letter was ready.
bool Deliveries::HandOverNext(LetterQueue& arrived) {
  if (arrived.empty()) return false;
  HeldLetter& letter = arrived.Pop();
  MustWait(letter) ? Enqueue(letter) : HandOver(letter);
  return true;
}

bool Deliveries::HandOverNext(LaneKind kind) {
  Lane* const lane = TakeReady(kind);
  if (lane != nullptr) HandOver(*lane);
  return lane != nullptr;
}

// Returns true if a letter that has just arrived cannot be handed over right now.
bool Deliveries::MustWait(const Letter& letter) const {
  if (!lanes_.empty() && lanes_.contains(letter.lane())) return true;
  if (!owner_.AdmitsLetters(KindOf(letter))) return true;
  if (!letter.told()) return !HasRoomFor(letter);
  return !worker_.congestion().empty() || IsOutsideOfShards(letter.target()) || !cold_.empty() ||
         !owner_.MayTell(letter.target());
}

// Hands over a letter that has no lane. It gets one unless its call ends at once with results.
void Deliveries::HandOver(HeldLetter& letter) {
  auto call =
      kj::heap<InboundCall>([&] { return HeaderOf(letter); }, letter.params(), letter.deadline);
  Tie(call->ChangeHeader(), letter);
  const auto deliver = [&](kj::Own<InboundCall> call) { owner_.Deliver(letter, kj::mv(call)); };
  auto results = InboundCall::Attend(kj::mv(call), deliver, [&](CallHeader&) {
    Lane& lane = LaneOf(letter);
    lane.waiting.PushFront(letter);
    return AnswerOf(lane, Open(lane));
  });
  if (!results || stopped_) return;
  (letter.told() ? bytes_ : awaited_bytes_) -= letter.bytes().size();
  owner_.OnDone(letter, *std::move(results));
}

bool Deliveries::HasRoomFor(const Letter& awaited) const {
  // A letter without a deadline takes its memory whether it is open or not, and the calls that are
  // open may be waiting for it. So it is never held back.
  return awaited.urgent() || awaited.patient() ||
         open_awaited_bytes_ < worker_.memory().budget().HeldCallBytesMax(awaited.bytes().size());
}

void Deliveries::HandOver(Lane& lane) {
  if (lane.room <= 0 || lane.waiting.empty()) return GoOn(lane);  // Its letter is open already.
  if (lane.caller != nullptr) return CallOutside(lane);
  if (lane.kind == LaneKind::kTold) {
    if (!worker_.congestion().empty() && SlowDown(lane)) return;
    lane.listed = !owner_.MayTell(lane.waiting.front().target());
    if (lane.listed) return cold_.push_back(&lane);
    HeldLetter& letter = Open(lane);
    return owner_.Deliver(letter, CallOf(lane, letter));
  }
  const size_t held_bytes = open_awaited_bytes_;
  const bool has_room = HasRoomFor(lane.waiting.front());
  HeldLetter& letter = Open(lane);
  auto call = CallOf(lane, letter);
  ++lane.open;  // Keeps the lane alive.
  if (!lane.trouble.empty() && letter.deadline <= host_.clock().Now()) {
    call->Finish(
        Overloaded(absl::StrCat("no answer to a call to ", worker_.NameOf(call->header().actor),
                                " before its deadline: ", lane.trouble)));
  } else if (!has_room) {
    call->Finish(Overloaded(absl::StrCat("too many calls are unanswered: they take ", held_bytes,
                                         " bytes of memory of node ", worker_.node(),
                                         "; call again later")));
  } else {
    owner_.Deliver(letter, kj::mv(call));
  }
  --lane.open;
  if (!stopped_) GoOn(lane);
}

// Returns true if the lane must pause because of a congestion. A mere congestion delays each letter
// once, because it may end only when these letters have run. Only a flood stops the lane.
bool Deliveries::SlowDown(Lane& lane) {
  using enum Congestion::Pace;
  const Letter& letter = lane.waiting.front();
  const auto pace = worker_.congestion().PaceOf(letter.postmark().to, ActorId(letter.target()),
                                                letter.content().method_id);
  if (pace == kFull || (pace == kSlow && std::exchange(lane.slowed, false))) return false;
  lane.slowed = lane.listed = true;
  owner_.TickAt(paused_.emplace(host_.clock().Now() + kCongestionEvery, &lane)->first);
  return true;
}

HeldLetter& Deliveries::Open(Lane& lane) {
  lane.room -= RoomOf(lane.waiting.front());
  ++lane.open;
  if (lane.kind == LaneKind::kAwaited) open_awaited_bytes_ += lane.waiting.front().bytes().size();
  lane.opened = &lane.waiting.front();
  return lane.waiting.Pop();
}

InboundCall::Answer Deliveries::AnswerOf(Lane& lane, HeldLetter& letter) {
  return [this, &lane, &letter](CallOutcome&& outcome) { End(lane, letter, outcome); };
}

kj::Own<InboundCall> Deliveries::CallOf(Lane& lane, HeldLetter& letter) {
  auto call = kj::heap<InboundCall>(HeaderOf(letter), letter.params(), letter.deadline,
                                    AnswerOf(lane, letter));
  Tie(call->ChangeHeader(), letter);
  return call;
}

InboundCall::Answer Deliveries::OpenNewest(CallHeader& call) {
  const Letter& newest = pressing_.back();
  Lane& lane = *AllLanes().at(newest.lane());
  HeldLetter& letter = Open(lane);
  Tie(call, letter);
  return AnswerOf(lane, letter);
}

kj::Own<InboundCall> Deliveries::Reopen(CallHeader cut) {
  const auto* id = std::get_if<ActorCall>(&cut.id);
  if (id == nullptr) return {};
  for (const auto kind : {Letter::Kind::kAsk, Letter::Kind::kCall}) {
    const auto found =
        AllLanes().find(Letter({.caller = id->caller, .target = cut.actor, .kind = kind}).lane());
    if (found == lanes_.end() || found->second->room <= 0) continue;
    Lane& lane = *found->second;
    LetterQueue earlier;
    KJ_DEFER(lane.waiting.PushFront(earlier));
    for (; !lane.waiting.empty(); earlier.Push(lane.waiting.Pop())) {
      if (IdOfCall(lane.waiting.front()) != id->id) continue;
      auto call = CallOf(lane, Open(lane));
      call->SetMetadata(std::move(cut.metadata));  // As the interceptors have left it.
      return call;
    }
  }
  return {};
}

void Deliveries::CallOutside(Lane& lane) {
  // The rest of the router's room is for the calls that somebody waits for.
  if (worker_.router().nearly_full()) return Pause(lane, nullptr);
  HeldLetter& letter = Open(lane);
  const auto end = [this, &lane, &letter](auto&& outcome) { End(lane, letter, kj::mv(outcome)); };
  const absl::Time deadline =
      host_.clock().Now() + (IsPoolKey(letter.target().key) ? kDeadlineMax : kDeadlineDefault);
  tasks_.add(lane.caller->Call(HeaderOf(letter), letter.params(), deadline)
                 .then([end](Payload&& results) { end(results); },
                       [end](kj::Exception&& error) { end(error); }));
  GoOn(lane);
}

// ---- Outcomes

void Deliveries::End(Lane& lane, HeldLetter& letter, const CallOutcome& outcome) {
  if (stopped_) return;
  const auto* error = outcome.error();
  const auto* moved = outcome.moved();
  const bool again = error != nullptr && IsRetried(letter, *error);
  if (again && letter.told() && HasWaitedTooLong(lane) && MayBeDropped(letter)) {
    return End(
        lane, letter,
        Failed(absl::StrCat("the calls of this caller were refused for a week: ", Words(*error))));
  }
  lane.room += RoomOf(letter);
  --lane.open;
  if (!letter.told()) open_awaited_bytes_ -= letter.bytes().size();
  if (moved != nullptr || again) {
    lane.waiting.Insert(letter);
    lane.trouble = moved != nullptr ? moved->text : Words(*error).substr(0, kLaneTroubleBytesMax);
    // Moved without a text only means that the activation has ended, so retry at once.
    return moved != nullptr && moved->text.empty() ? GoOn(lane) : Pause(lane, error);
  }
  lane.pause = absl::ZeroDuration();
  if (error == nullptr) lane.refused_since = absl::InfiniteFuture();
  if (!letter.timed()) lane.trouble.clear();
  (letter.told() ? bytes_ : awaited_bytes_) -= letter.bytes().size();
  GoOn(lane);
  owner_.OnDone(letter, outcome);
}

bool Deliveries::IsRetried(const HeldLetter& letter, const kj::Exception& error) const {
  if (letter.told()) {
    return !IsObserverKey(letter.target().key) &&
           !EndsForGood(letter, error.getType(), worker_.WallNow());
  }
  if (letter.has_run || error.getType() == kj::Exception::Type::FAILED) return false;
  // A refusal tells the caller that nothing has happened. So it is not passed on if the run has had
  // effects, or if the caller has set no deadline because it cannot be undone any more.
  return (letter.patient() && !Mutated(kRefusalReachesMethod)) || owner_.HasEffects(letter);
}

bool Deliveries::HasWaitedTooLong(Lane& lane) {
  const absl::Time now = host_.clock().Now();
  lane.refused_since = std::min(lane.refused_since, now);
  return now - lane.refused_since >= kRefusedCallWaits;
}

// Pauses the lane, for longer each time. Logs the error only when the pause reaches its maximum,
// because a retry that soon succeeds is of no interest.
void Deliveries::Pause(Lane& lane, const kj::Exception* error) {
  const absl::Time now = host_.clock().Now();
  const Backoff& backoff =
      lane.kind == LaneKind::kTold || error != nullptr ? kTellAgain : kHandOverAgain;
  const auto before = std::exchange(lane.pause, backoff.Next(lane.pause));
  if (!std::exchange(lane.listed, true)) paused_.emplace(now + lane.pause, &lane);
  owner_.TickAt(now + lane.pause);
  const bool notable = lane.pause == kTellAgain.max && before < lane.pause;
  if (error == nullptr || !notable) return;
  const auto held_back = worker_.retry_warnings().Admit(now);
  if (!held_back) return;
  const Letter::Content letter = lane.waiting.front().content();
  host_.log().Warning("a call is refused again and again, and is still retried",
                      {{"actor", worker_.NameOf(ActorId(letter.caller))},
                       {"to", worker_.NameOf(ActorId(letter.target))},
                       {"error", Words(*error)},
                       {"not_logged", *held_back}});
}

void Deliveries::Tick(absl::Time now) {
  while (!paused_.empty() && paused_.begin()->first <= now)
    MakeReady(*paused_.extract(paused_.begin()).mapped());
  if (has_ready()) owner_.DeliverSoon();
  if (!paused_.empty()) owner_.TickAt(paused_.begin()->first);
}

const Letter* Deliveries::FindRefused() const {
  const Lane* lane = paused_.empty() ? nullptr : paused_.rbegin()->second;
  const bool for_long = lane != nullptr && lane->pause == kTellAgain.max && !lane->waiting.empty();
  return for_long ? &lane->waiting.front() : nullptr;
}

std::map<Congestion::Place, std::pair<const Letter*, size_t>> Deliveries::FindBacklogs(
    size_t bytes, size_t lane_bytes) {
  std::map<Congestion::Place, std::pair<const Letter*, size_t>> out;
  if (bytes_ + AllLanes().size() * lane_bytes < bytes) return out;
  for (const auto& [name, lane] : lanes_) {
    const bool in_mailbox = lane->open == 1 && lane->caller == nullptr;
    if (lane->kind == LaneKind::kAwaited || (lane->waiting.empty() && !in_mailbox)) continue;
    const Letter& letter = in_mailbox ? *lane->opened : lane->waiting.front();
    if (lane->target == 0) lane->target = Congestion::OfActor(ActorId(letter.target()));
    out.try_emplace(lane->target, &letter, 0).first->second.second +=
        lane_bytes + lane->waiting.bytes() + (in_mailbox ? letter.bytes().size() : 0);
  }
  std::erase_if(out, [bytes](const auto& entry) { return entry.second.second < bytes; });
  return out;
}

// ---- For operators

size_t Deliveries::NoteWaits(LongestWait& longest) const {
  size_t count = arrived_.size();
  for (const auto& [name, lane] : lanes_) {
    if (lane->kind != LaneKind::kTold || lane->waiting.empty()) continue;
    count += lane->waiting.size();
    const HeldLetter& oldest = lane->waiting.front();
    const absl::Duration time = absl::Milliseconds(Milliseconds() - oldest.waits_since);
    if (time <= longest.time || !lane->trouble.empty()) continue;
    longest = {time, absl::StrCat("with ", lane->waiting.size() - 1, " more one-way calls of ",
                                  worker_.NameOf(ActorId(oldest.content().caller)), " to ",
                                  worker_.NameOf(ActorId(oldest.target())))};
  }
  return count;
}

std::vector<Deliveries::Waiting> Deliveries::ListTold() {
  std::vector<Waiting> out;
  for (const auto& [name, lane] : AllLanes()) {
    if (lane->waiting.empty() || lane->waiting.front().timed()) continue;
    const Letter::Content first = lane->waiting.front().content();
    out.push_back({std::string(name), ActorId(first.caller), ActorId(first.target),
                   lane->waiting.size(), lane->trouble});
  }
  return out;
}

// The lane may become empty here. But it is listed or has an open letter, so GoOn() will destroy it
// later.
size_t Deliveries::Drop(const Waiting& waiting, const kj::Exception& why) {
  const auto found = lanes_.find(waiting.lane);
  if (found == lanes_.end()) return 0;
  LetterQueue& kept = found->second->waiting;
  LetterQueue all = std::exchange(kept, {}), dropped;
  while (!all.empty()) {
    HeldLetter& letter = all.Pop();
    letter.dropped = MayBeDropped(letter) && !owner_.HasEffects(letter);
    (letter.dropped ? dropped : kept).Push(letter);
  }
  (found->second->kind == LaneKind::kTold ? bytes_ : awaited_bytes_) -= dropped.bytes();
  const size_t count = dropped.size();
  while (!dropped.empty()) owner_.OnDone(dropped.Pop(), kj::cp(why));
  return count;
}

}  // namespace troupe
