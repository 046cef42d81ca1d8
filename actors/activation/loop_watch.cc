#include "troupe/actors/activation/loop_watch.h"

#include "absl/strings/str_join.h"

namespace troupe {
namespace {

constexpr char kAdvice[] = "run blocking or long work with Offload()";
constexpr char kAdviceOrPaused[] =
    "run blocking or long work with Offload(); or the process or its computer was paused";
constexpr absl::Duration kSayBusyAgain = absl::Seconds(10);

}  // namespace

LoopWatch::Blockage LoopWatch::WhatBlocks(absl::Time now) const {
  const auto* method = method_.load(std::memory_order_relaxed);
  const auto beat = absl::FromUnixNanos(beat_.load(std::memory_order_relaxed));
  const bool own = method == nullptr && in_own_.load(std::memory_order_relaxed);
  return {now - beat, method == nullptr ? "" : method->name, own};
}

bool LoopWatch::ToldBusy(absl::Duration blocked) {
  const absl::Duration waited = host_.thread_time().waited - at_beat_.waited;
  if (blocked - waited >= kBlockedLong) return false;
  const absl::Time now = host_.clock().Now();
  if (now < say_busy_again_) return true;
  say_busy_again_ = now + kSayBusyAgain;
  host_.log().Warning(
      "an event loop got no processor time: the computer is busy, or a limit was reached",
      {{"ms", absl::ToInt64Milliseconds(waited)}});
  return true;
}

// Returns the advice that is logged when the event loop was blocked for the time `blocked`. If the
// thread has hardly used its processor in this time, either a method has waited without using the
// processor, or the whole process was paused. The advice then mentions both.
const char* LoopWatch::AdviceFor(absl::Duration blocked) const {
  const ThreadTime time = host_.thread_time();
  const bool idle = time.ran > absl::ZeroDuration() && time.ran - at_beat_.ran < blocked / 10;
  return idle ? kAdviceOrPaused : kAdvice;
}

void LoopWatch::Tell(absl::Duration blocked, const std::string& by) {
  told_ = true;
  if (ToldBusy(blocked)) return;
  host_.log().Warning(
      "an event loop was blocked",
      {{"ms", absl::ToInt64Milliseconds(blocked)}, {"by", by}, {"advice", AdviceFor(blocked)}});
}

void LoopWatch::TellSeveral(absl::Duration blocked) {
  told_ = true;
  if (ToldBusy(blocked)) return;
  host_.log().Warning(
      "an event loop was blocked, perhaps by several methods that continued after a wait",
      {{"ms", absl::ToInt64Milliseconds(blocked)}, {"advice", AdviceFor(blocked)}});
}

void LoopWatch::TellOwn(absl::Duration late) {
  if (ToldBusy(late)) return;
  host_.log().Info("an event loop was blocked by work of the node itself, not of an actor",
                   {{"ms", absl::ToInt64Milliseconds(late)}});
}

// Logs that the event loop was late, and names the running turns, one of which may be the cause.
// Logs nothing if no turn is running, because a busy computer can cause the same delay.
void LoopWatch::TellLate(absl::Duration late, const std::vector<std::string>& open) {
  if (ToldBusy(late) || open.empty()) return;
  host_.log().Warning("an event loop was blocked, perhaps by a method that continued after a wait",
                      {{"ms", absl::ToInt64Milliseconds(late)},
                       {"one_of", absl::StrJoin(open, ", ")},
                       {"advice", AdviceFor(late)}});
}

}  // namespace troupe
