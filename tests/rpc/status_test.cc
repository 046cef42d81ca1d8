// Tests that error messages are cut to a limited length and stay valid UTF-8 when they are sent.
#include "troupe/rpc/status.h"

#include "capnp/message.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

std::string Carry(const std::string& text) {
  capnp::MallocMessageBuilder message;
  auto failure = message.initRoot<wire::Failure>();
  EncodeFailure(Failed(text), failure);
  return Words(DecodeFailure(failure.asReader()));
}

TEST(Failure, CarriesATextAsItIs) {
  EXPECT_EQ(Carry("no such thing"), "no such thing");
  const std::string largest(kFailureTextBytesMax, 'x');
  EXPECT_EQ(Carry(largest), largest);
}

TEST(Failure, CarriesTheCodeOfTroupesErrorsOnly) {
  const auto carried = [](const kj::Exception& error) {
    capnp::MallocMessageBuilder message;
    EncodeFailure(error, message.initRoot<wire::Failure>());
    return ErrorCodeOf(DecodeFailure(message.getRoot<wire::Failure>()));
  };
  const kj::Exception lost = Overloaded("any words", ErrorCode::kStateLost);
  EXPECT_EQ(carried(lost), ErrorCode::kStateLost);
  EXPECT_EQ(carried(WithPrefix("while reading: ", lost)), ErrorCode::kStateLost);
  EXPECT_EQ(carried(Overloaded("StateLost: only in words")), ErrorCode::kNone);
  EXPECT_EQ(carried(kj::Exception(kj::Exception::Type::FAILED, "mine.cc", 1)), ErrorCode::kNone);
}

TEST(Failure, CutsATextThatIsTooLong) {
  const std::string carried = Carry(std::string(20 << 20, 'x'));
  EXPECT_EQ(carried.size(), kFailureTextBytesMax);
  EXPECT_EQ(carried.substr(carried.size() - 4), "x\u2026");
}

TEST(Failure, CutsBetweenCharacters) {
  for (int shift = 0; shift < 4; ++shift) {
    std::string text(static_cast<size_t>(shift), 'x');
    while (text.size() <= kFailureTextBytesMax) text += "\U0001F600";
    const std::string carried = Carry(text);
    EXPECT_LE(carried.size(), kFailureTextBytesMax);
    EXPECT_GE(carried.size(), kFailureTextBytesMax - 3);
    EXPECT_EQ(carried.substr(carried.size() - 7), "\U0001F600\u2026") << shift;
  }
}

}  // namespace
}  // namespace troupe
