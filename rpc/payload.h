// Payload: a whole Cap'n Proto message in standard framing, immutable and shared.
//
// Calls carry payloads, and the records of answered calls keep them. If the message refers to
// actors, a second message follows directly after it and lists these actors (RefTable in
// actors/call.capnp). Copies of a Payload share the same bytes, even on different threads.
#pragma once

#include <memory>
#include <string_view>
#include <utility>

#include "capnp/message.h"
#include "capnp/serialize.h"
#include "kj/array.h"
#include "kj/memory.h"
#include "troupe/rpc/words.h"
#include "troupe/runtime/recycled.h"

namespace troupe {

// Returns memory for so many words, which is not cleared.
std::shared_ptr<void> SharedWords(size_t count);

class Payload {
 public:
  Payload() = default;  // An empty payload has no message.
  // `owner` keeps `words` alive. Nobody may change them any more.
  Payload(std::shared_ptr<const void> owner, kj::ArrayPtr<const capnp::word> words)
      : owner_(std::move(owner)), words_(words) {}

  static Payload Of(capnp::MessageBuilder& message);
  static Payload Own(kj::Array<capnp::word> from) {
    auto words = std::make_shared<kj::Array<capnp::word>>(kj::mv(from));
    const kj::ArrayPtr<const capnp::word> view = *words;
    return Payload(std::move(words), view);
  }

  // Copies the bytes. Use this for a received payload that is kept for long, which would otherwise
  // keep the frame's whole read buffer in memory.
  static Payload Copy(kj::ArrayPtr<const capnp::word> from);

  bool empty() const { return words_.size() == 0; }
  kj::ArrayPtr<const capnp::word> words() const { return words_; }
  std::string_view bytes() const { return {words_.asChars().begin(), size_bytes()}; }
  size_t size_bytes() const { return words_.size() * sizeof(capnp::word); }

 private:
  std::shared_ptr<const void> owner_;
  kj::ArrayPtr<const capnp::word> words_;
};

}  // namespace troupe
