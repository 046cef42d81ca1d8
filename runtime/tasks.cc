#include "troupe/runtime/tasks.h"

#include "troupe/runtime/fail.h"

namespace troupe {

void Tasks::taskFailed(kj::Exception&& exception) {
  log_.Error(failed_, {{"error", Words(exception)}});
}

}  // namespace troupe
