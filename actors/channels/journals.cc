#include "troupe/actors/channels/journals.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/call_routes.h"
#include "troupe/actors/channels/client_calls.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// Limits for the unanswered calls of a shard's actors, and for the bytes of their parameters.
constexpr size_t kOpenAsksMax = 1 << 16;
constexpr size_t kOpenAskBytesMax = 256 << 20;
constexpr size_t kBytesForLostShardMax = 64 << 10;           // It may stay lost for days.
constexpr absl::Duration kRenewStepsEvery = absl::Hours(1);  // While their run is attempted.
constexpr absl::Duration kLookAfterMap = absl::Milliseconds(100);

size_t PairOf(const ActorId& caller, const ActorId& callee) { return absl::HashOf(caller, callee); }

kj::Exception GivenUp(const Ask& ask, const ClusterState& map, absl::Duration spent, ShardId to,
                      bool lost) {
  if (lost) return StateLost(to, map);
  return NoAnswer(ask.header, &map, spent,
                  absl::StrCat("sent to shard ", to, "; it may be still running"));
}

}  // namespace

Journals::Journals(Host& host, ChannelLog& log, Owner& owner)
    : host_(host), log_(log), owner_(owner) {}

Journals::~Journals() noexcept {
  const auto end = [](Fulfiller<Payload>& caller) {
    caller.Reject(Disconnected("the shard has moved"));
  };
  for (auto& [letter, wait] : waits_) end(wait.fulfiller);
  for (auto& [run, pause] : pauses_) pause->journals_ = nullptr;
  for (auto& [run, held] : held_) heard_.merge(held);
  for (auto& [place, heard] : heard_) end(heard.fulfiller);
}

// ---- Steps and the log

Journals::Step& Journals::StepOf(Runs::value_type& run, Name name) {
  auto& [kept_name, step] = *run.second.steps.try_emplace(run.second.steps.end(), std::move(name));
  step.caller = run.first.second;
  step.callee = kept_name.second;
  return step;
}

Letter Journals::EntryOf(const Step& step) {
  return Letter({.caller = step.callee,
                 .target = step.caller,
                 .params = step.params.words(),
                 .kind = Letter::Kind::kStep,
                 .note = BytesOfNote(step.note)});
}

Journals::Step& Journals::Insert(const Letter& entry) {
  const auto& note = entry.note<StepNote>();
  auto& named = *runs_.try_emplace({note.run, ActorId(entry.target())}).first;
  Run& run = named.second;
  Step& step = StepOf(named, {note.step, ActorId(entry.content().caller)});
  Drop(run, step);
  step.note = note;
  step.checksum = note.checksum;
  step.params = entry.params();
  run.bytes += step.params.size_bytes();
  run.heard = std::max({run.heard, note.heard, note.timed_out});
  step.cut = step.left_out = true;
  run.rests_since = host_.clock().Now();
  run.shares_waits = true;
  SetReplays(named, true);
  return step;
}

void Journals::Load(HeldLetter& step) { Insert(step).entry = &step; }

std::pair<Journals::Run*, Journals::Step*> Journals::Find(ActorView actor, Id128 id, Id128 name,
                                                          ActorView callee) {
  const auto run = runs_.find(NameView{id, actor});
  if (run == runs_.end()) return {};
  const auto step = run->second.steps.find(NameView{name, callee});
  return {&run->second, step == run->second.steps.end() ? nullptr : &step->second};
}

// Puts the step into the next batch, without asking for one.
void Journals::Enlist(Step& step) {
  unwritten_bytes_ += step.params.size_bytes();
  if (step.unwritten) return;
  unwritten_bytes_ += sizeof step + step.checksum.held_bytes();
  step.unwritten = unwritten_.size();
  unwritten_.push_back(&step);
}

void Journals::NoteChange(Step& step) {
  Enlist(step);
  owner_.MarkDirty();
}

void Journals::Write() {
  if (unwritten_.empty()) return;
  const absl::Time kept_until = host_.clock().Recent() + kRefusedCallWaits + kRenewStepsEvery;
  for (Step* step : unwritten_) {
    if (step == nullptr) continue;
    step->unwritten.reset();
    step->checksum = step->note.checksum = step->checksum.value();  // Frees the arguments.
    if (step->entry != nullptr) log_.Remove(*step->entry);
    step->entry = &log_.Add(EntryOf(*step));
    step->entry->deadline = kept_until;
    step->params = step->entry->params();  // Frees their first copy.
  }
  unwritten_.clear();
  unwritten_bytes_ = 0;
}

