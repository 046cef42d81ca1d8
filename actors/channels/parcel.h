// Parcel: what one shard sends to another in one piece: some letters of their channel, or a reply
// to these. The struct is the head as it is sent, and a body follows. outbox.h has an example.
//
// Parcels may be lost or duplicated. Rules: docs/channels.md C3 to C6.
#pragma once

#include <kj/debug.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "troupe/actors/channels/letter.h"
#include "troupe/rpc/flat_bytes.h"

namespace troupe {

struct Parcel {
  enum class Kind : uint8_t {
    kLetters,       // The body has the letters that follow `number`. Without any, it is a probe.
    kConfirmation,  // The letters up to `number` are safe at their receiver.
    kAllRun,        // The letters up to `number` are safe, and have also run.
    kGap,           // The receiver lacks a letter that was sent in `attempt`.
    kCongestion,    // For all workers, not a shard. The body is from Congestion::Announce().
    kFloors,        // For all workers, too. The body is from Floors::Announce().
  };

  Kind kind = Kind::kLetters;
  uint8_t hurry = false;  // The confirmation must not wait for other traffic.
  uint16_t attempt = 0;   // Changes when the sender starts to resend. A reply echoes it.
  uint32_t body_bytes = 0;
  ShardId from = 0;
  ShardId to = 0;
  uint64_t from_lineage = 0;
  uint64_t to_lineage = 0;
  SenderId sender = 0;  // The shard that has numbered the letters, also in a reply.
  LetterNumber number = {};
  // Only for kLetters. The receiver drops letters from a past epoch of the sender, or for another
  // epoch of its own (C6).
  Epoch from_epoch = 0;
  Epoch to_epoch = 0;

  bool is_announcement() const { return kind == Kind::kCongestion || kind == Kind::kFloors; }
  Parcel Reply(Kind its_kind, LetterNumber taken = {}) const {
    return {its_kind, hurry, attempt, 0, to, from, to_lineage, from_lineage, sender, taken};
  }
};

class ParcelSink {
 public:
  // Sends a parcel to the primary of the shard `parcel.to`, and returns the string to which the
  // caller must append the body. Returns null if the parcel is lost.
  virtual std::string* Send(const Parcel& parcel) = 0;

 protected:
  ~ParcelSink() = default;
};

// Calls visit(const Parcel&, std::string_view body). Throws kj::Exception if `in` is malformed.
template <typename Visit>
void ForEachParcel(std::string_view in, Visit visit) {
  Parcel parcel;
  for (std::string_view body; !in.empty(); visit(parcel, body)) {
    KJ_REQUIRE(TakeFlat(in, parcel) && parcel.body_bytes % sizeof(capnp::word) == 0 &&
                   TakeBytes(in, parcel.body_bytes, body),
               "a batch of messages is cut short");
  }
}

}  // namespace troupe
