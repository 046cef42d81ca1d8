// InputFeed: the part of a keeper that passes the launcher's standard input (run_input.h) to rank
// 0.
//
// Whenever a node starts rank 0, it makes a pipe, and sends the writing end to its keeper. The
// keeper then asks the launcher for one piece after the other, as fast as the rank reads.
#pragma once

#include <poll.h>

#include <cstdint>
#include <optional>
#include <string>

#include "kj/io.h"
#include "run_messages.h"

namespace troupe {

// For the node. `keeper` is the socket that it got as its standard input. Returns the reading end
// of a new pipe, or -1.
int OpenInputFeed(int keeper);

class InputFeed {
 public:
  InputFeed() = default;
  explicit InputFeed(kj::AutoCloseFd node);  // Takes the other end of that socket.

  // What the keeper must wait for, before it calls OnNode() or OnRoom().
  pollfd node() const { return {node_.get(), POLLIN, 0}; }
  pollfd room() const { return {unwritten_.empty() ? -1 : pipe_.get(), POLLOUT, 0}; }

  void OnNode();
  void OnRoom();
  void OnInput(const KeeperMessage& input);
  std::optional<KeeperMessage> TakeQuestion();  // For the launcher.

 private:
  kj::AutoCloseFd node_;
  kj::AutoCloseFd pipe_;
  std::string unwritten_;
  uint64_t offset_ = 0;  // Of the next piece.
  bool asked_ = false;
};

}  // namespace troupe
