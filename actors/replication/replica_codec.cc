#include "troupe/actors/replication/replica_codec.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/rpc/message_bytes.h"

namespace troupe {
namespace {

// Even a small message can have a long list, because empty elements take no bytes.
constexpr size_t kReportChunkEntriesMax = 65536;

struct Unreadable {
  const char* what;
};

Updates DecodeUpdates(capnp::Data::Reader in) {
  auto updates = Updates::Check({in.asChars().begin(), in.size()});
  if (!updates) throw Unreadable{"an update that is malformed or too large"};
  return *std::move(updates);
}

// ---- Bodies

struct BodyEncoder {
  wire::ReplicaMessage::Builder out;

  void operator()(const Heartbeat&) { out.setHeartbeat(); }
  void operator()(const Batch& from) {
    auto batch = out.initBatch();
    batch.setSeq(from.seq);
    batch.setChunk(from.chunk);
    batch.setChunks(from.chunks);
    batch.setUpdates(DataOf(from.updates.bytes()));
  }
  void operator()(const ReportRequest& from) {
    auto request = out.initReportRequest();
    request.setScope(static_cast<wire::ReportRequest::Scope>(from.scope));
    request.setRequest(from.request);
  }
  void operator()(const Snapshot& from) {
    auto snapshot = out.initSnapshot();
    snapshot.setRequest(from.request);
    snapshot.setSeq(from.seq);
    snapshot.setChunk(from.chunk);
    snapshot.setLast(from.last);
    snapshot.setUpdates(DataOf(from.updates.bytes()));
  }
  void operator()(const Ack& from) {
    auto ack = out.initAck();
    ack.setSync(static_cast<wire::Sync>(from.sync));
    ack.setSeq(from.seq);
    ack.setTaken(from.taken);
    ack.setRequest(from.request);
    ack.setNextChunk(from.next_chunk);
    ack.setEcho(from.echo);
    ack.setMapVersion(from.map_version);
    ack.setNoRoom(from.no_room);
    ack.setNoLease(from.no_lease);
    ack.setShortLease(from.short_lease);
    ack.setPositionEpoch(from.position.epoch);
    ack.setPositionSeq(from.position.seq);
    ack.setOwesMs(static_cast<uint32_t>(
        std::clamp<int64_t>(absl::ToInt64Milliseconds(from.disk_owes), 0, UINT32_MAX)));
  }
  void operator()(const Reject& from) { out.initReject().setPromised(from.promised); }
  void operator()(const Report& from) {
    auto report = out.initReport();
    report.setRequest(from.request);
    report.setChunk(from.chunk);
    report.setLast(from.last);
    report.setMarkEpoch(from.mark.epoch);
    report.setMarkSeq(from.mark.seq);
    auto entries = report.initEntries(static_cast<unsigned>(from.entries.size()));
    for (unsigned i = 0; i < entries.size(); ++i) {
      entries[i].setType(from.entries[i].actor.type);
      entries[i].setKey(DataOf(from.entries[i].actor.key));
      entries[i].setEpoch(from.entries[i].version.epoch);
      entries[i].setSeq(from.entries[i].version.seq);
    }
  }
};

Ack DecodeAck(wire::ReplicaMessage::Ack::Reader in) {
  if (in.getSync() > wire::Sync::LOST) throw Unreadable{"an unknown state of sync"};
  return {static_cast<SyncState>(in.getSync()),
          in.getSeq(),
          in.getTaken(),
          in.getRequest(),
          in.getNextChunk(),
          in.getEcho(),
          in.getMapVersion(),
          in.getNoRoom(),
          absl::Milliseconds(in.getOwesMs()),
          in.getNoLease(),
          in.getShortLease(),
          {in.getPositionEpoch(), in.getPositionSeq()}};
}

Report DecodeReport(wire::Report::Reader in) {
  Report out{
      in.getRequest(), in.getChunk(), in.getLast(), {in.getMarkEpoch(), in.getMarkSeq()}, {}};
  if (in.getEntries().size() > kReportChunkEntriesMax) throw Unreadable{"too many entries"};
  for (auto entry : in.getEntries()) {
    out.entries.push_back(
        {{entry.getType(), TextOf(entry.getKey())}, {entry.getEpoch(), entry.getSeq()}});
    if (!IsStorable(out.entries.back().actor)) throw Unreadable{"a key that is too long"};
  }
  return out;
}

ReplicaBody DecodeBody(wire::ReplicaMessage::Reader in) {
  switch (in.which()) {
    case wire::ReplicaMessage::HEARTBEAT:
      return Heartbeat{};
    case wire::ReplicaMessage::BATCH: {
      auto batch = in.getBatch();
      return Batch{batch.getSeq(), batch.getChunk(), batch.getChunks(),
                   DecodeUpdates(batch.getUpdates())};
    }
    case wire::ReplicaMessage::REPORT_REQUEST: {
      auto request = in.getReportRequest();
      if (request.getScope() > wire::ReportRequest::Scope::ALL) {
        throw Unreadable{"an unknown scope of a report"};
      }
      return ReportRequest{static_cast<ReportRequest::Scope>(request.getScope()),
                           request.getRequest()};
    }
    case wire::ReplicaMessage::SNAPSHOT: {
      auto snapshot = in.getSnapshot();
      return Snapshot{snapshot.getRequest(), snapshot.getSeq(), snapshot.getChunk(),
                      snapshot.getLast(), DecodeUpdates(snapshot.getUpdates())};
    }
    case wire::ReplicaMessage::ACK:
      return DecodeAck(in.getAck());
    case wire::ReplicaMessage::REJECT:
      return Reject{in.getReject().getPromised()};
    case wire::ReplicaMessage::REPORT:
      return DecodeReport(in.getReport());
  }
  throw Unreadable{"an unknown kind of replica message"};
}

}  // namespace

void Encode(const ReplicaMessage& from, wire::ReplicaMessage::Builder out) {
  out.setShard(from.shard);
  out.setLineage(from.lineage);
  out.setEpoch(from.epoch);
  out.setPrimary(from.primary);
  out.setTarget(from.target);
  out.setStamp(from.stamp);
  out.setMark(from.mark);
  out.setNoLease(from.no_lease);
  out.setShortLease(from.short_lease);
  std::visit(BodyEncoder{out}, from.body);
}

absl::StatusOr<ReplicaMessage> DecodeReplicaMessage(wire::ReplicaMessage::Reader in) {
  ReplicaMessage out{in.getShard(),   in.getLineage(),   in.getEpoch(), in.getPrimary(),
                     in.getTarget(),  in.getStamp(),     in.getMark(),  {},
                     in.getNoLease(), in.getShortLease()};
  try {
    out.body = DecodeBody(in);
  } catch (const Unreadable& unreadable) {
    return absl::InvalidArgumentError(
        absl::StrCat("replica message of shard ", out.shard, " has ", unreadable.what));
  }
  return out;
}

}  // namespace troupe
