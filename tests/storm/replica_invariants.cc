#include "troupe/storm/replica_invariants.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/replication/shard_index.h"
#include "troupe/actors/replication/shard_records.h"
#include "troupe/membership/map/placement.h"

namespace troupe::sim {
namespace {

// The replicas of a shard with more actors than this are compared less often. For example, with
// three times as many actors, the replicas are compared only after every third batch of changes.
constexpr size_t kLookedAtTogether = 16;
constexpr size_t kColdLookedAtEvery = 8;  // Batches. Such a comparison reads the disks.

std::string Say(Version v) { return absl::StrCat("(", v.epoch, ", ", v.seq, ")"); }

// Returns the name of the first part in which two stored actors differ, such as "state". Empty if
// they are equal.
std::string Difference(const StoredActor& a, const StoredActor& b) {
  if (*a.state != *b.state) return "state";
  return a.books == b.books ? "" : "books";
}

}  // namespace

std::optional<ActorStore> ReadWhole(Cluster& cluster, const std::string& node,
                                    const ShardReplica& replica, const IdRange& range) {
  ActorStore out;
  replica.store().Scan(range, [&out](const ActorId& actor, const StoredActor& stored) {
    out.Apply({}, stored.Whole({}, actor));
    return true;
  });
  if (!replica.store().partial()) return out;
  try {
    const ReadImages read = ShardRecords(replica.shard())
                                .Read(*cluster.world().machine(node).record_store(), {{range}});
    for (const ActorUpdate& image : read.images) {
      if (!replica.state().disk->Shadows(image.actor)) out.Fill({}, image);
    }
  } catch (const kj::Exception&) {
    return std::nullopt;
  }
  return out;
}

void ReplicaInvariants::FindReplicas() {
  present_.clear();
  for (const auto& name : cluster_.names()) {
    if (!cluster_.has(name)) continue;
    cluster_.node(name).ForEachReplica([&](const ShardReplica& replica) {
      // Skips a replica that is still being read from disk (P3.19).
      if (replica.view().map_version == 0) return;
      LookAt(name, replica);
      present_.push_back({&name, &replica});
    });
  }
}

// Returns true if a fault may have taken acknowledged batches from this replica. Such a replica
// cannot serve before it has been compared with another replica (P3.27), or repaired (P3.31).
bool ReplicaInvariants::MayBeSetBack(const std::string& node, const ShardReplica& replica) {
  if (replica.state().damaged()) return true;
  return replica.unchecked() && cluster_.world().disk(node).was_set_back();
}

void ReplicaInvariants::Step(const ClusterState* newest, bool news) {
  FindReplicas();
  if (newest == nullptr) return;
  CheckMarks(*newest);
  CheckReaders();
  CheckTwins();
  if (ledgers_ == nullptr || (!news && ledgers_->answered() == answered_)) return;
  answered_ = ledgers_->answered();
  if (news) compared_.clear();
  Compare(*newest);
}

void ReplicaInvariants::LookAt(const std::string& node, const ShardReplica& replica) {
  Progress& last = progress_[{replica.shard(), replica.self()}];
  const auto wrong = [&](const char* what) {
    problem_("epochs", absl::StrCat("shard ", replica.shard(), " on ", node, ": ", what));
  };
  if (replica.promised() < last.promised) wrong("its promise falls");
  if (replica.position() < last.position && replica.position() != Version()) {
    wrong("its position falls");
  }
  last = {replica.promised(), replica.position()};
  NoteMark(replica);
  if (!replica.serving()) return;
  auto [it, fresh] = served_.try_emplace({replica.shard(), replica.epoch()}, replica.self());
  if (it->second == replica.self()) return;
  problem_("one primary",
           absl::StrCat("shard ", replica.shard(), ", epoch ", replica.epoch(), ": replicas ",
                        it->second, " and ", replica.self(), " serve it"));
}

void ReplicaInvariants::NoteMark(const ShardReplica& replica) {
  const Version complete = replica.complete();
  if (complete.seq == 0) return;
  Mark& mark = marks_[replica.shard()];
  const uint64_t lineage = replica.view().entry.lineage;
  if (lineage < mark.lineage) return;
  if (lineage > mark.lineage) mark = {lineage, {}};
  mark.complete = std::max(mark.complete, complete);
}

// Checks P3.5 and P3.9 of docs/protocol.md: when a primary counts a change as stored by all in-sync
// replicas, every replica that could become primary must have this change. Otherwise, a change that
// a client got an answer for could be lost.
void ReplicaInvariants::CheckMarks(const ClusterState& newest) {
  for (const auto& [node, replica] : present_) {
    const auto mark = marks_.find(replica->shard());
    const ShardEntry& entry = newest.shards[replica->shard()];
    if (mark == marks_.end() || mark->second.lineage != entry.lineage) continue;
    if (replica->position() >= mark->second.complete || MayBeSetBack(*node, *replica)) continue;
    if (!Contains(entry.isr, replica->self()) && !Contains(entry.elr, replica->self())) continue;
    problem_("marks",
             absl::StrCat("shard ", replica->shard(), ": a primary says that all replicas have ",
                          Say(mark->second.complete), ", but replica ", replica->self(), " on ",
                          *node, ", which can be elected, has ", Say(replica->position())));
  }
}

// Checks P4 of docs/protocol.md: an old primary must not answer reads on its own once the shard has
// another primary in a later epoch.
void ReplicaInvariants::CheckReaders() {
  std::map<ShardId, Present> leads;  // For each shard, the primary with the highest epoch.
  for (const Present& present : present_) {
    if (!present.replica->serving()) continue;
    auto [it, fresh] = leads.try_emplace(present.replica->shard(), present);
    if (!fresh && it->second.replica->epoch() < present.replica->epoch()) it->second = present;
  }
  for (const auto& [node, replica] : present_) {
    if (!replica->serving()) continue;
    const Present& leader = leads.at(replica->shard());
    if (leader.replica->epoch() == replica->epoch()) continue;
    const absl::Time now = cluster_.world().machine(*node).control().clock().Now();
    if (!replica->MayReadLocally(now)) continue;
    problem_("leases", absl::StrCat("shard ", replica->shard(), ": replica ", replica->self(),
                                    " on ", *node, " may read in epoch ", replica->epoch(),
                                    " while ", leader.replica->self(), " on ", *leader.node,
                                    " serves epoch ", leader.replica->epoch()));
  }
}

// Checks P3.3 and P3.9 of docs/protocol.md: an in-sync replica has the same contents as the
// primary, up to the last batch that the replica has.
void ReplicaInvariants::CheckTwins() {
  for (const auto& [node, primary] : present_) {
    if (!primary->serving()) continue;
    for (const auto& [other, replica] : present_) {
      // Compares a primary only with replicas of its own shard and epoch. Without the check of the
      // epoch, a deposed primary would reach the erase() below, and delete the record of what has
      // already been compared for the new primary. Every step would then compare all actors again.
      if (replica->shard() != primary->shard() || replica->promised() != primary->epoch()) continue;
      const bool twin = replica != primary &&
                        Contains(primary->view().entry.isr, replica->self()) &&
                        replica->position().epoch == primary->epoch();
      if (!twin) {
        twins_.erase({primary->shard(), replica->self()});
        continue;
      }
      auto& last = twins_[{primary->shard(), replica->self()}];
      const std::pair<Version, Version> now{primary->position(), replica->position()};
      const Version compared = std::min(last.first, last.second);
      const bool same_epoch = compared.epoch == primary->epoch();
      // A comparison lists all actors of the shard, so the replicas of a large shard are compared
      // less often.
      const bool partial = primary->store().partial() || replica->store().partial();
      const uint64_t together =
          (partial
               ? kColdLookedAtEvery + ShardSummary::Of(primary->store()).actors / kLookedAtTogether
               : primary->store().size() / kLookedAtTogether);
      if (last == now || (same_epoch && now.second.seq < compared.seq + together)) continue;
      last = now;
      if (!partial) {
        CompareTwins({*primary, primary->store()}, {*replica, replica->store()}, *other,
                     same_epoch ? compared : Version());
        continue;
      }
      const auto ours = ReadWhole(cluster_, *node, *primary, {}),
                 theirs = ReadWhole(cluster_, *other, *replica, {});
      if (ours && theirs) CompareTwins({*primary, *ours}, {*replica, *theirs}, *other, Version());
    }
  }
}

// Compares the actors that changed after version `compared`. An earlier comparison has shown that
// the two replicas are equal up to this version.
void ReplicaInvariants::CompareTwins(Twin first, Twin second, const std::string& node,
                                     Version compared) {
  const ShardReplica &primary = first.replica, &replica = second.replica;
  const auto wrong = [&](const ActorId& actor, Version ours, Version theirs,
                         const std::string& what) {
    problem_("twins",
             absl::StrCat("shard ", replica.shard(), ", ", actor.ToString(), ": replica ",
                          replica.self(), " on ", node, " at ", Say(replica.position()), " has ",
                          Say(theirs), ", primary ", primary.self(), " ", Say(ours), ": ", what));
  };
  const Version position = replica.position();
  for (const auto& entry : second.store.ListAll()) {
    if (entry.version <= compared) continue;
    if (entry.version > position)
      wrong(entry.actor, {}, entry.version, "the entry is newer than the position of its replica");
    const StoredActor* theirs = second.store.Find(entry.actor);
    const StoredActor* ours = first.store.Find(entry.actor);
    if (theirs != nullptr && ours == nullptr && primary.position() <= position) {
      wrong(entry.actor, {}, entry.version, "the primary does not have this actor");
    }
  }
  for (const auto& entry : first.store.ListAll()) {
    if (entry.version <= compared) continue;
    const StoredActor* ours = first.store.Find(entry.actor);
    if (ours == nullptr || ours->version > position) continue;
    const StoredActor* theirs = second.store.Find(entry.actor);
    if (theirs == nullptr || theirs->version != ours->version) {
      wrong(entry.actor, ours->version, second.store.VersionOf(entry.actor), "the versions differ");
      continue;
    }
    const std::string other = Difference(*ours, *theirs);
    if (!other.empty())
      wrong(entry.actor, ours->version, theirs->version, "the replicas differ in " + other);
  }
}

void ReplicaInvariants::CompareAll(const ClusterState& newest) {
  FindReplicas();  // Finds the replicas again, because nodes may have ended since the last step.
  compared_.clear();
  Compare(newest);
}

void ReplicaInvariants::Compare(const ClusterState& newest) {
  if (ledgers_ == nullptr) return;
  for (const auto& [key, book] : ledgers_->books()) {
    if (std::exchange(compared_[key], book.newest) != book.newest) CheckAnswers(key, newest);
  }
}

void ReplicaInvariants::CheckAnswers(const std::string& key, const ClusterState& newest) {
  const ActorId id = Ledgers::IdOf(key);
  const auto shard = ShardOf(id, newest);
  for (const auto& [node, replica] : present_) {
    if (shard != replica->shard()) continue;
    const ShardEntry& entry = newest.shards[replica->shard()];
    // Skips a shard that has lost its data and started again without state, because its callers got
    // errors about the loss. `lineage` is 1 until that happens.
    if (entry.lineage != 1 || MayBeSetBack(*node, *replica)) continue;
    if (!Contains(entry.isr, replica->self()) && !Contains(entry.elr, replica->self())) continue;
    const auto store = ReadWhole(cluster_, *node, *replica, IdRange::Only(id));
    if (!store) continue;
    const StoredActor* stored = store->Find(id);
    ledgers_->CheckState(
        absl::StrCat("replica ", replica->self(), " of shard ", replica->shard(), " on ", *node),
        key, stored == nullptr ? nullptr : stored->state.get());
  }
}

}  // namespace troupe::sim
