// Connections: the pipe to a rank that is reached over the network.
//
// The rank that first needs the pipe dials. If both dial at once, each sends on the connection that
// is open first, and reads from both.
#pragma once

#include <memory>
#include <vector>

#include "troupe/compute/ranks/rank_host.h"

namespace troupe {

class Connections final : public Pipe {
 public:
  void Add(Pipe& connection) { all_.push_back(&connection); }  // It must outlive this object.

  size_t Write(ConstBytes head, ConstBytes body) override {
    for (Pipe* one : all_) {
      if (sender_ == nullptr && one->is_open()) sender_ = one;
    }
    return sender_ == nullptr ? 0 : sender_->Write(head, body);
  }
  size_t Read(MutableBytes into) override {
    for (Pipe* one : all_) {
      if (const size_t count = one->Read(into)) return count;
    }
    return 0;
  }

 private:
  std::vector<Pipe*> all_;
  Pipe* sender_ = nullptr;
};

}  // namespace troupe
