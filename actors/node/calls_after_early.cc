#include "troupe/actors/node/calls_after_early.h"

namespace troupe {

void CallsAfterEarly::Add(const ActorId& actor, kj::Promise<void> answered) {
  if (auto before = early_.find(actor); before != early_.end()) {
    answered = kj::joinPromises(kj::arr(before->second.answered.addBranch(), kj::mv(answered)));
    early_.erase(before);
  }
  const uint64_t serial = ++last_serial_;
  auto& entry = early_.emplace(actor, Early{answered.fork(), serial}).first->second;
  auto erase = [this, actor, serial] {
    const auto it = early_.find(actor);
    if (it != early_.end() && it->second.serial == serial) early_.erase(it);
  };
  // Erase the entry only after the waiting calls have been sent, so that later calls to the actor
  // do not overtake them.
  tasks_.add(
      entry.answered.addBranch().then([erase] { return kj::evalLast([erase] { erase(); }); }));
}

std::optional<kj::Promise<void>> CallsAfterEarly::WaitFor(const ActorId& actor) {
  const auto found = early_.find(actor);
  if (found == early_.end()) return std::nullopt;
  return found->second.answered.addBranch();
}

}  // namespace troupe
