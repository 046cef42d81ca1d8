#include "troupe/actors/replication/replica_damage.h"

#include <algorithm>

#include "troupe/actors/names/varint.h"
#include "troupe/actors/replication/actor_store.h"

namespace troupe {
namespace {

// Beyond this number, the last hole grows to include each further one. That is always safe.
constexpr size_t kDamageHolesMax = 1024;

void AppendNumbers(std::string& out, auto... numbers) {
  char bytes[sizeof...(numbers) * kVarintBytesMax];
  out.append(bytes, PutVarints(bytes, numbers...));
}

}  // namespace

void ReplicaDamage::Add(DamageHole hole) {
  if (hole.after >= hole.upto || hole.keys.first >= hole.keys.end) return;
  const auto includes = [&hole](const DamageHole& old) {
    return old.keys.first <= hole.keys.first && old.keys.end >= hole.keys.end &&
           old.after <= hole.after && old.upto >= hole.upto;
  };
  if (std::ranges::any_of(holes, includes)) return;
  if (holes.size() < kDamageHolesMax) return holes.push_back(std::move(hole));
  DamageHole& last = holes.back();
  last = {{std::min(last.keys.first, hole.keys.first), std::max(last.keys.end, hole.keys.end)},
          std::min(last.after, hole.after),
          std::max(last.upto, hole.upto)};
}

void ReplicaDamage::AddLoose(const ActorUpdate& update) {
  const auto [entry, is_new] = loose.try_emplace({ActorId(update.actor), update.version});
  if (is_new) update.AppendTo(entry->second);
}

bool ReplicaDamage::Touches(const IdRange& range) const {
  return std::ranges::any_of(holes, [&](const DamageHole& hole) { return hole.Touches(range); });
}

bool ReplicaDamage::MayLack(const ActorId& actor, Version version) const {
  return std::ranges::any_of(holes, [&](const DamageHole& hole) {
    return version > hole.after && version <= hole.upto && actor >= hole.keys.first &&
           actor < hole.keys.end;
  });
}

void ReplicaDamage::Intersect(const std::vector<DamageHole>& others) {
  for (const DamageHole& own : std::exchange(holes, {})) {
    for (const DamageHole& other : others) {
      Add({{std::max(own.keys.first, other.keys.first), std::min(own.keys.end, other.keys.end)},
           std::max(own.after, other.after),
           std::min(own.upto, other.upto)});
    }
  }
}

std::string ReplicaDamage::Encode(const IdRange& range) const {
  std::string out;
  AppendNumbers(out, open_end, witnesses.size());
  for (const Id128& storage : witnesses) AppendNumbers(out, storage.hi, storage.lo);
  AppendNumbers(out, holes.size());
  for (const auto& [keys, after, upto] : holes) {
    AppendNumbers(out, after.epoch, after.seq, upto.epoch, upto.seq);
    for (const ActorId* id : {&keys.first, &keys.end}) {
      AppendNumbers(out, id->type, id->key.size());
      out += id->key;
    }
  }
  auto update = loose.lower_bound({range.first, {}});
  for (; update != loose.end() && update->first.first < range.end; ++update) out += update->second;
  return out;
}

std::optional<ReplicaDamage> ReplicaDamage::Decode(std::string_view bytes) {
  VarintReader in(bytes);
  ReplicaDamage damage{.open_end = in.Number() != 0};
  for (uint64_t left = in.Number(); left > 0 && in.ok(); --left)
    damage.witnesses.push_back({in.Number(), in.Number()});
  for (uint64_t left = in.Number(); left > 0 && in.ok(); --left) {
    DamageHole hole;
    for (Version* version : {&hole.after, &hole.upto}) *version = {in.Number(), in.Number()};
    for (ActorId* id : {&hole.keys.first, &hole.keys.end})
      *id = {in.Number(), std::string(in.Bytes(in.Number()))};
    damage.Add(std::move(hole));
  }
  const std::optional<Updates> updates = Updates::Check(in.rest());
  if (!in.ok() || !updates) return std::nullopt;
  for (const ActorUpdate& update : *updates) damage.AddLoose(update);
  return damage;
}

const ActorId& RowOfLosses() {
  static const ActorId& row = *new ActorId(RowId{{0, "losses"}, 0}.Encode());
  return row;
}

std::optional<ReplicaDamage> FindLosses(const ActorStore& store) {
  const StoredActor* row = store.Find(RowOfLosses());
  return row == nullptr ? std::nullopt : ReplicaDamage::Decode(*row->state);
}

}  // namespace troupe
