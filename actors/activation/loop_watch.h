// LoopWatch: notices when a worker's event loop is blocked, and names the method that blocks it.
// While the loop is blocked, WhatBlocks() returns this name. Afterwards, the name is logged.
//
// A method that blocks, or computes for long, delays all actors of its event loop and the leases of
// its shards. LoopWatch measures the first part of a method, up to its first wait, and the last
// part. If a part between two waits blocks the loop, LoopWatch sees only that the loop is late. The
// log then names all running turns, one of which may be the cause. LoopWatch also measures long
// work of the framework itself. It blames no method for this work, and none for delays that occur
// because the loop gets no processor time.
//
// Used on the worker's event loop only, except WhatBlocks(), which is thread-safe. In a simulation
// no time passes while code runs, so LoopWatch notices nothing there.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "kj/async.h"
#include "kj/common.h"
#include "troupe/actors/registry.h"
#include "troupe/runtime/host.h"

namespace troupe {

inline constexpr absl::Duration kBlockedLong = absl::Milliseconds(100);

class LoopWatch {
 public:
  explicit LoopWatch(Host& host) : host_(host), at_beat_(host.thread_time()) {
    Beat(host.clock().Now());
  }

  // Runs and times `work`, the part of a turn before its first wait. `method` is the method that
  // the turn runs, or null if no call started the turn. `name` returns the full name of the turn,
  // for the log.
  template <typename Work, typename Name>
  kj::Promise<void> Run(const MethodInfo* method, Work&& work, Name&& name) {
    // Run() can be nested: a method that calls an actor of its own shard may run it on this stack.
    const MethodInfo* const outer = method_.load(std::memory_order_relaxed);
    method_.store(method, std::memory_order_relaxed);
    const absl::Duration start = host_.SinceLook(), of_turns = in_turns_;
    ++depth_;
    auto running = kj::evalNow(work);
    --depth_;
    const absl::Duration end = host_.SinceLook();
    method_.store(outer, std::memory_order_relaxed);
    last_mark_ = end;
    if (end == start) return running;  // The usual case, because this clock is coarse.
    const absl::Duration blocked = end - start - (in_turns_ - of_turns);
    in_turns_ += blocked;
    if (blocked >= kBlockedLong) Tell(blocked, name());
    return running;
  }

  // Returns how many calls of Run() are running within each other now.
  size_t depth() const { return depth_; }

  // Runs and times work of the framework itself, such as replication. The time does not include
  // turns of actors that run within `work`.
  template <typename Work>
  void RunOwn(Work&& work) {
    const absl::Duration start = host_.SinceLook(), of_turns = in_turns_;
    in_own_.store(true, std::memory_order_relaxed);
    KJ_DEFER(in_own_.store(false, std::memory_order_relaxed));
    work();
    own_ += host_.SinceLook() - start - (in_turns_ - of_turns);
  }

  // Called at the end of a turn. If the event loop has not read its sockets for kBlockedLong or
  // more, logs that. Names this turn as the cause only if no other turn has ended or begun to wait
  // during most of that time.
  template <typename Name>
  void Ended(Name&& name) {
    const absl::Duration now = host_.SinceLook(), before = std::exchange(last_mark_, now);
    const absl::Duration blocked = now - own_;
    if (blocked < kBlockedLong || told_) return;
    const bool alone = before > now || now - before >= blocked / 2;
    if (alone) return Tell(blocked, name());
    TellSeveral(blocked);
  }

  // Called regularly by the event loop. `late` says how much later than planned this call comes.
  // `open` returns the names of the running turns.
  template <typename Open>
  void Beat(absl::Time now, absl::Duration late, Open&& open) {
    Beat(now);
    if (late >= kBlockedLong && late - own_ < kBlockedLong) {
      TellOwn(late);
    } else if (late >= kBlockedLong && !told_) {
      TellLate(late, open());
    }
    told_ = false;
    last_mark_ = absl::ZeroDuration();
    own_ = absl::ZeroDuration();
    at_beat_ = host_.thread_time();
  }

  // How long the loop has been blocked, and by which method. `method` is empty if it is not known.
  // If `own` is true, work of the framework itself blocks the loop.
  struct Blockage {
    absl::Duration blocked;
    std::string method;
    bool own = false;
  };
  Blockage WhatBlocks(absl::Time now) const;

 private:
  void Beat(absl::Time now) { beat_.store(absl::ToUnixNanos(now), std::memory_order_relaxed); }
  void Tell(absl::Duration blocked, const std::string& by);
  void TellSeveral(absl::Duration blocked);
  void TellLate(absl::Duration late, const std::vector<std::string>& open);
  void TellOwn(absl::Duration late);
  const char* AdviceFor(absl::Duration blocked) const;
  // Returns true, and logs the reason, if the loop was late because its thread got no processor.
  bool ToldBusy(absl::Duration blocked);

  Host& host_;
  std::atomic<int64_t> beat_;
  // The method that is running now and has not waited yet, or null. Points into the registry of
  // actor types, which outlives all event loops.
  std::atomic<const MethodInfo*> method_ = nullptr;
  // True if a delay has been logged since the event loop last called Beat().
  bool told_ = false;
  // How long this thread had run, and had waited for a processor, when Beat() was last called.
  ThreadTime at_beat_;
  absl::Time say_busy_again_ = absl::InfinitePast();
  // Time that the framework's own work has taken since Beat() was last called.
  absl::Duration own_ = absl::ZeroDuration();
  absl::Duration in_turns_ = absl::ZeroDuration();  // Time that turns took up to their first wait.
  // The value of Host::SinceLook() when a turn last ended or first waited.
  absl::Duration last_mark_ = absl::ZeroDuration();
  size_t depth_ = 0;
  std::atomic<bool> in_own_ = false;
};

}  // namespace troupe
