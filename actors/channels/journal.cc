#include "troupe/actors/channels/journal.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/call_origin.h"
#include "troupe/actors/calls/call_routes.h"
#include "troupe/actors/calls/limits.h"
#include "troupe/actors/channels/dead_letters.h"
#include "troupe/actors/channels/journals.h"
#include "troupe/actors/module_context.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/names/hash_input.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/actors/state/replica_mutations.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/backoff.h"
#include "troupe/runtime/invariant.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr size_t kOpenAskBytesMax = 256 << 20;  // The parameters of one run's unanswered calls.
constexpr Backoff kQueryAgain{absl::Milliseconds(20), absl::Seconds(1)};
// A correct replay can be held back for a moment, while another of its tasks reads.
constexpr absl::Duration kPausedAfter = absl::Seconds(1);
constexpr size_t kEffectsDescribedMax = 16;
constexpr size_t kClaimedListedMax = 64;

// The place of an outcome says in which order the run has heard it, and counts from 1. Two values
// are special. An outcome at kAtOnce has no place in the order, and is handed out before all
// others. One at kAfterAll is handed out only when no other is left.
constexpr uint32_t kAtOnce = 0, kAfterAll = UINT32_MAX;

// The first halves of the names of the journal's own steps, which have no callee.
enum OwnStep : uint64_t { kParamsStep = 1, kSeedStep, kClockStep };

kj::Exception ExecutionEnded() { return Disconnected("the calling actor has been deactivated"); }

// Keeps the list of Journal::ListClaimed() for a run of `caller`.
void ListIfClaimed(const StepKey& step, const ActorId& caller, RecycledList<ActorId>& claimed) {
  const bool is_of_module = step.interface_id == kActivationInterface && step.callee.type != 0;
  if (!is_of_module || step.callee == caller || std::ranges::count(claimed, step.callee) > 0)
    return;
  if (claimed.size() == kClaimedListedMax) claimed.pop_front();
  claimed.push_back(step.callee);
}

}  // namespace

// Counts a query as open, from its beginning until it has an outcome or its promise is dropped.
class Journal::OpenQuery {
 public:
  OpenQuery(Journal& journal, StepKey&& key, Query&& query, const Step* known)
      : key(std::move(key)),
        query(std::move(query)),
        journal_(journal.shared_from_this()),
        execution_(journal.executions_),
        listed_(journal.open_queries_.insert(journal.open_queries_.end(), this)) {
    if (this->query.kind == Query::Kind::kRead) ++journal.lanes_[this->key.callee].open_reads;
    if (known != nullptr && known->note.outcome == Ending::kGone)
      journal.pending_places_.insert(*(place = known->note.heard));
  }
  ~OpenQuery() {
    if (query.kind == Query::Kind::kEffect && !closed_ && !is_stale()) {
      journal_->execution_->task_group().Add(
          Failed(absl::StrCat("the request ", key.callee.key,
                              " was dropped before its answer, and may or may not have arrived: "
                              "await the task of Fetch()")));
    }
    Close();
  }

  bool is_stale() const { return journal_->executions_ != execution_; }

  void Close() {
    if (is_stale() || std::exchange(closed_, true)) return;
    Journal& journal = *journal_;
    journal.open_queries_.erase(listed_);
    if (place) {
      journal.pending_places_.erase(journal.pending_places_.find(*place));
      journal.settle_next_.RequestBeforeLast();
    }
    if (query.kind != Query::Kind::kRead) return;
    const auto lane = journal.lanes_.find(key.callee);
    --lane->second.open_reads;
    journal.SendReady(lane);
  }

  const StepKey key;
  Query query;
  std::optional<uint32_t> place;  // Set if an earlier execution has heard its outcome.
  std::string trouble;            // The last refusal.

 private:
  const std::shared_ptr<Journal> journal_;
  const uint32_t execution_;
  const RecycledList<OpenQuery*>::iterator listed_;
  bool closed_ = false;
};

Journal::Journal(Journals& shard, ActorId actor, Id128 run)
    : shard_(&shard), actor_(std::move(actor)), run_(run) {}

Journal::~Journal() noexcept = default;

// ---- Beginning and end

void Journal::Attach(Execution& execution) { execution_ = &execution; }

