// RunInput: the launcher's standard input, which rank 0 reads from its beginning after each start.
//
// A file is simply read again. The bytes of a pipe or terminal are kept, up to a limit. Nothing is
// read before somebody asks, nor from a terminal while the launcher runs in the background.
//
// Threads: a thread of this object reads. It calls the replies that Ask() cannot give at once.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "absl/status/statusor.h"

namespace troupe {

class RunInput {
 public:
  // Gets some bytes, or none at the end of the input. Must not block.
  using Reply = std::function<void(absl::StatusOr<std::string>)>;

  ~RunInput();  // No reply is called afterwards.
  // Asks for the bytes from `offset` on. Replaces the open question of this node.
  void Ask(size_t node, uint64_t offset, Reply reply);

 private:
  class Reader;
  std::shared_ptr<Reader> reader_;  // Shared with the thread, since nothing can end its read().
};

}  // namespace troupe
