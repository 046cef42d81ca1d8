// Trial: simulates a whole cluster under faults for one seed, with all checkers.
//
// Trials use small clusters with few shards, and extreme links, disks, clocks and time limits,
// because errors that are rare in a large cluster are frequent there. With an even seed, a trial
// begins with a prefix (prefixes.h): a script that causes a situation that random faults cause too
// rarely. After that, each trial has random faults. When the faults are over, the trial reads the
// state of all actors. The first problem ends the trial.
//
// Trials with equal seeds and options give equal results.
#pragma once

#include <cstdint>
#include <string>

#include "absl/time/time.h"
#include "troupe/actors/state/replica_mutations.h"
#include "troupe/membership/map/membership_mutations.h"
#include "troupe/storm/pace.h"

namespace troupe::sim {

// Where actors keep their state in a run. With kOnDisk all types are durable.
enum class StateChoice : uint8_t { kInMemory, kOnDisk };

struct TrialOptions {
  MembershipMutations membership = {};
  ReplicaMutations replica = {};
  // Name of the script that begins the trial (prefixes.h); empty to let the seed decide.
  std::string prefix = {};
  StateChoice state = StateChoice::kInMemory;
  WorkChoice work = WorkChoice::kTakesNoTime;
  // When the faults have ended, every shard must have all its copies again within this virtual
  // time.
  absl::Duration healing_limit = absl::Seconds(90);
};

struct TrialResult {
  std::string checker;  // The checker that found a problem, or empty.
  std::string problem;
  std::string prefix;  // The script that began the trial, or empty.
  size_t nodes = 0;
  uint64_t answered = 0;
  absl::Duration virtual_time;
  uint64_t trace_hash = 0;
};

TrialResult RunTrial(uint64_t seed, const TrialOptions& options = {});

}  // namespace troupe::sim
