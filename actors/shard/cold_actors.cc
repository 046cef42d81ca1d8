#include "troupe/actors/shard/cold_actors.h"

#include <kj/debug.h>

#include <utility>

namespace troupe {

void ColdActors::Read(DiskRead read, kj::Function<void(const ActorId& end)> then) {
  if (!store_.partial() || read.ranges.empty()) return then(IdRange().end);
  ReadImagesOf(std::move(read), [then = kj::mv(then)](const ReadImages& done) mutable {
    then(done.rest.value_or(IdRange().end));
  });
}

void ColdActors::ReadImagesOf(DiskRead read, kj::Function<void(const ReadImages&)> then) {
  const auto open = reads_.insert(reads_.end(), {nullptr, kj::mv(then)});
  open->pending = begin_(std::move(read), [this, open](absl::Time, const ReadImages& done, auto&) {
    auto go_on = kj::mv(open->then);
    reads_.erase(open);
    go_on(done);
  });
}

void ColdActors::Load(const ActorId& actor, kj::Function<void()> then) {
  const auto [load, is_new] = loads_.try_emplace(actor);
  load->second.push_back(kj::mv(then));
  if (!is_new) return;
  if (store_.FindWithTombstones(actor) != nullptr) return LoadRows(actor);
  Read({{IdRange::Only(actor)}}, [this, actor](const ActorId&) { LoadRows(actor); });
}

void ColdActors::LoadRows(const ActorId& actor) {
  const StoredActor* stored = store_.Find(actor);
  if (stored == nullptr) return EndLoad(actor);
  Read({index_.RangesOf(actor, stored->books)}, [this, actor](const ActorId&) { EndLoad(actor); });
}

// Runs the callbacks that wait for the actor. A callback may add further ones or call Clear(), so
// the loop looks the actor up again after each.
void ColdActors::EndLoad(const ActorId& actor) {
  // If a callback throws, the others are dropped. That sends their calls back to their callers,
  // which retry them.
  KJ_ON_SCOPE_FAILURE(loads_.erase(actor));
  for (auto load = loads_.find(actor); load != loads_.end(); load = loads_.find(actor)) {
    if (load->second.empty()) return (void)loads_.erase(load);
    auto then = kj::mv(load->second.front());
    load->second.pop_front();
    then();
  }
}

void ColdActors::Clear() {
  reads_.clear();
  for (auto& [actor, waiting] : std::exchange(loads_, {})) {
    while (!waiting.empty()) waiting.pop_front();  // Sends their calls back in order.
  }
}

}  // namespace troupe
