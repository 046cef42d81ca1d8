#include "troupe/rpc/small_message.h"

#include <gtest/gtest.h>

#include "capnp/any.h"
#include "capnp/serialize.h"
#include "troupe/rpc/payload.h"

namespace troupe {
namespace {

// Hashes of parameters are compared between nodes of different versions, so the bytes must be
// equal.
TEST(SmallMessage, HasTheSameBytesAsAMessageOnTheHeap) {
  for (unsigned count = 0; count < 60; ++count) {
    const auto fill = [count](capnp::MessageBuilder& message) {
      auto list = message.getRoot<capnp::AnyPointer>().initAs<capnp::List<capnp::Data>>(count);
      for (unsigned i = 0; i < count; ++i) list.init(i, 1 + 37 * i)[0] = static_cast<kj::byte>(i);
    };
    SmallMessage small;
    capnp::MallocMessageBuilder on_heap(SmallMessage::kInlineWords);
    fill(small);
    fill(on_heap);
    const auto expected = capnp::messageToFlatArray(on_heap);
    EXPECT_TRUE(Payload::Of(small).words().asBytes() == expected.asBytes().asConst()) << count;
  }
}

}  // namespace
}  // namespace troupe
