#include "troupe/actors/channels/wills.h"

#include <optional>
#include <utility>

#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/channels/outbox.h"
#include "troupe/membership/map/stored_types.h"

namespace troupe {
namespace {

Id128 NameOfWill(const Letter::Content& letter, const Will& will) {
  return DerivedId(DerivedId({will.name, 0}, ActorId(letter.caller), 0, 0, 0),
                   ActorId(letter.target), 0, 0, 0);
}

}  // namespace

bool Wills::IsWillCall(const Letter& letter) {
  const Letter::Content call = letter.content();
  return call.kind == Letter::Kind::kCall && call.interface_id == kActivationInterface &&
         call.method_id == kWillMethod;
}

void Wills::Take(const Letter& call, WillNote testator) {
  const std::optional<Will> will = Will::Decode(call.params());
  if (!will) return;
  Letter::Content content = call.content();
  if (will->method == 0)
    return Remove({testator.shard, testator.lineage, NameOfWill(content, *will)});
  content.kind = Letter::Kind::kWill;
  content.note = BytesOfNote(testator);
  Load(log_.Add(Letter(content)));
}

void Wills::Load(HeldLetter& held) {
  const std::optional<Will> will = Will::Decode(held.params());
  if (!will) return log_.Remove(held);
  const auto& testator = held.note<WillNote>();
  const Key key{testator.shard, testator.lineage, NameOfWill(held.content(), *will)};
  Remove(key);
  wills_.emplace(key, &held);
}

void Wills::Remove(const Key& key) {
  if (const auto found = wills_.extract(key)) log_.Remove(*found.mapped());
}

std::vector<Letter> Wills::TakeDue(const ClusterState& map) {
  std::vector<Letter> calls;
  for (auto at = wills_.begin(); at != wills_.end();) {
    const uint64_t shard = std::get<0>(at->first), lineage = std::get<1>(at->first);
    if (shard < map.shards.size() && lineage >= NextLineage(map.shards[shard])) {
      at = wills_.lower_bound({shard + 1, 0, Id128()});
      continue;
    }
    HeldLetter& held = *wills_.extract(at++).mapped();
    const Will will = Will::Decode(held.params()).value();
    const Letter::Content left = held.content();
    Letter::Content call{left.caller, left.target, kActivationInterface, will.method,
                         will.params.words()};
    if (will.callee == Will::Callee::kTestator) std::swap(call.caller, call.target);
    if (!IsRetired(map, call.target.type)) calls.emplace_back(call);
    log_.Remove(held);
  }
  return calls;
}

}  // namespace troupe
