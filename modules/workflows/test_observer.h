// TestObserver: how a test kit learns what happens in workflows.
//
// The test kit wraps each actor's object, and its wrapper derives from this class. The workflows of
// such an actor are replayed at each wake, so that a test notices code that does not replay.
//
// Called on the actor's event loop.
#pragma once

#include <string_view>

#include "kj/exception.h"

namespace troupe::workflows {

class TestObserver {
 public:
  // The workflow's function has ended with an error other than a cancellation, a compensation was
  // given up, or a call that nobody has awaited has failed. `method` is a name such as
  // "Customer.order".
  virtual void OnWorkflowError(std::string_view method, std::string_view id,
                               const kj::Exception& error) = 0;

 protected:
  ~TestObserver() = default;
};

}  // namespace troupe::workflows
