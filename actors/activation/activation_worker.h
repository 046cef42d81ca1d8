// ActivationWorker: what an activation can ask of the worker that runs its actor.
//
// Used on one event loop only. Outlives the activation.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "absl/time/time.h"
#include "kj/memory.h"
#include "troupe/actors/activation/quarantine.h"
#include "troupe/actors/activation/suspects.h"
#include "troupe/actors/calls/call_times.h"
#include "troupe/actors/channels/channel_worker.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/actors/state/memory_budget.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

class UnknownFields;
struct ActorType;

// Limits the memory of the runs that wait on one worker (docs/channels.md R3).
//
// A run with an effect waits for as long as it takes, so a callee that is stuck could collect ever
// more of them. Beyond the limit, new runs are refused before their first effect, when that still
// costs nothing.
class WaitingRuns {
 public:
  using Method = WorkerMemory::Code;

  // The memory that a run takes beside its state and parameters: its activation, coroutines and
  // journal.
  static constexpr size_t kRunBytes = 8 << 10;

  // Counts a run until the result is dropped, which must not outlive this object.
  kj::Own<void> Add(Method method, size_t bytes) {
    bytes_ += bytes;
    by_method_[method] += bytes;
    return kj::heap(kj::defer([this, method, bytes] {
      bytes_ -= bytes;
      by_method_[method] -= bytes;
    }));
  }

  // All runs together may take an eighth of the memory. The runs of one method may take three
  // quarters of that, so that other methods go on while it is stuck.
  bool HasRoomFor(Method method, const MemoryBudget& budget) const {
    const size_t of_all = budget.AnswerQuotaBytes() / 2, of_one = of_all / 4 * 3;
    if (bytes_ < of_one) return true;
    const auto own = by_method_.find(method);
    return bytes_ < of_all && (own == by_method_.end() || own->second < of_one);
  }

 private:
  size_t bytes_ = 0;
  std::map<Method, size_t> by_method_;  // Has at most one entry for each method of the program.
};

// Remembers for each actor type which stored fields this program lacks, until the type's outline in
// the cluster map changes.
class UnknownFieldsCache {
 public:
  // Returns null if this program has all fields. The result is valid until the next call.
  // A primary's cluster map has all stored fields, because each node that has saved one of its
  // actors joined before the map that made this replica the primary.
  const UnknownFields* Of(const ActorType& type, const ClusterState& map);

 private:
  struct Entry {
    SharedOutline outline;
    std::shared_ptr<const UnknownFields> fields;
  };
  std::map<uint64_t, Entry> by_type_;
};

// Remembers of which types another member has a newer schema than this node, until the cluster map
// changes.
class OutdatedTypes {
 public:
  bool Has(uint64_t type, std::string_view node, const ClusterState& map);

 private:
  uint64_t map_version_ = 0;
  std::vector<uint64_t> types_;
};

class ActivationWorker : public ChannelWorker {
 public:
  // The objects that each turn needs. They are held here so that it takes no virtual call.
  struct Parts {
    TurnSlice& slice;
    const Quarantine& quarantine;
    Suspects& suspects;
    WorkerMemory& memory;
    Congestion& congestion;
    const SharedMap& map;
  };
  explicit ActivationWorker(Parts parts)
      : ChannelWorker(parts.slice, parts.memory, parts.congestion, parts.map),
        quarantine_(parts.quarantine),
        suspects_(parts.suspects) {}
  const Quarantine& quarantine() const { return quarantine_; }
  Suspects& suspects() { return suspects_; }
  // Returns true if the call is for a $readOnly method of a type that this node hosts.
  bool IsReadOnly(const CallHeader& call) const;
  std::string NameOfCall(const ActorId& callee, uint64_t interface_id,
                         uint16_t method_id) const final;

  WaitingRuns waiting_runs;
  UnknownFieldsCache unknown_fields;
  OutdatedTypes outdated_types;

  virtual void OnTurn(ShardId shard, const ActorId& actor) = 0;  // A turn begins.
  virtual CallTimes& TimesOf(uint64_t type) = 0;  // `type` must be hosted by this node.
  // Returns true if an operator is watching the calls of the actor. None may be a direct call then.
  virtual bool Traces(const ActorId& actor) const = 0;

 protected:
  ~ActivationWorker() = default;

 private:
  const Quarantine& quarantine_;
  Suspects& suspects_;
};

}  // namespace troupe
