// ReplicaState: the data that a replica of a shard needs in every role, as primary, follower or
// learner. Part of ShardReplica.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "absl/time/time.h"
#include "troupe/actors/replica_options.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/replication/lease.h"
#include "troupe/actors/replication/peer_health.h"
#include "troupe/actors/replication/replica_disk.h"
#include "troupe/actors/replication/replica_effects.h"
#include "troupe/actors/replication/shard_view.h"
#include "troupe/actors/state/memory_budget.h"
#include "troupe/actors/state/replica_mutations.h"

namespace troupe {

// Options by which a worker controls how often its primaries send heartbeats. Replication is
// correct with any values.
struct HeartbeatPace {
  // A primary that has nothing to do may stop its heartbeats (P3.24). The worker must then watch
  // the other nodes itself, and call OnPeerSilent().
  bool may_rest = false;
  // A primary may ask for short leases, which need more heartbeats (P4.7).
  bool short_leases = false;
};

struct ReplicaState {
  ReplicaState(ShardId shard_, ReplicaId self_, ReplicaOptions options_)
      : shard(shard_), self(self_), options(options_) {
    if (options.durable) disk.emplace(options.resident_bytes);
  }

  const ShardId shard;
  const ReplicaId self;
  const ReplicaOptions options;
  const LeaseTimes long_lease = LeaseTimes::Long(options.lease);
  const LeaseTimes short_lease = LeaseTimes::Short(options.lease);
  HeartbeatPace pace;

  ShardView view;  // The shard in the newest cluster map.
  // The highest lineage seen in maps and messages. The lineage of a shard rises when the shard has
  // lost its state and starts again empty.
  uint64_t lineage = 0;
  // The highest epoch seen in maps and messages. Messages of lower epochs are rejected (P3.2).
  Epoch promised = 0;
  Version position;  // The last batch that this replica applied or, as primary, made.
  // The replica was read from a disk, which may have lost acknowledged batches, and has not been
  // compared with another replica since (P3.27).
  bool unchecked = false;
  ActorStore store;
  // The store is exactly as after the batch `position`. A part of a snapshot or a mending ends
  // that, and a replica that was read from a disk may have either.
  bool is_at_position = false;
  // An archiver wants to know what changes. The store notes that while `is_at_position` holds.
  bool takes_notes = false;
  GrantsGiven grants;
  // Number of the last request by which this replica asked the voters whether it is still the
  // primary. The numbers do not start again in a new epoch, so that a late confirmation from an
  // earlier epoch never counts.
  uint64_t last_confirmation = 0;
  std::optional<ReplicaDisk> disk;  // Set only for a durable shard.
  bool no_room = false;             // The disk is full, and writes wait for room.
  // When the disk became full, by the clock RunTime(). Valid only while no_room is true.
  absl::Duration no_room_since;
  // This replica must not serve as primary before this time. Before its process restarted, it may
  // have granted read leases to another primary, and by this time they have all expired (P4.4).
  absl::Time not_before = absl::InfinitePast();
  // When the clock RunTime() showed zero. It moves on by the time for which the event loop is
  // blocked.
  absl::Time run_began = absl::UnixEpoch();

  // Notes that `epoch` exists. From now on, this replica rejects messages of lower epochs. If
  // `its_lineage` is higher than `lineage`, the shard has lost its state and has started again
  // empty. This replica then deletes all its actors, because they may lack acknowledged changes
  // (P3.1).
  void Promise(uint64_t its_lineage, Epoch epoch) {
    if (epoch > promised) promised = epoch;
    if (its_lineage <= lineage) return;
    if (lineage != 0) {
      store = ActorStore();
      position = Version();
      is_at_position = false;
      if (disk.has_value()) disk->StartOver();
    }
    lineage = its_lineage;
  }

  // Sets the position. A replica that gets or makes a batch has been compared with another (P3.27).
  void MoveTo(Version batch) {
    position = batch;
    is_at_position = true;
    if (takes_notes) store.notes() ? store.notes()->OnApplied(batch) : store.BeginNotes(batch);
    if (std::exchange(unchecked, false) && disk.has_value()) disk->changes().OnChecked(batch);
  }
  // Must be called before the store changes otherwise than by a batch.
  void LeavePosition() {
    is_at_position = false;
    if (!Mutated(kNotesSurviveSnapshot)) store.EndNotes();
  }

