// PlainMessage: a Cap'n Proto message whose root is a struct without pointers.
//
// Setting up a message builder or reader costs more than running most methods. So each thread keeps
// one finished message of each size, and only overwrites its fields. Its bytes are a standard Cap'n
// Proto message, which any reader can read.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "capnp/any.h"
#include "capnp/message.h"

namespace troupe {

class PlainMessage {
 public:
  static constexpr uint16_t kDataWordsMax = 15;

  struct GiveBack {
    void operator()(PlainMessage* message) const;
  };
  using Borrowed = std::unique_ptr<PlainMessage, GiveBack>;
  // Returns a message in which all fields have their defaults. When the pointer is destroyed, the
  // thread keeps the message for the next Borrow(). `data_words` is at most kDataWordsMax.
  static Borrowed Borrow(uint16_t data_words);

  // Returns the root if `words` are exactly one message whose root has no pointers, and otherwise
  // nothing. The words may come from the network, and may be more than kDataWordsMax.
  static std::optional<capnp::AnyStruct::Reader> Read(kj::ArrayPtr<const capnp::word> words);

  capnp::AnyStruct::Builder root() { return root_; }
  kj::ArrayPtr<const capnp::word> words() const {  // In standard framing.
    return {reinterpret_cast<const capnp::word*>(words_), kHeadWords + data_words_};
  }

 private:
  static constexpr size_t kHeadWords = 2;  // The segment table and the root pointer.

  // Counts its segments. A builder gets further segments only if its user has made orphans, which
  // are not sent. It is then not used again, so that their memory is freed.
  struct Builder final : capnp::MallocMessageBuilder {
    using MallocMessageBuilder::MallocMessageBuilder;
    kj::ArrayPtr<capnp::word> allocateSegment(unsigned words) override {
      ++segments;
      return MallocMessageBuilder::allocateSegment(words);
    }
    int segments = 0;
  };

  explicit PlainMessage(uint16_t data_words);

  const uint16_t data_words_;
  uint64_t words_[kHeadWords + kDataWordsMax] = {};
  Builder builder_;
  capnp::AnyStruct::Builder root_;
};

}  // namespace troupe
