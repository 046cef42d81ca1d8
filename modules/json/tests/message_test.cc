// Tests that the shortcuts of the reader and the writer give the results of the general functions.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "capnp/message.h"
#include "service.troupe.h"
#include "troupe/actors/schemas/value_form.h"
#include "troupe/json/json.h"
#include "troupe/json/json_message.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/random.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;
using ::testing::ThrowsMessage;

std::string TimeByAbseil(absl::Time time) {
  std::string text = absl::FormatTime("%E4Y-%m-%dT%H:%M:%E9S", time, absl::UTCTimeZone());
  for (int i = 0; i < 3 && text.ends_with("000"); ++i) text.resize(text.size() - 3);
  if (text.ends_with('.')) text.pop_back();
  return text + "Z";
}

class JsonMessage : public ::testing::Test {
 protected:
  // Returns what comes back of the text, or the error.
  template <typename Root>
  std::string Echo(const std::string& json) const {
    capnp::MallocMessageBuilder message;
    const capnp::DynamicStruct::Builder root = message.initRoot<Root>();
    KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { FromJson(json, root, {}, {}, {}, plans_); }))
      return Words(*e);
    return ToJson(root.asReader(), {}, plans_);
  }

  void ExpectQuoted(const std::string& text) const {
    capnp::MallocMessageBuilder message(64);
    auto value = message.initRoot<capnp::schema::Value>();
    value.setText({text.data(), text.size()});
    EXPECT_TRUE(ToJson(value.asReader(), {}, plans_) == "{\"text\":" + QuotedJson(text) + "}")
        << QuotedJson(text.substr(0, 50));
  }

  JsonPlans plans_;
};

std::string TimeAsJson(const std::string& text) { return R"({"at":")" + text + "\"}"; }

TEST_F(JsonMessage, QuotesEachCharacterAsQuotedJsonDoes) {
  // This has all characters of up to three bytes, the starts of the others, and what is not UTF-8.
  for (int first = 0; first < 0x100; ++first) {
    std::string text;
    for (int second = 0x7f; second <= 0xc0; ++second) {
      for (int third = 0x7f; third <= 0xc0; ++third)
        text +=
            {static_cast<char>(first), static_cast<char>(second), static_cast<char>(third), '\x80'};
    }
    ExpectQuoted(text);
  }
}

TEST_F(JsonMessage, FindsWhatNeedsAnEscapeAtEachPlaceOfAText) {
  for (const char* odd : {"\"", "\\", "\n", "\x7f", "é", "\xe2\x80\xa8", "\xe6\x97"}) {
    for (size_t before = 0; before < 40; ++before) {
      for (const size_t after : {0, 1, 15, 16, 17})
        ExpectQuoted(std::string(before, 'a') + odd + std::string(after, 'b'));
    }
  }
}

