// AskNode(): lets a worker run a function on the control loop, and resolves to its result.
//
// For that worker's event loop only. The promise never settles if the node ends first.
#pragma once

#include <memory>
#include <utility>

#include "troupe/actors/worker/worker_self.h"

namespace troupe {

template <typename T, typename Ask>
kj::Promise<T> AskNode(WorkerSelf& worker, Ask ask) {
  using Fulfiller = kj::Own<kj::PromiseFulfiller<T>>;
  auto pair = kj::newPromiseAndFulfiller<T>();
  auto fulfiller = std::make_shared<Fulfiller>(kj::mv(pair.fulfiller));
  auto answer = std::make_shared<T>();
  // The control loop may destroy both functions, so they must not own the fulfiller.
  worker.control.OnNode(
      worker.options.index,
      [answer, ask = std::move(ask)](NodeSelf& node) {
        return kj::Promise<T>(ask(node)).then([answer](T&& got) { *answer = std::move(got); });
      },
      [answer, weak = std::weak_ptr<Fulfiller>(fulfiller)] {
        if (const auto waiting = weak.lock()) (*waiting)->fulfill(std::move(*answer));
      });
  return pair.promise.attach(std::move(fulfiller));
}

}  // namespace troupe