void Journal::Detach() {
  if (std::exchange(execution_, nullptr) == nullptr) return;
  ++executions_;
  for (auto& [place, heard] : heard_) heard.fulfiller.Reject(ExecutionEnded());
  for (auto at = lanes_.begin(); at != lanes_.end();) {
    Lane& lane = at->second;
    for (Wait& wait : lane.unsent) {
      open_effects_ -= wait.ask.is_effect;
      wait.fulfiller.Reject(ExecutionEnded());
    }
    lane.unsent.clear();
    lane.open_reads = 0;
    at = lane.open_letters == 0 ? lanes_.erase(at) : std::next(at);
  }
  unmade_effects_ = effects_;
  for (auto& [name, step] : steps_) {
    step.made = false;
    for (Wait& wait : step.waits) wait.fulfiller.Reject(ExecutionEnded());
    step.waits.clear();
  }
  replays_ = true;
  accepts_ = false;
  open_bytes_ = last_place_ = draws_ = 0;
  open_queries_.clear();
  heard_.clear();
  pending_places_.clear();
  now_.reset();
  held_since_ = absl::InfiniteFuture();
  await_catching_up_.clear();
  if (awaits_settling_.waiting()) awaits_settling_.Reject(ExecutionEnded());
}

// Ends the execution and cuts the journal off from its shard, but leaves its steps in the log.
void Journal::Close() {
  Detach();
  shard_ = nullptr;
}

void Journal::Forget() {
  if (shard_ == nullptr) return;
  Journals& shard = *shard_;
  Close();
  unwritten_.clear();
  for (auto& [name, step] : steps_) {
    if (step.entry != nullptr) shard.RemoveEntry(*step.entry);
  }
  steps_.clear();
  if (shared_) shard.Remove(*this);
}

kj::Promise<void> Journal::WhenSettled(const kj::Maybe<kj::Exception>& failure) {
  if (catching_up()) {
    NoteHeldBack(failure == nullptr
                     ? "has ended"
                     : absl::StrCat("has thrown (", Words(KJ_ASSERT_NONNULL(failure)), ")"));
  }
  return awaits_settling_.MakePromise();
}

void Journal::Refuse(kj::Exception why) {
  if (execution_ == nullptr || refusal_) return;
  // This is no TROUPE_INVARIANT, because a module can cause it (CallScope::RefuseMethod()).
  KJ_ASSERT(!has_effects() || kHasMutations);
  refusal_.emplace(kj::mv(why));
  execution_->OnRefused();
}

// ---- The record

// A refused call has never happened, so its step counts as absent.
Journal::Step* Journal::Find(Id128 id, ActorView callee) {
  const auto at = steps_.find(NameView{id, callee});
  return at == steps_.end() || at->second.note.outcome == Ending::kRefusal ? nullptr : &at->second;
}

// Returns the recorded step that this execution is making again, and notes that it has made it.
// Returns null if the step is new. An effect with other arguments counts as new, so the recorded
// one stays unmade, and the run is paused (R6). May change the id in `key`.
Journal::Step* Journal::Match(StepKey& key, bool is_effect) {
  if (!replays_) return nullptr;
  const auto differs = [&key](const Step* step) {
    return step != nullptr && !key.checksum.Matches(step->checksum.value());
  };
  Step* step = Find(key.id, key.callee);
  // A replay may make a query with other arguments. The next replay may need the first record
  // again, so the new query gets another id, and both are kept. But the calls of a module lead up
  // to its effect, so they match regardless if an operator has accepted that effect.
  const bool is_accepted =
      accepts_ && key.callee.type != 0 && key.interface_id == kActivationInterface;
  if (differs(step) && !step->note.is_effect && !is_accepted) {
    const auto id_at = [&, id = key.id](uint32_t level) {
      return Id128{id.hi ^ (key.checksum.AtLevel(level) | 1), id.lo};
    };
    key.id = id_at(1);  // The format level may have risen since the query was recorded.
    if (Find(key.id, key.callee) == nullptr && shard_ != nullptr)
      key.id = id_at(shard_->map().format_level);
    step = Find(key.id, key.callee);
  }
  if (differs(step) && !accepts_ && !Mutated(kDivergenceIgnored)) return nullptr;
  if (step == nullptr && accepts_ && is_effect && key.callee.type != 0)
    step = FindUnmadeEffect(&key);
  if (step != nullptr && !std::exchange(step->made, true) && step->note.is_effect) {
    --unmade_effects_;
    GoOn();
  }
  return step;
}

// Returns the earliest recorded effect that this execution has not made, or null. If `like` is set,
// only calls of the same method count.
Journal::Step* Journal::FindUnmadeEffect(const StepKey* like) {
  Step* found = nullptr;
  for (auto& [name, step] : steps_) {
    const bool fits = like == nullptr || (step.callee->type == like->callee.type &&
                                          step.interface_id == like->interface_id &&
                                          step.method_id == like->method_id);
    if (!fits || step.made || !step.note.is_effect) continue;
    // An open step has no place yet, and the subtraction makes it the last.
    if (found == nullptr || step.note.heard - 1 < found->note.heard - 1) found = &step;
  }
  return found;
}

