#include "troupe/compute/bags/bag_ends.h"

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

class EndCollector {
 public:
  bool full() const { return ends_.size() >= kBagBatchTasks || bytes_ >= kBagBatchBytes; }
  void Add(TaskEnd end) {
    bytes_ += end.result.size() + end.error.size();
    for (const std::string& worker : end.workers) bytes_ += worker.size();
    ends_.push_back(std::move(end));
  }
  // Returns the collected tasks. `expected` is true if further tasks are still going to end. An
  // empty batch then tells the reader to wait.
  EndBatch Take(bool expected) {
    const bool wait = expected && ends_.empty();
    return {"", std::move(ends_), wait};
  }

 private:
  std::vector<TaskEnd> ends_;
  size_t bytes_ = 0;
};

TaskEnd EndOfTask(const BagTables& tables, uint64_t number) {
  return tables.tasks.Get(number).value().end.value();
}

}  // namespace

EndBatch EndsInOrder(const BagTables& tables, uint64_t cursor) {
  if (cursor > tables.head.ended) {
    return {absl::StrCat("the cursor is ", cursor, ", but only ", tables.head.ended,
                         " tasks have ended")};
  }
  EndCollector out;
  while (cursor < tables.head.ended && !out.full()) {
    const auto [last, numbers] = tables.ends.From(cursor).value();
    for (; cursor <= last && !out.full(); ++cursor) {
      out.Add(EndOfTask(tables, numbers[numbers.size() - 1 - (last - cursor)]));
    }
  }
  return out.Take(tables.head.ended < tables.head.tasks);
}

EndBatch EndsByNumber(const BagTables& tables, uint64_t first, uint64_t count) {
  EndCollector out;
  for (uint64_t i = 0; i < count && !out.full(); ++i) {
    auto record = tables.tasks.Get(first + i);
    if (!record) return {absl::StrCat("there is no task ", first + i, ": add it first")};
    if (!record->end) break;
    out.Add(*std::move(record->end));
  }
  return out.Take(count > 0);
}

EndBatch FailedEnds(const BagTables& tables, uint64_t first) {
  EndCollector out;
  for (auto entry = tables.failed.From(first); entry && !out.full();
       entry = tables.failed.From(entry->first + 1)) {
    out.Add(EndOfTask(tables, entry->first));
  }
  return out.Take(false);
}

}  // namespace troupe