void Journals::Drop(Run& run, Step& step) {
  run.bytes -= std::exchange(step.params, {}).size_bytes();
  if (step.unwritten) {
    unwritten_[*std::exchange(step.unwritten, std::nullopt)] = nullptr;
    unwritten_bytes_ -= step.checksum.held_bytes();
  }
  if (step.entry == nullptr) return;
  log_.Remove(*std::exchange(step.entry, nullptr));
  owner_.MarkDirty();
}

// ---- Calls

kj::Promise<Payload> Journals::Call(absl::Time now, ShardId to, Ask&& ask) {
  Wait wait{std::move(ask), now, to};
  auto answer = wait.fulfiller.MakePromise();
  Begin(std::move(wait));
  return answer;
}

// Ends `wait` as an earlier execution has seen it end, or lets it wait for the earlier letter.
// Returns false if the call must be made anew.
bool Journals::Repeat(Step& step, Wait& wait) {
  const Ask& ask = wait.ask;
  const ClusterState& map = owner_.map();
  StepNote& note = step.note;
  const bool cut = std::exchange(step.cut, false);
  step.left_out = false;
  const auto call = [&] {
    return absl::StrCat("method ", ask.header.method_id, " on ", NameOf(ask.header.actor, &map));
  };
  if (note.stale) return false;
  const bool is_kept_failure = !note.query && note.undone && note.outcome == Ending::kError;
  if (step.checksum.value() != ask.checksum && !is_kept_failure) {
    if (note.query) return false;
    note.undone = true;  // Or every attempt would fail.
    wait.fulfiller.Reject(RetryMismatch(call()));
  } else if (note.timed_out != 0 && (cut || note.scope != ScopeState::kNone)) {
    Replay(note.timed_out,
           EndOf(wait, GivenUp(ask, map, ask.deadline - wait.since, wait.to, note.lost)));
  } else if (IsFinal(note)) {
    Replay(note.heard,
           EndOf(wait, note.outcome == Ending::kGone ? ResultGone(call())
                                                     : DecodeOutcome(note.outcome, step.params)));
  } else if (note.outcome == Ending::kOpen && (cut || note.lineage == wait.lineage)) {
    wait.may_ask_again = !cut;
    wait.lineage = note.lineage;
    LookAt(wait.since);
    Await(note.ask, std::move(wait));
  } else {
    return false;
  }
  return true;
}

void Journals::Begin(Wait&& wait) {
  const Ask& ask = wait.ask;
  const ClusterState& map = owner_.map();
  wait.lineage = map.shards[wait.to].lineage;
  AskNote note{
      .run = ask.run.value_or(Id128()), .step = ask.step, .id = {}, .lineage = wait.lineage};
  Name name{ask.step, ask.header.actor};
  auto* const run = ask.run ? &*runs_.try_emplace({*ask.run, ask.caller()}).first : nullptr;
  if (run != nullptr) {
    run->second.rests_since = absl::InfiniteFuture();
    if (const auto known = run->second.steps.find(name); known != run->second.steps.end()) {
      if (Repeat(known->second, wait)) return;
    }
  }
  const size_t steps = run == nullptr ? 0 : run->second.steps.size();
  if (auto why = WhyNotSent(wait, steps)) {
    if (run != nullptr && steps < kStepsMax) {
      Step& step = Record(*run, {note.run, note.step, name.second, ask.checksum}, Ending::kError,
                          EncodeOutcome(kj::cp(*why)));
      step.note.undone = true;
      step.note.scope = ask.scope;
      NoteChange(step);
    }
    return HandOut(EndOf(wait, *std::move(why)));
  }
  const Id128 letter = owner_.PostTo(wait.to, MakeAsk(ask.header, ask.params, note), ask.deadline);
  if (run != nullptr) {
    Step& step = StepOf(*run, std::move(name));
    Drop(run->second, step);
    step.note = {.run = note.run, .step = note.step, .ask = letter, .lineage = wait.lineage};
    step.note.scope = ask.scope;
    step.checksum = ask.checksum;
    NoteChange(step);
  }
  wait.may_ask_again = map.shards[wait.to].state == ShardState::kLost;
  Await(letter, std::move(wait));
}