// Adds a step that this execution has made, or overwrites the step of that name. The step is no
// effect until SetEffect() says so.
Journal::Step& Journal::Record(StepKey&& key, Ending outcome, Payload params) {
  auto& [name, step] = *steps_.try_emplace(steps_.end(), Name{key.id, std::move(key.callee)});
  SetEffect(step, false);
  step.note = {.run = run_, .step = key.id, .outcome = outcome};
  step.callee = &name.second;
  step.interface_id = key.interface_id;
  step.method_id = key.method_id;
  step.checksum = std::move(key.checksum);
  step.made = true;
  outcome_bytes_ += params.size_bytes() - step.outcome.size_bytes();
  step.outcome = std::move(params);
  Enlist(step);
  return step;
}

void Journal::SetEffect(Step& step, bool is_effect) {
  const int change = is_effect - std::exchange(step.note.is_effect, is_effect);
  effects_ += change;
  if (!step.made) unmade_effects_ += change;
  // The effects that a replay has yet to make are among the recorded ones (R6).
  TROUPE_INVARIANT(unmade_effects_ <= effects_, unmade_effects_, effects_);
}

// Notes that the step has changed, so that the next Write() puts it into the log.
void Journal::Enlist(Step& step) {
  unwritten_bytes_ += step.outcome.size_bytes();
  if (std::exchange(step.unwritten, true)) return;
  unwritten_bytes_ += sizeof step + step.checksum.held_bytes();
  unwritten_.push_back(&step);
}

void Journal::Share() {
  if (shard_ == nullptr) return;
  if (!std::exchange(shared_, true)) {
    shard_->Add(shared_from_this());
    execution_->OnShared();
  }
  shard_->unwritten_bytes_ += std::exchange(unwritten_bytes_, 0);
  if (!std::exchange(listed_, true)) shard_->WriteSoon(shared_from_this());
}

void Journal::Write() {
  listed_ = false;
  for (Step* step : unwritten_) {
    step->unwritten = false;
    step->note.checksum = step->checksum.AtLevel(shard_->map().format_level);
    step->checksum = step->note.checksum;  // Frees the arguments.
    if (step->entry != nullptr) shard_->log_.Remove(*step->entry);
    step->entry = &shard_->log_.Add(Letter({.caller = *step->callee,
                                            .target = actor_,
                                            .interface_id = step->interface_id,
                                            .method_id = step->method_id,
                                            .params = step->outcome.words(),
                                            .kind = Letter::Kind::kStep,
                                            .note = BytesOfNote(step->note)}));
    step->outcome = step->entry->params();  // Frees its first copy.
  }
  unwritten_.clear();
  unwritten_bytes_ = 0;
}

void Journal::Load(HeldLetter& entry) {
  const Letter::Content content = entry.content();
  const auto& note = entry.note<StepNote>();
  const auto [at, is_new] = steps_.try_emplace(Name{note.step, ActorId(content.caller)});
  if (!is_new) return shard_->RemoveEntry(entry);
  Step& step = at->second;
  step.note = note;
  step.note.is_effect = false;
  step.callee = &at->first.second;
  step.interface_id = content.interface_id;
  step.method_id = content.method_id;
  step.checksum = note.checksum;
  step.outcome = entry.params();
  step.entry = &entry;
  step.made = false;
  SetEffect(step, note.is_effect != 0);
  outcome_bytes_ += step.outcome.size_bytes();
  places_ = std::max(places_, note.heard);
  shared_ = replays_ = true;
  if (!step.awaits_answer()) return;
  Lane& lane = lanes_[*step.callee];
  ++lane.open_letters;
  lane.lone_effect_is_open |= note.is_lone != 0;
  open_effects_ += step.note.is_effect;
}

// Returns the error for a new call or effect if the journal has reached one of its limits (R5).
std::optional<kj::Exception> Journal::WhyFull() const {
  if (!lacks_queries_ && steps_.size() + open_effects_ < kStepsMax &&
      outcome_bytes_ <= kJournalBytesMax && open_bytes_ < kOpenAskBytesMax)
    return std::nullopt;
  return Failed(absl::StrCat(
      "the journal of this method of ", NameOf(actor_, &shard_->map()), " is full, with ",
      steps_.size(), " steps, ", outcome_bytes_, " bytes of results and ", open_bytes_,
      " bytes of open calls, so it can change nothing more: divide the work, or use Tell()"));
}

// ---- Values that a replay must see again

std::optional<uint64_t> Journal::RecallOrNote(Id128 name, uint64_t choice) {
  if (const Step* step = Find(name, {})) return step->checksum.value();
  // Such a step has its value in place of a checksum.
  if (steps_.size() < kStepsMax) {
    Record({.id = name, .callee = {}, .checksum = choice}, Ending::kResults, {});
  } else {
    lacks_queries_ = true;
  }
  return std::nullopt;
}

