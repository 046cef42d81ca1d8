#include "troupe/runtime/reread.h"

#include "troupe/runtime/fail.h"

namespace troupe {

kj::Promise<void> KeepRereading(Host& host, kj::Duration pause,
                                std::function<kj::Promise<void>()> look) {
  return host.timer()
      .afterDelay(pause)
      .then([look] { return look(); })
      .catch_([&host](kj::Exception&& e) {
        host.log().Warning("cannot look for changed files", {{"error", Words(e)}});
      })
      .then([&host, pause, look] { return KeepRereading(host, pause, look); });
}

}  // namespace troupe
