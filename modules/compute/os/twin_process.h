// TwinProcess: a child process that runs the same program with the same arguments, and exchanges
// messages with its parent. The parent uses it for work that may crash.
//
// The functions block, and the simulator does not replace them. So call them only on a
// BlockingThread, and only in code that the simulator does not run.
#pragma once

#include <csignal>
#include <functional>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "troupe/runtime/os/child_process.h"

namespace troupe {

// Asks a child to exit normally, so that its static destructors and exit handlers flush their
// files. It is killed after the limit.
inline constexpr int kTwinExitSignal = SIGPWR;
inline constexpr int kTwinExitLimitMs = 5000;

// One end of the connection between the parent and the child.
class TwinChannel {
 public:
  // A callback that Send() and Receive() call ten times a second while they wait. If it returns
  // true, they stop waiting and fail.
  using GiveUp = std::function<bool()>;

  // In a child, returns the connection to the parent. Returns null in any other process. Call it
  // once, before the process starts threads.
  static std::unique_ptr<TwinChannel> ToParent();

  explicit TwinChannel(int fd);  // Does not own it.
  TwinChannel(const TwinChannel&) = delete;
  TwinChannel& operator=(const TwinChannel&) = delete;

  // These return false or nothing if the other process has ended or `give_up` has returned true.
  // The channel cannot be used afterwards.
  bool Send(std::initializer_list<std::string_view> messages, const GiveUp& give_up);
  std::optional<std::string> Receive(const GiveUp& give_up);

 private:
  bool Read(char* into, size_t size, const GiveUp& give_up);
  const int fd_;
  char buffer_[4096];        // So that one system call reads several small messages.
  std::string_view unread_;  // A part of `buffer_`.
};

class TwinProcess {
 public:
  // Errors: Unavailable if the system cannot start the process.
  static absl::StatusOr<std::unique_ptr<TwinProcess>> Start();
  explicit TwinProcess(std::unique_ptr<ChildProcess> child) : child_(std::move(child)) {}
  ~TwinProcess() { End(); }

  TwinChannel& channel() { return channel_; }
  bool ended() const { return child_->ended(); }
  // Ends the child if it still runs. Returns how it has ended, such as "got SIGSEGV".
  std::string End();

 private:
  const std::unique_ptr<ChildProcess> child_;
  TwinChannel channel_{child_->channel()};
};

}  // namespace troupe
