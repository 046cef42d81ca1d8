#include "troupe/actors/worker/local_shards.h"

#include <algorithm>
#include <utility>

#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/work.h"

namespace troupe {
namespace {

// How long a replica stays after the cluster map has stopped listing the replica. This is much
// longer than the leases that the replica has granted, and longer than any message to the replica
// can be under way.
constexpr absl::Duration kUnneededReplicaStays = absl::Seconds(10);
// How often a tick visits all replicas, even those that are not due. So the replicas notice changes
// of the wall clock, and do the work that has no exact time.
constexpr absl::Duration kAllDueEvery = absl::Seconds(1);
// A primary that serves reads under short leases sends 8 more heartbeats per second to each
// follower. A worker with more primaries than this uses long leases instead, so that these
// heartbeats cannot overload it (P4.7).
constexpr size_t kShortLeasePrimariesMax = 512;
// A worker with more primaries than this logs a warning. If this many primaries serve reads,
// renewing their leases takes about half of the worker's time.
constexpr size_t kManyPrimaries = 2048;

}  // namespace

LocalShards::LocalShards(WorkerSelf& self, ShardWorker& owner, WorkerDisk::OnFlushed flushed)
    : self_(self),
      owner_(owner),
      disk_(
          self,
          [this](absl::Time now, ShardId shard, uint64_t number) {
            if (auto* local_shard = Find(shard)) local_shard->OnWritten(now, number);
          },
          kj::mv(flushed)),
      health_(self.options.replica.times),
      learner_slots_([this](ShardId shard) { TickSoon(shard); }) {}

void LocalShards::OnMap(const ClusterState* before) {
  const bool alike =
      before != nullptr && before->nodes == self_.map->nodes && before->roles == self_.map->roles;
  const auto& shards = self_.map->shards;
  const size_t count = self_.options.count;
  shards_.resize(std::max(shards_.size(), shards.size()));
  due_.resize(shards_.size(), absl::InfiniteFuture());
  Spend(self_.host.clock(), Work::kShard, shards.size() / count);
  CountPrimaries();
  // Read even the replicas on disk that the map does not list. They stay for a while like any
  // unlisted replica, and have less to fetch if they are listed again. Erase only the data of
  // shards that the map does not know as durable, which only `troupe recover` can cause.
  for (const ShardId shard : disk_.Unclaimed())
    shard < shards.size() && self_.map->IsDurable(shard) ? (void)MakeReplica(shard)
                                                         : disk_.Erase(shard);
  for (size_t shard = self_.options.index; shard < shards.size(); shard += count) {
    TakeShard(static_cast<ShardId>(shard), alike ? before : nullptr);
  }
}

// Finds the partners of this worker, and sets the pace of the heartbeats of its primaries.
void LocalShards::CountPrimaries() {
  const auto& shards = self_.map->shards;
  const ReplicaId self = self_.introduction.boot;
  size_t primaries = 0;
  partners_.clear();
  for (size_t shard = self_.options.index; shard < shards.size(); shard += self_.options.count) {
    const ShardEntry& entry = shards[shard];
    if (!ShardView::Lists(entry, self)) continue;
    primaries += entry.primary == self && entry.isr.size() > 1;
    partners_.insert(entry.learners.begin(), entry.learners.end());
    partners_.insert(entry.isr.begin(), entry.isr.end());
  }
  partners_.erase(self);
  pace_ = {.may_rest = true, .short_leases = primaries <= kShortLeasePrimariesMax};
  if (primaries <= kManyPrimaries || std::exchange(said_many_, true)) return;
  self_.host.log().Warning(
      "a worker has very many primaries: if most of them are read, keeping them readable may "
      "overload it; "
      "use more nodes or workers, or a cluster with fewer --shards",
      {{"worker", self_.options.index}, {"primaries", primaries}});
}

LocalShard& LocalShards::MakeReplica(ShardId shard) {
  auto options = self_.options.replica;
  options.durable = self_.map->IsDurable(shard) && self_.options.records != nullptr;
  options.records = self_.options.records;
  options.health = &health_;
  options.learner_slots = &learner_slots_;
  options.memory = &self_.memory;
  auto& slot = shards_[shard];
  slot = std::make_unique<LocalShard>(self_.host, owner_, shard, self_.introduction.boot, options);
  slot->replica().OnStalled(self_.stalled);
  slot->SetNoRoom(self_.Now(), no_room_);
  slot->replica().SetTakesNotes(note_taking_.is_on());
  MarkDue(shard);
  return *slot;
}

void LocalShards::TakeShard(ShardId shard, const ClusterState* before) {
  const auto& map = *self_.map;
  const ReplicaId self = self_.introduction.boot;
  const bool ours = ShardView::Lists(map.shards[shard], self);
  auto& slot = shards_[shard];
  if (!slot && ours) MakeReplica(shard);
  if (ours) {
    unneeded_.erase(shard);
  } else if (map.version < self) {
    // Do nothing. This map was made before this process joined, so it may still list our replica
    // under the id (boot number) of this node's previous process. The replica may thus still be
    // needed.
  } else if (slot) {
    unneeded_.try_emplace(shard, self_.Now());
  }
  if (!slot) return;
  slot->replica().SetPace(pace_);
  slot->OnMap(map, before);
}

// ---- Time

void LocalShards::Tick(absl::Time now, Deadlines deadlines) {
  LookAtDisk(now);
  // Many reads share one trip to the disk's thread, so only a very long trip shows that the disk
  // hangs. The other nodes need the remaining third of `disk_hangs` to react (P3.25).
  if (const auto owed = disk_.ReadsOwe(now); owed > self_.options.replica.times.disk_hangs * 2 / 3)
    health_.OnOwnDisk(owed);
  if (deadlines == Deadlines::kCheck) {
    self_.memory.budget().Measure();
    const MemoryLevel level = self_.memory.level();
    if (std::exchange(memory_level_, level) < level) all_due_ = now;  // Idle objects must go.
  }
  const bool all = now >= all_due_;
  if (all) {
    all_due_ = now + kAllDueEvery;
    Recycled::ReleaseFreeBlocks();  // Free blocks would keep the pages of a burst in use.
    note_taking_.Tick(now, self_.memory.budget().limit_bytes() / self_.options.count);
  }
  for (size_t shard = self_.options.index; shard < due_.size(); shard += self_.options.count) {
    if (!all && due_[shard] > now) continue;
    LocalShard* const local_shard = shards_[shard].get();
    if (local_shard == nullptr) {
      due_[shard] = absl::InfiniteFuture();
      continue;
    }
    Spend(self_.host.clock(), Work::kShard);
    // An error in one shard must not prevent the ticks of the other shards.
    auto failure = kj::runCatchingExceptions([&] {
      local_shard->Tick(now, self_.stalled);
      ServingShard* const serving = local_shard->serving();
      if (deadlines == Deadlines::kCheck && serving != nullptr) serving->CheckDeadlines(now);
      due_[shard] = local_shard->NextWork(now);
    });
    KJ_IF_MAYBE (e, failure) {
      self_.host.log().Error("tick failed", {{"shard", shard}, {"error", Words(*e)}});
    }
  }
}

absl::Time LocalShards::NextWork() const {
  absl::Time next = absl::InfiniteFuture();
  for (size_t shard = self_.options.index; shard < due_.size(); shard += self_.options.count) {
    next = std::min(next, due_[shard]);
  }
  return next;
}

void LocalShards::OnStalled() {
  for (const auto& local_shard : shards_) {
    if (local_shard) local_shard->replica().OnStalled(self_.stalled);
  }
}

// Tells the replicas when the disk has become full, or has room again.
void LocalShards::LookAtDisk(absl::Time now) {
  const bool no_room = disk_.IsFull();
  if (std::exchange(no_room_, no_room) == no_room) return;
  for (const auto& local_shard : shards_) {
    if (local_shard) local_shard->SetNoRoom(now, no_room);
  }
}

// Calls the shard's Tick() right away, instead of at the next regular tick. Used when the shard
// gets its turn to send data to a learner (a new replica that is catching up). This worker feeds
// only a few learners at a time, and a returning node has hundreds, so waiting for a regular tick
// each time would add up.
void LocalShards::TickSoon(ShardId shard) {
  self_.tasks.add(kj::evalLater([this, shard] {
    if (auto* local_shard = Find(shard)) local_shard->TickNow(self_.Now(), self_.stalled);
  }));
}

// ---- Replicas that are not needed any more

void LocalShards::HearFromPrimary(ShardId shard) {
  const auto unneeded = unneeded_.find(shard);
  if (unneeded != unneeded_.end()) unneeded->second = self_.Now();
}

// Drops the shard replicas that the cluster map has not listed for some time. This node's map may
// be outdated, so first confirms with the voters that the newest map does not list them either.
// Also keeps a replica if a primary has sent it anything in the meantime (P3.15).
void LocalShards::Look(absl::Time now) {
  if (unneeded_.empty()) return;
  std::map<ShardId, absl::Time> due;
  for (auto& [shard, since] : unneeded_) {
    if (now < since + kUnneededReplicaStays) continue;
    MayDrop(*self_.map, shard) ? (void)due.emplace(shard, since) : (void)(since = now);
  }
  if (due.empty() || std::exchange(dropping_, true)) return;
  self_.control.Confirm(self_.options.index, [this, due = std::move(due)](SharedMap map) {
    dropping_ = false;
    if (!map) return;
    for (const auto& [shard, since] : due) {
      const auto it = unneeded_.find(shard);
      if (it == unneeded_.end() || it->second != since) continue;
      if (MayDrop(*map, shard)) Drop(shard);
    }
  });
}

// A durable replica stays until the shard has enough in-sync replicas on nodes that are up. If
// other disks fail before that, it may be the last replica that an operator can use.
bool LocalShards::MayDrop(const ClusterState& map, ShardId shard) const {
  const ShardEntry& entry = map.shards[shard];
  const ReplicaId self = self_.introduction.boot;
  if (ShardView::Lists(entry, self)) return false;
  if (!map.IsDurable(shard)) return true;
  const auto in_sync =
      std::ranges::count_if(entry.isr, [&](ReplicaId one) { return map.IsUp(one); });
  return map.IsUp(self) && entry.state == ShardState::kActive &&
         static_cast<size_t>(in_sync) >= std::min<size_t>(map.config.replicas, CountUp(map) - 1);
}

void LocalShards::Drop(ShardId shard) {
  unneeded_.erase(shard);
  // Forget this replica's open requests to confirm that it is the primary (ConfirmRead()). Their
  // answers must not count for a new replica of the same shard that this worker creates later.
  confirmations_.erase(shard);
  dropped_while_confirming_.insert(shard);
  shards_[shard] = nullptr;
  if (self_.map->IsDurable(shard)) disk_.Erase(shard);
}

// ---- Checkpoints of the whole node

Task<void> LocalShards::WriteCheckpoints() {
  constexpr auto kLookAgain = 20 * kj::MILLISECONDS;
  constexpr size_t kReplicasAtOnce = 32;
  const auto is_being_read = [this](ShardId shard) {
    return disk_.IsLogged(shard) && (Find(shard) == nullptr || Find(shard)->restoring());
  };
  // Many small images take long to gather. Calls must not wait for that, so it gets only a share of
  // the worker's time.
  constexpr absl::Duration kWorkAtOnce = absl::Milliseconds(2);
  constexpr int kPausesPerWork = 3;
  size_t written = 0;
  absl::Duration worked;
  for (ShardId shard = 0; shard < disk_.shard_count(); ++shard) {
    while (is_being_read(shard)) co_await self_.host.timer().afterDelay(kLookAgain);
    if (!disk_.IsLogged(shard)) continue;
    const absl::Time began = self_.Now();
    Find(shard)->Checkpoint(began);
    worked += self_.Now() - began;
    if (worked >= kWorkAtOnce) {
      auto pause = self_.host.timer().afterDelay(
          ToKj(std::min(kPausesPerWork * std::exchange(worked, {}), 10 * kWorkAtOnce)));
      co_await disk_.WriteCheckpoints();
      co_await pause;
    } else if (disk_.WritesManyImages() || ++written % kReplicasAtOnce == 0) {
      co_await disk_.WriteCheckpoints();
    }
  }
  co_await disk_.WriteCheckpoints();
}

uint64_t LocalShards::SumOfImageBytes() const {
  uint64_t bytes = 0;
  for (ShardId shard = 0; shard < shards_.size(); ++shard) {
    if (shards_[shard] && disk_.IsLogged(shard))
      bytes += shards_[shard]->replica().state().disk->image_bytes();
  }
  return bytes;
}

// ---- Reads that wait for a confirmation by the voters

void LocalShards::ConfirmRead(ShardId shard, uint64_t id) {
  confirmations_[shard] = std::max(confirmations_[shard], id);
  if (!confirming_) BeginConfirmation();
}

void LocalShards::BeginConfirmation() {
  confirming_ = true;
  auto asked = std::exchange(confirmations_, {});
  dropped_while_confirming_.clear();
  self_.control.Confirm(
      self_.options.index, [this, asked = std::move(asked)](SharedMap map) mutable {
        confirming_ = false;
        for (ShardId shard : dropped_while_confirming_) asked.erase(shard);
        for (const auto& [shard, id] : asked) {
          if (!map) {
            confirmations_[shard] = std::max(confirmations_[shard], id);  // No answer: ask again.
          } else if (auto* local_shard = Find(shard)) {
            local_shard->OnConfirmed(id, *map);
          }
        }
        if (!confirmations_.empty()) BeginConfirmation();
      });
}

}  // namespace troupe
