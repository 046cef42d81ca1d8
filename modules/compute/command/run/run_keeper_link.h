// KeeperLink: the launcher's end of the pipes to one keeper (run_keeper.h).
//
// Threads: a thread of the link reads the keeper's messages, and prints the output of the node. If
// nobody reads the launcher's output, this thread waits, and so does the node, but the launcher's
// event loop goes on. Call the functions of the link on one other thread.
#pragma once

#include <atomic>
#include <functional>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>

#include "run_messages.h"
#include "run_process.h"

namespace troupe {

// The launcher's standard output or error. Thread-safe: lines of different threads do not mix.
class SharedOutput {
 public:
  explicit SharedOutput(int fd) : fd_(fd) {}
  void Write(std::string_view text);
  void WriteLine(const std::string& text);  // Ends an unfinished line before and after the text.
  bool broken() const { return broken_; }   // True once a write has failed.

 private:
  const int fd_;
  std::recursive_mutex mutex_;
  bool within_line_ = false;
  std::atomic<bool> broken_ = false;
};

class KeeperLink {
 public:
  // The link's thread calls these functions.
  struct Events {
    std::function<void(KeeperMessage)> message;  // Gets all messages except the node's output.
    // The last event. `why` says how the process has ended, and has its last error messages.
    std::function<void(int status, std::string why)> closed;
  };

  // `process` is the keeper, or the ssh or srun that starts it. The outputs must outlive the link.
  KeeperLink(StartedProcess process, SharedOutput& output, SharedOutput& errors, Events events);
  ~KeeperLink() noexcept;  // Calls Close(), and waits until the process has ended.

  void Send(const KeeperMessage& message);
  // Tells the keeper to end. If the process then stays silent for some seconds, it is killed.
  void Close();

 private:
  void ReadUntilEnd();
  void OnLine(std::string_view line);
  void OnNoise(std::string_view line);
  void Print();

  StartedProcess process_;
  SharedOutput& output_;
  SharedOutput& errors_;
  const Events events_;
  std::atomic<bool> closing_ = false;

  // Only the link's thread uses the next four members.
  bool greeted_ = false;  // True once the keeper's first message has arrived.
  std::string unprinted_output_;
  std::string unprinted_errors_;
  std::string noise_;  // The last lines that ssh, srun or a login script has printed.
  std::thread thread_;
};

}  // namespace troupe
