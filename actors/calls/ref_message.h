// OutgoingMessage, IncomingMessage: Cap'n Proto messages that can contain refs of actors.
//
// In memory, a ref is a capability. In an encoded message (a payload, a record, a snapshot), a ref
// is an index into the RefTable (call.capnp), a table of actor names that follows the message. A
// message cannot contain other capabilities, because they would not outlive their process.
//
// For one event loop only. Errors are thrown as kj::Exception.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "capnp/any.h"
#include "capnp/capability.h"
#include "capnp/message.h"
#include "capnp/serialize.h"
#include "troupe/actors/call_origin.h"
#include "troupe/rpc/payload.h"
#include "troupe/rpc/small_message.h"

namespace troupe {

inline constexpr size_t kRefsMax = 1 << 16;  // Refs per message.

class OutgoingMessage {
 public:
  explicit OutgoingMessage(unsigned first_segment_words = SmallMessage::kInlineWords)
      : message_(first_segment_words) {}
  KJ_DISALLOW_COPY(OutgoingMessage);

  capnp::AnyPointer::Builder root() { return refs_.imbue(message_.getRoot<capnp::AnyPointer>()); }

  // Returns the size of the encoded message, without the table of refs.
  size_t size_bytes() {
    return capnp::computeSerializedSizeInWords(message_) * sizeof(capnp::word);
  }

  // Encodes the message. `state_version` is only needed for snapshots of an actor's state
  // (ActorTypeOptions::state_version). Throws FAILED if a capability in the message is not a ref of
  // an actor, or if there are too many refs.
  kj::Array<capnp::word> ToWords(uint32_t state_version = 0);
  // Like ToWords(), but these return the encoded message as a Payload or as a string. After
  // Take(), the message must not be changed any more.
  Payload Take();
  std::string ToBytes(uint32_t state_version);

 private:
  SmallMessage message_;
  capnp::BuilderCapabilityTable refs_;
};

class IncomingMessage {
 public:
  // `origin` makes the calls of refs in the message. It may be null if the message has no refs, or
  // if nobody will call them.
  IncomingMessage(Payload payload, kj::Own<CallOrigin> origin);
  KJ_DISALLOW_COPY(IncomingMessage);

  // Throws FAILED if the refs are malformed. The result is valid as long as this object exists.
  capnp::AnyPointer::Reader root();
  // Returns the state_version with which a snapshot was written. 0 for other messages.
  uint32_t state_version();

 private:
  Payload payload_;
  kj::Own<CallOrigin> origin_;
  capnp::FlatArrayMessageReader reader_;
  std::optional<capnp::ReaderCapabilityTable> refs_;
};

// A response that owns the words from which it is read.
class ResponseMessage final : public capnp::ResponseHook {
 public:
  ResponseMessage(Payload payload, kj::Own<CallOrigin> origin)
      : message_(std::move(payload), kj::mv(origin)) {}
  capnp::AnyPointer::Reader root() { return message_.root(); }

 private:
  IncomingMessage message_;
};

// Throws unless `words` contain exactly one encoded message, alone or followed by a table of refs.
void CheckMessage(kj::ArrayPtr<const capnp::word> words);

}  // namespace troupe
