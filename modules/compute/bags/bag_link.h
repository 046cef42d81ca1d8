// BagLink: a worker's side of one bag. It gets tasks, passes them to the threads, and reports.
//
// The link has at most one call under way. An idle link calls only when the bag has news (Poke())
// or when the time that the bag has named has passed.
//
// Threads: only the event loop of the client.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "troupe/actors/client_access.h"
#include "troupe/compute/bags/bag_messages.h"
#include "troupe/compute/bags/batch_size.h"
#include "troupe/compute/bags/task_threads.h"
#include "troupe/compute/node/wakeup.h"

namespace troupe {

class BagLink {
 public:
  // The worker, which has one link for each bag.
  class Owner {
   public:
    // Returns how many of the worker's threads `link` may use: those that the other links do not
    // need for their long-running tasks.
    virtual size_t ThreadsFor(const BagLink& link) const = 0;
    virtual void OnThreadsFreed(const BagLink& by) = 0;
    virtual bool CanRun(const std::string& function) const = 0;
    // Returns a report without tasks. It has only the fields that are the same for all bags.
    virtual WorkerReport Introduce() const = 0;

   protected:
    ~Owner() = default;
  };

  BagLink(Owner& owner, Client& client, TaskThreads& threads, std::string bag);
  ~BagLink() noexcept;  // Stops the tasks.

  void Poke();                     // Makes the link report at once.
  void Wake() { wakeup_.Wake(); }  // Makes the link check whether it should report.
  void OnDone(const HeldTask& task);
  // Resolves once the link has told the bag that the worker leaves.
  kj::Promise<void> Left() { return running_.addBranch(); }

  const std::string& bag() const { return bag_; }
  // Returns how many threads this link needs for long tasks that it has or has asked for.
  size_t threads_taken() const { return size_.long_tasks() ? open_.size() + asked_ : 0; }

 private:
  Task<void> Run();
  Task<bool> Report(WorkerReport report);
  absl::Time NextReport() const;
  size_t Target() const;
  WorkerReport MakeReport() const;
  void Obey(const WorkerReport& report, WorkerOrders orders);
  void OnRefusal(const std::string& refusal);
  void Accept(std::vector<WorkerOrders::Given> tasks);
  void Drop(const std::vector<uint64_t>& tickets);
  void DropAll();
  absl::Time JamAt() const;
  void ReturnWaiting();
  absl::Time StopOverdue();
  void Finish(uint64_t ticket, RunOutcome outcome);
  absl::Time Now() const { return ClientAccess(client_).host().clock().Now(); }

  Owner& owner_;
  Client& client_;
  TaskThreads& threads_;
  const std::string bag_;
  const bool volunteer_;
  uint64_t bag_id_ = 0;
  std::shared_ptr<SharedByTasks> shared_;  // Null until the bag has named its function.
  std::string refusal_;                    // The last refusal, which the log has already.

  std::map<uint64_t, std::shared_ptr<HeldTask>> open_;  // Waiting and running tasks, by ticket.
  std::map<uint64_t, RunOutcome> finished_;             // Outcomes that the bag has not confirmed.
  absl::Time first_finished_;
  BatchSize size_;
  size_t asked_ = 0;           // How many tasks the call that is under way has asked for.
  bool bag_has_more_ = false;  // The bag may have tasks for this worker.
  bool poked_ = true;
  absl::Time report_at_;

  Wakeup wakeup_;
  kj::ForkedPromise<void> running_;
};

}  // namespace troupe
