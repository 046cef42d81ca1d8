// RecordTable, part three: decides which records may be dropped, and when.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/actors/state/call_record.h"

namespace troupe {

// Decides whether a call may run if its caller no longer has an entry in callers_.
RecordLookup::Kind RecordTable::JudgeFinished(const ActorCall& call) const {
  using Kind = RecordLookup::Kind;
  const auto* shard =
      call.shard ? finished_.Find(FinishedCallers::KeyOfShard(*call.shard)) : nullptr;
  if (shard != nullptr && (call.lineage < shard->lineage || call.epoch < shard->number)) {
    return Kind::kRefused;
  }
  const auto* caller = finished_.Find(FinishedCallers::KeyOf(call.caller));
  if (caller == nullptr || call.lineage > caller->lineage) return Kind::kUnknown;
  return call.turn < caller->number ? Kind::kStale : Kind::kUnknown;
}

// Removes the entry of a caller. Keeps only what is needed to refuse old calls of the caller that
// arrive late: the number of its oldest turn that may run again, and the newest epoch of its shard.
void RecordTable::Retire(std::map<ActorId, Caller>::iterator it, uint32_t shard) {
  const Caller& caller = it->second;
  FinishedCallers::Entry newest{FinishedCallers::KeyOfShard(shard), caller.lineage, caller.epoch,
                                caller.moved + kRecordAge};
  if (const auto* seen = finished_.Find(newest.key)) {
    newest.lineage = std::max(newest.lineage, seen->lineage);
    newest.number = std::max(newest.number, seen->number);
    newest.until = std::max(newest.until, seen->until);
  }
  finished_.Put(newest);
  Moves().shards.insert(shard);
  finished_.Put({FinishedCallers::KeyOf(it->first), caller.lineage, caller.mark, caller.until});
  Moves().callers[it->first].clear();
  key_bytes_ -= it->first.key.size();
  callers_.erase(it);
}

bool RecordTable::TakeMark(absl::Time now, const ActorCall& last) {
  auto known = callers_.find(last.caller);
  if (known == callers_.end()) return false;
  const Caller& seen = known->second;
  if (last.epoch < seen.epoch || last.lineage < seen.lineage) return false;
  const bool same = last.epoch == seen.epoch && last.lineage == seen.lineage;
  const bool news = !same || last.oldest_repeatable > seen.mark;
  if (news) AdvanceFloor(now, last);
  const bool gone = seen.records.empty() && last.shard.has_value();
  if (gone) Retire(known, *last.shard);
  return news || gone;
}

bool RecordTable::Age(absl::Time now) {
  finished_.Age(now);
  bool single = false;
  for (auto it = clients_.begin(); it != clients_.end();) {
    auto& [id, client] = *it;
    uint64_t floor = client.floor;
    for (const auto& [sequence, record] : client.records) {
      if (record.answered + kRecordAge <= now) floor = sequence + 1;
    }
    if (floor > client.floor) {
      DropBelow(client, floor);
      Moves().clients[id];
    }
    if (client.records.empty() && client.moved + kRecordAge <= now) {
      Moves().clients[id].clear();
      it = clients_.erase(it);
    } else {
      ++it;
    }
  }
  for (auto it = callers_.begin(); it != callers_.end();) {
    auto& [id, caller] = *it;
    const size_t gone =
        std::erase_if(caller.records, [this, &caller = caller, now](const auto& entry) {
          const CallRecord& record = entry.second;
          const bool over = (record.turn & kPerhapsUndone) &&
                            (record.turn & ~kPerhapsUndone) < caller.mark &&
                            record.answered + kRecordAge <= now;
          if (over) Uncount(record);
          return over;
        });
    single |= gone > 0;
    if (caller.records.empty() && caller.moved + kRecordAge <= now) {
      Moves().callers[id].clear();
      key_bytes_ -= id.key.size();
      it = callers_.erase(it);
    } else {
      ++it;
    }
  }
  return single;
}

std::vector<ActorId> RecordTable::ListSilent(absl::Time since, size_t most) const {
  std::vector<ActorId> out;
  for (const auto& [id, caller] : callers_) {
    if (out.size() >= most) break;
    if (!caller.records.empty() && caller.moved <= since) out.push_back(id);
  }
  return out;
}

void RecordTable::Relieve(absl::Time now) {
  std::erase_if(clients_, [this, now](const auto& entry) {
    const auto& [id, client] = entry;
    if (client.until > now) return false;
    for (const auto& [sequence, record] : client.records) Uncount(record);
    Moves().clients[id].clear();
    return true;
  });
}

std::string RecordTable::DescribeUndone(absl::Time now) const {
  size_t count = 0;
  absl::Time until = now;
  for (const auto& [id, caller] : callers_) {
    for (const auto& [call, record] : caller.records) {
      if (!(record.turn & kPerhapsUndone) || record.status == RecordStatus::kBegun) continue;
      ++count;
      until = std::max(until, record.answered + kRecordAge);
    }
  }
  if (count == 0) return "";
  return absl::StrCat("; ", count,
                      " records are from before a failover of their callers, and stay "
                      "for another ",
                      absl::FormatDuration(absl::Ceil(until - now, absl::Seconds(1))));
}

}  // namespace troupe
