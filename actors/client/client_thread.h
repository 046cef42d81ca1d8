// Client::Thread: the event loop of a Client that any thread may use, and the way of calls to it.
//
// Thread-safe. Refs share it, so it may outlive its Client. Their calls then fail.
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

  std::thread::id id() const { return id_; }
  Impl& impl() const;  // Throws FAILED on another thread.
  // Runs `work` on the loop, and keeps its task until that ends. Returns why not, if it cannot.
  kj::Maybe<kj::Exception> Post(kj::Function<Task<void>()> work);
  bool Knows(uint64_t type);
  void Know(capnp::InterfaceSchema schema);

  kj::Own<CallOrigin> ShareAcrossThreads() override;
  StartedCall Start(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                    Payload params, const CallOptions& options) override;
  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const CallOptions& options) override {
    return Start(target, interface_id, method_id, std::move(params), options).AsPromise();
  }

 private:
  struct Loop;
  void Run(ClientOptions options);

  std::promise<void> started_;
  Completion stop_;
  std::shared_mutex mutex_;  // For the next two.
  Loop* loop_ = nullptr;     // Null after the end. Only its own thread sets it.
  std::set<uint64_t> known_;
  std::thread thread_;
  std::thread::id id_;
};

}  // namespace troupe
