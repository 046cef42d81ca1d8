#include "run_keeper_link.h"

#include <poll.h>

#include <array>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"

namespace troupe {
namespace {

constexpr int kLookPauseMs = 250;
// After Close(), the link kills a keeper process that has sent nothing for more than
// kSilentPausesMax * kLookPauseMs milliseconds. The limit is generous, because a node with much
// memory takes long to exit.
constexpr int kSilentPausesMax = 20;
constexpr absl::Duration kExitLimit =
    absl::Seconds(2);  // For a process that has closed its output.
constexpr size_t kNoiseBytesMax = 1000;

}  // namespace

void SharedOutput::Write(std::string_view text) {
  if (text.empty()) return;
  const std::lock_guard lock(mutex_);
  if (!WriteAll(fd_, text)) broken_ = true;
  within_line_ = !text.ends_with('\n');
}

void SharedOutput::WriteLine(const std::string& text) {
  const std::lock_guard lock(mutex_);
  Write(absl::StrCat(within_line_ ? "\n" : "", text, text.ends_with('\n') ? "" : "\n"));
}

KeeperLink::KeeperLink(StartedProcess process, SharedOutput& output, SharedOutput& errors,
                       Events events)
    : process_(std::move(process)),
      output_(output),
      errors_(errors),
      events_(std::move(events)),
      thread_([this] { ReadUntilEnd(); }) {}

KeeperLink::~KeeperLink() noexcept {
  Close();
  thread_.join();
}

// If the write fails, the keeper has ended, and the thread reports that.
void KeeperLink::Send(const KeeperMessage& message) { WriteAll(process_.input, message.Encode()); }

void KeeperLink::Close() {
  process_.input = nullptr;
  closing_ = true;
}

void KeeperLink::ReadUntilEnd() {
  LineReader messages(kj::mv(process_.output), kKeeperMessageBytesMax);
  LineReader noise(kj::mv(process_.errors), kNoiseBytesMax);
  auto on_line = [this](std::string_view line) { OnLine(line); };
  auto on_noise = [this](std::string_view line) { OnNoise(line); };
  int silent_pauses = 0;
  auto given_up = [&] { return silent_pauses > (greeted_ ? kSilentPausesMax : 0); };
  while (messages.fd() >= 0) {
    std::array<pollfd, 2> files = {{{messages.fd(), POLLIN, 0}, {noise.fd(), POLLIN, 0}}};
    const bool silent = ::poll(files.data(), files.size(), kLookPauseMs) == 0;
    if (files[0].revents != 0) messages.Read(on_line);
    if (files[1].revents != 0) noise.Read(on_noise);
    silent_pauses = silent && closing_ ? silent_pauses + 1 : 0;
    // Stops reading without waiting for the end of the pipe, because a process that ssh has left
    // behind may keep the pipe open.
    if (given_up() || (silent && HasEnded(process_.pid))) messages.Finish(on_line);
    Print();
  }
  const absl::Time limit = absl::Now() + kExitLimit;
  while (!given_up() && !HasEnded(process_.pid) && absl::Now() < limit) {
    absl::SleepFor(absl::Milliseconds(1));
  }
  const int status = EndProcess(process_.pid);
  noise.Finish(on_noise);
  events_.closed(status, absl::StrCat(HowItEnded(status), noise_.empty() ? "" : ": ", noise_));
}

void KeeperLink::OnLine(std::string_view line) {
  KeeperMessage message = KeeperMessage::Decode(line);
  if (message.kind == KeeperMessage::kHello) greeted_ = true;
  if (!greeted_) {
    OnNoise(line);
  } else if (message.kind == KeeperMessage::kOutput) {
    unprinted_output_ += message.field(0);
  } else if (message.kind == KeeperMessage::kErrors) {
    unprinted_errors_ += message.field(0);
  } else {
    Print();  // The last words of a node appear before the notice of its death.
    events_.message(std::move(message));
  }
}

void KeeperLink::OnNoise(std::string_view line) {
  std::string text(line);
  absl::StripAsciiWhitespace(&text);
  if (!text.empty()) absl::StrAppend(&noise_, noise_.empty() ? "" : "; ", text);
  if (noise_.size() > kNoiseBytesMax) noise_.erase(0, noise_.size() - kNoiseBytesMax);
}

void KeeperLink::Print() {
  output_.Write(std::exchange(unprinted_output_, ""));
  errors_.Write(std::exchange(unprinted_errors_, ""));
}

}  // namespace troupe
