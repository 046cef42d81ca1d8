#include "troupe/actors/state/call_record.h"

#include <algorithm>
#include <functional>

#include "absl/hash/hash.h"
#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

// If the stored results of an actor's calls exceed their size limit `bound`, the oldest results are
// dropped until the rest takes three quarters of the limit. If only the excess was dropped, every
// further call would have to search for the oldest results again.
constexpr size_t Relieved(size_t bound) { return bound / 4 * 3; }

// Returns the latest time at which a frame with this call can still arrive and be accepted.
absl::Time LastArrival(absl::Time now, absl::Time deadline) {
  return std::min(deadline, now + kDeadlineMax) + kTransitUnseenMax;
}

}  // namespace

RecordLookup RecordTable::Judge(const CallRecord* record, uint64_t argument_hash) {
  using Kind = RecordLookup::Kind;
  if (record == nullptr) return {Kind::kUnknown, nullptr};
  if (record->argument_hash != argument_hash) return {Kind::kMismatch, nullptr};
  return {Kind::kKnown, record};
}

RecordLookup RecordTable::Lookup(const CallId& call, uint64_t argument_hash,
                                 const ReplicaMutations& mutations) const {
  using Kind = RecordLookup::Kind;
  if (const auto* c = std::get_if<ClientCall>(&call)) {
    if (c->sequence < c->first_incomplete) return {Kind::kStale, nullptr};
    auto client = clients_.find(c->client);
    if (client == clients_.end()) return {Kind::kUnknown, nullptr};
    if (c->sequence < client->second.floor && !mutations.floor_forgotten)
      return {Kind::kStale, nullptr};
    const auto& records = client->second.records;
    auto record = records.lower_bound(c->sequence);
    if (record == records.end()) return {Kind::kUnknown, nullptr};
    if (record->first == c->sequence) return Judge(&record->second, argument_hash);
    return {mutations.overtaken_runs ? Kind::kUnknown : Kind::kOvertaken, nullptr};
  }
  const auto& a = std::get<ActorCall>(call);
  if (a.turn < a.oldest_repeatable) return {Kind::kStale, nullptr};
  auto caller = callers_.find(a.caller);
  if (caller == callers_.end()) {
    const Kind kind = mutations.finished_forgotten ? Kind::kUnknown : JudgeFinished(a);
    const bool runs = kind == Kind::kRefused && mutations.lower_caller_epoch;
    return {runs ? Kind::kUnknown : kind, nullptr};
  }
  const Caller& seen = caller->second;
  const bool lower = a.epoch < seen.epoch || a.lineage < seen.lineage;
  if (lower && !mutations.lower_caller_epoch) return {Kind::kRefused, nullptr};
  // Refuse a late call from a turn (run of a method) that the caller has declared finished, that
  // is, one with a number below `mark`. This applies only within the same lineage: a new lineage
  // means that the caller's shard has lost its state, and its turn numbers may have restarted.
  if (a.lineage == seen.lineage && a.turn < seen.mark) return {Kind::kStale, nullptr};
  auto record = seen.records.find(a.id);
  return Judge(record != seen.records.end() ? &record->second : nullptr, argument_hash);
}

size_t RecordTable::CountOfTurn(const ActorCall& call) const {
  const auto seen = callers_.find(call.caller);
  if (seen == callers_.end()) return 0;
  const auto& by_turn = seen->second.by_turn;
  return !by_turn.empty() && by_turn.front().first == call.turn ? by_turn.size() : 0;
}

size_t RecordTable::CountOf(const ActorId& caller) const {
  const auto seen = callers_.find(caller);
  return seen == callers_.end() ? 0 : seen->second.records.size();
}

RecordTable::Client& RecordTable::Touch(absl::Time now, const ClientCall& call) {
  Moves().clients[call.client];
  Client& client = clients_[call.client];
  client.moved = std::max(client.moved, now);
  client.until = std::max(client.until, LastArrival(now, call.deadline));
  return client;
}

