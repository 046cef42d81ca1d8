// BagBookTest: a BagBook on tables in memory, with a clock and workers that the test controls.
#pragma once

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "troupe/compute/bags/bag_book.h"
#include "troupe/compute/bags/bag_ends.h"

namespace troupe::bag_book_test {

using Kind = RunOutcome::Kind;
using Workers = BagOptions::Workers;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

template <typename Key, typename Value>
struct MapTable final : BagTable<Key, Value> {
  std::optional<Value> Get(const Key& key) const override {
    ++uses;
    return map.contains(key) ? std::optional(map.at(key)) : std::nullopt;
  }
  std::optional<std::pair<Key, Value>> From(const Key& key) const override {
    ++uses;
    const auto found = map.lower_bound(key);
    if (found == map.end()) return std::nullopt;
    return *found;
  }
  size_t size() const override { return map.size(); }
  void Put(const Key& key, const Value& value) override { map[key] = value; }
  void Erase(const Key& key) override { map.erase(key); }

  std::map<Key, Value> map;
  mutable size_t uses = 0;
};

// A bag and its workers. The names "a", "b" and "c" are nodes, and all others are volunteers.
class BagBookTest : public ::testing::Test {
 protected:
  void Open(BagOptions options, size_t tasks) {
    book_.emplace(tables_, options, now_);
    Add(0, tasks);
  }
  std::string Add(uint64_t first, size_t count, std::string_view input = "in",
                  SameInput same = SameInput::kBytes) {
    return book_->Add(first, std::vector<std::string_view>(count, input), same);
  }
  void FailOver() { book_.emplace(tables_, BagOptions(book_->options()), now_); }

  WorkerReport ReportOf(const std::string& name, size_t more) {
    WorkerReport report{{name, name.size() != 1}, session_, head_.id};
    for (const auto& [number, ticket] : held_[name]) report.held.push_back(ticket);
    report.more = more;
    report.nodes = nodes_;
    return report;
  }
  // Passes a worker's report to the BagBook. Returns the numbers of the tasks that the worker gets
  // in reply.
  std::vector<uint64_t> Send(WorkerReport report) {
    auto& held = held_[report.worker.name];
    orders_ = book_->OnReport(now_, report);
    std::erase_if(held, [&](auto& one) { return std::ranges::count(orders_.dropped, one.second); });
    std::vector<uint64_t> numbers;
    for (const auto& task : orders_.tasks) {
      held[task.number] = task.ticket;
      numbers.push_back(task.number);
    }
    return numbers;
  }
  std::vector<uint64_t> Ask(const std::string& name, size_t more) {
    return Send(ReportOf(name, more));
  }
  WorkerReport Finish(const std::string& name, uint64_t number, std::string bytes,
                      Kind kind = Kind::kResult) {
    const uint64_t ticket = held_[name].at(number);
    held_[name].erase(number);
    WorkerReport report = ReportOf(name, 0);
    report.finished = {{ticket, {kind, bytes}}};
    Send(report);
    return report;
  }
  void Try(const std::string& name, Kind kind, const std::string& bytes = "no") {
    ASSERT_THAT(Ask(name, 1), ElementsAre(0));
    Finish(name, 0, bytes, kind);
  }
  // Returns the result, the text of the failure, or "open".
  std::string EndOf(uint64_t number) {
    const EndBatch batch = EndsByNumber(tables_, number, 1);
    if (batch.ends.empty()) return batch.wait ? "open" : batch.refusal;
    return batch.ends[0].failed ? Describe(batch.ends[0]) : batch.ends[0].result;
  }

  BagHead head_{.id = 7, .typical = {}};
  MapTable<uint64_t, TaskRecord> tasks_;
  MapTable<uint64_t, uint64_t> fresh_, again_, failed_;
  MapTable<uint64_t, std::vector<uint64_t>> ends_;
  MapTable<uint64_t, WorkerRecord> workers_;
  MapTable<std::string, uint64_t> strikes_;
  BagTables tables_{head_, tasks_, fresh_, again_, ends_, failed_, workers_, strikes_};
  std::optional<BagBook> book_;
  absl::Time now_;
  uint64_t session_ = 1;
  size_t nodes_ = 3;
  std::map<std::string, std::map<uint64_t, uint64_t>> held_;  // Tickets by worker and number.
  WorkerOrders orders_;
};

}  // namespace troupe::bag_book_test
