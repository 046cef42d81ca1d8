// Reconciliation: finds the actors on which two replicas of a shard differ. For this, it compares
// lists of (actor, version).
//
// Does no I/O and reads no clock. Equal versions mean equal contents, because each epoch has only
// one primary, and this primary uses each batch number only once. Rules: docs/protocol.md P3.4,
// P3.8 and P3.9.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/replication/replica_message.h"

namespace troupe {

// The report of a replica: a list of its actors, each with its version. Has either all actors, or
// only those that have changed after the version `mark`, up to which all in-sync replicas are
// equal.
struct ReplicaReport {
  Version mark;
  std::vector<Report::Entry> entries;
  Version position = {};
};

// How many actors a replica may list in one report. A report with so many actors has about 1 GiB.
inline constexpr size_t kReportEntriesMax = 16 << 20;

// Puts the chunks of one report together. Drops chunks that are out of order or belong to another
// request. The primary retries its request until the report is complete.
class ReportAssembly {
 public:
  void Begin(uint64_t request);
  void Take(const Report& chunk);
  bool whole() const { return whole_; }
  uint64_t request() const { return request_; }
  ReplicaReport& report() { return report_; }

 private:
  uint64_t request_ = 0;
  uint32_t next_chunk_ = 0;
  bool whole_ = false;
  ReplicaReport report_;
};

// Returns the actors of which at least one in-sync replica has another version than the new
// primary. Sorted.
//
// Each replica has a mark: a version up to which all in-sync replicas have every change. In its
// report, a replica lists only the actors that have changed after its mark. If an actor is not in
// the report, the replica has not changed it since the mark. So the primary and the replica differ
// on this actor exactly if the primary's version of the actor is above the mark.
std::vector<ActorId> DifferingActors(const ActorStore& own,
                                     const std::vector<ReplicaReport>& reports);

// The actors that must be sent to bring a learner to the primary's state.
struct LearnerDifference {
  // The actors of which the primary has a newer version. The snapshot contains them. Neighbours
  // share a range, unless the lists leave out actors, which may then lie between them.
  std::vector<IdRange> send;
  // Actors of which the learner has a newer version than the primary, or which only the learner
  // has. These changes were never confirmed to a caller, so they can be overwritten: the next batch
  // sends the primary's data to all replicas under a still higher version number.
  // Each has the version of the primary.
  std::vector<Report::Entry> restamp;
};
// Compares the versions of the primary (`own`) with those of a learner. Both lists are sorted, and
// so are those of the result. The lists may leave out actors that are equal on both and no newer
// than `mark`. In `own`, the version (0, 0) stands for an actor that was erased.
LearnerDifference CompareLearner(std::vector<Report::Entry> own,
                                 const std::vector<Report::Entry>& theirs, Version mark = {});

// Splits the report of a replica, which lists its actors and their versions, into messages of
// limited size. `request` is the number of the ReportRequest that the report answers. `mark` is the
// version up to which all in-sync replicas have every change.
std::vector<Report> ReportInChunks(uint64_t request, Version mark,
                                   const std::vector<Report::Entry>& entries);

}  // namespace troupe