RecordTable::Caller& RecordTable::Touch(absl::Time now, const ActorCall& call) {
  Moves().callers[call.caller];
  auto [it, fresh] = callers_.try_emplace(call.caller);
  Caller& caller = it->second;
  if (fresh) {
    key_bytes_ += call.caller.key.size();
    if (const auto* finished = finished_.Find(FinishedCallers::KeyOf(call.caller))) {
      caller.lineage = finished->lineage;
      caller.mark = finished->number;
      caller.until = finished->until;
      finished_.Erase(finished->key);
      const auto* shard =
          call.shard ? finished_.Find(FinishedCallers::KeyOfShard(*call.shard)) : nullptr;
      if (shard != nullptr && shard->lineage == caller.lineage) caller.epoch = shard->number;
    }
  }
  caller.moved = std::max(caller.moved, now);
  caller.until = std::max(caller.until, LastArrival(now, call.deadline));
  return caller;
}

void RecordTable::Uncount(const CallRecord& record) {
  --record_count_;
  result_bytes_ -= record.result->size();
}

template <typename Id>
void RecordTable::Put(std::map<Id, CallRecord>& records, const Id& id, CallRecord record) {
  result_bytes_ += record.result->size();
  auto [it, fresh] = records.try_emplace(id);
  if (fresh) {
    ++record_count_;
  } else {
    result_bytes_ -= it->second.result->size();
  }
  it->second = std::move(record);
}

void RecordTable::Put(Caller& caller, const Id128& id, CallRecord record) {
  if (!(record.turn & kPerhapsUndone)) {
    caller.by_turn.emplace_back(record.turn, id);
    std::ranges::push_heap(caller.by_turn, std::greater());
  }
  Put(caller.records, id, std::move(record));
}

// If the results together take too much room, drops the oldest results, because their callers have
// had the most time to get them.
void RecordTable::BoundResults(const CallRecord& newest) {
  auto bound = [this] {
    const size_t rest = std::min(encoded_bytes() - result_bytes_, kRecordTableBytesMax);
    return std::min(kRecordResultsBytesMax, kRecordTableBytesMax - rest);
  };
  if (result_bytes_ <= bound()) return;
  std::vector<std::pair<CallRecord*, std::function<void()>>> oldest;
  for (auto& [id, client] : clients_) {
    for (auto& [sequence, record] : client.records) {
      if (record.result->empty() || &record == &newest) continue;
      oldest.push_back({&record, [this, &id = id, &sequence = sequence] {
                          Moves().clients[id].push_back(sequence);
                        }});
    }
  }
  for (auto& [id, caller] : callers_) {
    for (auto& [call, record] : caller.records) {
      if (record.result->empty() || &record == &newest) continue;
      oldest.push_back(
          {&record, [this, &id = id, &call = call] { Moves().callers[id].push_back(call); }});
    }
  }
  std::stable_sort(oldest.begin(), oldest.end(), [](const auto& a, const auto& b) {
    return a.first->answered < b.first->answered;
  });
  static const auto kGone = std::make_shared<const std::string>();
  const size_t wanted = Relieved(bound());
  for (auto& [record, mark_moved] : oldest) {
    if (result_bytes_ <= wanted) return;
    result_bytes_ -= record->result->size();
    record->result = kGone;
    record->status = RecordStatus::kTooLarge;
    mark_moved();
  }
}

void RecordTable::DropBelow(Client& client, uint64_t floor) {
  client.floor = std::max(client.floor, floor);
  auto end = client.records.lower_bound(client.floor);
  for (auto it = client.records.begin(); it != end; ++it) Uncount(it->second);
  client.records.erase(client.records.begin(), end);
}

