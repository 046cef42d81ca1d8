#include "troupe/actors/client/client_thread.h"

#include "troupe/actors/client/client_loop.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/guest_thread.h"

namespace troupe {

Client::Thread::Thread(ClientOptions options) {
  ServeAnyThread();
  std::future<void> started = started_.get_future();
  thread_ = StartGuestThread("troupe-client", [this, options = std::move(options)] {
    KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { Run(options); }))
      started_.set_exception(std::make_exception_ptr(Error(kj::mv(*e))));
  });
  id_ = thread_.get_id();
  KJ_ON_SCOPE_FAILURE(thread_.join());
  started.get();
}

void Client::Thread::Run(ClientOptions options) {
  const ThrowsErrors throws_errors;
  internal::ForbidBlocking();
  KJ_DEFER(ended_.Set());
  const ThreadOwner::Shared owner = Loop::OwnerOf(options);
  const ThreadOwner::Scope scope(owner);
  Loop loop(owner, options);
  loop_ = &loop;
  started_.set_value();
  stop_.WhenSet().wait(loop.machine->wait_scope());
  const std::lock_guard lock(mutex_);
  loop_ = nullptr;
}

void Client::Thread::Stop() {
  // A child of fork() has no thread to stop, so it must never destroy this object.
  if (process_.is_inherited()) return (void)new std::shared_ptr<Thread>(shared_from_this());
  stop_.Set();
  if (std::this_thread::get_id() != id_) return thread_.join();
  // The client is being destroyed on its own thread, which cannot join itself. Keep this object
  // alive until that thread has ended.
  thread_local std::shared_ptr<Thread> until_the_thread_ends;
  until_the_thread_ends = shared_from_this();
  thread_.detach();
}

Client::Impl& Client::Thread::impl() const {
  if (std::this_thread::get_id() != id_ || process_.is_inherited())
    Throw(Failed("this needs the event loop of the client: do it within Client::Run()"));
  if (loop_ == nullptr) Throw(Disconnected("the client has ended"));
  return loop_->client;
}

kj::Maybe<kj::Exception> Client::Thread::Post(kj::Function<Task<void>()> work) {
  if (process_.is_inherited())
    return Failed("this client was made before fork(): the child process must make its own");
  auto run = [this, work = kj::mv(work)]() mutable {
    if (loop_ != nullptr) loop_->tasks.add(work());
  };
  const std::shared_lock lock(mutex_);
  if (loop_ == nullptr) return Disconnected("the client has ended");
  if (loop_->client.host().Post(kj::mv(run))) return nullptr;
  return Overloaded(
      "too many calls are unanswered: the client's thread is behind; call again later");
}

void Client::Thread::RunAndWait(kj::Function<void()> work) {
  if (process_.is_inherited()) return;
  if (std::this_thread::get_id() == id_) return work();
  const auto done = std::make_shared<Completion>();
  std::shared_lock lock(mutex_);
  const bool posted =
      loop_ != nullptr &&
      loop_->client.host().PostControl(
          [work = kj::mv(work), set = kj::defer([done] { done->Set(); })]() mutable { work(); });
  lock.unlock();
  posted ? done->Wait() : ended_.Wait();
}

bool Client::Thread::Knows(uint64_t type) {
  if (process_.is_inherited()) return true;  // The calls will say what is wrong.
  const std::shared_lock lock(mutex_);
  return known_.contains(type);
}

// Holds the lock while it posts, so that no other thread's call overtakes the schema.
void Client::Thread::Know(capnp::InterfaceSchema schema) {
  const std::lock_guard lock(mutex_);
  if (loop_ == nullptr || !known_.insert(schema.getProto().getId()).second) return;
  loop_->client.host().PostControl([this, schema] {
    if (loop_ != nullptr) loop_->client.Know(schema);
  });
}

kj::Own<CallOrigin> Client::Thread::ShareAcrossThreads() {
  return kj::attachRef<CallOrigin>(*this, shared_from_this());
}

StartedCall Client::Thread::Start(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                                  Payload params, const SendOptions& options) {
  if (ChangesFromBody(target, options))
    return StartedCall::Refused(RejectedCall(OrdinaryCallInBody()));
  Handoff<Payload> answer;
  StartedCall call{.later = answer.Receiver(), .completion = answer.completion()};
  auto send = [this, target, interface_id, method_id, params = std::move(params), options,
               answer = std::move(answer)]() mutable {
    return Handoff<Payload>::Forward(std::move(answer), kj::evalNow([&] {
                                       return loop_->origin->Call(target, interface_id, method_id,
                                                                  std::move(params), options);
                                     }));
  };
  KJ_IF_MAYBE (why, Post(kj::mv(send))) return StartedCall::Refused(kj::mv(*why));
  return call;
}

}  // namespace troupe
