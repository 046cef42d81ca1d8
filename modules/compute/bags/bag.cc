#include "troupe/compute/bag.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "bags/bag.troupe.h"
#include "troupe/actors/client.h"
#include "troupe/actors/client_access.h"
#include "troupe/compute/bags/bag_book.h"
#include "troupe/compute/bags/bag_codec.h"
#include "troupe/compute/node/wakeup.h"
#include "troupe/rpc/status.h"

// The coroutines of this file take the name and the ref by value, so that they may outlive the Bag.
namespace troupe {
namespace {

using BagRef = compute::TaskBag::Ref;
using EndsCall = Task<capnp::Response<compute::BagEnds>>;

// How often a client that waits for results polls the bag. The bag also notifies the client, but a
// failover may lose this notification.
constexpr absl::Duration kDriverAsksEvery = absl::Milliseconds(500);

class BagWatcherObject final : public compute::BagWatcher::Actor {
 public:
  explicit BagWatcherObject(kj::Timer& timer) : wakeup(timer) {}
  Wakeup wakeup;

 private:
  Task<void> Changed() override {
    wakeup.Wake();
    return kj::READY_NOW;
  }
};

void ThrowIfBagRefused(const BagRef& bag, const std::string& refusal) {
  if (refusal.empty()) return;
  Throw(Failed(absl::StrCat("bag \"", bag.id().key, "\": ", refusal)));
}

Task<void> OpenBag(BagRef bag, uint64_t id, BagOptions options) {
  ThrowIfBagRefused(bag, WhyWrong(options));
  auto opening = bag.Open(id, PackValue(options));
  const std::string refusal = co_await opening;
  ThrowIfBagRefused(bag, refusal);
}

Task<std::string> AddBatchToBag(const BagRef& bag, uint64_t first,
                                std::span<const std::string> inputs, SameInput same) {
  return bag.AddWith([&](compute::TaskBag::AddParams::Builder out) {
    out.setFirst(first);
    out.setSame(static_cast<uint8_t>(same));
    auto list = out.initInputs(inputs.size());
    for (unsigned i = 0; i < inputs.size(); ++i) list.set(i, DataOfView(inputs[i]));
  });
}

Task<void> AddToBag(BagRef bag, uint64_t first, std::vector<std::string> inputs, SameInput same) {
  // All inputs are checked first, so that a wrong one adds no task at all.
  for (size_t i = 0; i < inputs.size(); ++i) {
    ThrowIfBagRefused(bag, WhyWrongInput(first + i, inputs[i]));
  }
  for (size_t from = 0, until = 0; from < inputs.size(); from = until) {
    const size_t end = std::min(inputs.size(), from + kBagBatchTasks);
    for (size_t bytes = 0; until < end && bytes < kBagBatchBytes;) bytes += inputs[until++].size();
    auto adding =
        AddBatchToBag(bag, first + from, std::span(inputs).subspan(from, until - from), same);
    const std::string refusal = co_await adding;
    ThrowIfBagRefused(bag, refusal);
  }
}

Task<void> CancelInBag(BagRef bag, uint64_t first, uint64_t count) {
  for (uint64_t passed = 0; passed < count;) {
    auto cancelling = bag.Cancel(first + passed, count - passed);
    const auto answer = co_await cancelling;
    ThrowIfBagRefused(bag, answer.refusal);
    passed += answer.passed;
  }
}

// Calls `ask` until the bag no longer answers "wait", and returns the ended tasks from its answer.
Task<std::vector<TaskEnd>> AwaitEnds(Client& client, BagRef bag,
                                     std::function<EndsCall(const compute::BagWatcher::Ref&)> ask) {
  const auto watcher = client.Observe<BagWatcherObject>(ClientAccess(client).timer());
  while (true) {
    auto asking = ask(watcher.ref());
    auto answer = co_await Settled(asking);
    // A failover may lose a large answer. To ask again does no harm.
    if (!answer.ok() && ErrorCodeOf(answer.error()) == ErrorCode::kResultGone) continue;
    if (!answer.ok()) co_await Fail(kj::mv(answer.error()));
    EndBatch batch = FromWire(answer.value());
    ThrowIfBagRefused(bag, batch.refusal);
    if (!batch.wait) co_return std::move(batch.ends);
    auto sleep = watcher->wakeup.Sleep(kDriverAsksEvery);
    co_await sleep;
  }
}

Task<std::vector<TaskEnd>> AwaitNumbers(Client& client, const BagRef& bag, uint64_t first,
                                        uint64_t count) {
  return AwaitEnds(client, bag, [bag, first, count](const compute::BagWatcher::Ref& watcher) {
    return bag.Results(first, count, watcher);
  });
}

Task<std::vector<std::string>> AwaitResults(Client& client, BagRef bag, uint64_t first,
                                            uint64_t count) {
  std::vector<std::string> results;
  while (results.size() < count) {
    auto waiting = AwaitNumbers(client, bag, first + results.size(), count - results.size());
    std::vector<TaskEnd> ends = co_await waiting;
    for (TaskEnd& end : ends) {
      if (end.failed) ThrowIfBagRefused(bag, Describe(end));
      results.push_back(std::move(end.result));
    }
  }
  co_return std::move(results);
}

Task<std::vector<TaskEnd>> ListFailedTasks(BagRef bag) {
  std::vector<TaskEnd> all;
  while (true) {
    auto asking = bag.Failures(all.empty() ? 0 : all.back().number + 1);
    auto answer = co_await asking;
    EndBatch batch = FromWire(answer);
    ThrowIfBagRefused(bag, batch.refusal);
    if (batch.ends.empty()) co_return std::move(all);
    std::ranges::move(batch.ends, std::back_inserter(all));
  }
}

Task<BagStatus> AskBagStatus(BagRef bag) {
  auto asking = bag.Status();
  auto answer = co_await asking;
  ThrowIfBagRefused(bag, answer.getRefusal());
  co_return FromWire(answer);
}

}  // namespace

std::string Describe(const TaskEnd& end) {
  const std::string where = absl::StrJoin(end.workers, ", ");
  if (!end.failed) return absl::StrCat("task ", end.number, " has a result from ", where);
  if (end.tries == 0) return absl::StrCat("task ", end.number, " was cancelled");
  return absl::StrCat("task ", end.number, " failed after ", end.tries,
                      end.tries == 1 ? " try" : " tries", " on ", where, ": ", end.error);
}

Task<void> Bag::Open(BagOptions options) const {
  if (options.function.empty()) options.function = name_;
  return OpenBag(client_->Get<compute::TaskBag>(name_), ClientAccess(*client_).host().RandomId().lo,
                 std::move(options));
}

Task<void> Bag::Add(uint64_t first, std::vector<std::string> inputs, SameInput same) const {
  return AddToBag(client_->Get<compute::TaskBag>(name_), first, std::move(inputs), same);
}

Task<std::vector<TaskEnd>> Bag::Next(uint64_t cursor) const {
  const BagRef bag = client_->Get<compute::TaskBag>(name_);
  return AwaitEnds(*client_, bag, [bag, cursor](const compute::BagWatcher::Ref& watcher) {
    return bag.Next(cursor, watcher);
  });
}

Task<std::vector<std::string>> Bag::Results(uint64_t first, uint64_t count) const {
  return AwaitResults(*client_, client_->Get<compute::TaskBag>(name_), first, count);
}

Task<std::vector<TaskEnd>> Bag::Failed() const {
  return ListFailedTasks(client_->Get<compute::TaskBag>(name_));
}

Task<BagStatus> Bag::Status() const { return AskBagStatus(client_->Get<compute::TaskBag>(name_)); }

Task<void> Bag::Cancel(uint64_t first, uint64_t count) const {
  return CancelInBag(client_->Get<compute::TaskBag>(name_), first, count);
}

Task<void> Bag::Erase() const { return client_->Get<compute::TaskBag>(name_).Erase(); }

}  // namespace troupe
