#include "troupe/actors/calls/plain_message.h"

#include <cstring>
#include <utility>

namespace troupe {
namespace {

constinit thread_local PlainMessage* spare_messages[PlainMessage::kDataWordsMax + 1] = {};

// Source: https://capnproto.org/encoding.html
constexpr uint64_t TableOfOneSegment(uint64_t data_words) { return (1 + data_words) << 32; }
constexpr uint64_t PointerToNextWord(uint64_t data_words) {
  return data_words == 0 ? 0xfffffffc : data_words << 32;
}

}  // namespace

PlainMessage::PlainMessage(uint16_t data_words)
    : data_words_(data_words),
      builder_(kj::arrayPtr(reinterpret_cast<capnp::word*>(words_ + 1), 1u + data_words)),
      root_(builder_.getRoot<capnp::AnyPointer>().initAsAnyStruct(data_words, 0)) {
  words_[0] = TableOfOneSegment(data_words);
  thread_local const auto at_end_of_thread = kj::defer([] {
    for (PlainMessage*& spare : spare_messages) delete std::exchange(spare, nullptr);
  });
}

PlainMessage::Borrowed PlainMessage::Borrow(uint16_t data_words) {
  PlainMessage* const spare = std::exchange(spare_messages[data_words], nullptr);
  if (spare == nullptr) return Borrowed(new PlainMessage(data_words));
  std::memset(spare->words_ + kHeadWords, 0, data_words * sizeof(capnp::word));
  return Borrowed(spare);
}

void PlainMessage::GiveBack::operator()(PlainMessage* message) const {
  if (message->builder_.segments > 1) return delete message;
  delete std::exchange(spare_messages[message->data_words_], message);
}

std::optional<capnp::AnyStruct::Reader> PlainMessage::Read(kj::ArrayPtr<const capnp::word> words) {
  if (words.size() < kHeadWords || words.size() > kHeadWords + UINT16_MAX) return std::nullopt;
  const auto data = words.slice(kHeadWords, words.size());
  const uint64_t head[] = {TableOfOneSegment(data.size()), PointerToNextWord(data.size())};
  if (std::memcmp(words.begin(), head, sizeof head) != 0) return std::nullopt;
  return capnp::readDataStruct<capnp::AnyStruct>(data);
}

}  // namespace troupe
