// OpenCallShares: bounds the open calls of each owner on one worker, by HTTP and on sockets
// together.
//
// A call that has been sent cannot be taken back, so nothing is evicted here. Instead, one owner
// gets only a small part of the worker's memory for unanswered calls.
//
// For one event loop only. Outlives the results of Count().
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>

#include "troupe/public_port/limits/shares.h"

namespace troupe {

class OpenCallShares {
 public:
  bool HasRoom(const Owner& owner) const { return shares_.HeldBy(owner) < kBytesOfOwnerMax; }

  // The call counts while the result lives.
  std::shared_ptr<void> Count(const Owner& owner, size_t bytes) {
    return std::make_shared<Shares::Share>(shares_, owner, std::max(bytes, kCallBytesMin));
  }

 private:
  static constexpr size_t kBytesOfOwnerMax = 2 << 20;
  static constexpr size_t kCallBytesMin = kBytesOfOwnerMax / 256;  // So an owner has at most 256.
  Shares shares_;
};

}  // namespace troupe
