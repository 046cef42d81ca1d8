#include "troupe/actors/node/activations.h"

#include <algorithm>
#include <utility>

namespace troupe {
namespace {

// How many idle activations one call of Look() ends at most, so that it does not block the event
// loop for long.
constexpr size_t kRetiredAtOnce = 1024;

// If a shard has more than kManyActivations activations, idle actors without state are deactivated
// after only kStatelessTimeout. Otherwise, a caller that uses a new key for each call could fill
// the memory.
constexpr size_t kManyActivations = 64;
constexpr absl::Duration kStatelessTimeout = absl::Seconds(5);

}  // namespace

Activations::~Activations() noexcept {
  for (auto& [id, activation] : by_actor_) activation->Stop();
}

Activation* Activations::Find(const ActorId& actor) const {
  auto it = by_actor_.find(actor);
  return it == by_actor_.end() ? nullptr : const_cast<Activation*>(it->second.get());
}

Activation& Activations::Add(kj::Own<Activation> activation) {
  Activation& added = *activation;
  by_actor_[added.id()] = kj::mv(activation);
  LookAfter(added);
  return added;
}

std::vector<Activation*> Activations::List() const {
  std::vector<Activation*> out;
  for (const auto& [id, activation] : by_actor_) {
    out.push_back(const_cast<Activation*>(activation.get()));
  }
  return out;
}

void Activations::LookAfter(Activation& activation) {
  activation.looked_after = static_cast<uint32_t>(looked_after_.size());
  looked_after_.push_back(&activation);
}

void Activations::Look(absl::Time now) {
  for (size_t i = 0; i < looked_after_.size(); ++i) {  // The loop may append entries.
    Activation* const activation = looked_after_[i];
    if (activation == nullptr || activation->Look(now) || looked_after_[i] == nullptr) continue;
    looked_after_[i] = nullptr;
    activation->looked_after.reset();
    auto timeout = activation->type().idle_timeout;
    const bool unknown = activation->type().state && activation->stateless();
    if (unknown && by_actor_.size() > kManyActivations) {
      timeout = std::min(timeout, kStatelessTimeout);
    }
    if (timeout > absl::ZeroDuration()) {
      idle_.Set(activation->id(), activation->idle_since() + timeout);
    }
  }
  std::erase(looked_after_, nullptr);
  for (uint32_t i = 0; i < looked_after_.size(); ++i) looked_after_[i]->looked_after = i;
  for (const ActorId& actor : idle_.TakeDue(now, kRetiredAtOnce)) {
    Activation* activation = Find(actor);
    if (activation == nullptr || activation->looked_after) continue;
    activation->RetireIfIdle(now);
    activation = Find(actor);
    if (activation == nullptr) continue;  // The activation has ended.
    if (!activation->leaving()) {
      idle_.Set(actor, now + activation->type().idle_timeout);
    } else if (!activation->looked_after) {
      LookAfter(*activation);
    }
  }
}

std::optional<std::vector<kj::Own<InboundCall>>> Activations::Remove(Activation& activation) {
  auto it = by_actor_.find(activation.id());
  if (it == by_actor_.end() || it->second.get() != &activation) return std::nullopt;
  auto waiting = activation.TakeWaiting();
  auto removed = kj::mv(it->second);
  by_actor_.erase(it);
  if (activation.looked_after) looked_after_[*activation.looked_after] = nullptr;
  idle_.Erase(removed->id());
  suspended_.erase(removed->id());
  removed->Stop();
  removed_.push_back(kj::mv(removed));
  sweep_.Request();
  return waiting;
}

void Activations::StopAll() {
  // Keep the size of the list, because Look() may be iterating over the list now.
  std::fill(looked_after_.begin(), looked_after_.end(), nullptr);
  idle_.Clear();
  suspended_.clear();
  auto stopped = std::exchange(by_actor_, {});
  for (auto& [id, activation] : stopped) activation->Stop();
  for (auto& [id, activation] : stopped) {
    removed_.push_back(kj::mv(activation));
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

size_t Activations::SecureCheckpoints() {
  size_t open = 0;
  for (auto& [id, activation] : by_actor_) open += !activation->SecureCheckpoint();
  return open;
}

bool Activations::AnyBusy() const {
  return std::any_of(by_actor_.begin(), by_actor_.end(),
                     [](const auto& entry) { return entry.second->busy(); });
}

bool Activations::AnyRunning() const {
  return std::ranges::any_of(looked_after_, [](const Activation* activation) {
    return activation != nullptr && activation->running();
  });
}

bool Activations::AnyTurnSince(absl::Time long_ago) const {
  return std::any_of(looked_after_.begin(), looked_after_.end(), [&](const Activation* activation) {
    return activation != nullptr && activation->TurnSeen() < long_ago;
  });
}

void Activations::ForEachTurnSince(absl::Time long_ago,
                                   const std::function<void(const Activation&)>& look) const {
  for (const Activation* activation : looked_after_) {
    if (activation != nullptr && activation->TurnSeen() < long_ago) look(*activation);
  }
}

}  // namespace troupe
