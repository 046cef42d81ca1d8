// Converts ActorUpdate to its wire format (replication.capnp) and back. Also has helpers for all
// decoders of replica messages.
//
// Internal to replica_codec. Decoders throw Malformed if a received value is over its limit.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/replication.capnp.h"
#include "troupe/actors/replication/replica_message.h"
#include "troupe/rpc/message_bytes.h"

namespace troupe::replica_codec {

// Thrown if a received value is over its limit or of an unknown kind. The caller of the decoder
// catches it.
struct Malformed {
  std::string what;
};

template <typename Reader>
ActorId GetActor(Reader in) {
  if (in.getKey().size() > (in.getType() == kRowType ? kRowKeyBytesMax : kKeyBytesMax)) {
    throw Malformed{absl::StrCat("a key of ", in.getKey().size(), " bytes")};
  }
  return {in.getType(), TextOf(in.getKey())};
}
template <typename Builder>
void SetActor(const ActorId& from, Builder out) {
  out.setType(from.type);
  out.setKey(DataOf(from.key));
}

inline unsigned Size(size_t n) { return static_cast<unsigned>(n); }

// Throws Malformed if the list has more than `most` elements. Even a small message can have a long
// list, because empty elements take no bytes.
template <typename List>
void CheckLength(const List& list, size_t most, const char* what) {
  if (list.size() > most) throw Malformed{absl::StrCat("a list of ", list.size(), " ", what)};
}

// Decoders reject messages with more updates or report entries than this. Senders begin a new
// message before they reach this limit.
inline constexpr size_t kEntriesMax = 65536;

void EncodeRecords(const RecordChanges& from, absl::Time now, wire::Records::Builder out);
RecordChanges DecodeRecords(wire::Records::Reader in, absl::Time now);

// Throws Malformed if the state is too large.
std::shared_ptr<const std::string> DecodeState(capnp::Data::Reader in);
void EncodeDuties(const DutyChanges& from, absl::Time now, wire::Update::Builder out);
DutyChanges DecodeDuties(wire::Update::Reader in, absl::Time now);

// Only a batch may have patches, because only its receiver has the states before it.
enum class Patches : bool { kNo, kYes };
void EncodeUpdates(const std::vector<SharedUpdate>& from, absl::Time now,
                   capnp::List<wire::Update>::Builder out, Patches patches = Patches::kNo);
std::vector<SharedUpdate> DecodeUpdates(capnp::List<wire::Update>::Reader in, absl::Time now);

}  // namespace troupe::replica_codec
