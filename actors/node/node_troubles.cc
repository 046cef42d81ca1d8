#include "troupe/actors/node/node_troubles.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/tls/certificate_notices.h"

namespace troupe {
namespace {

constexpr absl::Duration kWatchInterval = absl::Milliseconds(250);
constexpr absl::Duration kSayFullAgain = absl::Minutes(1);
constexpr absl::Duration kDiskStalls = absl::Seconds(1);
// Under load, memory is full for moments, in which calls are refused. The status names such a
// moment for this long.
constexpr absl::Duration kPeakCounts = absl::Seconds(3);
constexpr char kDiskFull[] =
    "the disk of this node is full: calls that change durable actors are refused until there is "
    "room, or other nodes serve them";
constexpr char kDiskLow[] =
    "the disk of this node is nearly full: calls that make actors grow are refused, unless other "
    "nodes have room for them; erase actors, add nodes, or enlarge the disk";
constexpr absl::Duration kDamageCounts = absl::Hours(1);  // The status names it for this long.

constexpr char kExhausted[] =
    "new connections wait: this process may open no more files, or the system has no memory for "
    "sockets; allow it more (ulimit -n, LimitNOFILE=)";

constexpr char kShortOfFiles[] =
    "this node is short of file descriptors, and refuses new clients; allow it more (ulimit -n, "
    "LimitNOFILE=)";

std::string Describe(absl::Duration stall) {
  return absl::StrCat("the disk of this node has not finished a write for ",
                      absl::FormatDuration(absl::Trunc(stall, absl::Seconds(1))),
                      ": changes of durable actors wait for it, or go on without its replicas");
}

std::string Describe(const MemoryBudget& memory, MemoryLevel level) {
  const char* const effect =
      level == MemoryLevel::kLow        ? "idle objects are dropped early"
      : level == MemoryLevel::kFull     ? "calls that make actors grow are refused"
      : level == MemoryLevel::kOverfull ? "all growth is refused, and so are new replicas of shards"
                                        : "only reads, and calls that free memory, are answered";
  return absl::StrCat(level == MemoryLevel::kLow ? "the memory of this node is nearly full ("
                                                 : "the memory of this node is full (",
                      level > memory.level() ? "at times; now " : "", memory.used_bytes() >> 20,
                      " of ", memory.limit_bytes() >> 20, " MiB): ", effect,
                      "; erase actors, add nodes, or give the nodes more memory");
}

}  // namespace

kj::Promise<void> NodeTroubles::Watch() {
  steady_since_ = machine_.control().clock().Now();
  return WatchLoop(machine_.control().clock().Now(), machine_.control().thread_time());
}

kj::Promise<void> NodeTroubles::WatchLoop(absl::Time last, ThreadTime then) {
  auto& host = machine_.control();
  looked_ = last;
  return host.timer().afterDelay(ToKj(kWatchInterval)).then([this, &host, last, then] {
    const absl::Time now = host.clock().Now();
    const bool late = now - last > 2 * kWatchInterval;
    if (late) steady_since_ = now;
    if (late) SayIfPaused(now - last - kWatchInterval, then);
    Look(now);
    LookAtMemory(now);
    return WatchLoop(now, host.thread_time());
  });
}

absl::Duration NodeTroubles::SteadyFor() const {
  const absl::Time now = machine_.control().clock().Now();
  // After a pause, a request for the status may come before the next round of WatchLoop().
  return now - looked_ > 2 * kWatchInterval ? absl::ZeroDuration() : now - steady_since_;
}

// Called when the control loop was late by `late`. Logs that the process was paused, if the loop's
// thread neither ran nor waited for a processor in this time. Without this message, the log would
// only blame the methods that were running then.
void NodeTroubles::SayIfPaused(absl::Duration late, ThreadTime then) const {
  const ThreadTime now = machine_.control().thread_time();
  if (now.ran == absl::ZeroDuration()) return;  // This system does not measure running times.
  if (now.ran - then.ran + now.waited - then.waited > late / 2) return;
  machine_.control().log().Warning(
      "this process was paused, or its machine: no method is to blame for the delay",
      {{"ms", absl::ToInt64Milliseconds(late)}});
}

// Logs that the disk is full or blocked, or that no new connections can be accepted. While the disk
// stays blocked, logs this again each time the delay has doubled.
void NodeTroubles::Look(absl::Time now) {
  const Log& log = machine_.control().log();
  if (const std::string why = WhyNoRoom(); !why.empty() && now >= say_full_again_) {
    say_full_again_ = now + kSayFullAgain;
    log.Error(why);
  }
  if (const std::string why = WhyDamaged(); !why.empty() && now >= say_damaged_again_) {
    say_damaged_again_ = now + kSayFullAgain;
    log.Error(why);
  }
  if ((listener_.IsExhausted() || listener_.IsShortOfFiles()) && now >= say_exhausted_again_) {
    say_exhausted_again_ = now + kSayFullAgain;
    log.Error(listener_.IsExhausted() ? kExhausted : kShortOfFiles);
  }
  const absl::Duration stall = Stall();
  if (stall < kDiskStalls) told_stall_ = absl::ZeroDuration();
  if (stall >= std::max(kDiskStalls, 2 * told_stall_)) {
    told_stall_ = stall;
    log.Warning(Describe(stall));
  }
}

DiskFigures NodeTroubles::disk_figures() const {
  if (disk_ == nullptr) return {};
  RecordStore& records = *machine_.record_store();
  return {disk_->IsFull() || records.room() != DiskRoom::kEnough,
          !records.damage().ok() || !disk_->damage().empty() || has_damaged_replicas_,
          machine_.control().clock().Now() < found_damage_at_ + kDamageCounts};
}

std::string NodeTroubles::WhyNoRoom() const {
  if (!disk_figures().refuses_growth) return "";
  return disk_->IsFull() ? kDiskFull : kDiskLow;
}

std::string NodeTroubles::WhyDamaged() const {
  const absl::Status damage =
      disk_ == nullptr ? absl::OkStatus() : machine_.record_store()->damage();
  if (damage.ok()) return "";
  return absl::StrCat(damage.message(),
                      "; the node repairs that by joining again, as soon as this loses no "
                      "memory-only actors, or a call needs the damaged records");
}

void NodeTroubles::OnDamageFound(const std::string& damage) {
  if (damage.empty()) return;
  last_damage_ = damage;
  found_damage_at_ = machine_.control().clock().Now();
  machine_.control().log().Error(
      "files of this node are damaged: it keeps what is whole, and gets the rest from other "
      "replicas; check its disk",
      {{"damage", damage}});
}

// Logs when memory has become fuller, and once a minute while it is low.
void NodeTroubles::LookAtMemory(absl::Time now) {
  const Log& log = machine_.control().log();
  MemoryBudget& memory = workers_.memory();
  if (!std::exchange(looks_at_memory_, true)) {
    memory_look_ = memory.Look()
                       .then([this] { looks_at_memory_ = false; })
                       .eagerlyEvaluate([this](kj::Exception&&) { looks_at_memory_ = false; });
  }
  if (const MemoryLevel peak = memory.TakePeak(); peak >= peak_ || now >= peak_at_ + kPeakCounts) {
    peak_ = peak;
    peak_at_ = now;
  }
  const MemoryLevel level = peak_;
  if (level > told_memory_ || (now >= say_memory_again_ && told_memory_ != MemoryLevel::kEnough)) {
    told_memory_ = level;
    say_memory_again_ = now + kSayFullAgain;
    if (level == MemoryLevel::kEnough) log.Info("this node has enough memory again");
    if (level == MemoryLevel::kLow) log.Warning(Describe(memory, level));
    if (level >= MemoryLevel::kFull) log.Error(Describe(memory, level));
  }
  const uint64_t ended = memory.buffers().ended;
  if (ended > told_transfers_ && now >= say_transfers_again_) {
    say_transfers_again_ = now + kSayFullAgain;
    log.Warning(
        "connections were ended, because their clients sent or read large messages too slowly",
        {{"count", ended - std::exchange(told_transfers_, ended)}});
  }
}

std::vector<std::string> NodeTroubles::Notices() const {
  std::vector<std::string> notices = workers_.blocked();
  std::erase(notices, "");
  const MemoryLevel level = std::max(peak_, workers_.memory().level());
  if (level >= MemoryLevel::kLow) notices.push_back(Describe(workers_.memory(), level));
  for (std::string why : {WhyNoRoom(), WhyDamaged()}) {
    if (!why.empty()) notices.push_back(std::move(why));
  }
  if (disk_figures().was_damaged) {
    notices.push_back(absl::StrCat(
        "within the last hour it has found damaged files, so check its disk (", last_damage_, ")"));
  }
  const absl::Duration stall = Stall();
  if (stall >= kDiskStalls) notices.push_back(Describe(stall));
  if (listener_.IsExhausted()) notices.emplace_back(kExhausted);
  if (listener_.IsShortOfFiles()) notices.emplace_back(kShortOfFiles);
  for (auto& notice : CertificateNotices(machine_.control())) notices.push_back(std::move(notice));
  return notices;
}

}  // namespace troupe
