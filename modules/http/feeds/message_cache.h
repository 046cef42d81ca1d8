// MessageCache: the converted messages of all feeds of a worker. The oldest go first.
//
// Pure.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <utility>

#include "absl/container/node_hash_map.h"
#include "absl/time/time.h"

namespace troupe {

class MessageCache {
 public:
  using Key = std::pair<uint64_t, uint64_t>;  // An id from NewLog(), and the message's number.
  struct Message {
    std::string method;  // Empty if the message cannot be converted.
    std::string json;
    std::string user;
    size_t bytes() const { return 192 + method.size() + json.capacity() + user.size(); }
  };

  uint64_t NewLog() { return ++logs_; }
  size_t bytes() const { return bytes_; }

  const Message* Find(Key key) const {
    const auto found = messages_.find(key);
    return found == messages_.end() ? nullptr : &found->second;
  }
  void Add(Key key, Message message, absl::Time now) {  // The key must be new.
    bytes_ += messages_.emplace(key, std::move(message)).first->second.bytes();
    added_.emplace_back(now, key);
  }
  void Trim(size_t bytes_max, absl::Time oldest) {
    for (; bytes_ > bytes_max || (bytes_ > 0 && added_.front().first < oldest);
         added_.pop_front()) {
      bytes_ -= Find(added_.front().second)->bytes();
      messages_.erase(added_.front().second);
    }
  }

 private:
  absl::node_hash_map<Key, Message> messages_;
  std::deque<std::pair<absl::Time, Key>> added_;
  size_t bytes_ = 0;
  uint64_t logs_ = 0;
};

}  // namespace troupe
