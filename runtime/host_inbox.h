// HostInbox: a ThreadInbox that posts work to an ordinary event loop (a Host), such as a worker's.
#pragma once

#include "troupe/runtime/blocking_thread.h"
#include "troupe/runtime/host.h"

namespace troupe {

class HostInbox final : public ThreadInbox {
 public:
  explicit HostInbox(Host& host) : host_(host) {}  // `host` must outlive all calls of Post().
  bool Post(kj::Function<void()> work) override { return host_.PostControl(kj::mv(work)); }

 private:
  Host& host_;
};

}  // namespace troupe
