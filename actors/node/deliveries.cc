#include "troupe/actors/node/deliveries.h"

#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/backoff.h"

namespace troupe {
namespace {

constexpr Backoff kTellAgain{absl::Milliseconds(20), absl::Seconds(2)};
// Calls to an observer are never repeated, so several can be under way and stay in order (P6.14).
constexpr uint8_t kToldToObserverMax = 16;
constexpr int kDeliveriesPerLookAtSlice = 16;

}  // namespace

bool IsOutsideOfShards(ActorView target) {
  return IsObserverKey(target.key) || IsPoolKey(target.key);
}

Deliveries::Deliveries(Host& host, ActivationWorker& worker, Owner& owner,
                       const ReplicaMutations& mutations)
    : host_(host),
      worker_(worker),
      owner_(owner),
      mutations_(mutations),
      tasks_(host.log(), "told calls could not be delivered") {}

void Deliveries::Stop() { stopped_ = true; }

// ---- Lanes

void Deliveries::Add(HeldLetter& letter) {
  const auto found = lanes_.empty() ? lanes_.end() : lanes_.find(letter.lane());
  Lane& lane = found == lanes_.end() ? MakeLane(letter) : *found->second;
  bytes_ += letter.bytes().size();
  lane.waiting.Push(letter);
  GoOn(lane);
}

Deliveries::Lane& Deliveries::MakeLane(const Letter& letter) {
  auto lane = spare_ != nullptr ? std::move(spare_) : std::make_unique<Lane>();
  lane->name = letter.lane();
  lane->target = 0;
  if (IsOutsideOfShards(letter.target())) {
    lane->caller = std::make_unique<Router::Caller>(worker_.router());
    if (IsObserverKey(letter.target().key)) lane->room = kToldToObserverMax;
  }
  const std::string_view name = lane->name;
  return *lanes_.emplace(name, std::move(lane)).first->second;
}

Deliveries::Lane* Deliveries::LaneOf(const CallHeader& call) const {
  const auto* id = std::get_if<ActorCall>(&call.id);
  if (id == nullptr) return nullptr;
  const auto found = lanes_.find(Letter({id->caller, call.actor}).lane());
  return found == lanes_.end() ? nullptr : found->second.get();
}

// Lists the lane if its next letter may be handed over. Destroys it if it is empty.
void Deliveries::GoOn(Lane& lane) {
  if (lane.listed || lane.room == 0) return;
  if (!lane.waiting.empty()) {
    lane.listed = true;
    ready_.push_back(&lane);
    if (!running_) owner_.DeliverSoon();
  } else if (lane.open == 0) {
    auto ended = lanes_.extract(std::string_view(lane.name));
    if (lane.caller == nullptr) spare_ = std::move(ended.mapped());
  }
}

// ---- Handing over

void Deliveries::Run() {
  if (std::exchange(running_, true)) return;
  KJ_ON_SCOPE_FAILURE(running_ = false);
  for (int count = 1; !ready_.empty() && !stopped_ && owner_.AdmitsLetters(); ++count) {
    if (count % kDeliveriesPerLookAtSlice == 0 && worker_.slice().over()) {
      return tasks_.add(worker_.slice().NextLook(TurnSlice::Actor::kHasRun).then([this] {
        running_ = false;
        Run();
      }));
    }
    Lane& lane = *ready_.front();
    ready_.pop_front();
    lane.listed = false;
    if (lane.room == 0 || lane.waiting.empty()) {  // Reopen() has taken its letter.
      GoOn(lane);
    } else if (lane.caller != nullptr) {
      CallOutside(lane);
    } else if (worker_.congestion().empty() || !SlowDown(lane)) {
      const HeldLetter& letter = Open(lane);
      owner_.Deliver(letter, CallOf(lane, HeaderOf(letter)));
    }
  }
  running_ = false;
}

// Returns true if the lane pauses. Only a flood stops it, because a congestion may wait for it.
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
  --lane.room;
  ++lane.open;
  return *(lane.running = &lane.waiting.Pop());
}

CallHeader Deliveries::HeaderOf(const HeldLetter& letter) {
  Letter::Content content = letter.content();
  using enum ActorCall::ByLetter;
  // An observer recognizes repeats by `lineage` and `turn`.
  return {.actor = ActorId(content.target),
          .interface_id = content.interface_id,
          .method_id = content.method_id,
          .id = ActorCall{.caller = ActorId(content.caller),
                          .lineage = letter.number().epoch,
                          .turn = letter.number().seq,
                          .id = letter.id(),
                          .told = true,
                          .descent = content.descent,
                          .by_letter = content.kind == Letter::Kind::kReturned ? kReturned
                                       : letter.interrupted()                  ? kInterrupted
                                                                               : kYes},
          .metadata = std::move(content.metadata)};
}

