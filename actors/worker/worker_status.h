// WorkerStatus: what a node's control loop learns from a worker. It is apart from worker.h, so that
// those who only show figures need not compile the shards and activations.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/calls/call_times.h"
#include "troupe/actors/calls/long_turn.h"
#include "troupe/actors/replication/slowness.h"
#include "troupe/actors/replication/stalled_shard.h"
#include "troupe/actors/shard/tally.h"
#include "troupe/actors/worker/top_entry.h"

namespace troupe {

// Says whether a worker takes calls. If it refuses a call, the caller sends it to another node.
enum class WorkerAdmission : uint8_t { kTakesCalls, kTakesNone };

// What one worker counts, for `troupe status`.
struct WorkerStatus {
  uint64_t activations = 0;
  uint64_t stored_actors = 0;
  uint64_t serving = 0;    // Primaries that have begun to serve.
  uint64_t restoring = 0;  // Replicas whose data on disk is still being read.
  uint64_t closed = 0;     // See ShardPhase::closed.
  uint64_t unchecked = 0;  // Primaries that wait to be compared with another replica (P3.27).
  uint64_t set_back = 0;   // See LocalShard::lost_calls().
  uint64_t answered = 0;
  uint64_t suspended = 0;
  // The first kSuspendedShown suspended actors, each with the reason.
  std::vector<std::string> suspended_actors;
  std::vector<StalledShard> stalled;  // Shards that have sent no answer for kStalled.
  absl::Duration blocked;             // How long the event loop was blocked, in all.
  CallsByMethod calls = {};
  std::vector<LongTurn> long_turns = {};  // At most kLongTurnsShown for each worker.
  std::vector<TopEntry> top = {};
  LongestWait longest_wait = {};
  std::string stuck_letters = {};             // See ShardChannels::trouble().
  uint64_t refused_lately = 0;                // Calls that were refused or late in the last 2 s.
  std::map<std::string, Slowness> slow = {};  // Why other nodes are slow, by their names.
  uint64_t damaged = 0;        // Replicas that lack records after damage to the disk (P3.31).
  Tally losses = {};           // Primaries that find some of these records on no running node.
  uint64_t whole_nowhere = 0;  // Those of them that have no node to wait for either.
  Tally paused_runs = {};
  Tally dead_letters = {};
  uint64_t new_dead_letters = 0;  // How many have arisen on this worker since its start.
  std::map<std::string, Tally> failing = {};  // See FailingWork. By ActorAccess::Failing::what.
  // The time of the newest backup that a replica on this worker knows of.
  absl::Time last_backup = absl::UnixEpoch();
  std::set<std::string> awaited = {};  // The nodes for whose replicas the `unchecked` wait.
  uint64_t told_waiting = 0;           // One-way calls that wait in the shards of their actors.
  uint64_t told_failures = 0;  // How many one-way calls of this worker have failed for good.
  uint64_t failovers = 0;      // Shards that the worker has taken over from nodes that have failed.
  Latencies flushes = {};      // See WorkerSelf::flushes.

  void Add(const WorkerStatus& more);
  Tally& FailingOf(const std::string& what);  // Beyond kFailingShown kinds, the rest share a tally.
  // Returns what is wrong for callers, each as a sentence without a full stop.
  std::vector<std::string> Notices() const;
};
inline constexpr absl::Duration kStalled = absl::Seconds(1);
// A shard that has not begun to serve calls, for example after a restart, is reported as stalled
// after this time, which is shorter than kStalled.
inline constexpr absl::Duration kStartsSlowly = absl::Milliseconds(200);
inline constexpr size_t kSuspendedShown = 16;
inline constexpr size_t kFailingShown = 32;
inline constexpr size_t kLongTurnsShown = 16;

}  // namespace troupe
