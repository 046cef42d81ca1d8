// Race: implements Workflow::First(). Not for users.
//
// Used on the actor's event loop.
#pragma once

#include <type_traits>
#include <variant>
#include <vector>

#include "troupe/workflows/steps.h"

namespace troupe::workflows {

// Only for decltype: what First() returns for one of its tasks.
template <typename T>
std::conditional_t<std::is_void_v<T>, std::monostate, T> WinOf(const Task<T>&);

template <typename Result>
class Race {
 public:
  explicit Race(Steps& steps) : steps_(steps) {}

  // Consumes `task`. If it wins, `wrap` turns its value, if it has one, into the result.
  template <typename T, typename Wrap>
  void Add(Task<T>& task, Wrap wrap) {
    auto won = [this, wrap, index = runners_.size()](auto&&... value) -> void {
      DropAllBut(index);
      winner_.fulfiller->fulfill(wrap(kj::mv(value)...));
    };
    auto failed = [this, index = runners_.size()](kj::Exception&& error) {
      DropAllBut(index);
      winner_.fulfiller->reject(kj::mv(error));
    };
    runners_.push_back(
        kj::mv(task).AsPromise().then(kj::mv(won), kj::mv(failed)).eagerlyEvaluate(nullptr));
  }

  static Task<Result> Run(kj::Own<Race> race) {
    auto winner = kj::mv(race->winner_.promise);
    return winner.attach(kj::mv(race));
  }

 private:
  // This happens before any other task can hand over its value, so that no loser takes a signal.
  void DropAllBut(size_t winner) {
    steps_.DropLosers([&] {
      for (size_t i = 0; i < runners_.size(); ++i) {
        if (i != winner) runners_[i] = nullptr;
      }
    });
  }

  Steps& steps_;
  kj::PromiseFulfillerPair<Result> winner_ = kj::newPromiseAndFulfiller<Result>();
  std::vector<kj::Promise<void>> runners_;
};

}  // namespace troupe::workflows
