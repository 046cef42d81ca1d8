#include "troupe/actors/channels/journals.h"

#include <utility>

#include "troupe/runtime/invariant.h"

namespace troupe {
namespace {

// Open calls end only this long after a map shows that their shard is lost, because its last
// answers may still be on their way.
constexpr absl::Duration kLookAfterMap = absl::Milliseconds(100);

}  // namespace

Journals::~Journals() noexcept {
  for (auto& [actor, journal] : shared_) journal->Close();
}

std::shared_ptr<Journal> Journals::Begin(const ActorId& actor, Id128 run) {
  return std::allocate_shared<Journal>(Recycler<char>(), *this, actor, run);
}

std::shared_ptr<Journal> Journals::Find(ActorView actor) const {
  const auto at = shared_.find(actor);
  return at == shared_.end() ? nullptr : at->second;
}

const Journal* Journals::FindWithEffects(const Letter& letter) const {
  const Journal* const journal = Find(letter.target()).get();
  // Only the high half of a run's id always follows from its call (C26).
  const bool found = journal != nullptr && journal->has_effects() &&
                     journal->run_.hi == InboundId(HeaderOf(letter)).hi;
  return found ? journal : nullptr;
}

void Journals::Add(std::shared_ptr<Journal> journal) {
  // A restore can bring back a journal without its actor. The actor's next run replaces it.
  if (const auto orphan = Find(journal->actor_)) orphan->Forget();
  const ActorView actor = journal->actor_;
  shared_.emplace(actor, std::move(journal));
}

void Journals::Remove(const Journal& journal) {
  const auto at = shared_.find(journal.actor_);
  // An actor has one run at a time, so the end of a run never removes another's journal (R4).
  TROUPE_INVARIANT(at != shared_.end() && at->second.get() == &journal, journal.run_);
  shared_.erase(at);
}

void Journals::RemoveEntry(HeldLetter& step) {
  log_.Remove(step);
  owner_.MarkDirty();
}

void Journals::Load(HeldLetter& step) {
  std::shared_ptr<Journal> journal = Find(step.target());
  if (journal == nullptr) Add(journal = Begin(ActorId(step.target()), step.note<StepNote>().run));
  journal->Load(step);
  LookAt(host_.clock().Now() + kLookAfterMap);
}

void Journals::Hear(ActorView caller, ActorView callee, const StepNote& answer, Payload params) {
  if (const auto journal = Find(caller)) journal->Hear(callee, answer, std::move(params));
}

void Journals::WriteSoon(std::shared_ptr<Journal> journal) {
  unwritten_.push_back(std::move(journal));
  owner_.MarkDirty();
}

void Journals::Write() {
  for (const auto& journal : unwritten_) journal->Write();
  unwritten_.clear();
  unwritten_bytes_ = 0;
}

// ---- Calls that depend on the map

void Journals::LookAt(absl::Time time) {
  if (time < next_look_) owner_.TickAt(next_look_ = time);
}

// For a journal whose call waits for a shard. It must be shared, because Tick() knows no others.
void Journals::LookAt(absl::Time time, Journal& journal) {
  if (!journal.shared()) journal.Share();
  LookAt(time);
}

void Journals::OnMap(absl::Time now) {
  if (!shared_.empty()) LookAt(now + kLookAfterMap);
}

absl::Time Journals::Tick(absl::Time now) {
  if (now < next_look_) return next_look_;
  next_look_ = absl::InfiniteFuture();
  for (const auto& [actor, journal] : shared_) journal->LookAtMap();
  return next_look_;
}

}  // namespace troupe
