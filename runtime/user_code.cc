#include "troupe/runtime/user_code.h"

#include <mutex>

#include "troupe/runtime/fail.h"
#include "troupe/runtime/host.h"

namespace troupe {

namespace {

// Keeps an owner from being deleted while another thread clones it. The owner has left its thread's
// slot before it is deleted, so a thread that holds this lock finds only living owners in slots.
constinit std::mutex peeking;

}  // namespace

void UserCode::Delete(Shared* shared) {
  { const std::lock_guard wait_for_peeks(peeking); }
  delete shared;
}

UserCode UserCode::Slot::Peek() const {
  Owner owner;
  {
    const std::lock_guard lock(peeking);
    const Shared* shared = shared_.load(std::memory_order_acquire);
    if (shared == nullptr) return {};
    owner = shared->owner;
  }
  return UserCode(std::move(owner)).For(occasion());
}

void UserCode::Destroy(kj::FunctionParam<void()> destructors) const {
  const Scope scope(*this);
  KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { destructors(); })) {
    owner().host->log().Error(
        "a destructor has failed",
        {{"type", owner().type_name}, {"key", owner().key}, {"error", Words(*e)}});
  }
}

kj::Function<void()> UserCode::Carry(kj::Function<void()> work) const {
  return [code = Clone(), work = kj::mv(work)]() mutable {
    const Scope scope(code);
    auto destroyed_in_scope = kj::mv(work);
    destroyed_in_scope();
  };
}

}  // namespace troupe
