// AddressCounts: counts the connections from each address, so that one machine cannot use all
// connections that a node allows. For one event loop only.
#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "troupe/runtime/socket_address.h"

namespace troupe {

class AddressCounts {
 public:
  // `address` must be a result of CountedPart().
  void Add(const std::string& address) {
    ++total_;
    ++counts_[address];
  }
  void Remove(const std::string& address) {
    --total_;
    auto it = counts_.find(address);
    if (--it->second == 0) counts_.erase(it);
  }
  size_t Of(const std::string& address) const {
    auto it = counts_.find(address);
    return it == counts_.end() ? 0 : it->second;
  }
  size_t total() const { return total_; }

 private:
  std::map<std::string, size_t> counts_;
  size_t total_ = 0;
};

// Returns how many of `most` connections may come from one address.
constexpr size_t MostOfOneAddress(size_t most) { return most - most / 4; }

}  // namespace troupe
