#include "troupe/compute/bags/bag_worker.h"
#include "troupe/actors/client_access.h"

#include <algorithm>

namespace troupe {
namespace {

constexpr absl::Duration kWorkerLeaveLimit = absl::Seconds(3);

}  // namespace

BagWorker::BagWorker(Machine& machine, Client& client, WorkerId id, uint64_t session,
                     TaskThreadsOptions options)
    : client_(client),
      self_{std::move(id), session},
      functions_(options.functions),
      threads_(machine, ClientAccess(client).host(), std::move(options),
               [this](const HeldTasks& tasks) { OnDone(tasks); }) {}

void BagWorker::OnJobs(const std::vector<Job>& jobs) {
  if (self_.leaving) return;
  std::map<std::string, uint64_t> versions;
  for (const Job& job : jobs) {
    if (job.kind == Job::Kind::kBag) versions[job.name] = job.version;
  }
  std::erase_if(bags_, [&](const auto& bag) { return !versions.contains(bag.first); });
  for (const auto& [name, version] : versions) {
    Entry& bag = bags_[name];
    if (bag.link == nullptr) {
      bag.link = std::make_unique<BagLink>(static_cast<Owner&>(*this), client_, threads_, name);
    }
    // If the bag's version has changed, a node calls the bag at once. Volunteers do not, because
    // there may be thousands of them.
    if (std::exchange(bag.version, version) != version && !self_.worker.volunteer) bag.link->Poke();
    bag.link->Wake();
  }
}

kj::Promise<void> BagWorker::Leave() {
  self_.leaving = true;
  auto left = kj::heapArrayBuilder<kj::Promise<void>>(bags_.size());
  for (auto& [name, bag] : bags_) {
    bag.link->Poke();
    left.add(bag.link->Left());
  }
  return kj::joinPromises(left.finish())
      .exclusiveJoin(ClientAccess(client_).timer().afterDelay(ToKj(kWorkerLeaveLimit)));
}

size_t BagWorker::ThreadsFor(const BagLink& link) const {
  size_t free = threads_.usable();
  for (const auto& [name, bag] : bags_) {
    if (bag.link.get() != &link) free -= std::min(free, bag.link->threads_taken());
  }
  return free == 0 && threads_.HasSpareFor(link.bag()) ? 1 : free;
}

// Offers the free threads to all bags in round-robin order. The bag that has freed them (`by`)
// comes last, so that no bag keeps a thread for ever.
void BagWorker::OnThreadsFreed(const BagLink& by) {
  const auto own = std::ranges::find(bags_, &by, [](auto& bag) { return bag.second.link.get(); });
  auto next = own;
  do {
    if (++next == bags_.end()) next = bags_.begin();
    next->second.link->Wake();
  } while (next != own);
}

// A node without the function takes the tasks anyway. They then fail with a clear error.
bool BagWorker::CanRun(const std::string& function) const {
  return !self_.worker.volunteer || functions_->contains(function);
}

void BagWorker::OnDone(const HeldTasks& tasks) {
  if (bags_.empty()) return;
  const BagLink* last = bags_.begin()->second.link.get();
  for (const auto& task : tasks) {
    const auto bag = bags_.find(task->shared->bag);
    if (bag == bags_.end()) continue;
    bag->second.link->OnDone(*task);
    last = bag->second.link.get();
  }
  OnThreadsFreed(*last);
}

}  // namespace troupe
