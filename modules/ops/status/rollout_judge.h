// RolloutJudge: decides whether `troupe rolling-restart` may go on to the next node, by comparing
// the cluster with how it was before the first restart.
//
// The same command installs a bad build and takes it back. So if one build crashes or fails calls
// before the first restart while another does not, its nodes are *known to be bad*. They are
// restarted first, and until then nothing that they do stops the command.
//
// Pure; not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "troupe/ops/status/status_report.h"

namespace troupe {

class RolloutJudge {
 public:
  explicit RolloutJudge(StatusReport before);

  // Returns the names of all nodes in the order in which to restart them.
  std::vector<std::string> Order() const;
  bool IsKnownToBeBad(const NodeRow& node) const;

  // Called before the process of `node` is told to end.
  void OnEnding(const NodeRow& node);
  // Called when that node is back. Refusals and timeouts are counted from here on, because the
  // calls that had to wait for the restart say nothing about the new build.
  void OnBack(const StatusReport& now);

  // These two return why the restarts must stop, as a sentence without a full stop, or nullopt.
  // The first may be called at any time, the second only after OnBack().
  std::optional<std::string> FindCrash(const StatusReport& now);
  std::optional<std::string> FindHarm(const StatusReport& now) const;

  // Returns the calls that the new process of the node which was ended last has answered.
  CallCounts CallsOfNewProcess(const StatusReport& now) const;

 private:
  using Method = CallsByMethod::key_type;

  CallCounts SinceBack(const NodeRow& node, const CallsByMethod::value_type& method) const;
  std::optional<std::string> FindRisingErrors(const StatusReport& now) const;

  const StatusReport before_;
  std::set<uint64_t> bad_builds_;
  std::map<Method, CallCounts> usual_;  // The recent calls of `before_`, without bad nodes.
  struct Restart {
    Boot ended = 0;
    Boot started = 0;  // 0 until the new process has been seen.
  };
  std::map<std::string, Restart> restarts_;  // By the names of their nodes.
  std::string last_;                         // The node that was ended last.
  std::map<Boot, CallsByMethod> when_back_;  // The totals of each process at OnBack().
};

}  // namespace troupe
