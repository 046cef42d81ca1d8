#include "troupe/actors/node/node_troubles.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/runtime/disk_room.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr absl::Duration kWatchInterval = absl::Milliseconds(250);
constexpr absl::Duration kSayFullAgain = absl::Minutes(1);
constexpr absl::Duration kDiskStalls = absl::Seconds(1);
constexpr char kDiskFull[] =
    "the disk of this node is full: calls that change durable actors are refused until there is "
    "room, or other nodes serve them";

constexpr char kExhausted[] =
    "new connections wait: this process may open no more files, or the system has no memory for "
    "sockets; allow it more (ulimit -n, LimitNOFILE=)";

std::string Describe(absl::Duration stall) {
  return absl::StrCat("the disk of this node has not finished a write for ",
                      absl::FormatDuration(absl::Trunc(stall, absl::Seconds(1))),
                      ": changes of durable actors wait for it, or go on without its copies");
}

}  // namespace

kj::Promise<void> NodeTroubles::Watch() {
  return WatchLoop(machine_.control().clock().Now(), machine_.control().thread_time());
}

kj::Promise<void> NodeTroubles::WatchLoop(absl::Time last, ThreadTime then) {
  auto& host = machine_.control();
  return host.timer().afterDelay(ToKj(kWatchInterval)).then([this, &host, last, then] {
    const absl::Time now = host.clock().Now();
    const bool late = now - last > 2 * kWatchInterval;
    if (late) SayIfPaused(now - last - kWatchInterval, then);
    Look(now);
    return WatchLoop(now, host.thread_time());
  });
}

// Called when the control loop was late by `late`. Logs that the process was paused, if the loop's
// thread neither ran nor waited for a processor in this time. Without this message, the log would
// only blame the methods that were running then.
void NodeTroubles::SayIfPaused(absl::Duration late, ThreadTime then) const {
  const ThreadTime now = machine_.control().thread_time();
  if (now.ran == absl::ZeroDuration()) return;  // This system does not measure running times.
  if (now.ran - then.ran + now.waited - then.waited > late / 2) return;
  machine_.control().log().Warning(
      "this process was paused, or its computer: no method is to blame for the delay",
      {{"ms", absl::ToInt64Milliseconds(late)}});
}

// Logs that the disk is full or blocked, or that no new connections can be accepted. While the disk
// stays blocked, logs this again each time the delay has doubled.
void NodeTroubles::Look(absl::Time now) {
  const Log& log = machine_.control().log();
  if (const bool full = IsFull(machine_.record_store()); full && now >= say_full_again_) {
    say_full_again_ = now + kSayFullAgain;
    log.Error(kDiskFull);
  }
  if (listener_.IsExhausted() && now >= say_exhausted_again_) {
    say_exhausted_again_ = now + kSayFullAgain;
    log.Error(kExhausted);
  }
  const absl::Duration stall = UnfinishedWrite(machine_.record_store());
  if (stall < kDiskStalls) told_stall_ = absl::ZeroDuration();
  if (stall >= std::max(kDiskStalls, 2 * told_stall_)) {
    told_stall_ = stall;
    log.Warning(Describe(stall));
  }
}

std::vector<std::string> NodeTroubles::Notices() const {
  std::vector<std::string> notices = workers_.blocked();
  std::erase(notices, "");
  if (IsFull(machine_.record_store())) notices.emplace_back(kDiskFull);
  const absl::Duration stall = UnfinishedWrite(machine_.record_store());
  if (stall >= kDiskStalls) notices.push_back(Describe(stall));
  if (listener_.IsExhausted()) notices.emplace_back(kExhausted);
  return notices;
}

}  // namespace troupe
