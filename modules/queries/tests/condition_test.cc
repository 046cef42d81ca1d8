#include "troupe/queries/shard/condition.h"

#include <gmock/gmock.h>

#include "docket.capnp.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/random.h"

namespace troupe {
namespace {

// Returns "yes", "no" or the error.
std::string Verdict(const std::string& text, capnp::DynamicStruct::Reader state) {
  try {
    const Condition condition =
        ParseCondition(text, state.getSchema(), {{"$moods", "calm", 1}, {"$moods", "wild", 2}});
    return condition.holds({"eu/17", 2, state}) ? "yes" : "no";
  } catch (const kj::Exception& e) {
    return Words(e);
  }
}

std::string Verdict(const std::string& text) {
  capnp::MallocMessageBuilder message;
  auto state = message.initRoot<DocketState>();
  state.setTotal(-5);
  state.setNote("say \"hi\"");
  state.setStatus(DocketState::Status::APPROVED);
  state.setWeight(0.1f);
  state.setTags({"red", "big box"});
  state.getBuyer().setName("Ann");
  state.getBuyer().setNumber(UINT64_MAX);
  state.getDelivery().setPickup();
  return Verdict(text, state.asReader());
}

TEST(Condition, ComparesFieldsOfAllKinds) {
  for (const std::string holds : {"total=-5",
                                  "total == -5",
                                  "total<0",
                                  "total <= -5",
                                  "total >= -5",
                                  "total > -6",
                                  "total != 5",
                                  "paid = false",
                                  "weight = 0.1",
                                  "status = approved",
                                  "status > waiting",
                                  "buyer.name = Ann",
                                  "buyer.name < 'B'",
                                  "buyer.number = 18446744073709551615",
                                  R"(note contains "\"hi")",
                                  "tags contains 'big box'",
                                  "tags.size = 2",
                                  "delivery = pickup",
                                  "$key contains u/1",
                                  "$moods contains wild"}) {
    EXPECT_EQ(Verdict(holds), "yes") << holds;
    EXPECT_EQ(Verdict("not " + holds), "no") << holds;
  }
  for (const char* fails :
       {"total < -5", "buyer.number = 18446744073709551614", "note = ''", "tags contains big",
        "delivery = days", "delivery.days = 0", "delivery.days != 0", "$moods contains calm"})
    EXPECT_EQ(Verdict(fails), "no") << fails;
}

TEST(Condition, LooksIntoMapsSetsAndOptionalsAndComparesTimes) {
  for (const char* holds : {"readings.heat > 21",
                            "readings[heat] = 21.5",
                            "'readings[a.b c]' = 0",
                            "readings.size = 3",
                            "readings[size] = 7",
                            "readings contains heat",
                            "dockets.17.total = 5",
                            "dockets[17].tags.size = 0",
                            "dockets contains 17",
                            "rooms contains hall",
                            "rooms.size = 1",
                            "battery = 0",
                            "battery != null",
                            "last = null",
                            "note = 'null'",
                            "note contains ul",
                            "seen > 2030-01-31T12:00:00Z",
                            "seen < 2030-01-31T13:00:01+01:00",
                            "seen < Infinity",
                            "period = 1m30s"})
    EXPECT_EQ(Verdict(holds, SOME_GAUGES.get()), "yes") << holds;
  for (const char* fails :
       {"readings.cold = 0", "readings.cold != 0", "readings contains hea", "rooms contains hal",
        "battery = null", "note = null", "last.total = 0", "last != null", "period > 90s"})
    EXPECT_EQ(Verdict(fails, SOME_GAUGES.get()), "no") << fails;
  const std::pair<const char*, const char*> mistakes[] = {
      {"seen > 2030-01-31", "a time with its offset"},
      {"seen.seconds > 0", "a struct or a map before each dot"},
      {"period > 90", "a duration with its unit"},
      {"dockets.x.total = 5", "a whole number from 0 on for a key of dockets.x.total"},
      {"readings[heat = 1", "a closing bracket"},
      {"rooms = hall", "contains or .size after a set"},
      {"battery < null", "= or != before null"}};
  for (const auto& [text, error] : mistakes)
    EXPECT_THAT(Verdict(text, SOME_GAUGES.get()), ::testing::HasSubstr(error));
}

TEST(Condition, AndBindsCloserThanOr) {
  EXPECT_EQ(Verdict("paid = false or paid = true and total = 1"), "yes");
  EXPECT_EQ(Verdict("(paid = false or paid = true) and total = 1"), "no");
  EXPECT_EQ(Verdict("not paid = true and total = 1"), "no");
}

TEST(Condition, SaysWhatItExpected) {
  const std::pair<std::string, const char*> cases[] = {
      {"sum = 1", "the condition is wrong: expected one of the fields total, note, status,"},
      {"total = 1.5", "a whole number for total, got \"1.5\""},
      {"buyer.number > -1", "a whole number from 0 on"},
      {"status = open", "one of waiting, approved for status"},
      {"paid = 1", "true or false"},
      {"buyer = Ann", "one of the fields name, number after the dot"},
      {"total.x = 1", "a struct or a map before each dot"},
      {"tags = red", "contains or .size after a list"},
      {"total contains 1", "a text, list, set or map before contains"},
      {"next = x", "a number, text, bool, enum, time, duration, union, list"},
      {"$moods contains sad", "one of calm, wild for $moods"},
      {"$moods = calm", "contains after $moods"},
      {"$mood contains calm", "a field, or $key or $moods"},
      {"total => 1", ">= or contains after total, got \"=>\""},
      {"total =", "a value, got nothing"},
      {"note = 'a", "a closing quote"},
      {"(total = 1", "a closing parenthesis"},
      {"total = 1 paid = true", "and, or, or the end, got \"paid\""},
      {std::string(500, '('), "at most 32 parts"},
      {std::string(2000, ' '), "at most 1024 bytes"}};
  for (const auto& [text, error] : cases) EXPECT_THAT(Verdict(text), ::testing::HasSubstr(error));
}

TEST(Condition, ComparesASecretOnlyAsAWhole) {
  capnp::MallocMessageBuilder message;
  auto state = message.initRoot<ErrandState>();
  state.setPin("4711");
  EXPECT_EQ(Verdict("pin = 4711", state.asReader()), "yes");
  for (const char* text : {"pin > 4", "pin contains 47"})
    EXPECT_THAT(Verdict(text, state.asReader()), ::testing::HasSubstr("after the secret pin"));
}

TEST(Condition, RefusesAnyNonsenseInItsOwnWords) {
  const std::string pieces[] = {"total", "tags",       "buyer", "delivery", "days",
                                "size",  ".",          ".",     " ",        "=",
                                "<",     "!",          "(",     ")",        "[",
                                "]",     "'",          "\\",    "1",        " and ",
                                "not ",  " contains ", "$key",  "\v",       std::string(1, '\0')};
  Random random(1);
  for (int i = 0; i < 5000; ++i) {
    std::string text;
    for (uint64_t n = 1 + random.Below(7); n > 0; --n)
      text += pieces[random.Below(std::size(pieces))];
    EXPECT_THAT(Verdict(text),
                ::testing::AnyOf("yes", "no", ::testing::StartsWith("the condition is wrong")))
        << text;
  }
}

}  // namespace
}  // namespace troupe
