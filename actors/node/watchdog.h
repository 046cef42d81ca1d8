// Watchdog: notices a worker that is blocked, and names the code that blocks it. If one run of an
// actor's code blocks the worker for the block_limit of its type, the watchdog has the node marked
// down, so that its shards fail over. If the code still does not return, the watchdog ends the node
// (docs/protocol.md P8.3).
//
// Looks at each worker ten times a second, so calls pay nothing for it. Time in which the worker
// waits for a processor, or in which the whole process is paused, does not count.
//
// Used on the control loop only.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/node/node_workers.h"
#include "troupe/membership/membership.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/log_throttle.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

// Code that has blocked a worker for this many times its block_limit is taken to be stuck. With the
// default limit, that is as long as a caller waits.
inline constexpr int kStuckAfterLimits = 30;

class Watchdog {
 public:
  // Watches until it is destroyed. The workers must run as long, and all arguments outlive this
  // object. `build` is that of the program. `end` ends the node for the given reason.
  Watchdog(Machine& machine, NodeWorkers& workers, Membership& membership, uint64_t build,
           std::function<void(std::string why)> end);
  KJ_DISALLOW_COPY(Watchdog);

 private:
  struct Suspect {
    UserCode code;
    absl::Duration time = {};
    uint32_t number = 0;  // Bug::number, once the time has reached the limit.
  };
  // The watchdog's observations of a worker since its event loop last ran out of work.
  struct Blockage {
    uint64_t pauses = 0;  // See LoopSample.
    absl::Duration waited = {};
    absl::Duration time = {};
    absl::Duration told = {};            // `time` when it was last logged.
    std::vector<Suspect> suspects = {};  // The one that was seen last is at the end.
  };

  kj::Promise<void> Watch(absl::Time last);
  void Look(size_t worker, absl::Duration elapsed);
  void Note(Blockage& blockage, UserCode code, absl::Duration ran);
  void Judge(size_t worker, Suspect& suspect);
  bool Leads(size_t worker, const ClusterState& map) const;
  bool EndedBefore(const UserCode& code) const;
  bool MayEnd() const;
  void ForgiveWhatHasEnded();
  void Submit(Command command);
  std::string Culprit(const Blockage& blockage) const;

  Machine& machine_;
  Host& host_;
  NodeWorkers& workers_;
  Membership& membership_;
  const uint64_t build_;
  const std::function<void(std::string)> end_;
  std::vector<Blockage> blockages_;  // One for each worker.
  uint32_t last_number_ = 0;
  bool submitting_ = false;
  LogThrottle blocked_lines_{10, absl::Seconds(10)};
  LogThrottle starved_lines_{1, absl::Seconds(10)};
  Tasks tasks_;
};

}  // namespace troupe
