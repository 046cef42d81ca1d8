// CallLoads: bounds the open calls of each user on one worker, by HTTP and on sockets together.
//
// For one event loop only. Outlives the results of Count().
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <string>

namespace troupe {

// Returns for whom a request counts. An anonymous user has no name.
inline std::string PayerOf(const std::string& user, const std::string& address) {
  return user.empty() ? "at " + address : "of " + user;
}

class CallLoads {
 public:
  bool HasRoom(const std::string& payer) const {
    const auto found = loads_.find(payer);
    return found == loads_.end() ||
           (found->second.calls < kCallsMax && found->second.bytes < kBytesMax);
  }

  // The call counts while the result lives.
  std::shared_ptr<void> Count(const std::string& payer, size_t bytes) {
    const auto load = loads_.try_emplace(payer).first;
    ++load->second.calls;
    load->second.bytes += bytes;
    return std::shared_ptr<void>(nullptr, [this, load, bytes](void*) {
      load->second.bytes -= bytes;
      if (--load->second.calls == 0) loads_.erase(load);
    });
  }

 private:
  static constexpr size_t kCallsMax = 256, kBytesMax = 2 << 20;
  struct Load {
    size_t calls = 0, bytes = 0;
  };
  std::map<std::string, Load> loads_;
};

}  // namespace troupe