absl::Time Journal::Now(absl::FunctionRef<absl::Time()> clock) {
  if (now_ && now_->first == last_place_) return now_->second;
  // The time of a run never goes back, although the clock of a new primary may be behind.
  const absl::Time read = std::max(clock(), now_ ? now_->second : absl::InfinitePast());
  uint64_t nanos = static_cast<uint64_t>(absl::ToUnixNanos(read));
  if (shard_ != nullptr && !Mutated(kClockNotRecorded))
    nanos = RecallOrNote({kClockStep, last_place_}, nanos).value_or(nanos);
  return now_.emplace(last_place_, absl::FromUnixNanos(static_cast<int64_t>(nanos))).second;
}

uint64_t Journal::Random() {
  if (!seed_) {
    const Id128 fresh = shard_ == nullptr ? Id128() : shard_->host_.RandomId();
    seed_ = {RecallOrNote({kSeedStep, 0}, fresh.hi).value_or(fresh.hi),
             RecallOrNote({kSeedStep, 1}, fresh.lo).value_or(fresh.lo)};
  }
  return HashInput(seed_->hi, seed_->lo).Add(draws_++).Hash("");
}

void Journal::KeepParams(const Payload& params) {
  Record({.id = {kParamsStep, 0}, .callee = {}}, Ending::kResults, params);
}

Payload Journal::KeptParams() const {
  const auto at = steps_.find(NameView{{kParamsStep, 0}, {}});
  return at == steps_.end() ? Payload() : at->second.outcome;
}

// ---- Letters

bool Journal::HasLettersFor(const ActorId& callee) const {
  const auto lane = lanes_.find(callee);
  return lane != lanes_.end() && (lane->second.open_letters > 0 || !lane->second.unsent.empty());
}

bool Journal::MayCallDirectly(const ActorId& callee) const {
  return execution_ != nullptr && !replays_ && !refusal_ && !lanes_.contains(callee) && !WhyFull();
}

void Journal::NoteDirectRead(StepKey&& key, const Payload& results) {
  has_called_ = true;
  Record(std::move(key), Ending::kResults, results);
}

kj::Promise<Payload> Journal::NoteDirectChange(StepKey&& key, Payload results) {
  if (execution_ == nullptr) return ExecutionEnded();
  has_called_ = true;
  const uint32_t place = ++places_;
  Step& step = Record(std::move(key), Ending::kResults, results);
  step.note.heard = place;
  SetEffect(step, true);
  Share();
  return InOrder(place, std::move(results));
}

void Journal::NoteNoEffect(Id128 id, const ActorId& callee) {
  Step* const step = Find(id, callee);
  if (step == nullptr || step->awaits_answer() || !step->note.is_effect) return;
  SetEffect(*step, false);
  Enlist(*step);
}

kj::Promise<Payload> Journal::Call(Ask&& ask) {
  if (execution_ == nullptr) return ExecutionEnded();
  if (refusal_) return kj::NEVER_DONE;
  has_called_ = true;
  ListIfClaimed(ask.key, actor_, claimed_);
  Step* const known = Match(ask.key, ask.is_effect);
  if (known != nullptr && known->note.outcome == Ending::kResults) return Replay(*known);
  if (known == nullptr && !ask.has_begun && !catching_up()) {
    if (auto why = WhyFull()) return RejectedCall(*std::move(why));
  }
  Wait wait{std::move(ask), shard_->host_.clock().Recent()};
  auto answer = wait.fulfiller.MakePromise();
  if (known != nullptr && !known->awaits_answer()) {
    HandOutAnswer(*known, std::move(wait));
    return answer;
  }
  open_bytes_ += wait.ask.params.size_bytes();
  known != nullptr ? known->waits.push_back(std::move(wait)) : Enqueue(std::move(wait));
  return answer;
}

void Journal::Enqueue(Wait&& wait) {
  open_effects_ += wait.ask.is_effect;
  const auto lane = lanes_.try_emplace(wait.ask.key.callee).first;
  lane->second.unsent.push_back(std::move(wait));
  if (lane->second.unsent.size() == 1) SendReady(lane);
}

// Sends the letters of a lane that need not wait any longer. Destroys the lane if it is empty.
void Journal::SendReady(Lanes::iterator at) {
  Lane& lane = at->second;
  while (!lane.unsent.empty() && !refusal_ && TrySend(lane, lane.unsent.front()))
    lane.unsent.pop_front();
  if (lane.unsent.empty() && lane.open_letters == 0 && lane.open_reads == 0) lanes_.erase(at);
  if (settled()) awaits_settling_.Fulfill();
}

