// Tests of the JSON that a web service gets and sends.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "service.troupe.h"
#include "troupe/json/json.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;
using ::testing::ThrowsMessage;

TEST(ServiceJson, EscapesTextsKeepsAllDigitsAndOmitsWhatIsNotSet) {
  Intent::Value intent{.id = "a\"b\\\n Zoë", .amount_received = UINT64_MAX, .kind = "k"};
  EXPECT_EQ(ToJson(intent), R"({"id":"a\"b\\\u000a Zoë","amount_received":18446744073709551615,)"
                            R"("stage":"requires_action","@type":"k"})");
  intent.return_url = "u";
  EXPECT_THAT(ToJson(intent), HasSubstr(R"("return_url":"u")"));
  EXPECT_EQ(FromJson<Intent::Value>(ToJson(intent)), intent);
  const std::vector two(2, intent);
  EXPECT_EQ(FromJson<std::vector<Intent::Value>>(ToJson(two)), two);
}

TEST(ServiceJson, ReadsOtherSpellingsAndSkipsWhatTheStructLacks) {
  const auto intent = FromJson<Intent::Value>(
      "\xef\xbb\xbf"
      R"({"ID": 12.50, "new": {"a": [1]}, "AmountReceived": "7", "stage": "SUCCEEDED", "@type": null})");
  EXPECT_EQ(intent.id, "12.50");
  EXPECT_EQ(intent.amount_received, 7u);
  EXPECT_EQ(intent.stage, Intent::Stage::SUCCEEDED);
}

TEST(ServiceJson, ARenamedFieldKeepsItsNameForTheService) {
  EXPECT_THAT(ToJson(Intent::Value{.remark = "a"}), HasSubstr(R"("short_note":"a")"));
  EXPECT_EQ(FromJson<Intent::Value>(R"({"short_note": "a"})").remark, "a");
}

TEST(ServiceJson, NamesTheFieldThatCannotArriveAsItIs) {
  EXPECT_THAT([] { FromJson<Intent::Value>(R"({"amount_received": 1.5})"); },
              ThrowsMessage<Error>(HasSubstr("field amountReceived: expected a whole number")));
  EXPECT_THAT([] { FromJson<Intent::Value>("<html>"); },
              ThrowsMessage<Error>(HasSubstr("not valid JSON")));
  EXPECT_THAT([] { ToJson(Intent::Value{.id = "Zo\xc3"}); },
              ThrowsMessage<Error>(HasSubstr("the field id is not valid UTF-8")));
}

}  // namespace
}  // namespace troupe
