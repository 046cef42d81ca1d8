// Tests which bytes count as UTF-8, in a whole text, in parts, and character by character.
#include "troupe/runtime/printable.h"

#include <string>
#include <string_view>
#include <utility>

#include "gtest/gtest.h"

namespace troupe::printable_test {

TEST(Utf8, HasTheFirstAndLastCharacterOfEachRange) {
  for (const auto& [text, code] : {std::pair<std::string_view, char32_t>{"\x7f", 0x7f},
                                   {"\xc2\x80", 0x80},
                                   {"\u07ff", 0x7ff},
                                   {"\u0800", 0x800},
                                   {"\ud7ff", 0xd7ff},
                                   {"\ue000", 0xe000},
                                   {"\uffff", 0xffff},
                                   {"\U00010000", 0x10000},
                                   {"\U0010ffff", 0x10ffff}}) {
    EXPECT_TRUE(IsUtf8(text));
    const auto first = Utf8Character::FirstOf(std::string(text) + "more");
    EXPECT_EQ(first.code, code);
    EXPECT_EQ(first.bytes, text.size());
  }
}

TEST(Utf8, HasNoCutOrOverlongFormsNoSurrogatesAndNothingAboveItsLastCode) {
  for (const std::string_view bad :
       {"\x80", "\xc2", "\xc2x", "\xe2\x82", "\xc0\x80", "\xc1\xbf", "\xe0\x9f\xbf",
        "\xf0\x8f\xbf\xbf", "\xed\xa0\x80", "\xed\xbf\xbf", "\xf4\x90\x80\x80", "\xf5\x80\x80\x80",
        "\xff"}) {
    EXPECT_FALSE(IsUtf8(bad)) << Printable(bad);
    EXPECT_EQ(Utf8Character::FirstOf(bad).code, Utf8Character::kMalformed) << Printable(bad);
    EXPECT_EQ(Utf8Character::FirstOf(bad).bytes, 1u) << Printable(bad);
  }
}

TEST(Utf8, MayArriveInParts) {
  Utf8Check check;
  EXPECT_TRUE(check.Add("a\xe2"));
  EXPECT_FALSE(check.complete());
  EXPECT_TRUE(check.Add("\x82\xac"));
  EXPECT_TRUE(check.complete());
  EXPECT_FALSE(check.Add("\xed\xa0"));  // No third byte could make this right.
}

}  // namespace troupe::printable_test