TEST_F(JsonMessage, ConvertsTimesAsAbseilDoes) {
  Random random(1);
  for (int i = 0; i < 20'000; ++i) {
    // From before the year 0 to behind the year 9999.
    const absl::Duration span =
        absl::Seconds(static_cast<int64_t>(random.Below(330'000'000'000)) - 70'000'000'000) +
        absl::Nanoseconds(i % 2 == 0 ? random.Below(1'000'000'000) : random.Below(3) * 1'000'000);
    const std::string json = TimeAsJson(TimeByAbseil(absl::UnixEpoch() + span));
    ASSERT_EQ(FromJson<Stamped::Value>(json).at, absl::UnixEpoch() + span) << json;
    ASSERT_EQ(Echo<Stamped>(json), json);
  }
}

TEST_F(JsonMessage, WritesTheMostDistantTimesAsAbseilDoes) {
  for (const int64_t seconds : {INT64_MIN + 1, -(int64_t{1} << 50), INT64_MAX - 1}) {
    EXPECT_EQ(FormatSpan(ValueForm::kTime, absl::Seconds(seconds)),
              TimeByAbseil(absl::FromUnixSeconds(seconds)));
  }
}

TEST_F(JsonMessage, AcceptsTheTimesThatAbseilAccepts) {
  for (const char* text : {"2000-02-29T00:00:00Z", "1900-02-29T00:00:00Z", "2030-00-01T00:00:00Z",
                           "2030-13-01T00:00:00Z", "2030-04-31T00:00:00Z", "2030-01-01T24:00:00Z",
                           "2030-01-01T00:60:00Z", "2016-12-31T23:59:60Z", "2030-01-01T00:00:00.Z",
                           "2030-01-01T00:00:00,5Z", "2030-01-01T00:00:00.5xZ",
                           "2030-01-01T00:00:00.1234567891Z", "2030-01-01 00:00:00Z"}) {
    absl::Time time;
    const bool is_time = absl::ParseTime(absl::RFC3339_full, text, &time, nullptr);
    EXPECT_THAT(Echo<Stamped>(TimeAsJson(text)),
                HasSubstr(is_time ? TimeAsJson(TimeByAbseil(time)) : "expected a time"));
  }
}

TEST_F(JsonMessage, ReadsDurationsAsAbseilDoes) {
  const auto as_json = [](const std::string& text) { return R"({"pause":")" + text + "\"}"; };
  for (const char* text : {"0s", "007s", "1.5s", "0.000001s", "999999999.999999999s", "4294967296s",
                           "1.0000000019s", "-1.5s", "1.s", ".5s", "s", "5ms", "1.5.5s", "1s1s"}) {
    absl::Duration span;
    const bool is_duration = absl::ParseDuration(text, &span);
    EXPECT_THAT(Echo<Paused>(as_json(text)),
                HasSubstr(is_duration ? as_json(FormatSpan(ValueForm::kDuration, span))
                                      : "expected a duration"));
  }
}

TEST_F(JsonMessage, SortsKeysByAllTheirBytes) {
  EXPECT_EQ(
      Echo<Counts>(
          R"({"byName":{"é":1,"0123456789abcdefz":2,"a\u0000":3,"a":4,"0123456789abcdefy":5}})"),
      R"({"byName":{"0123456789abcdefy":5,"0123456789abcdefz":2,"a":4,"a\u0000":3,"é":1}})");
}

TEST_F(JsonMessage, NamesTheFirstKeyThatIsWrong) {
  EXPECT_THAT(Echo<Counts>(R"({"byName":{"a":1,"z":1,"z":1,"a":1,"\ud83d":1}})"),
              HasSubstr("field byName.z: expected each key only once"));
}

TEST_F(JsonMessage, KeepsTheDefaultsOfTheSchema) {
  const std::string defaults =
      R"({"on":true,"level":-3,"ratio":1.5,"label":"none","steps":[1,-2]})";
  EXPECT_EQ(Echo<Tuned>("{}"), defaults);
  EXPECT_EQ(Echo<Tuned>(R"({"steps":null,"label":null,"ratio":null,"level":null,"on":null})"),
            defaults);
  const std::string zeros = R"({"on":false,"level":0,"ratio":0,"label":"","steps":[]})";
  EXPECT_EQ(Echo<Tuned>(zeros), zeros);
  EXPECT_EQ(FromJson<Tuned::Value>(R"({"level":7})").level, 7);
}

TEST_F(JsonMessage, AFieldWithTwoFormerNamesFailsOnlyIfItIsSentToAService) {
  EXPECT_EQ(Echo<Moved>(R"({"city":"a"})"), R"({"place":"a"})");
  EXPECT_EQ(FromJson<Moved::Value>(R"({"Town":"a"})").place, "a");
  EXPECT_THAT([] { ToJson(Moved::Value{}); },
              ThrowsMessage<Error>(HasSubstr("place was renamed more than once")));
}

}  // namespace
}  // namespace troupe
