#include "troupe/actors/state/begun_turn.h"

#include "troupe/actors/calls/call_wire.h"
#include "troupe/actors/replication.capnp.h"
#include "troupe/actors/rows.h"
#include "troupe/rpc/message_bytes.h"

namespace troupe {

Payload EncodeBegun(const BegunTurn& from, absl::Time now) {
  MessageOut<wire::BegunTurn> out;
  out->setKind(static_cast<uint8_t>(from.kind));
  out->setTable(from.table);
  if (!from.note.empty()) out->setNote(DataOf(from.note));
  if (from.kind == BegunTurn::Kind::kPart) return out.ToPayload();
  out->setCall(DataOf(BytesOfCall(0, from.header, from.deadline - now)));
  return out.ToPayload();
}

SharedBegun DecodeBegun(std::string_view bytes, absl::Time now) {
  const MessageIn<wire::BegunTurn> in(bytes);
  auto out = std::make_shared<BegunTurn>();
  KJ_REQUIRE(in->getKind() <= static_cast<uint8_t>(BegunTurn::Kind::kLetter),
             "a begun turn has an unknown kind", in->getKind());
  out->kind = static_cast<BegunTurn::Kind>(in->getKind());
  out->table = in->getTable();
  KJ_REQUIRE(out->kind != BegunTurn::Kind::kPart || (out->table > 0 && out->table < kTablesMax),
             "a begun turn has an unknown table");
  out->note = TextOf(in->getNote());
  if (out->kind == BegunTurn::Kind::kPart) return out;
  const auto call_bytes = in->getCall().asChars();
  const CallReader call({call_bytes.begin(), call_bytes.size()});
  out->header = call.ReadHeader();
  out->deadline = now + call.time_left();
  return out;
}

}  // namespace troupe