kj::Own<InboundCall> Deliveries::CallOf(Lane& lane, CallHeader&& header) {
  return kj::heap<InboundCall>(
      std::move(header), lane.running->params(), absl::InfiniteFuture(),
      [this, &lane](CallOutcome&& outcome) { End(lane, *lane.running, outcome); });
}

kj::Own<InboundCall> Deliveries::Reopen(CallHeader cut) {
  Lane* const lane = LaneOf(cut);
  if (lane == nullptr || lane->room == 0 || lane->waiting.empty()) return {};
  if (lane->waiting.front().id() != std::get<ActorCall>(cut.id).id) return {};
  cut.id = HeaderOf(Open(*lane)).id;
  return CallOf(*lane, std::move(cut));
}

void Deliveries::CallOutside(Lane& lane) {
  // The rest of the router's room is for the calls that somebody waits for.
  if (worker_.router().nearly_full()) return Pause(lane, nullptr);
  HeldLetter& letter = Open(lane);
  const auto end = [this, &lane, &letter](auto&& outcome) { End(lane, letter, kj::mv(outcome)); };
  const absl::Time deadline = host_.clock().Now() + kDeadlineDefault;
  tasks_.add(lane.caller->Call(HeaderOf(letter), letter.params(), deadline, nullptr)
                 .then([end](Payload&& results) { end(results); },
                       [end](kj::Exception&& error) { end(error); }));
  GoOn(lane);
}

// ---- Outcomes

void Deliveries::End(Lane& lane, HeldLetter& letter, const CallOutcome& outcome) {
  if (stopped_) return;
  ++lane.room;
  --lane.open;
  const auto* error = std::get_if<kj::Exception>(&outcome);
  const bool failed = error != nullptr && error->getType() == kj::Exception::Type::FAILED;
  if (!std::holds_alternative<Payload>(outcome) && !failed && !IsObserverKey(letter.target().key)) {
    mutations_.repeat_overtaken ? lane.waiting.Push(letter) : lane.waiting.PushFront(letter);
    return Pause(lane, error);
  }
  lane.pause = absl::ZeroDuration();
  bytes_ -= letter.bytes().size();
  GoOn(lane);
  owner_.OnDone(letter, failed ? error : nullptr);
}

// Logs the first error, and that with which the pause reaches its maximum.
void Deliveries::Pause(Lane& lane, const kj::Exception* error) {
  const absl::Time now = host_.clock().Now();
  const auto before = std::exchange(lane.pause, kTellAgain.Next(lane.pause));
  if (!std::exchange(lane.listed, true)) paused_.emplace(now + lane.pause, &lane);
  owner_.TickAt(now + lane.pause);
  const bool notable =
      before == absl::ZeroDuration() || (lane.pause == kTellAgain.max && before < lane.pause);
  if (error == nullptr || !notable) return;
  const auto held_back = worker_.retry_warnings().Admit(now);
  if (!held_back) return;
  const Letter::Content letter = lane.waiting.front().content();
  host_.log().Warning("a told call has no answer yet, and is sent again",
                      {{"actor", worker_.NameOf(ActorId(letter.caller))},
                       {"to", worker_.NameOf(ActorId(letter.target))},
                       {"error", Words(*error)},
                       {"not_logged", *held_back}});
}

void Deliveries::Tick(absl::Time now) {
  while (!paused_.empty() && paused_.begin()->first <= now)
    ready_.push_back(paused_.extract(paused_.begin()).mapped());
  if (has_ready()) owner_.DeliverSoon();
  if (!paused_.empty()) owner_.TickAt(paused_.begin()->first);
}

const Letter* Deliveries::FindRefused() const {
  const Lane* lane = paused_.empty() ? nullptr : paused_.rbegin()->second;
  const bool for_long = lane != nullptr && lane->pause == kTellAgain.max && !lane->waiting.empty();
  return for_long ? &lane->waiting.front() : nullptr;
}

std::map<Congestion::Place, std::pair<const Letter*, size_t>> Deliveries::FindBacklogs(
    size_t bytes) const {
  std::map<Congestion::Place, std::pair<const Letter*, size_t>> out;
  if (bytes_ < bytes) return out;
  for (const auto& [name, lane] : lanes_) {
    if (lane->waiting.empty()) continue;
    const Letter& letter = lane->waiting.front();
    if (lane->target == 0) lane->target = Congestion::OfActor(ActorId(letter.target()));
    out.try_emplace(lane->target, &letter, 0).first->second.second += lane->waiting.bytes();
  }
  std::erase_if(out, [bytes](const auto& entry) { return entry.second.second < bytes; });
  return out;
}

}  // namespace troupe
