#include "troupe/actors/replication/replica_message.h"

#include "troupe/rpc/flat_bytes.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// `code` writes or reads the fields that it is given.
void Fields(auto& code, ReplicaMessage& m, uint8_t& index) {
  code(m.shard, m.lineage, m.epoch, m.primary, m.target, m.stamp, m.mark, m.no_lease, m.short_lease,
       index);
}
void Fields(auto&, Heartbeat&) {}
void Fields(auto& code, ReportRequest& m) { code(m.scope, m.request); }
void Fields(auto& code, Snapshot& m) {
  code(m.request, m.seq, m.chunk, m.last, m.mark).Rest(m.updates);
}
void Fields(auto& code, Ack& m) {
  code(m.sync, m.seq, m.taken, m.request, m.next_chunk, m.echo, m.map_version, m.no_room,
       m.disk_owes_ms, m.no_lease, m.short_lease, m.position);
}
void Fields(auto& code, Reject& m) { code(m.promised); }
void Fields(auto& code, Report& m) {
  code(m.request, m.chunk, m.last, m.mark, m.position).Rest(m.entries);
}
void Fields(auto& code, IdRange& keys) {
  for (ActorId* id : {&keys.first, &keys.end}) code(id->type).Rest(id->key);
}
void Fields(auto& code, MendRequest& m) { Fields(code, m.keys); }
void Fields(auto& code, MendPage& m) {
  Fields(code, m.keys);
  code(m.position, m.mark).Rest(m.damage);
  code.Rest(m.images);
}

struct FieldWriter {
  std::string& out;

  FieldWriter& operator()(const Flat auto&... fields) {
    char bytes[(sizeof fields + ...)], *at = bytes;
    ((std::memcpy(at, &fields, sizeof fields), at += sizeof fields), ...);
    out.append(bytes, sizeof bytes);
    return *this;
  }
  void Rest(std::string_view bytes) { (*this)(static_cast<uint32_t>(bytes.size())).out += bytes; }
  void Rest(const std::string& bytes) { Rest(std::string_view(bytes)); }
  void Rest(const Updates& updates) {
    out.reserve(out.size() + updates.bytes().size() + 16);  // Or the padding could double the room.
    Rest(updates.bytes());
  }
  void Rest(const std::vector<Report::Entry>& entries) {
    (*this)(static_cast<uint32_t>(entries.size()));
    for (const auto& [actor, version] : entries) (*this)(actor.type, version).Rest(actor.key);
  }
};

struct FieldReader {
  std::string_view in;

  static void Expect(bool holds) {
    if (!holds) [[unlikely]]
      Refuse();
  }
  [[noreturn, gnu::cold, gnu::noinline]] static void Refuse() {
    Throw(Failed("a message between replicas is malformed"));
  }
  void Read(Flat auto& field) { Expect(TakeFlat(in, field)); }
  void Read(bool& field) { field = Next<uint8_t>() != 0; }
  void Read(SyncState& field) { Expect(TakeFlat(in, field) && field <= SyncState::kLost); }
  void Read(ReportRequest::Scope& field) {
    Expect(TakeFlat(in, field) && field <= ReportRequest::Scope::kLearnerAboveMark);
  }
  FieldReader& operator()(auto&... fields) { return (Read(fields), ..., *this); }
  template <typename Number>
  Number Next() {
    Number number;
    Read(number);
    return number;
  }
  std::string_view Bytes(size_t count) {
    std::string_view bytes;
    Expect(TakeBytes(in, count, bytes));
    return bytes;
  }
  void Rest(std::string& bytes) { bytes = Bytes(Next<uint32_t>()); }
  void Rest(Updates& updates) {
    auto checked = Updates::Check(Bytes(Next<uint32_t>()));
    Expect(checked.has_value());
    updates = *std::move(checked);
  }
  void Rest(std::vector<Report::Entry>& entries) {
    for (auto left = Next<uint32_t>(); left > 0; --left) {
      auto& [actor, version] = entries.emplace_back();
      (*this)(actor.type, version);
      actor.key = Bytes(Next<uint32_t>());
      Expect(IsStorable(actor));
    }
  }
  template <size_t... kIndex>
  void Body(size_t index, ReplicaBody& body, std::index_sequence<kIndex...>) {
    Expect(((index == kIndex && (Fields(*this, body.emplace<kIndex>()), true)) || ...));
  }
};

}  // namespace

void ReplicaMessage::AppendTo(std::string& out) const {
  FieldWriter writer{out};
  auto& unchanged = const_cast<ReplicaMessage&>(*this);
  auto index = static_cast<uint8_t>(body.index());
  Fields(writer, unchanged, index);
  std::visit([&writer](auto& kind) { Fields(writer, kind); }, unchanged.body);
  out.append(-out.size() % sizeof(uint64_t), '\0');
}

ReplicaMessage ReplicaMessage::Take(std::string_view& in) {
  FieldReader reader{in};
  ReplicaMessage message;
  uint8_t index;
  Fields(reader, message, index);
  reader.Body(index, message.body, std::make_index_sequence<std::variant_size_v<ReplicaBody>>());
  in = reader.in.substr(reader.in.size() % sizeof(uint64_t));
  return message;
}

}  // namespace troupe
