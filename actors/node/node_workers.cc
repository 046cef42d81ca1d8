#include "troupe/actors/node/node_workers.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/node/node_disk.h"
#include "troupe/actors/worker/worker.h"

namespace troupe {
namespace {

// A call that another worker has handled, on its way back to the event loop where the call arrived.
// If that loop has ended, nobody waits for the answer any more, and the call is dropped.
struct ReturningCall {
  explicit ReturningCall(kj::Own<InboundCall> c) : call(kj::mv(c)) {}
  ReturningCall(ReturningCall&&) = default;
  ~ReturningCall() noexcept(false) {
    if (call.get() != nullptr) call->Abandon();
  }
  kj::Own<InboundCall> call;
};

}  // namespace

kj::Promise<void> NodeWorkers::Start(WorkerControl& control, NodeDisk* disk,
                                     const Introduction& introduction) {
  const ClockSetting time = ClusterClock::Of(machine_.control()).setting();
  auto make = [this, &control, disk, introduction, time](size_t index,
                                                         Host& host) -> kj::Own<WorkerBody> {
    ClusterClock::Of(host).Set(time);
    WorkerOptions options;
    if (disk != nullptr) {
      options.records = machine_.record_store();
      options.log = &disk->log();
      options.stored = &disk->stored();
    }
    options.memory = memory_;
    options.index = index;
    options.count = options_.workers;
    options.build = options_.membership.build;
    options.replica = options_.replica;
    options.replica.times = options_.membership.times;
    options.limits.files = files_;
    options.limits.hellos = files_.Strangers(options.limits.hellos, options_.workers);
    auto worker = kj::heap<Worker>(host, registry_, control, options, introduction);
    workers_[index] = worker.get();
    return worker;
  };
  return machine_.StartWorkers(options_.workers, kj::mv(make)).then([this] {
    running_ = true;
    OnClock();  // The setting may have changed meanwhile.
  });
}

void NodeWorkers::Stop() {
  machine_.StopWorkers();
  running_ = false;
}

bool NodeWorkers::AnyBlocked() const { return !std::ranges::all_of(blocked_, &std::string::empty); }

void NodeWorkers::Post(size_t index, kj::Function<void(Worker&)> work) {
  machine_.worker(index).PostControl(
      [worker = workers_[index], work = kj::mv(work)]() mutable { work(*worker); });
}

void NodeWorkers::OnMap(const SharedMap& map, const Introduction& introduction) {
  for (size_t i = 0; i < workers_.size(); ++i) {
    Post(i, [map, introduction = introduction](Worker& worker) mutable {
      worker.OnMap(map, std::move(introduction));
    });
  }
}

void NodeWorkers::OnCrash(const Bug& bug) {
  for (size_t i = 0; i < workers_.size() && running_; ++i) {
    Post(i, [bug](Worker& worker) { worker.OnCrash(bug); });
  }
}

void NodeWorkers::OnClock() {
  const ClockSetting time = ClusterClock::Of(machine_.control()).setting();
  for (size_t i = 0; i < workers_.size() && running_; ++i) {
    Post(i, [&host = machine_.worker(i), time](Worker&) { ClusterClock::Of(host).Set(time); });
  }
}

void NodeWorkers::MovePrimaries(const std::vector<WantedMove>& moves) {
  for (size_t i = 0; i < workers_.size(); ++i) {
    Post(i, [moves](Worker& worker) { worker.MovePrimaries(moves); });
  }
}

void NodeWorkers::Forward(size_t from, size_t to, kj::Own<InboundCall> call) {
  auto header = call->header();
  const bool to_observer = IsObserverKey(header.actor.key);
  auto params = call->params();
  const auto deadline = call->deadline();
  auto answer = [&origin = machine_.worker(from),
                 returning = ReturningCall(kj::mv(call))](CallOutcome&& outcome) mutable {
    origin.PostControl([returning = kj::mv(returning), outcome = std::move(outcome)]() mutable {
      returning.call->Finish(std::move(outcome));
    });
  };
  auto forwarded =
      kj::heap<InboundCall>(std::move(header), std::move(params), deadline, kj::mv(answer));
  auto deliver = [target = workers_[to], forwarded = kj::mv(forwarded)]() mutable {
    target->Deliver(kj::mv(forwarded));
  };
  // A full inbox destroys `forwarded`, which sends the call back. Calls to observers would lose
  // their order that way. So they bypass the limit of the inbox, and only their senders limit them.
  if (to_observer) return (void)machine_.worker(to).PostControl(kj::mv(deliver));
  (void)machine_.worker(to).Post(kj::mv(deliver));
}

void NodeWorkers::ForwardParcels(size_t to, std::string parcels) {
  (void)machine_.worker(to).Post([target = workers_[to], parcels = std::move(parcels)] {
    target->OnForwardedParcels(parcels);
  });
}

void NodeWorkers::ForwardMessages(size_t to, ReplicaId from, std::string messages) {
  // The frame of these messages is answered already, so nothing else slows their sender down.
  // Messages beyond this limit are dropped, and the sender resends them.
  constexpr size_t kForwardedBytesMax = 16 << 20;
  std::atomic<size_t>& waiting = (*forwarded_bytes_)[to];
  if (waiting >= kForwardedBytesMax) return;
  waiting += messages.size();
  auto counted =
      kj::defer([all = forwarded_bytes_, to, bytes = messages.size()] { (*all)[to] -= bytes; });
  (void)machine_.worker(to).Post(
      [target = workers_[to], from, messages = std::move(messages), counted = kj::mv(counted)] {
        target->OnForwardedMessages(from, messages);
      });
}

// Calls `ask` on the event loop of each worker, and returns the sum of the results.
template <typename Sum>
kj::Promise<Sum> NodeWorkers::AddUp(std::function<Sum(Worker&)> ask, Blocked blocked) {
  struct Counted {
    Sum sum;
    size_t missing;
    kj::Own<kj::PromiseFulfiller<void>> all;
  };
  auto paf = kj::newPromiseAndFulfiller<void>();
  auto counted = std::make_shared<Counted>(Counted{{}, 0, kj::mv(paf.fulfiller)});
  for (size_t i = 0; i < workers_.size(); ++i) {
    if (blocked == Blocked::kSkip && !blocked_[i].empty()) continue;
    ++counted->missing;
    Post(i, [&control = machine_.control(), counted, ask](Worker& worker) mutable {
      control.PostControl([counted = std::move(counted), part = ask(worker)] {
        counted->sum.Add(part);
        if (--counted->missing == 0) counted->all->fulfill();
      });
    });
  }
  if (counted->missing == 0) return Sum{};
  return paf.promise.then([counted] { return counted->sum; });
}

kj::Promise<WorkerStatus> NodeWorkers::SumOfStatus(std::optional<WorkerAdmission> admission) {
  return AddUp<WorkerStatus>(
      [admission](Worker& worker) {
        if (admission) worker.SetAdmission(*admission);
        return worker.status();
      },
      admission ? Blocked::kAwait : Blocked::kSkip);
}

kj::Promise<uint64_t> NodeWorkers::SumOfImageBytes() {
  struct Bytes {
    uint64_t count = 0;
    void Add(const Bytes& more) { count += more.count; }
  };
  return AddUp<Bytes>([](Worker& worker) { return Bytes{worker.SumOfImageBytes()}; })
      .then([](Bytes sum) { return sum.count; });
}

kj::Promise<void> NodeWorkers::WriteCheckpoints() {
  kj::Vector<kj::Promise<void>> all;
  for (size_t i = 0; i < workers_.size(); ++i) {
    auto paf = kj::newPromiseAndFulfiller<void>();
    // A worker that stops drops its callback on its own thread, so the promise owns the fulfiller.
    auto fulfiller = std::make_shared<kj::Own<kj::PromiseFulfiller<void>>>(kj::mv(paf.fulfiller));
    Post(i, [&control = machine_.control(), weak = std::weak_ptr(fulfiller)](Worker& worker) {
      worker.WriteCheckpoints([&control, weak] {
        control.PostControl([weak] {
          if (const auto waiting = weak.lock()) (*waiting)->fulfill();
        });
      });
    });
    all.add(paf.promise.attach(std::move(fulfiller)));
  }
  return kj::joinPromises(all.releaseAsArray());
}

void NodeWorkers::ForEachReplica(const std::function<void(const ShardReplica&)>& look) const {
  if (!running_) return;
  for (const Worker* worker : workers_) worker->ForEachReplica(look);
}

}  // namespace troupe