// Sends the call, or ends it if it cannot leave in time. Returns false if it must go on waiting.
bool Journal::TrySend(Lane& lane, Wait& wait) {
  const Ask& ask = wait.ask;
  if (lane.open_reads > 0 || lane.lone_effect_is_open) return false;
  if (ask.is_effect && catching_up()) {
    NoteHeldBack("calls " + Describe(ask.key));
    return false;
  }
  // Only a first effect inherits the deadline of its run. A later one must not be refused, because
  // the run can no longer be undone (R2).
  const bool is_lone = ask.is_effect && (!has_effects() || Mutated(kDeadlineAfterEffect));
  const absl::Time deadline =
      ask.has_own_deadline || is_lone ? ask.deadline : absl::InfiniteFuture();
  const ClusterState& map = shard_->map();
  const ActorId& callee = ask.key.callee;
  const HostedType* const type = map.FindType(callee.type);
  const ShardId to = ShardOf(callee, type, map);
  const bool has_shard = type != nullptr && map.shards[to].state != ShardState::kLost;
  if (ask.has_begun || (has_shard && deadline > wait.since)) {
    Send(lane, std::move(wait), to, deadline);
    return true;
  }
  // Until its callee has a shard, the call stays here, where it is certain that it has not run.
  const absl::Time gives_up = ask.has_own_deadline || !is_lone
                                  ? deadline
                                  : std::min(deadline, wait.since + kRestartsEmptyWithin);
  if (shard_->host_.clock().Now() < gives_up) {
    shard_->LookAt(gives_up, *this);
    return false;
  }
  Decline(std::move(wait), has_shard         ? ArrivedLate(NameOf(callee, &map))
                           : type != nullptr ? StateLost(to, map)
                                             : Unimplemented(WhyNotHosted(callee, "", map)));
  return true;
}

void Journal::Send(Lane& lane, Wait&& wait, ShardId to, absl::Time deadline) {
  Ask& ask = wait.ask;
  // No call leaves a run that is refused, because that run is about to be undone (R2).
  TROUPE_INVARIANT(!refusal_, run_);
  // No new effect leaves a replay that has not made all recorded effects yet (R6).
  TROUPE_INVARIANT(!ask.is_effect || !catching_up(), run_, unmade_effects_);
  ask.header.chain.back().has_effects = has_effects();
  ask.has_begun = false;
  const uint64_t lineage = shard_->map().shards[to].lineage;
  const bool waits = deadline == absl::InfiniteFuture();
  const AskNote note{.time_ms = waits ? AskNote::kNoDeadline : 0,
                     .step = ask.key.id,
                     .id = {},
                     .lineage = lineage};
  Step& step = Record(StepKey(ask.key), Ending::kOpen, {});
  SetEffect(step, ask.is_effect);
  step.note.lineage = lineage;
  step.note.is_lone = lane.lone_effect_is_open = !waits && !ask.has_own_deadline;
  ++lane.open_letters;
  Share();
  step.note.ask = shard_->owner_.PostTo(to, MakeAsk(ask.header, ask.params, note), deadline);
  step.waits.push_back(std::move(wait));
}

// Ends a call that has not left, and never will. The method hears the error only if it has set the
// deadline itself. Otherwise the whole run is refused (R2).
void Journal::Decline(Wait&& wait, kj::Exception why) {
  open_effects_ -= wait.ask.is_effect;
  open_bytes_ -= wait.ask.params.size_bytes();
  if (!wait.ask.has_own_deadline) {
    Refuse(kj::mv(why));
    return HandOut(kAfterAll, kj::mv(wait.fulfiller), Payload());  // Keeps the method waiting.
  }
  Step& step = Record(StepKey(wait.ask.key), Ending::kError, EncodeOutcome(kj::mv(why)));
  step.note.heard = ++places_;
  HandOutAnswer(step, std::move(wait));
}

void Journal::Hear(ActorView callee, const StepNote& answer, Payload params) {
  Step* const step = Find(answer.step, callee);
  // The answer may be for an earlier letter of this step, or for a run that has ended.
  if (step == nullptr || !step->awaits_answer() || step->note.ask != answer.ask) return;
  Conclude(*step, answer.outcome, answer.is_effect != 0, std::move(params));
}

