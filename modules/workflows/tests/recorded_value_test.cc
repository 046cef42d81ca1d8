// Pins the bytes of the numbers and texts that workflows store in their histories.
#include "troupe/workflows/recorded_value.h"

#include <cstdint>
#include <string>
#include <string_view>

#include "gtest/gtest.h"

namespace troupe::recorded_value_test {

TEST(RecordedValue, KeepsItsFormat) {
  std::string bytes;
  recorded::PutNumber(300, bytes);
  recorded::PutText("text", bytes);
  recorded::PutNumber(UINT64_MAX, bytes);
  EXPECT_EQ(bytes, "\xac\x02\x04text" + std::string(9, '\xff') + "\x01");

  std::string_view rest = bytes;
  EXPECT_EQ(recorded::TakeNumber(rest), 300u);
  EXPECT_EQ(recorded::TakeText(rest), "text");
  EXPECT_EQ(recorded::TakeNumber(rest), UINT64_MAX);
  EXPECT_EQ(rest, "");
}

TEST(RecordedValue, IsRefusedIfCut) {
  for (std::string_view cut : {"", "\x80"}) EXPECT_THROW(recorded::TakeNumber(cut), kj::Exception);
  for (std::string_view cut : {"\x80", "\x02x"})
    EXPECT_THROW(recorded::TakeText(cut), kj::Exception);
}

}  // namespace troupe::recorded_value_test
