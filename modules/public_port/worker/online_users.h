// OnlineUsers: counts the sockets of a node and their users, for the metrics and the dashboard.
//
// Thread-safe. Outlives its Sockets.
#pragma once

#include <cstddef>
#include <map>
#include <mutex>
#include <string>

#include "kj/common.h"

namespace troupe {

class OnlineUsers {
 public:
  struct Figures {
    size_t sockets = 0;
    size_t users = 0;  // Without anonymous ones.
  };

  // A socket of `user` counts while this object lives.
  class Socket {
   public:
    Socket(OnlineUsers& all, const std::string& user) : all_(all) {
      const std::lock_guard lock(all_.mutex_);
      entry_ = all_.of_user_.try_emplace(user).first;
      ++entry_->second;
      ++all_.sockets_;
    }
    ~Socket() {
      const std::lock_guard lock(all_.mutex_);
      --all_.sockets_;
      if (--entry_->second == 0) all_.of_user_.erase(entry_);
    }
    KJ_DISALLOW_COPY(Socket);

   private:
    OnlineUsers& all_;
    std::map<std::string, size_t>::iterator entry_;
  };

  Figures figures() const {
    const std::lock_guard lock(mutex_);
    return {sockets_, of_user_.size() - of_user_.count("")};
  }

 private:
  mutable std::mutex mutex_;
  std::map<std::string, size_t> of_user_;
  size_t sockets_ = 0;
};

}  // namespace troupe
