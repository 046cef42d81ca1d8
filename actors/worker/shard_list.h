// ShardList: shards in the order of insertion, each at most once. Allocates only when it grows.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "troupe/runtime/ids.h"

namespace troupe {

class ShardList {
 public:
  const std::vector<ShardId>& list() const { return list_; }
  void Insert(ShardId shard) {
    if (shard >= listed_.size()) listed_.resize(shard + 1);
    if (!std::exchange(listed_[shard], true)) list_.push_back(shard);
  }
  template <typename Goes>
  void EraseIf(Goes goes) {
    std::erase_if(list_, [&](ShardId shard) { return !(listed_[shard] = !goes(shard)); });
  }

 private:
  std::vector<ShardId> list_;
  std::vector<uint8_t> listed_;
};

}  // namespace troupe
