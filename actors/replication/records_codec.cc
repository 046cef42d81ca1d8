// Encodes and decodes call records in the format of replication.capnp.
#include <algorithm>
#include <utility>

#include "troupe/actors/replication/update_codec.h"
#include "troupe/rpc/wire_id.h"

namespace troupe::replica_codec {
namespace {

// Limits for the call records in one update of an actor. kChangedOriginsMax limits the callers, and
// kChangedRecordsMax the records of each caller. Deleted callers and records count, too.
constexpr size_t kChangedOriginsMax = 1 << 19;
constexpr size_t kChangedRecordsMax = 1 << 19;
// The greatest age that a message can give for a call record. Older records are sent with this age.
constexpr absl::Duration kAgeMax = absl::Hours(24);

uint64_t AgeMs(absl::Time then, absl::Time now) {
  absl::Duration age = std::clamp(now - then, absl::ZeroDuration(), kAgeMax);
  return static_cast<uint64_t>(absl::ToInt64Milliseconds(age));
}

absl::Time AgeAgo(uint64_t age_ms, absl::Time now) {
  uint64_t most = static_cast<uint64_t>(absl::ToInt64Milliseconds(kAgeMax));
  return now - absl::Milliseconds(static_cast<int64_t>(std::min(age_ms, most)));
}

// Returns the seconds from `now` to `until`, rounded up. A copy must not forget a caller too early,
// because a delayed call of that caller could then run again.
uint16_t KeepSeconds(absl::Time until, absl::Time now) {
  const auto left = absl::ToInt64Seconds(absl::Ceil(until - now, absl::Seconds(1)));
  return static_cast<uint16_t>(std::clamp<int64_t>(left, 0, UINT16_MAX));
}

void EncodeRecord(const CallRecord& from, absl::Time now, wire::Records::Record::Builder out) {
  out.setArgumentHash(from.argument_hash);
  out.setStatus(static_cast<wire::Records::Status>(from.status));
  out.setResult(DataOf(*from.result));
  out.setAgeMs(AgeMs(from.answered, now));
}

CallRecord DecodeRecord(wire::Records::Record::Reader in, absl::Time now) {
  CallRecord out;
  if (in.getResult().size() > kRecordResultBytesMax) {
    throw Malformed{absl::StrCat("a recorded result of ", in.getResult().size(), " bytes")};
  }
  if (in.getStatus() > wire::Records::Status::BEGUN) throw Malformed{"an unknown record status"};
  out.argument_hash = in.getArgumentHash();
  out.status = static_cast<RecordStatus>(in.getStatus());
  out.result = std::make_shared<const std::string>(TextOf(in.getResult()));
  if (out.status != RecordStatus::kBegun) out.answered = AgeAgo(in.getAgeMs(), now);
  return out;
}

}  // namespace

void EncodeRecords(const RecordChanges& from, absl::Time now, wire::Records::Builder out) {
  auto clients = out.initClients(Size(from.clients.size()));
  for (unsigned i = 0; i < clients.size(); ++i) {
    const RecordChanges::Client& client = from.clients[i];
    WriteId(client.client, clients[i].initId());
    clients[i].setFloor(client.floor);
    clients[i].setAgeMs(AgeMs(client.moved, now));
    clients[i].setDropped(client.dropped);
    auto records = clients[i].initRecords(Size(client.records.size()));
    for (unsigned k = 0; k < records.size(); ++k) {
      records[k].setSequence(client.records[k].first);
      EncodeRecord(client.records[k].second, now, records[k].initRecord());
    }
  }
  auto callers = out.initCallers(Size(from.callers.size()));
  for (unsigned i = 0; i < callers.size(); ++i) {
    const RecordChanges::Caller& caller = from.callers[i];
    SetActor(caller.caller, callers[i]);
    callers[i].setLineage(caller.lineage);
    callers[i].setEpoch(caller.epoch);
    callers[i].setMark(caller.mark);
    callers[i].setAgeMs(AgeMs(caller.moved, now));
    callers[i].setDropped(caller.dropped);
    if (caller.dropped) callers[i].setKeepS(KeepSeconds(caller.until, now));
    auto records = callers[i].initRecords(Size(caller.records.size()));
    for (unsigned k = 0; k < records.size(); ++k) {
      WriteId(caller.records[k].first, records[k].initId());
      records[k].setTurn(caller.records[k].second.turn);
      EncodeRecord(caller.records[k].second, now, records[k].initRecord());
    }
  }
  auto finished = out.initFinished(Size(from.finished.size()));
  for (unsigned i = 0; i < finished.size(); ++i) {
    finished[i].setKey(from.finished[i].key);
    finished[i].setMark(from.finished[i].number);
    finished[i].setLineage(static_cast<uint32_t>(from.finished[i].lineage));
    finished[i].setKeepS(KeepSeconds(from.finished[i].until, now));
  }
}

RecordChanges DecodeRecords(wire::Records::Reader in, absl::Time now) {
  RecordChanges out;
  CheckLength(in.getClients(), kChangedOriginsMax, "clients");
  CheckLength(in.getCallers(), kChangedOriginsMax, "calling actors");
  for (auto client : in.getClients()) {
    CheckLength(client.getRecords(), kChangedRecordsMax, "records");
    RecordChanges::Client& change = out.clients.emplace_back();
    change.client = ReadId(client.getId());
    change.floor = client.getFloor();
    change.moved = AgeAgo(client.getAgeMs(), now);
    change.dropped = client.getDropped();
    for (auto record : client.getRecords()) {
      change.records.emplace_back(record.getSequence(), DecodeRecord(record.getRecord(), now));
    }
  }
  for (auto caller : in.getCallers()) {
    CheckLength(caller.getRecords(), kChangedRecordsMax, "records");
    RecordChanges::Caller& change = out.callers.emplace_back();
    change.caller = GetActor(caller);
    change.lineage = caller.getLineage();
    change.epoch = caller.getEpoch();
    change.mark = caller.getMark();
    change.moved = AgeAgo(caller.getAgeMs(), now);
    change.dropped = caller.getDropped();
    if (change.dropped) change.until = now + absl::Seconds(caller.getKeepS());
    for (auto record : caller.getRecords()) {
      CallRecord decoded = DecodeRecord(record.getRecord(), now);
      decoded.turn = record.getTurn();
      change.records.emplace_back(ReadId(record.getId()), std::move(decoded));
    }
  }
  CheckLength(in.getFinished(), kChangedOriginsMax, "finished callers");
  out.finished.reserve(in.getFinished().size());
  for (auto finished : in.getFinished()) {
    out.finished.push_back({finished.getKey(), finished.getLineage(), finished.getMark(),
                            now + absl::Seconds(finished.getKeepS())});
  }
  return out;
}

}  // namespace troupe::replica_codec
