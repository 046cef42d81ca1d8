// RecordTable, part two: collects and combines the changes of a table (RecordChanges).
#include <algorithm>
#include <utility>

#include "troupe/actors/state/call_record.h"

namespace troupe {
namespace {

// Encoded sizes of the entries in replication.capnp, with pointers and padding, but without results
// and keys.
constexpr size_t kClientBytes = 64;
constexpr size_t kCallerBytes = 104;
constexpr size_t kRecordBytes = 80;
constexpr size_t kFinishedCallerBytes = 24;

static_assert(kRecordFixedBytesMax + (kRecordsReserve + kRecordsToldReserve) * kRecordBytes +
                      kRecordResultBytesMax <=
                  kRecordTableBytesMax,
              "The reserves of a full table of call records must fit into kRecordTableBytesMax");

template <typename Records>
void DropOverwritten(Records& records) {
  auto by_id = [](const auto& a, const auto& b) { return a.first < b.first; };
  std::stable_sort(records.begin(), records.end(), by_id);
  auto kept = records.begin();
  for (auto it = records.begin(); it != records.end(); ++it) {
    if (std::next(it) != records.end() && std::next(it)->first == it->first) continue;
    if (kept != it) *kept = std::move(*it);
    ++kept;
  }
  records.erase(kept, records.end());
}

// Sorts `ids` and removes duplicates.
template <typename Id>
const std::vector<Id>& Distinct(std::vector<Id>& ids) {
  std::sort(ids.begin(), ids.end());
  ids.erase(std::unique(ids.begin(), ids.end()), ids.end());
  return ids;
}

template <typename Records>
void MoveTo(Records& to, Records& from) {
  to.insert(to.end(), std::make_move_iterator(from.begin()), std::make_move_iterator(from.end()));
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

size_t RecordChanges::bytes() const {
  size_t bytes = finished.size() * kFinishedCallerBytes;
  for (const Client& client : clients) {
    bytes += kClientBytes;
    for (const auto& [sequence, record] : client.records) {
      bytes += kRecordBytes + record.result->size();
    }
  }
  for (const Caller& caller : callers) {
    bytes += kCallerBytes + caller.caller.key.size();
    for (const auto& [id, record] : caller.records) bytes += kRecordBytes + record.result->size();
  }
  return bytes;
}

void RecordChanges::Append(RecordChanges&& later) {
  if (later.whole) {
    *this = std::move(later);
    return;
  }
  MoveTo(clients, later.clients);
  MoveTo(callers, later.callers);
  MoveTo(finished, later.finished);
}

// Merges the changes of each client and each caller into one entry. Replay() still has the same
// effect. Changes stay in separate entries if the client or caller was dropped in between, or if
// the caller's shard has lost its state, so that the caller numbers its turns from the start again.
void RecordChanges::Compact() {
  std::vector<Client> old_clients = std::exchange(clients, {});
  std::map<Id128, size_t> client_at;
  for (Client& change : old_clients) {
    auto [at, fresh] = client_at.try_emplace(change.client, clients.size());
    if (fresh || change.dropped || clients[at->second].dropped) {
      if (!fresh && change.dropped) clients[at->second].records.clear();
      at->second = clients.size();
      clients.push_back(std::move(change));
      continue;
    }
    Client& kept = clients[at->second];
    kept.floor = std::max(kept.floor, change.floor);
    kept.moved = std::max(kept.moved, change.moved);
    MoveTo(kept.records, change.records);
  }
  for (Client& client : clients) {
    DropOverwritten(client.records);
    std::erase_if(client.records, [&](const auto& entry) { return entry.first < client.floor; });
  }
  std::map<uint64_t, FinishedCallers::Entry> last;
  for (const auto& entry : finished) last.insert_or_assign(entry.key, entry);
  finished.clear();
  for (const auto& [key, entry] : last) finished.push_back(entry);
  std::vector<Caller> old_callers = std::exchange(callers, {});
  std::map<ActorId, size_t> caller_at;
  for (Caller& change : old_callers) {
    auto [at, fresh] = caller_at.try_emplace(change.caller, callers.size());
    const bool apart = fresh || change.dropped || callers[at->second].dropped ||
                       change.lineage != callers[at->second].lineage;
    if (apart) {
      if (!fresh && change.dropped) callers[at->second].records.clear();
      at->second = callers.size();
      callers.push_back(std::move(change));
      continue;
    }
    Caller& kept = callers[at->second];
    kept.epoch = change.epoch;
    kept.mark = change.mark;
    kept.moved = std::max(kept.moved, change.moved);
    MoveTo(kept.records, change.records);
  }
  for (Caller& caller : callers) {
    DropOverwritten(caller.records);
    std::erase_if(caller.records, [&](const auto& entry) {
      const uint64_t turn = entry.second.turn;
      return !(turn & kPerhapsUndone) && turn < caller.mark;
    });
  }
}

}  // namespace troupe