// Takes the outcome of a letter. `is_effect` says whether the call has changed anything.
void Journal::Conclude(Step& step, Ending outcome, bool is_effect, Payload params) {
  const auto lane = lanes_.find(*step.callee);
  // Each letter has one final outcome, and its lane counts it until then (R1).
  TROUPE_INVARIANT(lane != lanes_.end() && lane->second.open_letters > 0, run_);
  --lane->second.open_letters;
  if (step.note.is_lone) lane->second.lone_effect_is_open = false;
  const bool was_catching_up = catching_up();
  open_effects_ -= step.note.is_effect;
  if (!is_effect) SetEffect(step, false);
  RecycledList<Wait> waits = std::exchange(step.waits, {});
  // A refusal reaches the method only if the method has set the deadline itself. Otherwise the call
  // is sent again, or the whole run is refused (R2).
  const bool is_heard =
      outcome != Ending::kRefusal ||
      (!waits.empty() && (waits.front().ask.has_own_deadline || Mutated(kRefusalReachesMethod)));
  if (is_heard) {
    step.note.outcome = outcome == Ending::kResults ? outcome : Ending::kError;
    step.note.heard = ++places_;
    outcome_bytes_ += (step.outcome = params).size_bytes();
    for (Wait& wait : waits) {
      open_bytes_ -= wait.ask.params.size_bytes();
      HandOutAnswer(step, std::move(wait));
    }
  } else {
    step.note.outcome = Ending::kRefusal;
    if (has_effects() && !Mutated(kDeadlineAfterEffect)) {
      // The call was not the only effect after all. It leaves again, without a deadline.
      for (const Wait& wait : waits) open_effects_ += wait.ask.is_effect;
      lane->second.unsent.splice(lane->second.unsent.begin(), waits);
    } else if (!waits.empty()) {
      Refuse(kj::mv(*DecodeOutcome(outcome, params).error()));
      HandOut(kAfterAll, kj::mv(waits.front().fulfiller), Payload());  // Keeps the method waiting.
    }
  }
  Enlist(step);
  Share();
  SendReady(lane);
  if (was_catching_up) GoOn();
}

// Hands out the outcome of a call. If that is the error of an effect, it is kept with all that a
// dead letter needs, because the method may have dropped its task, or may never await it.
void Journal::HandOutAnswer(const Step& step, Wait&& wait) {
  CallOutcome outcome = DecodeOutcome(step.note.outcome, step.outcome);
  const Ask& ask = wait.ask;
  TaskGroup::Note unawaited;
  if (outcome.error() != nullptr && ask.is_effect) {
    DeadLetter call{.what = Describe(ask.key),
                    .actor = actor_,
                    .callee = ask.key.callee,
                    .interface_id = ask.key.interface_id,
                    .method_id = ask.key.method_id,
                    .params = ask.params,
                    .metadata = ask.header.metadata};
    if (step.note.is_effect) call.effects = {call.what + " (failed, perhaps halfway)"};
    unawaited = execution_->task_group().Add(*outcome.error(), std::move(call));
  }
  HandOut(step.note.heard, kj::mv(wait.fulfiller), std::move(outcome), std::move(unawaited), &step);
}

// Ends the open calls to shards that are lost: these answer no more, and nobody knows whether the
// calls have run (C9). Then sends the calls that have waited for a shard.
void Journal::LookAtMap() {
  const ClusterState& map = shard_->map();
  for (auto& [name, step] : steps_) {
    if (!step.awaits_answer()) continue;
    const ShardId to = ShardOf(*step.callee, map);
    if (map.shards[to].state != ShardState::kLost && map.shards[to].lineage == step.note.lineage)
      continue;
    Conclude(step, Ending::kError, step.note.is_effect, EncodeOutcome(StateLost(to, map)));
  }
  for (auto lane = lanes_.begin(); lane != lanes_.end();) SendReady(lane++);
}

// ---- Queries

kj::Promise<Payload> Journal::Make(StepKey&& key, Query&& query) {
  if (execution_ == nullptr) return ExecutionEnded();
  if (refusal_) return kj::NEVER_DONE;
  has_called_ |= key.callee.type != 0;
  ListIfClaimed(key, actor_, claimed_);
  const Step* const known = Match(key, query.kind == Query::Kind::kEffect);
  const bool has_outcome = known != nullptr && known->note.outcome != Ending::kOpen &&
                           known->note.outcome != Ending::kGone;
  if (has_outcome) return Replay(*known);
  return Perform(std::move(key), std::move(query), known);
}

std::optional<absl::Time> Journal::WhenBegun(const StepKey& key, absl::Time unknown) {
  const Step* const step = Find(key.id, key.callee);
  if (step == nullptr) return std::nullopt;
  if (step->note.outcome != Ending::kOpen || step->outcome.empty()) return unknown;
  std::string_view time = UnpackBytes(step->outcome);
  int64_t nanos = 0;
  return TakeFlat(time, nanos) ? absl::FromUnixNanos(nanos) : unknown;
}

