#include "troupe/actors/shard/activations.h"

#include <algorithm>
#include <utility>

#include "troupe/runtime/invariant.h"

namespace troupe {
namespace {

// How many idle activations one call of Look() ends at most, so that it does not block the event
// loop for long.
constexpr size_t kRetiredAtOnce = 1024;
constexpr size_t kRetiredEarlyAtOnce = 16;  // Lower, because all shards do this at once.
// While memory is low: how soon an idle activation that could not end is checked again.
constexpr absl::Duration kRetireAgain = absl::Seconds(1);

// If a shard has more than kManyActivations activations, idle actors without state are deactivated
// after only kStatelessTimeout. Otherwise, a caller that uses a new key for each call could fill
// the memory.
constexpr size_t kManyActivations = 64;
constexpr absl::Duration kStatelessTimeout = absl::Seconds(5);
// The idle timeout while there are more activations than `idle_objects_max`.
constexpr absl::Duration kSurplusTimeout = absl::Seconds(1);

}  // namespace

Activations::~Activations() noexcept {
  const auto all = List();
  for (Activation* activation : all) activation->Stop();
  for (Activation* activation : all) by_actor_.extract(activation->id());
}

Activation* Activations::Find(ActorView actor) const {
  auto it = by_actor_.find(actor);
  return it == by_actor_.end() ? nullptr : const_cast<Activation*>(it->second.get());
}

Activation& Activations::Add(kj::Own<Activation> activation) {
  Activation& added = *activation;
  const bool is_new = by_actor_.try_emplace(added.id(), kj::mv(activation)).second;
  // Two activations of one actor would overwrite each other's changes.
  TROUPE_INVARIANT(is_new, added.id().ToString(added.type().name));
  LookAfter(added);
  return added;
}

std::vector<Activation*> Activations::List() const {
  std::vector<Activation*> out;
  for (const auto& [id, activation] : by_actor_) {
    out.push_back(const_cast<Activation*>(activation.get()));
  }
  std::ranges::sort(out, {}, &Activation::id);
  return out;
}

void Activations::LookAfter(Activation& activation) {
  Activation::ListEntry& entry = activation.looked_after;
  if (!entry.listed()) {
    entry.index = static_cast<uint32_t>(looked_after_.size());
    looked_after_.emplace_back();
  }
  entry.state = Activation::ListEntry::kDue;
  looked_after_[entry.index] = {&activation};
}

void Activations::Look(absl::Time now, absl::Duration idle_max, size_t idle_objects_max) {
  idle_objects_max_ = idle_objects_max;
  if (idle_max < std::exchange(idle_max_, idle_max)) end_early_ = idle_.size();
  if (idle_max == absl::InfiniteDuration()) end_early_ = 0;
  for (size_t i = 0; i < looked_after_.size(); ++i) {  // The loop may append entries.
    if (looked_after_[i].activation != nullptr && looked_after_[i].due <= now) LookAt(i, now);
  }
  DropRemovedEntries();
  RetireIdle(now);
}

void Activations::LookAt(size_t index, absl::Time now) {
  using Entry = Activation::ListEntry;
  Activation& activation = *looked_after_[index].activation;
  const absl::Time next = activation.Look(now);
  if (looked_after_[index].activation == nullptr) return;
  if (next != absl::InfiniteFuture()) {
    looked_after_[index].due = next;
    activation.looked_after.state = next <= now ? Entry::kDue : Entry::kPaused;
    return;
  }
  looked_after_[index] = {};
  activation.looked_after.state = Entry::kUnlisted;
  // An idle end that has become later needs no update: RetireIdle() calculates it again when the
  // earlier one is due.
  if (const absl::Time end = IdleEnd(activation); end < activation.looked_after.idle_end)
    SetIdleEnd(activation, end);
}

absl::Time Activations::IdleEnd(const Activation& activation) const {
  auto timeout = activation.type().idle_timeout;
  const bool unknown = activation.type().state && activation.stateless();
  if (unknown && by_actor_.size() > kManyActivations) {
    timeout = std::min(timeout, kStatelessTimeout);
  }
  if (timeout <= absl::ZeroDuration()) return absl::InfiniteFuture();
  if (by_actor_.size() > idle_objects_max_) timeout = std::min(timeout, kSurplusTimeout);
  return activation.idle_since() + std::min(timeout, idle_max_);
}

void Activations::SetIdleEnd(Activation& activation, absl::Time end) {
  idle_.Set(activation.id(), activation.looked_after.idle_end = end);
}

// Fills each gap with the last entry, so that the other activations keep their indices.
void Activations::DropRemovedEntries() {
  for (size_t i = looked_after_.size(); i-- > 0;) {
    if (looked_after_[i].activation != nullptr) continue;
    looked_after_[i] = looked_after_.back();
    if (Activation* moved = looked_after_[i].activation) {
      moved->looked_after.index = static_cast<uint32_t>(i);
    }
    looked_after_.pop_back();
  }
}

void Activations::RetireIdle(absl::Time now) {
  std::vector<ActorId> due = idle_.TakeDue(now, kRetiredAtOnce);
  const size_t early = std::min(end_early_, kRetiredEarlyAtOnce);
  end_early_ -= early;
  for (ActorId& actor : idle_.TakeDue(absl::InfiniteFuture(), early))
    due.push_back(std::move(actor));
  for (const ActorId& actor : due) {
    Activation* activation = Find(actor);
    if (activation == nullptr) continue;
    activation->looked_after.idle_end = absl::InfiniteFuture();
    if (activation->looked_after.listed()) continue;
    if (const absl::Time end = IdleEnd(*activation); end > now) {
      SetIdleEnd(*activation, end);
      continue;
    }
    activation->RetireIfIdle(now);
    activation = Find(actor);
    if (activation == nullptr) continue;  // The activation has ended.
    if (activation->leaving()) {
      LookAfter(*activation);
    } else {
      SetIdleEnd(*activation, now + std::min(activation->type().idle_timeout,
                                             std::max(idle_max_, kRetireAgain)));
    }
  }
}

std::optional<std::vector<kj::Own<InboundCall>>> Activations::Remove(Activation& activation) {
  auto it = by_actor_.find(activation.id());
  if (it == by_actor_.end() || it->second.get() != &activation) return std::nullopt;
  auto waiting = activation.TakeWaiting();
  auto removed = kj::mv(it->second);
  by_actor_.erase(it);
  if (activation.looked_after.listed()) looked_after_[activation.looked_after.index] = {};
  idle_.Erase(removed->id());
  suspended_.erase(removed->id());
  removed->Stop();
  removed_.push_back(kj::mv(removed));
  sweep_.Request();
  return waiting;
}

void Activations::StopAll() {
  // Keep the size of the list, because Look() may be iterating over the list now.
  std::fill(looked_after_.begin(), looked_after_.end(), Looked());
  idle_.Clear();
  suspended_.clear();
  const auto all = List();
  auto stopped = std::exchange(by_actor_, {});
  for (Activation* activation : all) activation->Stop();
  for (Activation* activation : all) {
    removed_.push_back(kj::mv(stopped.at(activation->id())));
    sweep_.Request();
  }
}

void Activations::SetSuspended(const ActorId& actor, bool suspended) {
  if (suspended) {
    suspended_.insert(actor);
  } else {
    suspended_.erase(actor);
  }
}

void Activations::NoteWaits(absl::Time now, LongestWait& longest) const {
  for (const auto& [activation, due] : looked_after_) {
    if (activation != nullptr) activation->NoteWait(now, longest);
  }
}

bool Activations::AnyBusy() const {
  return std::ranges::any_of(by_actor_, [](const auto& entry) { return entry.second->busy(); });
}

bool Activations::AnyRunning() const {
  return std::ranges::any_of(looked_after_, [](const Looked& entry) {
    return entry.activation != nullptr && entry.activation->running();
  });
}

bool Activations::AnyTurnSince(absl::Time long_ago) const {
  return std::ranges::any_of(looked_after_, [long_ago](const Looked& entry) {
    return entry.activation != nullptr && entry.activation->TurnSeen() < long_ago &&
           !entry.activation->MayBeLeftToReplay();
  });
}

void Activations::AddLongTurns(absl::Time now, std::vector<LongTurn>& out, size_t most) const {
  for (const auto& [activation, due] : looked_after_) {
    if (activation == nullptr || activation->TurnSeen() >= now - kLongTurn || out.size() >= most)
      continue;
    if (activation->paused()) continue;
    const auto run = activation->ReportRun(now);
    const bool waits = run && !run->waits_for.empty();
    out.push_back({activation->OpenTurn() + (waits ? ", which waits for " + run->waits_for : ""),
                   now - activation->TurnSeen()});
  }
}

void Activations::AddPausedRuns(absl::Time now, Tally& out) const {
  for (const auto& [activation, due] : looked_after_) {
    const auto run = activation && activation->paused() ? activation->ReportRun(now) : std::nullopt;
    if (run && !run->why_paused.empty())
      out.Add(1, [&run] { return run->what + ": " + run->why_paused; });
  }
}

}  // namespace troupe