std::optional<kj::Exception> Journals::WhyNotSent(const Wait& wait, size_t steps) const {
  const auto name = [this](const ActorId& actor) { return NameOf(actor, &owner_.map()); };
  const ActorId& callee = wait.ask.header.actor;
  if (wait.ask.has_begun) return std::nullopt;
  if (wait.ask.deadline <= wait.since) return ArrivedLate(name(callee));
  if (steps >= kStepsMax) {
    return Failed(absl::StrCat("actor ", name(wait.ask.caller()), " has made ", steps,
                               " calls in one method, and its journal is full: divide "
                               "the work, or use Tell()"));
  }
  if (owner_.map().shards[wait.to].state == ShardState::kLost &&
      owner_.BytesWaitingFor(wait.to) >= kBytesForLostShardMax)
    return StateLost(wait.to, owner_.map());
  const size_t bytes = std::max(waiting_bytes_, owner_.BytesWaitingFor(wait.to));
  if (waits_.size() < kOpenAsksMax && bytes < kOpenAskBytesMax) return std::nullopt;
  return Overloaded(absl::StrCat("too many calls are unanswered: ", waits_.size(),
                                 " of one shard, with ", bytes, " bytes; call ", name(callee),
                                 " later"));
}

void Journals::Await(Id128 letter, Wait&& wait) {
  wait.pair = PairOf(wait.ask.caller(), wait.ask.header.actor);
  ++pairs_[wait.pair];
  waiting_bytes_ += wait.ask.params.size_bytes();
  LookAt(wait.may_ask_again ? wait.since : wait.ask.deadline);
  waits_.emplace_hint(waits_.end(), letter, std::move(wait));
}

Journals::Wait Journals::Take(OpenCalls::iterator at) {
  Wait wait = std::move(waits_.extract(at).mapped());
  const auto pair = pairs_.find(wait.pair);
  if (--pair->second == 0) pairs_.erase(pair);
  waiting_bytes_ -= wait.ask.params.size_bytes();
  return wait;
}

bool Journals::Waits(const ActorId& caller, const ActorId& callee) const {
  return !pairs_.empty() && pairs_.contains(PairOf(caller, callee));
}

void Journals::AskAgain(Wait&& wait) {
  if (wait.ask.run && !runs_.contains({*wait.ask.run, wait.ask.caller()})) wait.ask.run.reset();
  wait.to = ShardOf(wait.ask.header.actor, owner_.map());
  if (wait.fulfiller.waiting()) Begin(std::move(wait));
}

bool Journals::WouldSend(const ActorId& actor, std::optional<Id128> id, Id128 name,
                         const ActorId& callee) {
  if (waits_.size() >= kOpenAsksMax || waiting_bytes_ >= kOpenAskBytesMax) return false;
  if (!id) return true;
  const auto [run, step] = Find(actor, *id, name, callee);
  return step == nullptr && (run == nullptr || run->steps.size() < kStepsMax);
}

bool Journals::WasSent(const Ask& ask) {
  const Step* step =
      ask.run ? Find(ask.caller(), *ask.run, ask.step, ask.header.actor).second : nullptr;
  return step != nullptr && !step->note.query && step->note.outcome != Ending::kRefusal;
}

// ---- Time

void Journals::LookAt(absl::Time time) {
  if (time < next_look_) owner_.TickAt(next_look_ = time);
}

void Journals::OnMap(absl::Time now) {
  if (!waits_.empty()) LookAt(now + kLookAfterMap);
}

// The step stays open, because a further attempt of the run waits for the real answer (C13).
void Journals::GiveUp(absl::Time now, Wait&& wait, bool lost) {
  const Ask& ask = wait.ask;
  if (ask.run && !log_.mutations().time_out_forgotten) {
    const auto [run, step] = Find(ask.caller(), *ask.run, ask.step, ask.header.actor);
    if (step != nullptr && wait.fulfiller.waiting()) {
      step->note.timed_out = ++run->heard;
      step->note.lost = lost;
      NoteChange(*step);
    }
  }
  HandOut(EndOf(wait, GivenUp(ask, owner_.map(), now - wait.since, wait.to, lost)));
}

void Journals::EndLateWaits(absl::Time now) {
  const ClusterState& map = owner_.map();
  next_look_ = absl::InfiniteFuture();
  for (auto at = waits_.begin(); at != waits_.end();) {
    const ShardEntry& shard = map.shards[at->second.to];
    const bool lost = shard.state == ShardState::kLost, anew = shard.lineage != at->second.lineage;
    const absl::Time due = std::min(at->second.ask.deadline,
                                    lost ? at->second.since + kBeginsAnew : absl::InfiniteFuture());
    if (now < due && !anew) {
      next_look_ = std::min(next_look_, due);
      ++at;
    } else if (Wait wait = Take(at++); anew && wait.may_ask_again) {
      AskAgain(std::move(wait));
    } else {
      GiveUp(now, std::move(wait), lost || anew);
    }
  }
}

absl::Time Journals::Tick(absl::Time now) {
  if (now >= next_look_) EndLateWaits(now);
  if (now >= next_expiry_) ExpireRuns(now);
  return next_look_;
}

}  // namespace troupe
