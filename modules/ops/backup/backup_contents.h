// BackupContents: what a backup has, and which of its letters were under way at the cut.
//
// Does no I/O of its own. Rules: modules/ops/README.md P6.33.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <vector>

#include "troupe/actors/channels/letter.h"
#include "troupe/ops/backup/stored_backup.h"

namespace troupe {

// A call, an answer, a step of a journal, a key or a dead letter. It belongs to the actor that
// OwnerOf() returns.
struct OpenLetter {
  Letter letter;
  absl::Duration time_left = {};
  uint64_t number = 0;  // Its place among the letters of its backup, from 1 on.

  bool is_call() const { return letter.told() || letter.kind() == Letter::Kind::kAsk; }
};

struct BackupContents {
  // Reads the whole backup. Throws FAILED if a part of it is damaged or malformed.
  static BackupContents Of(const StoredBackup& backup);

  uint64_t actors = 0;
  uint64_t bytes = 0;
  std::set<uint64_t> types;         // Of its actors, and of those for which letters wait.
  std::vector<OpenLetter> letters;  // Each once, in an order in which shards can take them.
};

// Returns the actor in whose shard it is kept.
ActorId OwnerOf(const Letter& letter);

// Addresses letters of a backup to the shards of `map`. A method whose open call is not among them
// hears that its outcome is not known.
std::map<ShardId, std::vector<OpenLetter>> AddressLetters(std::vector<OpenLetter> letters,
                                                          const ClusterState& map);

}  // namespace troupe
