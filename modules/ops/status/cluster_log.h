// ClusterLog: what has happened to a cluster lately, such as "n2 was marked down".
//
// Finds the events by comparing each cluster map with the one before. Pure; not thread-safe. Keeps
// at most kEventsMax events.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>

#include "absl/time/time.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

enum class Grade : uint8_t { kGood, kWarning, kBad };
const char* NameOf(Grade grade);  // good, warning or bad.

struct ClusterEvent {
  absl::Time at;  // By Clock::Now(). If a series of moves is one event, the time of the last one.
  Grade grade = Grade::kGood;
  std::string subject;  // The name of a node, "shards", "majority" or "moves".
  std::string text;
  // Only for events about moved shards: the node to which the shards have moved, and their number.
  // Moves that follow each other closely are merged into one event.
  std::string to = {};
  size_t count = 0;
};

class ClusterLog {
 public:
  static constexpr size_t kEventsMax = 200;

  // Takes a cluster map. Ignores maps that are not newer than the last one.
  void OnMap(SharedMap map, absl::Time now);
  // Takes how many shards serve no write for lack of a majority. No map can say that, because there
  // is none without a majority.
  void OnFrozenShards(uint64_t count, absl::Time now);
  const std::deque<ClusterEvent>& events() const { return events_; }  // The oldest comes first.

 private:
  void CompareNodes(const ClusterState& before, const ClusterState& after, absl::Time now);
  void CompareShards(const ClusterState& before, const ClusterState& after, absl::Time now);
  void Add(absl::Time now, Grade grade, std::string subject, std::string text);
  void AddMoves(absl::Time now, const std::string& to, size_t count, const char* what);

  SharedMap map_;
  bool is_frozen_ = false;
  std::deque<ClusterEvent> events_;
};

}  // namespace troupe
