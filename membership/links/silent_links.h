// SilentLinks: remembers which nodes' links have stopped working lately, for `troupe status`.
//
// No I/O. A link that stops working is replaced. But if this happens again and again, the network
// between the nodes is at fault.
#pragma once

#include <map>
#include <string>

#include "absl/time/time.h"

namespace troupe {

class SilentLinks {
 public:
  void Add(absl::Time now, const std::string& node);
  // Returns a text for the operator about links that have stopped working. Empty if there were none
  // in the last minute, or only one incident, which is over.
  std::string Tell(absl::Time now) const;

 private:
  struct Entry {
    int count = 0;
    absl::Time first, last;
  };
  std::map<std::string, Entry> of_node_;
};

}  // namespace troupe