// Does the work of a query or request that has no recorded outcome, and hands out its outcome in
// order. `known` is its step, if an earlier execution has begun it or could not keep its result.
Task<Payload> Journal::Perform(StepKey&& key, Query&& query, const Step* known) {
  OpenQuery open(*this, std::move(key), std::move(query), known);
  if (open.query.kind == Query::Kind::kEffect && known == nullptr) {
    if (catching_up()) {
      NoteHeldBack("sends " + Describe(open.key));
      auto caught_up = await_catching_up_.emplace_back().MakePromise();
      co_await caught_up;
      if (open.is_stale()) co_await Fail(ExecutionEnded());
    }
    if (auto why = WhyFull()) {
      open.Close();
      co_await Fail(*std::move(why));
    }
    const int64_t begins = absl::ToUnixNanos(open.query.begins);
    std::string time;
    AppendFlat(begins, time);
    SetEffect(Record(StepKey(open.key), Ending::kOpen, PackBytes(time)), true);
    Share();
  }
  CallOutcome outcome;
  for (absl::Duration pause; !refusal_;) {
    // The tasks that do the work are troupe's. Only this one tells the run of an error.
    auto attempt = kj::evalNow([&open] { return TaskGroup().Run(open.query.attempt); });
    auto got = co_await Settled(attempt);
    if (open.is_stale()) co_await Fail(ExecutionEnded());
    if (got.ok()) {
      outcome = std::move(got.value());
      break;
    }
    if (open.query.is_refusal == nullptr || !open.query.is_refusal(got.error())) {
      outcome = kj::mv(got.error());
      break;
    }
    if (!has_effects()) {
      Refuse(kj::mv(got.error()));
      break;
    }
    open.trouble = Words(got.error());
    auto later = shard_->host_.timer().afterDelay(ToKj(pause = kQueryAgain.Next(pause)));
    co_await later;
    if (open.is_stale()) co_await Fail(ExecutionEnded());
  }
  kj::Promise<Payload> heard = nullptr;
  if (refusal_) {
    heard = kj::NEVER_DONE;
  } else {
    const uint32_t place =
        open.place ? *open.place : RecordQuery(open.key, open.query.kind, outcome);
    heard = InOrder(place, std::move(outcome));
  }
  open.Close();
  auto got = co_await Settled(heard);
  if (!got.ok()) co_await Fail(kj::mv(got.error()));
  co_return std::move(got.value());
}

// Records the outcome of Perform(), as far as the journal has room. Returns its place.
uint32_t Journal::RecordQuery(const StepKey& key, Query::Kind kind, const CallOutcome& outcome) {
  using enum Query::Kind;
  // A sleep that ends while the replay is catching up had not ended in the earlier execution. It is
  // not recorded, or it would change the course of the next replay.
  if (kind == kSleep && (catching_up() || Mutated(kWaitForgotten))) return kAfterAll;
  const uint32_t place = catching_up() && kind != kEffect ? kAtOnce : ++places_;
  const Payload params = EncodeOutcome(outcome);
  const bool is_kept = !params.empty() && params.size_bytes() <= kCallBytesMax + kFrameRestBytes;
  if (kind != kEffect && (steps_.size() >= kStepsMax || outcome_bytes_ > kJournalBytesMax)) {
    lacks_queries_ = true;
    return place;
  }
  const Ending ending = !is_kept                       ? Ending::kGone
                        : outcome.results() != nullptr ? Ending::kResults
                                                       : Ending::kError;
  // A received payload would keep the whole buffer of its connection.
  Step& step = Record(StepKey(key), ending, is_kept ? Payload::Copy(params.words()) : Payload());
  step.note.heard = place;
  if (kind != kEffect) return place;
  SetEffect(step, true);
  Share();
  return place;
}

// ---- Replays, and the order of outcomes

void Journal::NoteHeldBack(std::string what) {
  if (held_since_ != absl::InfiniteFuture()) return;
  held_since_ = shard_->host_.clock().Now();
  held_back_ = std::move(what);
}

// Releases all that was held back, if the replay has made all recorded effects by now.
void Journal::GoOn() {
  if (catching_up() || held_since_ == absl::InfiniteFuture()) return;
  held_since_ = absl::InfiniteFuture();
  for (auto lane = lanes_.begin(); lane != lanes_.end();) SendReady(lane++);
  for (auto& waiter : await_catching_up_) waiter.Fulfill();
  await_catching_up_.clear();
  if (settled()) awaits_settling_.Fulfill();
}

// Hands out the recorded outcome of a step.
kj::Promise<Payload> Journal::Replay(const Step& step) {
  const uint32_t place = step.note.heard;
  // A direct read has returned without letting the run's other tasks go on, so its replay must do
  // the same.
  if (place == kAtOnce && step.note.outcome == Ending::kResults && !heard_.contains(kAtOnce) &&
      !IsHeldBack(step))
    return step.outcome;
  return InOrder(place, DecodeOutcome(step.note.outcome, step.outcome), &step);
}

kj::Promise<Payload> Journal::InOrder(uint32_t place, CallOutcome&& outcome, const Step* call) {
  Fulfiller<Payload> caller;
  auto answer = caller.MakePromise();
  HandOut(place, kj::mv(caller), std::move(outcome), {}, call);
  return answer;
}

