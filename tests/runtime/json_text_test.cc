// Tests of Json: the output is valid UTF-8, whatever bytes the input has.
#include "troupe/runtime/json_text.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <limits>

namespace troupe {
namespace {

TEST(JsonText, KeepsUtf8AndEscapesWhatMustBe) {
  EXPECT_EQ(QuotedJson("a\"b\\c\n"), "\"a\\\"b\\\\c\\u000a\"");
  EXPECT_EQ(QuotedJson("é € 😀"), "\"é € 😀\"");
}

TEST(JsonText, MarksBytesThatAreNoText) {
  EXPECT_EQ(QuotedJson("a\xff!"), "\"a\\\\xff!\"");
  EXPECT_EQ(QuotedJson("\xc3"), "\"\\\\xc3\"");  // The second byte of this character is missing.
  // The "(" must remain, although the character before it is incomplete.
  EXPECT_EQ(QuotedJson("\xc3(\xa9"), "\"\\\\xc3(\\\\xa9\"");
  for (const char* wrong :
       {"\xc0\x80", "\xe0\x80\x80", "\xed\xa0\x80", "\xf4\x90\x80\x80", "\xf8"}) {
    EXPECT_EQ(QuotedJson(wrong).substr(0, 4), "\"\\\\x") << wrong;
  }
}

TEST(Json, WritesMembersInOrderWithoutSpaces) {
  Json json = Json::Object({{"a\"", "b\""}, {"yes", true}});
  EXPECT_EQ(json.text(), "{\"a\\\"\":\"b\\\"\",\"yes\":true}");
  json.Add({{"inner", Json::Object({})}, {"none", std::optional<int>()}});
  EXPECT_EQ(json.text(), "{\"a\\\"\":\"b\\\"\",\"yes\":true,\"inner\":{},\"none\":null}");
}

TEST(Json, WritesLists) {
  EXPECT_EQ(Json(std::vector<std::string>{"a", ""}).text(), "[\"a\",\"\"]");
  EXPECT_EQ(Json(std::vector<int>()).text(), "[]");
  EXPECT_EQ(Json(std::vector<Json>{1, "b", Json(std::vector<int>{2})}).text(), "[1,\"b\",[2]]");
}

TEST(Json, WritesNumbers) {
  EXPECT_EQ(Json(std::numeric_limits<uint64_t>::max()).text(), "18446744073709551615");
  EXPECT_EQ(Json(-1).text(), "-1");
  EXPECT_EQ(Json(0.25).text(), "0.25");
  EXPECT_EQ(Json(1234567.0).text(), "1.23457e+06");
  EXPECT_EQ(Json::Fixed(2.345678, 2).text(), "2.35");
}

}  // namespace
}  // namespace troupe
