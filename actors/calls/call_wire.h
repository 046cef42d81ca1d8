// The bytes of a call and of its answer, as they travel between processes. This file specifies
// their format, and call.capnp says what the fields mean and what a receiver must do.
//
// They are flat structs, because setting up and checking a Cap'n Proto message would cost more than
// most methods. All numbers are little-endian. The header of a frame of the kind kindCall is:
//
//   CallHead
//   the id        nothing, a FlatClientId, or a FlatActorId and the caller's key: see the flags
//   ended calls   8 bytes for each
//   the key       of the called actor
//   the metadata  for each entry: the lengths of key and value (16 bits each), the key, the value
//   the chain     for each link: a FlatChainLink and its key
//   zeros         up to a whole word
//
// The header of a frame of the kind kindAnswer is an AnswerHead.
//
// A later version may add fields at the end of a head, parts after the chain, and flags. So each
// head begins with its length, and a reader skips what it does not know.
//
// Does no I/O of its own. The readers take bytes that nobody has checked, and throw kj::Exception
// if these are malformed or exceed a limit.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/time/time.h"
#include "troupe/actors/calls/call.h"

namespace troupe {

class Frame;
class FrameStream;

struct CallHead {
  enum Flags : uint8_t {
    // With neither of these two, the call's id is a ClientCall of `sender` and `sequence`.
    kHasClientId = 1 << 0,
    kHasActorId = 1 << 1,
    kByActor = 1 << 2,
    kOnlyReads = 1 << 3,
  };
  uint8_t head_words;
  uint8_t patience;  // A wire::Patience.
  uint16_t method_id;
  uint32_t time_left_ms;
  uint64_t number;
  uint64_t actor_type;
  uint64_t interface_id;
  Id128 sender;
  uint64_t sequence, lane, previous, first_open, lineage;
  uint16_t ended_calls;     // At most kEndedCallsMax.
  uint16_t key_bytes;       // At most kKeyBytesMax, like all keys.
  uint16_t metadata_bytes;  // call_metadata.h has the limits.
  uint8_t chain_links;      // At most kChainMax.
  uint8_t flags;
};
static_assert(sizeof(CallHead) == 96);

struct FlatClientId {  // See ClientCall.
  Id128 client;
  uint64_t sequence;
};
struct FlatActorId {  // See ActorCall.
  Id128 id;
  uint64_t era, number, relay;
  uint64_t caller_type;
  uint32_t key_bytes;
  uint16_t told, unattended;  // 0 or 1.
};
struct FlatChainLink {  // See ChainLink.
  uint64_t actor_type;
  uint64_t turn;
  uint32_t key_bytes;
  uint32_t has_effects;  // 0 or 1.
};

struct AnswerHead {
  enum Outcome : uint8_t {
    kResults = 0,  // The frame's payload is the results.
    kError = 1,    // The frame's payload is a message with a wire::AnswerError.
  };
  uint8_t head_words;
  uint8_t outcome;
  uint8_t zeros[6];
  uint64_t number;
};
static_assert(sizeof(AnswerHead) == 16);

// ---- Calls

// `number` names this sending, and the answer repeats it.
void SendCall(FrameStream& stream, uint64_t number, const CallHeader& header,
              absl::Duration time_left, const Payload& params);
// Returns the bytes that SendCall() sends as the frame's header.
std::string BytesOfCall(uint64_t number, const CallHeader& header, absl::Duration time_left);

// Remembers the metadata of the last call that was read. The calls on one link mostly have equal
// metadata, such as a token, and then share one CallMetadata.
struct LastMetadata {
  std::string bytes;
  CallMetadata metadata;
};

// Reads the header of a call frame. The constructor reads only the head, so that a node can refuse
// a call cheaply. The bytes must outlive this object.
class CallReader {
 public:
  explicit CallReader(std::string_view bytes);

  uint64_t number() const { return head_.number; }
  uint64_t interface_id() const { return head_.interface_id; }
  uint16_t method_id() const { return head_.method_id; }
  wire::Patience patience() const { return static_cast<wire::Patience>(head_.patience); }
  absl::Duration time_left() const { return absl::Milliseconds(head_.time_left_ms); }

  CallHeader ReadHeader(LastMetadata& last) const;
  CallHeader ReadHeader() const;

 private:
  CallHead head_;
  std::string_view parts_;  // The bytes after the head.
};

// ---- Answers

// `map_version` is the version of this node's cluster map. It is only sent if `outcome` is Moved,
// so that the caller can ask for a newer map.
void SendAnswer(FrameStream& stream, uint64_t number, CallOutcome&& outcome, uint64_t map_version);

struct ReceivedAnswer {
  uint64_t number;
  CallOutcome outcome;  // Results are not checked, and share the frame's buffer.
};
ReceivedAnswer ReadAnswer(const Frame& frame);

}  // namespace troupe
