// Client::Thread: the thread and event loop of a Client that any thread may use. It passes calls
// from other threads to that loop.
//
// Thread-safe. Refs keep this object alive, so it may outlive its Client. Calls through these refs
// then fail.
#pragma once

#include <future>
#include <memory>
#include <set>
#include <shared_mutex>
#include <thread>

#include "troupe/actors/client.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class Client::Thread final : public CallOrigin, public std::enable_shared_from_this<Thread> {
 public:
  explicit Thread(ClientOptions options);  // Throws as Client's constructor does.
  ~Thread() noexcept {}
  void Stop();

  bool is_current() const { return std::this_thread::get_id() == id_; }
  Impl& impl() const;  // Throws FAILED on another thread.
  // Runs `work` on the loop, and keeps its task until that ends. Returns an error instead if the
  // client has ended, or if the loop's inbox is full.
  kj::Maybe<kj::Exception> Post(kj::Function<Task<void>()> work);
  // Runs `work` on the loop, and waits for it. If the client ends first, waits for that instead.
  void RunAndWait(kj::Function<void()> work);
  bool Knows(uint64_t type);
  void Know(capnp::InterfaceSchema schema);

  kj::Own<CallOrigin> ShareAcrossThreads() override;
  StartedCall Start(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                    Payload params, const SendOptions& options) override;
  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const SendOptions& options) override {
    return Start(target, interface_id, method_id, std::move(params), options).AsPromise();
  }

 private:
  void Run(ClientOptions options);

  std::promise<void> started_;
  const internal::ProcessMark process_;
  Completion stop_, ended_;
  std::shared_mutex mutex_;  // Guards `loop_` and `known_`.
  Loop* loop_ = nullptr;     // Null after the end. Only the client's thread sets it.
  std::set<uint64_t> known_;
  std::thread thread_;
  std::thread::id id_;
};

}  // namespace troupe
