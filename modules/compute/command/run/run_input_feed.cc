#include "run_input_feed.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "troupe/compute/ranks/node_channel.h"

namespace troupe {

int OpenInputFeed(int keeper) {
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return -1;
  kj::AutoCloseFd reading(ends[0]), writing(ends[1]);
  return SendNote(keeper, {}, "", writing) ? reading.release() : -1;
}

InputFeed::InputFeed(kj::AutoCloseFd node) : node_(kj::mv(node)) {
  ::shutdown(node_, SHUT_WR);  // The node itself has an empty input.
}

void InputFeed::OnNode() {
  auto note = ReceiveNote(node_);
  if (!note) {  // The pipe stays open, or the rank would take a part of its input for the whole.
    node_ = nullptr;
    return;
  }
  *this = InputFeed(kj::mv(node_));
  pipe_ = kj::AutoCloseFd(note->file.release());
  ::fcntl(pipe_, F_SETFL, O_NONBLOCK);
}

void InputFeed::OnRoom() {
  const ssize_t count = ::write(pipe_, unwritten_.data(), unwritten_.size());
  if (count >= 0) {
    unwritten_.erase(0, static_cast<size_t>(count));
  } else if (errno != EAGAIN) {
    pipe_ = nullptr;
  }
}

void InputFeed::OnInput(const KeeperMessage& input) {
  if (!asked_ || input.field(0) != std::to_string(offset_)) return;  // For an earlier pipe.
  asked_ = false;
  unwritten_ = input.field(1);
  offset_ += unwritten_.size();
  if (unwritten_.empty()) pipe_ = nullptr;
}

std::optional<KeeperMessage> InputFeed::TakeQuestion() {
  if (pipe_ == nullptr || !unwritten_.empty() || std::exchange(asked_, true)) return std::nullopt;
  return KeeperMessage{KeeperMessage::kWantsInput, {std::to_string(offset_)}};
}

}  // namespace troupe
