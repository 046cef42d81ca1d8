#include "troupe/queries/shard/condition.h"

#include <gmock/gmock.h>

#include "docket.capnp.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/random.h"

namespace troupe {
namespace {

// Returns "yes", "no" or the error.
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
  try {
    const Condition condition = ParseCondition(text, capnp::Schema::from<DocketState>());
    return condition("eu/17", capnp::toDynamic(state.asReader())) ? "yes" : "no";
  } catch (const kj::Exception& e) {
    return Words(e);
  }
}

TEST(Condition, ComparesFieldsOfAllKinds) {
  for (const std::string holds :
       {"total=-5", "total == -5", "total<0", "total <= -5", "total >= -5", "total > -6",
        "total != 5", "paid = false", "weight = 0.1", "status = approved", "status > waiting",
        "buyer.name = Ann", "buyer.name < 'B'", "buyer.number = 18446744073709551615",
        R"(note contains "\"hi")", "tags contains 'big box'", "tags.size = 2", "delivery = pickup",
        "$key contains u/1"}) {
    EXPECT_EQ(Verdict(holds), "yes") << holds;
    EXPECT_EQ(Verdict("not " + holds), "no") << holds;
  }
  for (const char* fails :
       {"total < -5", "buyer.number = 18446744073709551614", "note = ''", "tags contains big",
        "delivery = days", "delivery.days = 0", "delivery.days != 0"})
    EXPECT_EQ(Verdict(fails), "no") << fails;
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
      {"total.x = 1", "a struct before each dot"},
      {"tags = red", "contains or .size after a list"},
      {"total contains 1", "a text or a list before contains"},
      {"next = x", "a number, text, bool, enum, union or list"},
      {"total => 1", ">= or contains after total, got \"=>\""},
      {"total =", "a value, got nothing"},
      {"note = 'a", "a closing quote"},
      {"(total = 1", "a closing parenthesis"},
      {"total = 1 paid = true", "and, or, or the end, got \"paid\""},
      {std::string(500, '('), "at most 32 parts"},
      {std::string(2000, ' '), "at most 1024 bytes"}};
  for (const auto& [text, error] : cases) EXPECT_THAT(Verdict(text), ::testing::HasSubstr(error));
}

TEST(Condition, RefusesAnyNonsenseInItsOwnWords) {
  const std::string pieces[] = {"total",
                                "tags",
                                "buyer",
                                "delivery",
                                "days",
                                "size",
                                ".",
                                ".",
                                " ",
                                "=",
                                "<",
                                "!",
                                "(",
                                ")",
                                "'",
                                "\\",
                                "1",
                                " and ",
                                "not ",
                                " contains ",
                                "$key",
                                "\v",
                                std::string(1, '\0')};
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
