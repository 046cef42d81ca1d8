// PlainMessage: a Cap'n Proto message whose root is a struct without pointers.
//
// Setting up a message builder or reader costs more than most methods. So each thread keeps one
// finished message of each size, and only overwrites its fields. The bytes are the usual ones.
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
  static Borrowed Borrow(uint16_t data_words);  // All fields have their defaults.

  // Returns the root if `words`, which nobody has checked, are exactly such a message of any size.
  static std::optional<capnp::AnyStruct::Reader> Read(kj::ArrayPtr<const capnp::word> words);

  capnp::AnyStruct::Builder root() { return root_; }
  kj::ArrayPtr<const capnp::word> words() const {  // In standard framing.
    return {reinterpret_cast<const capnp::word*>(words_), kHeadWords + data_words_};
  }

 private:
  static constexpr size_t kHeadWords = 2;  // The segment table and the root pointer.

  // Further segments can only hold orphans, because the root has no pointer to them.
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
