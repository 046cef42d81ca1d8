#include "troupe/actors/calls/plain_message.h"

#include "capnp/schema.capnp.h"
#include "gtest/gtest.h"
#include "troupe/rpc/payload.h"

namespace troupe {
namespace {

TEST(PlainMessage, HasTheBytesOfAnyOtherBuilderAndNoneOfItsLastUse) {
  for (uint16_t words = 0; words <= PlainMessage::kDataWordsMax; ++words) {
    const auto earlier = [](const PlainMessage::Borrowed& message) {
      auto data = message->root().getDataSection();
      std::fill(data.begin(), data.end(), 0xff);
    };
    earlier(PlainMessage::Borrow(words));
    const auto plain = PlainMessage::Borrow(words);
    earlier(PlainMessage::Borrow(words));  // While the other one is in use.
    capnp::MallocMessageBuilder usual;
    auto root = usual.getRoot<capnp::AnyPointer>().initAsAnyStruct(words, 0);
    if (words > 0) root.getDataSection().back() = plain->root().getDataSection().back() = 7;
    const Payload expected = Payload::Of(usual);
    EXPECT_EQ(Payload(nullptr, plain->words()).bytes(), expected.bytes());
    EXPECT_TRUE(PlainMessage::Read(expected.words()).value().getDataSection() ==
                root.asReader().getDataSection());
  }
}

TEST(PlainMessage, HasRoomForOrphans) {
  const auto plain = PlainMessage::Borrow(1);
  const auto root = plain->root().as<capnp::schema::Superclass>();
  const auto orphan = capnp::Orphanage::getForMessageContaining(root).newOrphan<capnp::Data>(99);
  EXPECT_EQ(plain->words().size(), 3u);
}

TEST(PlainMessage, DoesNotReadAMessageWithPointersOrOfAWrongLength) {
  capnp::MallocMessageBuilder with_pointer;
  with_pointer.getRoot<capnp::AnyPointer>().initAsAnyStruct(1, 1);
  EXPECT_FALSE(PlainMessage::Read(Payload::Of(with_pointer).words()));
  const auto plain = PlainMessage::Borrow(2);
  for (const size_t size : {0, 1, 2, 3, 5})
    EXPECT_FALSE(PlainMessage::Read({plain->words().begin(), size}));
}

}  // namespace
}  // namespace troupe
