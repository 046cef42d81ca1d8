// RecordTable, part two: collects the changes of a table (RecordChanges).
#include <algorithm>
#include <utility>

#include "troupe/actors/state/call_record.h"

namespace troupe {
namespace {

// Upper bounds for the entries in the books (actor_books.cc), without results and keys.
constexpr size_t kClientBytes = 64;
constexpr size_t kCallerBytes = 104;
constexpr size_t kRecordBytes = 80;
constexpr size_t kFinishedCallerBytes = 24;

static_assert(kRecordFixedBytesMax + kRecordsReserve * kRecordBytes + kRecordResultBytesMax <=
                  kRecordTableBytesMax,
              "The reserve of a full table of call records must fit into kRecordTableBytesMax");

// Sorts `ids` and removes duplicates.
template <typename Id>
const std::vector<Id>& Distinct(std::vector<Id>& ids) {
  std::sort(ids.begin(), ids.end());
  ids.erase(std::unique(ids.begin(), ids.end()), ids.end());
  return ids;
}

}  // namespace

size_t RecordTable::encoded_bytes() const {
  return clients_.size() * kClientBytes + callers_.size() * kCallerBytes + key_bytes_ +
         record_count_ * kRecordBytes + finished_.size() * kFinishedCallerBytes + result_bytes_;
}

size_t RecordTable::Excess() const {
  const size_t fixed = encoded_bytes() - result_bytes_;
  const size_t by_count = record_count_ + 1 < kRecordsMax ? 0 : record_count_ + 2 - kRecordsMax;
  if (fixed < kRecordFixedBytesMax) return by_count;
  return std::max(by_count, (fixed - kRecordFixedBytesMax) / kRecordBytes + 1);
}

RecordChanges RecordTable::Whole() const {
  RecordChanges out;
  out.whole = true;
  for (const auto& [id, client] : clients_) {
    out.clients.push_back(
        {id, client.floor, client.moved, false, {client.records.begin(), client.records.end()}});
  }
  for (const auto& [id, caller] : callers_) {
    out.callers.push_back({id,
                           caller.lineage,
                           caller.epoch,
                           caller.mark,
                           caller.moved,
                           false,
                           {caller.records.begin(), caller.records.end()}});
  }
  out.finished = finished_.All();
  return out;
}

void RecordTable::ForgetChanges() { moved_.reset(); }

RecordChanges RecordTable::TakeWhole() {
  ForgetChanges();
  return Whole();
}

RecordChanges RecordTable::TakeChanges() {
  RecordChanges out;
  if (!moved_) return out;
  for (auto& [id, sequences] : Moves().clients) {
    RecordChanges::Client& change = out.clients.emplace_back();
    change.client = id;
    auto client = clients_.find(id);
    change.dropped = client == clients_.end();
    if (change.dropped) continue;
    change.floor = client->second.floor;
    change.moved = client->second.moved;
    for (uint64_t sequence : Distinct(sequences)) {
      auto record = client->second.records.find(sequence);
      if (record != client->second.records.end()) change.records.push_back(*record);
    }
  }
  for (const ActorId& id : Moves().replaced) {
    // The other copies must replace all records of this caller. So first tell them to drop the
    // caller. The next loop then sends the caller again, with all its records.
    const auto known = callers_.find(id);
    if (known == callers_.end()) continue;
    out.callers.push_back({.caller = id, .dropped = true, .records = {}});
    auto& ids = Moves().callers[id];
    for (const auto& [call, record] : known->second.records) ids.push_back(call);
  }
  for (auto& [id, ids] : Moves().callers) {
    RecordChanges::Caller& change = out.callers.emplace_back();
    change.caller = id;
    auto known = callers_.find(id);
    change.dropped = known == callers_.end();
    if (change.dropped) {
      if (const auto* finished = finished_.Find(FinishedCallers::KeyOf(id))) {
        change.lineage = finished->lineage;
        change.mark = finished->number;
        change.until = finished->until;
      }
      continue;
    }
    const Caller& caller = known->second;
    change.lineage = caller.lineage;
    change.epoch = caller.epoch;
    change.mark = caller.mark;
    change.moved = caller.moved;
    for (const Id128& call : Distinct(ids)) {
      auto record = caller.records.find(call);
      if (record != caller.records.end()) change.records.push_back(*record);
    }
  }
  for (uint32_t shard : Moves().shards) {
    const auto* seen = finished_.Find(FinishedCallers::KeyOfShard(shard));
    if (seen != nullptr) out.finished.push_back(*seen);
  }
  ForgetChanges();
  return out;
}

}  // namespace troupe
