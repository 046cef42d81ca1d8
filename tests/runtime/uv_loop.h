// UvLoop: an event loop for the KJ promises of one test. It uses libuv and the test's own thread.
#pragma once

#include "kj/async.h"
#include "troupe/runtime/inbox.h"
#include "troupe/runtime/os/uv_event_port.h"
#include "troupe/runtime/os/uv_network.h"

namespace troupe {

struct UvLoop {
  UvLoop() { port.PollWhileBusy(loop, scope); }
  // noexcept, so that a test fixture can have a UvLoop as its member.
  ~UvLoop() noexcept {}
  kj::Timer& timer() { return port.timer(); }

  Inbox inbox{1024};
  UvEventPort port{inbox};
  kj::EventLoop loop{port};
  kj::WaitScope scope{loop};
  Security security;
  UvNetwork network{port, security};
};

}  // namespace troupe
