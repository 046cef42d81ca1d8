// ReadinessSource: a second base class for a NodeExtension that can keep its node from being ready.
//
// A node that is not ready goes on working. But load balancers send it no requests, and a rolling
// update waits for it, so a fault that comes with a restart does not spread to all nodes.
#pragma once

#include <string>

namespace troupe {

class ReadinessSource {
 public:
  // Returns what the extension lacks, or an empty text. Called on the control loop.
  virtual std::string WhyNotReady() const = 0;

 protected:
  ~ReadinessSource() = default;
};

}  // namespace troupe