// Drops the records of the calls that `caller` made in turns (runs of methods) with numbers below
// `mark`. Returns true if any dropped record had its turn number changed by Adopt().
bool RecordTable::DropBelow(Caller& caller, uint64_t mark) {
  bool adopted = false;
  caller.mark = std::max(caller.mark, mark);
  auto& by_turn = caller.by_turn;
  while (!by_turn.empty() && by_turn.front().first < caller.mark) {
    // Records flagged kPerhapsUndone are kept: the flag is the top bit of `turn`, so their `turn`
    // is never below `caller.mark`.
    const auto it = caller.records.find(by_turn.front().second);
    if (it != caller.records.end() && it->second.turn < caller.mark) {
      adopted |= it->second.adopted;
      Uncount(it->second);
      caller.records.erase(it);
    }
    std::ranges::pop_heap(by_turn, std::greater());
    by_turn.pop_back();
  }
  if (caller.records.empty() && by_turn.capacity() > 1) by_turn = decltype(caller.by_turn)();
  return adopted;
}

void RecordTable::AdvanceFloor(absl::Time now, const CallId& call,
                               const ReplicaMutations& mutations) {
  if (const auto* c = std::get_if<ClientCall>(&call)) {
    DropBelow(Touch(now, *c), mutations.floor_too_high ? c->sequence : c->first_incomplete);
    return;
  }
  const auto& a = std::get<ActorCall>(call);
  Caller& caller = Touch(now, a);
  NoteFailover(now, a, caller);
  if (a.oldest_repeatable > caller.mark && DropBelow(caller, a.oldest_repeatable)) {
    // Adopt() had changed the turn number in one of the dropped records. The other copies may still
    // have the old number, and would keep the record. So send them all records of this caller anew.
    Moves().replaced.insert(a.caller);
  }
}

void RecordTable::Adopt(absl::Time now, const ActorCall& call) {
  const auto seen = callers_.find(call.caller);
  if (seen == callers_.end()) return;
  Caller& caller = seen->second;
  const auto found = caller.records.find(call.id);
  if (found == caller.records.end() || call.epoch < caller.epoch) return;
  NoteFailover(now, call, caller);
  if (!(found->second.turn & kPerhapsUndone)) return;
  CallRecord record = found->second;
  record.turn = call.turn;
  record.adopted = true;
  Put(Touch(now, call), call.id, std::move(record));
  Moves().callers[call.caller].push_back(call.id);
}

// Marks the caller's records with kPerhapsUndone if the call `a` shows that the caller's shard has
// got a new primary, or has lost its state.
void RecordTable::NoteFailover(absl::Time now, const ActorCall& a, Caller& caller) {
  if (a.lineage > caller.lineage) {
    // The caller's shard has lost its state, so the caller's turn numbers (which count its method
    // runs) may have restarted. Keep the records of its earlier calls, because these calls have
    // taken effect here and the caller may repeat them. Relabel them with the caller's present turn
    // number.
    caller.lineage = a.lineage;
    caller.mark = 0;
    for (auto& [id, record] : caller.records) {
      record.turn = a.turn | kPerhapsUndone;
      record.answered = now;
      Moves().callers[a.caller].push_back(id);
    }
  }
  if (a.epoch > caller.epoch) {
    // The caller's shard has a new primary. The failover may have undone some of the caller's turns
    // (runs of methods), because their changes were not replicated yet. Later turns get the same
    // numbers again, and may repeat the calls of the undone turns under the same ids. So mark the
    // records of all earlier calls: their turn numbers may now belong to other turns.
    for (auto& [id, record] : caller.records) {
      if (record.turn & kPerhapsUndone) continue;
      record.turn |= kPerhapsUndone;
      record.answered = now;
      Moves().callers[a.caller].push_back(id);
    }
    caller.by_turn.clear();
    caller.epoch = a.epoch;
  }
}

absl::Status RecordTable::CheckRoom(size_t open) const {
  const size_t fixed = encoded_bytes() - result_bytes_;
  if (record_count_ + open < kRecordsMax && fixed < kRecordFixedBytesMax) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat(record_count_, " records of calls from ", clients_.size() + callers_.size(),
                   " callers, who have not said yet that they are done with them"));
}

