// BagBook: decides which worker gets which task of a bag, and when a task has ended.
//
// Does no I/O and reads no clock. Each function that changes the tables is one turn of the actor.
// No input makes a function throw.
//
// Tasks run in child processes, where a crash shows which task is to blame. The death of a worker
// never counts against a task.
//
// Tasks that fail: the error may be that of one worker, such as a missing mount. So a worker gets
// the task again only when all workers have tried it, or when it has waited very long for them.
//
// Tasks that hang, and volunteers that keep tasks: an idle worker gets a copy of a task that is old
// (lease_list.h). With each running copy, the bag waits twice as long before it starts the next
// one. Workers with the same name hold at most one lease on a task. So if the number of names is
// bounded, each idle worker eventually gets each open task.
//
// Sources: second copies are from Dean and Ghemawat, "MapReduce", 2004. Votes are from Anderson,
// "BOINC: a system for public-resource computing and storage", 2004.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "troupe/compute/bags/lease_list.h"

namespace troupe {

// Both functions return an error message, or an empty text if the arguments are valid.
std::string WhyWrong(const BagOptions& options);
std::string WhyWrongInput(uint64_t number, std::string_view input);

class BagBook {
 public:
  // What the bag's actor must do after BagBook has changed the tables.
  struct Effects {
    bool call_nodes = false;               // There is news for nodes that may be idle.
    std::vector<std::string> watch_nodes;  // Call OnNodeGone() when their present processes end.
    std::vector<std::string> set_aside;    // For the log.
    std::vector<TaskEnd> failed;           // For the log.
  };

  // `tables` must outlive the book. `options` must be valid: WhyWrong() must accept them.
  BagBook(BagTables& tables, BagOptions options, absl::Time now)
      : tables_(tables), head_(tables.head), options_(std::move(options)), leases_(tables, now) {}

  // Adds one task for each input, numbered from `first` on. Returns an error message if the
  // arguments are invalid, else an empty text.
  std::string Add(uint64_t first, std::span<const std::string_view> inputs, SameInput same);
  // Cancels tasks from `first` on. Returns with how many of the `count` numbers this turn has
  // dealt.
  uint64_t Cancel(uint64_t first, uint64_t count);
  WorkerOrders OnReport(absl::Time now, WorkerReport report);
  void OnNodeGone(const std::string& node);
  // Takes the tasks back from volunteers that have been silent for too long. One call does a
  // limited amount of work. Returns false if such volunteers remain, so that another call is
  // needed.
  bool DismissSilent(absl::Time now);
  Effects TakeEffects() { return std::exchange(effects_, {}); }

  const BagOptions& options() const { return options_; }
  bool idle() const { return head_.ended == head_.tasks; }
  bool has_volunteers() const { return leases_.worker_count() > leases_.node_count(); }
  BagStatus Status() const;

 private:
  using Worker = LeaseList::Worker;

  std::string WhyOtherInput(uint64_t first, std::span<const std::string_view> inputs,
                            SameInput same) const;

  // ---- Workers and their results
  std::string WhyRefused(const WorkerReport& report);
  Worker& Admit(absl::Time now, const WorkerReport& report);
  void Dismiss(Worker& worker);
  void TakeOutcome(absl::Time now, Worker& worker, WorkerReport::Finished finished);
  void EndTask(uint64_t number, const TaskRecord& record, TaskEnd end);
  void TakeFromFresh(uint64_t number);
  void StrikeLosers(const TaskRecord& record);
  TriedBy WhoHasTried(const TaskRecord& record) const;
  bool IsSetAside(const WorkerId& id) const;
  TaskRecord OpenTask(uint64_t number) const;
  void Store(uint64_t number, TaskRecord& record);
  void EndTurn();

  // ---- Handing tasks out
  struct Handout;
  void GiveOrders(absl::Time now, Worker& worker, const WorkerReport& report, WorkerOrders& orders);
  void NoteOverdueTasks(absl::Time now);
  void GiveAgain(Handout& out);
  void GiveFresh(Handout& out);
  void GiveCopies(Handout& out);
  void Give(Handout& out, uint64_t number, const TaskRecord& record);
  bool MayRun(const Handout& out, uint64_t number, const TaskRecord& record) const;
  // Returns how old a running task must be before this worker may start a duplicate run of it. The
  // result is infinite if the worker must not start one.
  absl::Duration CopyAge(const WorkerId& id, uint64_t number, const TaskRecord& record) const;
  absl::Duration OtherWorkersAwaited() const;
  // Returns true if the worker must look again at queued tasks that it has skipped, because it may
  // later be able to run or end them.
  bool ScansAgain(const WorkerId& id) const { return options_.votes == 1 || !id.volunteer; }

  BagTables& tables_;
  BagHead& head_;
  const BagOptions options_;
  LeaseList leases_;
  size_t nodes_ = 0;        // How many nodes can run tasks, according to the last report.
  bool idle_nodes_ = true;  // A node may wait for tasks.
  bool new_work_ = false;   // This turn has added or queued a task.
  // A counter that rises whenever the workers must search the retry queue (BagTables::again) from
  // its start again.
  uint64_t scan_ = 1;
  // These find the tasks that have waited too long in the retry queue (BagTables::again), without a
  // timestamp per task. Queue keys come from a rising counter. Once per waiting period, the book
  // copies `marked_` to `overdue_`, and then notes the counter in `marked_` and the time in
  // `marked_at_`. So a task with a key up to `overdue_` has waited for at least one period.
  uint64_t overdue_ = 0;
  uint64_t marked_ = 0;
  absl::Time marked_at_ = absl::InfinitePast();
  std::vector<uint64_t> ended_now_;
  Effects effects_;
};

}  // namespace troupe
