// UvHost: the Host of one thread of a UvMachine.
//
// Any thread may create a UvHost, and may post to the Host as long as the Host exists. The Host's
// own thread calls Enter() to start the event loop, and Leave() to end it.
#pragma once

#include <memory>
#include <string>

#include "kj/async.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/inbox.h"
#include "troupe/runtime/os/boot_clock.h"
#include "troupe/runtime/os/posix.h"
#include "troupe/runtime/os/uv_event_port.h"
#include "troupe/runtime/os/uv_network.h"
#include "troupe/runtime/work_pool.h"

namespace troupe {

class UvHost final : public Host {
 public:
  // `pool` and `security` must outlive everything made on this Host.
  UvHost(LogSink& sink, std::string node, WorkPool& pool, Security& security);

  void Enter();
  // Ends the event loop. Later posts are refused. Work that still waits in the inbox is destroyed
  // on this thread.
  void Leave();
  UvEventPort& port() { return loop_->port; }
  kj::WaitScope& wait_scope() { return loop_->scope; }

  Clock& clock() override { return clock_; }
  kj::Timer& timer() override { return loop_->port.timer(); }
  Random& random() override { return random_; }
  Network& network() override { return loop_->network; }
  LoopServices& services() override { return loop_->services; }
  const Log& log() const override { return log_; }
  Id128 RandomId() override;
  bool Post(kj::Function<void()> work) override { return inbox_.Post(kj::mv(work)); }
  bool PostControl(kj::Function<void()> work) override { return inbox_.PostControl(kj::mv(work)); }
  LoopSample Sample() const override;
  ThreadTime thread_time() const override;
  kj::Promise<void> OffloadRead(kj::Function<void()> work) override {
    return port().Offload(kj::mv(work));
  }
  kj::Promise<void> Offload(kj::Function<void()> work) override {
    return pool_.Run(*this, kj::mv(work));
  }

 private:
  struct Loop {
    Loop(Inbox& inbox, Security& security)
        : port(inbox), loop(port), scope(loop), network(port, security) {
      port.PollWhileBusy(loop, scope);
    }
    const UserCode::Slot& running = UserCode::Slot::OfThisThread();
    UvEventPort port;
    kj::EventLoop loop;
    kj::WaitScope scope;
    UvNetwork network;
    LoopServices services;
  };

  Log log_;
  BootClock clock_;
  WorkPool& pool_;
  Security& security_;
  Random random_;
  Inbox inbox_;
  std::unique_ptr<Loop> loop_;
  OwnFd schedstat_;  // The scheduler statistics of this thread.
};

}  // namespace troupe