bool RecordTable::Admits(const CallId& call) const {
  const size_t excess = Excess();
  if (excess == 0) return true;
  const auto* by = std::get_if<ActorCall>(&call);
  return by != nullptr && excess <= std::min(CountOf(by->caller), kRecordsReserve);
}

void RecordTable::Add(absl::Time now, const CallId& call, uint64_t argument_hash,
                      RecordStatus status, std::string result) {
  CallRecord record;
  record.argument_hash = argument_hash;
  record.status = result.size() > kRecordResultBytesMax ? RecordStatus::kTooLarge : status;
  if (record.status == RecordStatus::kTooLarge) result.clear();
  record.result = std::make_shared<const std::string>(std::move(result));
  if (status != RecordStatus::kBegun) record.answered = now;

  if (const auto* c = std::get_if<ClientCall>(&call)) {
    Client& client = Touch(now, *c);
    if (c->sequence < client.floor) return;  // The caller has given up the call.
    Put(client.records, c->sequence, std::move(record));
    Moves().clients[c->client].push_back(c->sequence);
    return BoundResults(client.records.at(c->sequence));
  }
  const auto& a = std::get<ActorCall>(call);
  if (!callers_.contains(a.caller) && JudgeFinished(a) == RecordLookup::Kind::kStale) return;
  Caller& caller = Touch(now, a);
  if (a.epoch < caller.epoch || a.lineage < caller.lineage) {
    // While this call ran, the caller's shard got a new primary, which may have undone the method
    // run that made the call. Flag this record with kPerhapsUndone, as AdvanceFloor() has already
    // done for the caller's earlier records.
    const uint64_t turn = a.lineage == caller.lineage ? a.turn : std::max(a.turn, caller.mark);
    record.turn = turn | kPerhapsUndone;
  } else {
    if (a.lineage == caller.lineage && a.turn < caller.mark) return;
    record.turn = a.turn;
  }
  Put(caller, a.id, std::move(record));
  Moves().callers[a.caller].push_back(a.id);
  BoundResults(caller.records.at(a.id));
}

void RecordTable::Replay(const RecordChanges& changes) {
  if (changes.whole) *this = RecordTable();
  for (const auto& finished : changes.finished) finished_.Put(finished);
  for (const RecordChanges::Client& change : changes.clients) {
    if (change.dropped) {
      auto gone = clients_.find(change.client);
      if (gone == clients_.end()) continue;
      for (const auto& [sequence, record] : gone->second.records) Uncount(record);
      clients_.erase(gone);
      continue;
    }
    Client& client = clients_[change.client];
    client.moved = std::max(client.moved, change.moved);
    client.until = std::max(client.until, LastArrival(client.moved, absl::InfiniteFuture()));
    for (const auto& [sequence, record] : change.records) {
      Put(client.records, sequence, record);
    }
    DropBelow(client, change.floor);
  }
  for (const RecordChanges::Caller& change : changes.callers) {
    const uint64_t key = FinishedCallers::KeyOf(change.caller);
    finished_.Erase(key);
    if (change.dropped) {
      if (change.mark > 0) finished_.Put({key, change.lineage, change.mark, change.until});
      auto gone = callers_.find(change.caller);
      if (gone == callers_.end()) continue;
      for (const auto& [id, record] : gone->second.records) Uncount(record);
      key_bytes_ -= change.caller.key.size();
      callers_.erase(gone);
      continue;
    }
    auto [it, fresh] = callers_.try_emplace(change.caller);
    if (fresh) key_bytes_ += change.caller.key.size();
    Caller& caller = it->second;
    caller.lineage = change.lineage;
    caller.epoch = change.epoch;
    const bool moves = change.mark != caller.mark;
    caller.mark = change.mark;  // Can be lower than before, if the caller has lost its state.
    caller.moved = std::max(caller.moved, change.moved);
    caller.until = std::max(caller.until, LastArrival(caller.moved, absl::InfiniteFuture()));
    for (const auto& [id, record] : change.records) {
      Put(caller, id, record);
    }
    if (moves) DropBelow(caller, change.mark);
  }
}

}  // namespace troupe
