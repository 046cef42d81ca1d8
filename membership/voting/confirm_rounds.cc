#include "troupe/membership/voting/confirm_rounds.h"

#include <optional>

#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr absl::Duration kConfirmLimit = absl::Seconds(10);

}  // namespace

ConfirmRounds::ConfirmRounds(Self& self, MapStore& maps, RegisterShell& shell)
    : maps_(maps), shell_(shell), tasks_(self.log(), "membership task failed") {}

kj::Promise<SharedMap> ConfirmRounds::Confirm() {
  if (!running_) return Run();
  KJ_IF_MAYBE (next, next_) return next->addBranch();
  auto paf = kj::newPromiseAndFulfiller<void>();
  start_next_ = kj::mv(paf.fulfiller);
  auto next = paf.promise.then([this] { return Run(); }).fork();
  auto branch = next.addBranch();
  // Keeps the round running even if the caller drops its promise.
  tasks_.add(next.addBranch().ignoreResult().catch_([](kj::Exception&&) {}));
  next_ = kj::mv(next);
  return branch;
}

kj::Promise<SharedMap> ConfirmRounds::Run() {
  running_ = true;
  next_ = nullptr;  // Later calls need another round.
  auto done = shell_.Execute(std::nullopt, kConfirmLimit).fork();
  // Do not depend on the callers' promises: the next round must begin even if the callers are gone.
  tasks_.add(done.addBranch().then([this](absl::Status) {
    running_ = false;
    if (start_next_.get() != nullptr) {
      auto start = kj::mv(start_next_);
      start->fulfill();
    }
  }));
  return done.addBranch().then([this](absl::Status status) -> kj::Promise<SharedMap> {
    if (!status.ok()) return ToException(status);
    return maps_.map();
  });
}

}  // namespace troupe
