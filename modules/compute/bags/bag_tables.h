// BagTables: the replicated state of a bag. The actor keeps the tables in StateMaps, and a test
// keeps them in std::maps.
//
// The cost of a turn does not depend on the size of the tables.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "troupe/compute/bags/task_record.h"

namespace troupe {

// The small part of the state, which is saved as a whole after each turn.
struct BagHead {
  uint64_t id = 0;  // 0 if the bag is not open.
  uint64_t tasks = 0;
  uint64_t ended = 0;
  uint64_t counter = 0;  // The newest ticket or key of a table.
  // A moving average of the time from handing a task to a worker until its result arrives. Zero
  // before the first result.
  absl::Duration typical;
  bool listed = false;  // The bag is on the list of jobs (jobs.h).
};

struct TaskLease {
  uint64_t number;
  uint32_t input_bytes;
};

struct WorkerRecord {
  WorkerId id;
  uint64_t session = 0;
  // How far this worker has searched the retry queue (BagTables::again). The next search starts at
  // this key, unless BagBook has reset the cursor to 0.
  uint64_t cursor = 0;
  std::map<uint64_t, TaskLease> leases = {};  // By ticket.
};

template <typename Key, typename Value>
class BagTable {
 public:
  virtual std::optional<Value> Get(const Key& key) const = 0;
  // Returns the first entry whose key is not lower than `key`.
  virtual std::optional<std::pair<Key, Value>> From(const Key& key) const = 0;
  virtual size_t size() const = 0;
  virtual void Put(const Key& key, const Value& value) = 0;
  virtual void Erase(const Key& key) = 0;

 protected:
  ~BagTable() = default;
};

struct BagTables {
  BagHead& head;
  BagTable<uint64_t, TaskRecord>& tasks;  // By number.
  // The tasks that no worker has had yet, as ranges of task numbers. The key is the last number of
  // a range, and the value is the first.
  BagTable<uint64_t, uint64_t>& fresh;
  // The retry queue: the numbers of the tasks that need another run, oldest first. Workers get
  // these before the tasks in `fresh`.
  BagTable<uint64_t, uint64_t>& again;
  // The log of ended tasks, in the order in which they ended. Each value is a batch: the numbers of
  // the tasks that ended during one call of the bag's actor. The key is the position of the batch's
  // last task in the whole log.
  BagTable<uint64_t, std::vector<uint64_t>>& ends;
  BagTable<uint64_t, uint64_t>& failed;  // The keys are the numbers of the failed tasks.
  BagTable<uint64_t, WorkerRecord>& workers;
  BagTable<std::string, uint64_t>& strikes;  // By the name of a volunteer that has lost votes.
};

}  // namespace troupe