  bool on_disk() const { return disk.has_value(); }
  bool damaged() const { return disk.has_value() && disk->damage() != nullptr; }  // See P3.31.
  // Prepares the disk write of `updates`, if this replica is on disk. The store must already have
  // applied the updates, and `position` must be up to date.
  void Keep(absl::Time now, const Updates& updates) {
    if (disk.has_value()) disk->Record(now, updates, store, lineage, position);
  }

  std::shared_ptr<ActorStore::View> OpenView() {
    return disk ? disk->OpenView(position, store, options.records) : store.OpenView(position);
  }
  // Returns null if all these actors are in memory, and does not call `then`. Otherwise begins a
  // read, and all of them are in memory while `then` runs.
  [[nodiscard]] OwnedRead ReadIfCold(DiskRead actors, PendingRead::Then then) {
    const auto in_memory = [this](const IdRange& one) {
      return store.FindWithTombstones(one.first);
    };
    if (!store.partial() || std::ranges::all_of(actors.ranges, in_memory)) return nullptr;
    return disk->Read(std::move(actors), std::move(then));
  }
  // Returns the versions of all entries. A partial store must read them from the disk first: the
  // function then keeps that read in `listing`, and returns nullopt. Call it again from `then`.
  std::optional<std::vector<Report::Entry>> ListAll(OwnedRead& listing, PendingRead::Then then) {
    if (!store.partial()) return store.ListAll();
    if (listing == nullptr) listing = disk->ReadVersions(std::move(then));
    return listing->done ? std::optional(disk->ListAll(*listing, store)) : std::nullopt;
  }

  // Returns the last batch of `epoch` that this replica may acknowledge, or 0 if there is none. For
  // a durable shard, that is the last batch on disk. For other shards, it is `held`, the last batch
  // in memory.
  uint64_t Kept(Epoch epoch, uint64_t held) const {
    if (!disk.has_value() || Mutated(kAcknowledgedUnwritten)) return held;
    const Version written = disk->written();
    return written.epoch == epoch ? std::min(written.seq, held) : 0;
  }

  bool DiskIsBusy() const { return disk.has_value() && disk->waiting_since().has_value(); }
  // Returns true if too much data waits for the disk, so that this replica takes no more batches.
  bool DiskIsFull() const {
    return disk.has_value() && disk->waiting_bytes() > options.unacknowledged_bytes_max;
  }

  MemoryLevel MemoryOf(ReplicaId replica) const {
    if (options.memory == nullptr) return MemoryLevel::kEnough;
    return replica == self ? options.memory->level() : options.memory->LevelOf(replica);
  }
  // Returns for how long the oldest unfinished write has been under way, by the clock RunTime().
  absl::Duration DiskOwes(absl::Time now) const {
    if (!disk.has_value() || !disk->waiting_since().has_value()) return absl::ZeroDuration();
    return RunTime(now) - *disk->waiting_since();
  }

  // Returns how long to wait for an answer of `replica`: `least`, or longer if that replica has
  // been slow.
  absl::Duration Patience(absl::Time now, ReplicaId replica, absl::Duration least) const {
    return options.health == nullptr ? least : options.health->Limit(now, replica, least);
  }

  // Returns how long a write to the disk of `replica`, which may be this one, can take.
  absl::Duration DiskLimit(ReplicaId replica) const {
    return options.health == nullptr ? options.times.disk_hangs
                                     : options.health->DiskLimit(replica);
  }

  PeerHealth::Kept kept() const {
    return disk.has_value() ? PeerHealth::Kept::kOnDisk : PeerHealth::Kept::kInMemory;
  }
  bool IsSlow(ReplicaId replica) const {
    return options.health != nullptr && options.health->IsSlow(replica, kept());
  }

  // Converts `now` to the time of a clock that stops while this worker's event loop is blocked.
  // This clock decides whether another replica has been silent for too long, because delays of this
  // worker must not count against that replica (P3.10).
  absl::Duration RunTime(absl::Time now) const { return now - run_began; }
};

}  // namespace troupe
