// StrangerWarnings: warns in the log about *strangers*, which here are nodes with which this one
// cannot form a cluster.
//
// Such nodes try again and again, so each warning is logged at most once a minute. Threads: use it
// only on the control loop.
#pragma once

#include <map>
#include <string>

#include "absl/time/time.h"
#include "troupe/membership/gossip/swim.h"
#include "troupe/membership/links/self.h"

namespace troupe {

class StrangerWarnings {
 public:
  explicit StrangerWarnings(const Self& self) : self_(self) {}

  // `what` says what is wrong with the node that the notice names.
  void Warn(const std::string& what, const SwimNotice& notice);
  // Call this when another node has refused a link of this node. `detail` is the reason that the
  // other node gave.
  void OnRefusal(const std::string& node, const std::string& detail);

 private:
  const Self& self_;
  std::map<std::string, absl::Time> quiet_until_;  // When each warning may be logged again.
};

}  // namespace troupe
