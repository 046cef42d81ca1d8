// LeaseList: which worker of a bag holds which task, and since when.
//
// Keeps BagTables::workers in memory, with indexes. The times are not saved: after a failover, all
// leases count as new. Does no I/O and reads no clock.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <tuple>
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
  // A node has one entry for all its boots. A volunteer has one entry for each session.
  using Name = std::tuple<bool, std::string, uint64_t>;

  LeaseList(BagTables& tables, absl::Time now);

  Worker* Find(const WorkerId& id, uint64_t session);  // Null if the worker is unknown.
  size_t SessionsOf(const WorkerId& id) const;         // At most 1 for a node.
  Worker& AddWorker(absl::Time now, const WorkerId& id, uint64_t session);
  void RemoveWorker(Worker& worker);  // The worker must have no leases.
  void MoveCursor(Worker& worker, uint64_t cursor);

  uint64_t Grant(absl::Time now, Worker& worker, TaskLease lease);  // Returns the ticket.
  Held Revoke(uint64_t ticket);
  // Returns the tickets of the task's leases, oldest first.
  std::vector<uint64_t> TicketsOf(uint64_t number) const;
  bool Holds(const WorkerId& id, uint64_t number) const;

  // Writes the workers that have changed to the table. Call it at the end of each turn.
  void Save();

  std::map<Name, Worker>& workers() { return workers_; }
  size_t worker_count() const { return workers_.size(); }
  size_t node_count() const { return nodes_; }
  size_t volunteer_names() const { return volunteer_names_; }
  const std::map<uint64_t, Held>& by_ticket() const { return by_ticket_; }  // Oldest first.
  size_t tasks_held() const { return by_number_.size(); }

 private:
  Worker& Insert(absl::Time now, uint64_t key, WorkerRecord record);

  BagTables& tables_;
  std::map<Name, Worker> workers_;
  size_t nodes_ = 0;
  size_t volunteer_names_ = 0;
  std::map<uint64_t, Held> by_ticket_;
  std::map<uint64_t, std::set<uint64_t>> by_number_;
  std::map<uint64_t, const Worker*> changed_;  // By key.
};

}  // namespace troupe
