// Wills: the calls that a shard makes for actors of other shards, if these lose their state
// (docs/channels.md C24).
//
// A module of a memory-only actor, the *testator*, leaves a will with the shard of another actor,
// the *heir*. For example, a topic leaves one for each subscriber, which subscribes it again.
//
// Does no I/O and reads no clock. Not thread-safe. Source: the "last will" of MQTT.
#pragma once

#include <cstdint>
#include <map>
#include <tuple>
#include <vector>

#include "troupe/actors/channels/channel_log.h"
#include "troupe/actors/channels/notes.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

class Wills {
 public:
  explicit Wills(ChannelLog& log) : log_(log) {}  // `log` outlives this object.

  // Returns true for a one-way call of kWillMethod.
  static bool Concern(const Letter& letter) { return letter.urgent() && IsWillCall(letter); }
  // Takes such a call, which leaves, replaces or revokes a will. Ignores it if it is malformed.
  void Take(const Letter& call, WillNote testator);
  void Load(HeldLetter& will);
  // Removes the wills whose testators have lost their state, and returns their calls.
  std::vector<Letter> TakeDue(const ClusterState& map);

 private:
  using Key = std::tuple<uint64_t, uint64_t, Id128>;  // The testator's shard and lineage, a name.

  static bool IsWillCall(const Letter& letter);
  void Remove(const Key& key);

  ChannelLog& log_;
  std::map<Key, HeldLetter*> wills_;
};

}  // namespace troupe
