// ReplicaDamage: what a durable replica lacks because its files were damaged (docs/protocol.md
// P3.31).
//
// All that a damaged replica has is true of some batch, but may be outdated. Its *holes* say which
// changes it may have missed. It has seen every other change up to its position. So what several
// replicas lack together is the intersection of their holes.
//
// Plain values and pure functions.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "troupe/actors/names/row_id.h"
#include "troupe/actors/replication/actor_update.h"
#include "troupe/runtime/ids.h"

namespace troupe {

class ActorStore;

// Stands for the changes of `keys` in the batches after `after`, up to and including `upto`.
struct DamageHole {
  IdRange keys = {};
  Version after = {};
  Version upto = {UINT64_MAX, UINT64_MAX};

  bool Touches(const IdRange& range) const {
    return keys.first < range.end && range.first < keys.end;
  }
};

struct ReplicaDamage {
  std::vector<DamageHole> holes = {};
  // The replica may also have lost batches after its position.
  bool open_end = false;
  // Encoded updates that the store does not show: deltas without their base, and tombstones.
  std::map<std::pair<ActorId, Version>, std::string> loose = {};
  // The storage ids of the replicas that were electable when the damage was found. They have all
  // acknowledged batches for as long as this replica stays electable.
  std::vector<Id128> witnesses = {};

  bool whole() const { return holes.empty() && !open_end; }
  void Add(DamageHole hole);  // Ignores one that adds nothing.
  void AddLoose(const ActorUpdate& update);
  bool Touches(const IdRange& range) const;
  bool MayLack(const ActorId& actor, Version version) const;
  // Keeps only those parts of the holes that `others` have, too.
  void Intersect(const std::vector<DamageHole>& others);

  // Leaves out the loose updates that are not in `range`.
  std::string Encode(const IdRange& range = {}) const;
  static std::optional<ReplicaDamage> Decode(std::string_view bytes);
};

// A shard that serves with holes keeps them in this row, and their actors refuse calls.
const ActorId& RowOfLosses();
std::optional<ReplicaDamage> FindLosses(const ActorStore& store);

}  // namespace troupe
