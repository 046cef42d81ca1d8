// Tasks: a set of promises that run in the background. If one of them fails, its error is logged.
//
// Use the set on one event loop only. Destroying the set cancels its promises. If logging a failure
// is not enough, use a kj::TaskSet with an error handler of your own.
#pragma once

#include <string_view>

#include "kj/async.h"
#include "troupe/runtime/log.h"

namespace troupe {

class Tasks final : private kj::TaskSet::ErrorHandler, public kj::TaskSet {
 public:
  // `log` must outlive the set. `failed` is the event to log, such as "gossip task failed". It must
  // be a string literal, because it is not copied.
  Tasks(const Log& log, std::string_view failed)
      : kj::TaskSet(static_cast<kj::TaskSet::ErrorHandler&>(*this)), log_(log), failed_(failed) {}
  KJ_DISALLOW_COPY(Tasks);

 private:
  void taskFailed(kj::Exception&& exception) override;

  const Log& log_;
  const std::string_view failed_;
};

// Lets `tasks` own `work`, which then goes on even if the returned promise is dropped.
template <typename T>
kj::Promise<T> RunIn(kj::TaskSet& tasks, kj::Promise<T> work) {
  auto result = kj::newPromiseAndFulfiller<T>();
  auto& to = *result.fulfiller;
  auto told = work.then([&to](T&& value) { to.fulfill(kj::mv(value)); },
                        [&to](kj::Exception&& e) { to.reject(kj::mv(e)); });
  tasks.add(told.attach(kj::mv(result.fulfiller)));
  return kj::mv(result.promise);
}

}  // namespace troupe
