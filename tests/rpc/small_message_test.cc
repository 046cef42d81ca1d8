#include "troupe/rpc/small_message.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <vector>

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

TEST(SmallMessage, FinishGivesTheSameBytesAndSharesOnlyALargeLastSegment) {
  struct Case {
    std::vector<unsigned> sizes;
    bool shared;
  };
  for (const Case& test :
       {Case{{100}, false}, Case{{100000}, true}, Case{{100, 100000}, true},
        Case{{100000, 8}, true}, Case{{5000, 100000}, false}, Case{{100000, 5000}, false}}) {
    auto message = std::make_unique<SmallMessage>();
    auto list = message->getRoot<capnp::AnyPointer>().initAs<capnp::List<capnp::Data>>(2);
    for (unsigned i = 0; i < test.sizes.size(); ++i) {
      std::ranges::fill(list.init(i, test.sizes[i]), static_cast<kj::byte>(i + 1));
    }
    const auto expected = capnp::messageToFlatArray(*message);
    const capnp::word* const end = message->getSegmentsForOutput().back().end();
    const Payload payload = message->Finish();
    EXPECT_EQ(payload.words().end() == end, test.shared) << test.sizes[0];
    message = nullptr;
    EXPECT_TRUE(payload.words().asBytes() == expected.asBytes().asConst()) << test.sizes[0];
  }
}

}  // namespace
}  // namespace troupe