void Journal::HandOut(uint32_t place, Fulfiller<Payload>&& fulfiller, CallOutcome&& outcome,
                      TaskGroup::Note unawaited, const Step* call) {
  heard_.emplace_hint(heard_.end(), place,
                      Heard{kj::mv(fulfiller), std::move(outcome), std::move(unawaited), call});
  settle_next_.RequestBeforeLast();
}

bool Journal::IsHeldBack(const Step& call) {
  return call.note.outcome == Ending::kResults && execution_ != nullptr &&
         execution_->HoldsBack(call.callee->type, call.interface_id, call.method_id, call.outcome);
}

// Hands out the outcome with the lowest place. The next one follows only when the run has done all
// that follows from this one. The first execution needs that, too, or its tasks would interleave
// differently than in a replay (C10).
void Journal::SettleNext() {
  if (heard_.empty() || refusal_) return;
  if (!pending_places_.empty() && *pending_places_.begin() < heard_.begin()->first) return;
  if (const Step* call = heard_.begin()->second.call; call != nullptr && IsHeldBack(*call)) return;
  auto next = heard_.extract(heard_.begin());
  if (next.mapped().fulfiller.waiting() && next.key() != kAtOnce && next.key() != kAfterAll)
    last_place_ = next.key();
  auto& [fulfiller, outcome, unawaited, call] = next.mapped();
  if (kj::Exception* const error = outcome.error()) {
    fulfiller.Reject(kj::mv(*error), std::move(unawaited));
  } else {
    Settle(fulfiller, std::move(outcome));
  }
  if (!heard_.empty()) settle_next_.RequestBeforeLast();
}

// ---- For operators

std::string Journal::Describe(const ActorId& callee, uint64_t interface_id,
                              uint16_t method_id) const {
  if (callee.type == 0 || shard_ == nullptr) return callee.key;
  return shard_->owner_.NameOfCall(callee, interface_id, method_id);
}

std::string Journal::Describe(const StepKey& key) const {
  return Describe(key.callee, key.interface_id, key.method_id);
}

std::string Journal::WhyPaused(absl::Time now) const {
  if (!catching_up() || now - held_since_ < kPausedAfter) return "";
  const Step& step = *const_cast<Journal*>(this)->FindUnmadeEffect(nullptr);
  const std::string recorded = Describe(*step.callee, step.interface_id, step.method_id);
  return absl::StrCat("its replay ", held_back_,
                      held_back_.ends_with(" " + recorded)
                          ? " with other arguments than its first execution"
                          : absl::StrCat(", but has not replayed its effect ", recorded));
}

std::vector<std::string> Journal::DescribeEffects() const {
  std::vector<const Step*> all;
  for (const auto& [name, step] : steps_) {
    if (step.note.is_effect) all.push_back(&step);
  }
  // An open step has no place yet, and the subtraction makes it the last.
  std::ranges::stable_sort(all, {}, [](const Step* step) { return step->note.heard - 1; });
  std::vector<std::string> out;
  for (const Step* step : all) {
    if (out.size() == kEffectsDescribedMax) {
      out.push_back(absl::StrCat("and ", all.size() - out.size(), " more"));
      break;
    }
    out.push_back(absl::StrCat(Describe(*step->callee, step->interface_id, step->method_id),
                               step->note.outcome == Ending::kOpen    ? " (no outcome yet)"
                               : step->note.outcome == Ending::kError ? " (failed, perhaps halfway)"
                                                                      : ""));
  }
  return out;
}

std::vector<std::string> Journal::DescribeOmittedEffects() const {
  std::vector<std::string> out;
  if (unmade_effects_ == 0) return out;
  for (const auto& [name, step] : steps_) {
    if (step.note.is_effect && !step.made)
      out.push_back(Describe(*step.callee, step.interface_id, step.method_id));
  }
  return out;
}

std::string Journal::DescribeWait() const {
  if (shard_ == nullptr) return "";
  for (const auto& [name, step] : steps_) {
    if (step.awaits_answer()) return Describe(*step.callee, step.interface_id, step.method_id);
  }
  if (!open_queries_.empty()) {
    const OpenQuery& open = *open_queries_.front();
    return absl::StrCat(Describe(open.key), open.trouble.empty() ? "" : ": ", open.trouble);
  }
  if (lanes_.empty() || lanes_.begin()->second.unsent.empty()) return "";
  const StepKey& key = lanes_.begin()->second.unsent.front().ask.key;
  if (catching_up()) return Describe(key);
  return absl::StrCat(Describe(key), shard_->map().FindType(key.callee.type) == nullptr
                                         ? ", whose type no node hosts"
                                         : ", whose shard is lost");
}

std::vector<ActorId> Journal::ListClaimed() const { return {claimed_.begin(), claimed_.end()}; }

}  // namespace troupe
