// LeaseList: which worker of a bag holds which task, and since when.
//
// The age of a task is the time since its newest lease. But once volunteers have given a task up
// three times, further leases of volunteers leave its age alone. Otherwise a volunteer could keep
// a task young for ever, by giving it up and taking it again.
//
// Keeps BagTables::workers in memory, with indexes. The times are not saved: after a failover, all
// leases count as new. Does no I/O and reads no clock.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "troupe/compute/bags/bag_tables.h"

namespace troupe {

class LeaseList {
 public:
  struct Worker : WorkerRecord {
    uint64_t key = 0;  // In the table.
    absl::Time heard;
    size_t input_bytes = 0;  // Of all its leases.
    uint64_t scan = 0;       // The value of BagBook::scan_ for which the cursor is valid.
  };
  struct Held {
    Worker* worker;
    uint64_t number;
    absl::Time since;
  };
  // The key of a worker: (is a volunteer, name, session). The session is 0 for a node, so a node
  // keeps its entry across restarts. A volunteer gets a new entry for each session.
  using Name = std::tuple<bool, std::string, uint64_t>;

  LeaseList(BagTables& tables, absl::Time now);

  Worker* Find(const WorkerId& id, uint64_t session);  // Null if the worker is unknown.
  size_t SessionsOf(const WorkerId& id) const;         // At most 1 for a node.
  Worker& AddWorker(absl::Time now, const WorkerId& id, uint64_t session);
  void RemoveWorker(Worker& worker);  // The worker must have no leases.
  void MoveCursor(Worker& worker, uint64_t cursor);

  uint64_t Grant(absl::Time now, Worker& worker, TaskLease lease);  // Returns the ticket.
  Held Revoke(uint64_t ticket);
  Held GiveUp(uint64_t ticket);  // Like Revoke(), for a lease that ends without an outcome.
  // Resets the count of how often volunteers have given this task back unfinished. Call it when a
  // run of the task has had an outcome, and when the task ends.
  void ForgetGiveUps(uint64_t number);
  // Returns the ids (tickets) of the task's leases, oldest first. There is one for each worker that
  // holds the task.
  std::vector<uint64_t> TicketsOf(uint64_t number) const;
  bool Holds(const WorkerId& id, uint64_t number) const;
  size_t VolunteersHolding(uint64_t number) const;
  // Returns the age of the task, normally the time since a worker last got it. Returns zero if no
  // worker holds the task and no volunteer has given it back unfinished.
  absl::Duration AgeOf(absl::Time now, uint64_t number) const;

  // Writes the workers that have changed to the table. Call it at the end of each turn.
  void Save();

  std::map<Name, Worker>& workers() { return workers_; }
  size_t worker_count() const { return workers_.size(); }
  size_t node_count() const { return nodes_; }
  size_t volunteer_names() const { return volunteer_names_; }
  // The tasks that workers hold, oldest first. Each entry has the time from which the task's age
  // counts, and the task's number.
  const std::set<std::pair<absl::Time, uint64_t>>& by_age() const { return by_age_; }
  size_t tasks_held() const { return by_age_.size(); }

 private:
  // The lease state of one task: the ids (`tickets`) of its current leases, and how often
  // volunteers have given it back unfinished (`give_ups`). The entry is removed when it has
  // neither.
  struct Holding {
    std::set<uint64_t> tickets;
    absl::Time since;  // The start of the task's age.
    size_t give_ups = 0;
  };

  void Index(uint64_t ticket, Held held);
  Worker& Insert(absl::Time now, uint64_t key, WorkerRecord record);

  BagTables& tables_;
  std::map<Name, Worker> workers_;
  size_t nodes_ = 0;
  size_t volunteer_names_ = 0;
  std::map<uint64_t, Held> by_ticket_;
  std::map<uint64_t, Holding> by_number_;
  std::set<std::pair<absl::Time, uint64_t>> by_age_;
  std::map<uint64_t, const Worker*> changed_;  // By key.
};

}  // namespace troupe
