#include "troupe/membership/map/history.h"

#include <algorithm>
#include <tuple>

#include "troupe/membership/map/limits.h"

namespace troupe {
namespace {

// Returns the first version from which `history` has all joins.
uint64_t RecordedSince(const MapHistory& history) {
  return history.joins.size() < kJoinRecordsMax ? 0 : history.joins.front().boot;
}

std::vector<JoinRecord> JoinsBetween(const MapHistory& history, uint64_t first, uint64_t last) {
  std::vector<JoinRecord> joins = history.joins;
  std::erase_if(joins,
                [&](const JoinRecord& join) { return join.boot < first || join.boot > last; });
  return joins;
}

// The history that has a majority wins, or else the one that was started last.
auto RankOfStanding(const MapStanding& standing) {
  const std::vector<JoinRecord>& joins = standing.history.joins;
  const JoinRecord last = joins.empty() ? JoinRecord() : joins.back();
  return std::tuple(standing.has_majority, last.time_ms, last.nonce);
}

}  // namespace

MapHistory HistoryOf(const ClusterState& map) { return {map.generation, map.version, map.joins}; }

void RecordJoin(ClusterState& map, const Join& join, Boot boot) {
  if (map.format_level < kLevelOfForks || !map.IsOnDisk()) return;
  if (map.joins.size() >= kJoinRecordsMax) map.joins.erase(map.joins.begin());
  map.joins.push_back({boot, join.nonce.hi ^ join.nonce.lo, join.time_ms});
}

bool AreForked(const MapHistory& a, const MapHistory& b) {
  if (a.generation != b.generation) return false;
  const uint64_t first = std::max(RecordedSince(a), RecordedSince(b));
  const uint64_t last = std::min(a.version, b.version);
  return JoinsBetween(a, first, last) != JoinsBetween(b, first, last);
}

bool GivesWay(const MapStanding& ours, const MapStanding& theirs) {
  return AreForked(ours.history, theirs.history) && RankOfStanding(ours) < RankOfStanding(theirs);
}

}  // namespace troupe
