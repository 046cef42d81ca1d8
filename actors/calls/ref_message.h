// OutgoingMessage, IncomingMessage: Cap'n Proto messages that can contain refs of actors.
//
// In memory, a ref is a capability. In an encoded message (a payload or a snapshot), a ref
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
#include "troupe/actors/actor_hooks.h"
#include "troupe/actors/call_origin.h"
#include "troupe/actors/calls/plain_message.h"
#include "troupe/rpc/payload.h"
#include "troupe/rpc/small_message.h"
#include "troupe/runtime/recycled.h"

namespace troupe {

inline constexpr size_t kRefsMax = 1 << 16;  // Refs per message.

class OutgoingMessage final : public MessageRoot {
 public:
  explicit OutgoingMessage(unsigned first_segment_words = SmallMessage::kInlineWords)
      : first_segment_words_(first_segment_words) {}
  KJ_DISALLOW_COPY(OutgoingMessage);

  capnp::AnyPointer::Builder root() override;

  // Returns the size of the encoded message, without the table of refs.
  size_t size_bytes();

  // Encodes the message. `state_version` is only needed for snapshots of an actor's state
  // (ActorTypeOptions::state_version). Throws FAILED if a capability in the message is not a ref of
  // an actor, or if there are too many refs.
  kj::Array<capnp::word> ToWords(uint32_t state_version = 0);
  // These two also encode the message, which must not be changed afterwards. The payload of Take()
  // owns its bytes. The payload of Borrow() may be valid only as long as this object exists.
  Payload Take();
  Payload Borrow(uint32_t state_version = 0);

 private:
  struct Arena : Recycled {
    explicit Arena(unsigned first_segment_words) : message(first_segment_words) {}
    SmallMessage message;
    capnp::BuilderCapabilityTable refs;
  };

  capnp::AnyStruct::Builder InitStruct(uint16_t data_words, uint16_t pointers) override;

  const unsigned first_segment_words_;
  PlainMessage::Borrowed plain_;  // A message is in `plain_` or in `arena_`, never in both.
  kj::Own<Arena> arena_;
};

class IncomingMessage {
 public:
  // `origin` makes the calls of refs in the message. It may be null if the message has no refs, or
  // if nobody will call them.
  IncomingMessage(Payload payload, kj::Own<CallOrigin> origin)
      : payload_(std::move(payload)), origin_(kj::mv(origin)) {}
  KJ_DISALLOW_COPY(IncomingMessage);

  // Throws FAILED if the refs are malformed. The result is valid as long as this object exists.
  capnp::AnyPointer::Reader root();
  capnp::AnyStruct::Reader Struct();  // Returns root() as a struct, and is faster.
  // Returns the state_version with which a snapshot was written. 0 for other messages.
  uint32_t state_version();

 private:
  struct Arena : Recycled {
    explicit Arena(const Payload& payload) : reader(payload.words()) {}
    capnp::FlatArrayMessageReader reader;
    std::optional<capnp::ReaderCapabilityTable> refs;
  };

  capnp::FlatArrayMessageReader& Reader();

  Payload payload_;
  kj::Own<CallOrigin> origin_;
  kj::Own<Arena> arena_;  // Null until it is needed.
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

// Returns a message without a root, for calls whose results nobody reads.
Payload EmptyResults();

// Throws unless `words` contain exactly one encoded message, alone or followed by a table of refs.
void CheckMessage(kj::ArrayPtr<const capnp::word> words);

}  // namespace troupe
