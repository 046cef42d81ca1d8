// Endings: functions that end a client's observers and subscriptions. Each runs once: when its
// handle is destroyed, or else when the client is (ClientAccess::Tie()).
//
// Used on the client's event loop. Only the pointer to an Ending may be held by other threads.
#pragma once

#include <list>
#include <memory>
#include <utility>

#include "kj/function.h"

namespace troupe {

class Endings {
 public:
  class Ending {
   public:
    ~Ending() noexcept {}

    void Run() {
      if (owner_ == nullptr) return;
      kj::Function<void()> end = kj::mv(end_);
      std::exchange(owner_, nullptr)->open_.erase(place_);
      end();
    }

   private:
    friend class Endings;
    Endings* owner_ = nullptr;  // Null once it has run.
    std::list<std::shared_ptr<Ending>>::iterator place_;
    kj::Function<void()> end_;
  };

  Endings() = default;
  Endings(const Endings&) = delete;
  ~Endings() {
    while (!open_.empty()) std::shared_ptr(open_.back())->Run();
  }

  std::shared_ptr<Ending> Add(kj::Function<void()> end) {
    auto ending = std::make_shared<Ending>();
    ending->owner_ = this;
    ending->place_ = open_.insert(open_.end(), ending);
    ending->end_ = kj::mv(end);
    return ending;
  }

 private:
  std::list<std::shared_ptr<Ending>> open_;
};

}  // namespace troupe
