// Pins the bytes of varints, which are part of many formats (docs/formats.md).
#include "troupe/actors/names/varint.h"

#include <array>
#include <cstdint>
#include <map>
#include <string>

#include "gtest/gtest.h"

namespace troupe::varint_test {

TEST(Varint, KeepsItsFormat) {
  const std::map<uint64_t, std::string> examples = {{0, std::string(1, '\0')},
                                                    {127, "\x7f"},
                                                    {128, "\x80\x01"},
                                                    {300, "\xac\x02"},
                                                    {UINT64_MAX, std::string(9, '\xff') + "\x01"}};
  for (const auto& [number, bytes] : examples) {
    std::array<char, kVarintBytesMax> written = {};
    EXPECT_EQ(std::string(written.data(), PutVarint(written.data(), number)), bytes);
    VarintReader in(bytes);
    EXPECT_EQ(in.Number(), number);
    EXPECT_TRUE(in.ok() && in.rest().empty());
  }
}

TEST(Varint, IsRefusedIfCutOrLongerThanTenBytes) {
  for (const std::string& bad :
       {std::string(), std::string(1, '\x80'), std::string(10, '\x80') + "\x01"}) {
    VarintReader in(bad);
    EXPECT_EQ(in.Number(), 0u);
    EXPECT_FALSE(in.ok());
  }
}

}  // namespace troupe::varint_test
