// LoopRef: lets other threads run functions on the event loop of one thread, and await the results.
//
//   auto size = store.Call(thread.inbox(), [id] { return SizeOf(id); });  // A kj::Promise<size_t>.
//
// A value that any thread may copy and use.
#pragma once

#include <memory>
#include <type_traits>
#include <utility>

#include "kj/async.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/blocking_thread.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class LoopRef {
 public:
  // `inbox` belongs to the target thread. `tasks` keeps the calls alive that run on that thread. It
  // must be non-null whenever that thread runs its event loop.
  LoopRef(std::shared_ptr<ThreadInbox> inbox, const std::unique_ptr<Tasks>& tasks)
      : inbox_(std::move(inbox)), tasks_(&tasks) {}

  // Runs `work` on the other thread, unless that thread has ended. `work` must not throw.
  void Post(kj::Function<void()> work) const { inbox_->Post(kj::mv(work)); }

  // Runs `work`, which returns a kj::Promise, on the other thread. `caller` is the inbox of the
  // calling thread. Rejects with DISCONNECTED if the other thread ends first. If the caller drops
  // the promise, `work` still runs to its end, so `work` must own its data.
  template <typename Work>
  std::invoke_result_t<Work&> Call(std::shared_ptr<ThreadInbox> caller, Work work) const {
    return Start(std::move(caller), kj::mv(work),
                 static_cast<std::invoke_result_t<Work&>*>(nullptr));
  }

 private:
  // Sends the result of a Call() back to the calling thread. A Reply that is destroyed before it
  // has sent a result rejects the caller's promise with DISCONNECTED.
  template <typename T>
  class Reply {
   public:
    // Only the caller's thread uses the pointer. It is null once the caller has dropped the
    // promise.
    using Slot = std::shared_ptr<kj::PromiseFulfiller<T>*>;
    Reply(std::shared_ptr<ThreadInbox> caller, Slot slot)
        : caller_(std::move(caller)), slot_(std::move(slot)) {}
    Reply(Reply&&) = default;
    ~Reply() {
      if (slot_ == nullptr) return;
      Send([](auto& to) { to.reject(Disconnected("this node is exiting")); });
    }
    template <typename Settle>
    void Send(Settle settle) {
      caller_->Post([slot = std::move(slot_), settle = kj::mv(settle)]() mutable {
        if (*slot != nullptr) settle(**slot);
      });
    }

   private:
    std::shared_ptr<ThreadInbox> caller_;
    Slot slot_;
  };

  template <typename T, typename Work>
  static Task<void> Serve(Work work, Reply<T> reply) {
    auto outcome = co_await Settled(kj::evalNow(work));
    reply.Send([outcome = kj::mv(outcome)](kj::PromiseFulfiller<T>& to) mutable {
      if (!outcome.ok()) return to.reject(kj::mv(outcome.error()));
      if constexpr (std::is_void_v<T>) {
        to.fulfill();
      } else {
        to.fulfill(kj::mv(outcome.value()));
      }
    });
  }

  template <typename T, typename Work>
  kj::Promise<T> Start(std::shared_ptr<ThreadInbox> caller, Work work, kj::Promise<T>*) const {
    auto result = kj::newPromiseAndFulfiller<T>();
    auto slot = std::make_shared<kj::PromiseFulfiller<T>*>(result.fulfiller.get());
    inbox_->Post(
        [tasks = tasks_, work = kj::mv(work), reply = Reply<T>(std::move(caller), slot)]() mutable {
          (*tasks)->add(Serve<T>(kj::mv(work), std::move(reply)));
        });
    return result.promise.attach(kj::mv(result.fulfiller), kj::defer([slot] { *slot = nullptr; }));
  }

  std::shared_ptr<ThreadInbox> inbox_;
  const std::unique_ptr<Tasks>* tasks_;
};

}  // namespace troupe
