// RolloutJudge: decides whether `troupe rolling-restart` may go on to the next node, by comparing
// the cluster with how it was before the first restart.
//
// The same command installs a bad build and takes it back. So if one build crashes, fails calls or
// does worse than its predecessor before the first restart, while another does not, its nodes are
// *known to be bad*. They are restarted first, and until then nothing that they do stops the
// command.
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
#include "troupe/ops/status/work_done.h"

namespace troupe {

class RolloutJudge {
 public:
  explicit RolloutJudge(StatusReport before);

  // Returns the names of all nodes in the order in which to restart them.
  std::vector<std::string> Order() const;
  bool IsKnownToBeBad(const NodeRow& node) const;

  // Returns true if workflows have failed or got stuck, or dead letters have arisen, since the
  // nodes started. The caller should then wait a moment, and pass a newer report to
  // OnPresentRates(), so that a trouble which has begun only lately is not blamed on the new build.
  bool NeedsPresentRates() const;
  void OnPresentRates(const StatusReport& now);

  // Called before the process of `node` is told to end.
  void OnEnding(const NodeRow& node);
  // Called when that node is back. Refusals and timeouts are counted from here on, because the
  // calls that had to wait for the restart say nothing about the new build.
  void OnBack(const StatusReport& now);

  // These two return why the restarts must stop, as a sentence without a full stop, or nullopt.
  // The first may be called at any time, the second only after OnBack().
  std::optional<std::string> FindCrash(const StatusReport& now);
  std::optional<std::string> FindHarm(const StatusReport& now) const;
  // Like FindHarm(), but only for the end of a watch, because a new process begins with cold
  // actors.
  std::optional<std::string> FindSlowness(const StatusReport& now) const;

  // Returns the calls that the new process of the node which was ended last has answered.
  CallCounts CallsOfNewProcess(const StatusReport& now) const;

 private:
  using Method = CallsByMethod::key_type;

  CallCounts SinceBack(const NodeRow& node, const CallsByMethod::value_type& method) const;
  std::optional<std::string> FindRisingErrors(const StatusReport& now) const;
  // Returns what the nodes that are not known to be bad have done since `before_`.
  WorkDone WorkSinceBefore(const StatusReport& now) const;

  const StatusReport before_;
  std::set<uint64_t> bad_builds_;
  std::map<Method, CallCounts> usual_;  // The recent calls of `before_`, without bad nodes.
  WorkDone usual_work_;                 // All that these nodes had done by then.
  std::optional<WorkDone> present_work_;
  struct Restart {
    Boot ended = 0;
    Boot started = 0;  // 0 until the new process has been seen.
  };
  std::map<std::string, Restart> restarts_;  // By the names of their nodes.
  std::string last_;                         // The node that was ended last.
  std::map<Boot, CallsByMethod> when_back_;  // The totals of each process at OnBack().
};

}  // namespace troupe
