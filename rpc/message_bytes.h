// MessageOut, MessageIn: a Cap'n Proto struct as a string of bytes, such as a row of an actor.
//
// Reading throws kj::Exception if the bytes are malformed.
#pragma once

#include <string>
#include <string_view>

#include "capnp/message.h"
#include "capnp/serialize.h"
#include "troupe/rpc/small_message.h"
#include "troupe/rpc/words.h"

namespace troupe {

inline capnp::Data::Reader DataOf(std::string_view text) {
  return {reinterpret_cast<const kj::byte*>(text.data()), text.size()};
}
inline std::string TextOf(capnp::Data::Reader data) {
  return {reinterpret_cast<const char*>(data.begin()), data.size()};
}

template <typename Struct>
class MessageOut {
 public:
  typename Struct::Builder* operator->() { return &root_; }
  Payload ToPayload() { return Payload::Of(message_); }
  std::string ToBytes() { return std::string(ToPayload().bytes()); }

 private:
  SmallMessage message_;
  typename Struct::Builder root_ = message_.initRoot<Struct>();
};

template <typename Struct>
class MessageIn {
 public:
  explicit MessageIn(std::string_view bytes) : words_(CopyWords(bytes)) {}
  const typename Struct::Reader* operator->() const { return &root_; }
  typename Struct::Reader operator*() const { return root_; }

 private:
  kj::Array<capnp::word> words_;
  capnp::FlatArrayMessageReader message_{words_};
  typename Struct::Reader root_ = message_.getRoot<Struct>();
};

}  // namespace troupe
