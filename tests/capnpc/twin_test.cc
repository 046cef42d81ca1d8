// Plain values: maps, sets, optionals, times, unions and recursive structs, also from hostile
// messages.
#include <gmock/gmock.h>

#include <limits>

#include "capnp/serialize.h"
#include "troupe/sim/cluster.h"
#include "twin.troupe.h"

namespace twins {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Pair;

auto FailsWith(const char* text) {
  return ::testing::ThrowsMessage<troupe::Error>(HasSubstr(text));
}

// Returns `value` after it has been written to bytes, and read from them.
template <typename Struct>
typename Struct::Value Copied(const typename Struct::Value& value) {
  capnp::MallocMessageBuilder message;
  value.Write(message.initRoot<Struct>());
  const auto words = capnp::messageToFlatArray(message);
  capnp::FlatArrayMessageReader reader(words);
  return Struct::Value::Read(reader.getRoot<Struct>());
}

class TwinActor final : public Twin::Actor {
  Task<TwinState::Value> Swap(TwinState::Value state) override {
    co_return std::exchange(state_, state);
  }
  Task<std::vector<std::string>> Tag(std::vector<std::string> add) override {
    state_.tags.insert(add.begin(), add.end());
    co_return std::vector(state_.tags.begin(), state_.tags.end());
  }
  Task<troupe::Map<int32_t, std::string>> Invert(troupe::Map<std::string, int32_t> map) override {
    std::map<int32_t, std::string> inverse;
    for (const auto& [name, number] : map) inverse[number] = name;
    co_return inverse;
  }
  Task<Twin::WaitReply> Wait(absl::Duration period, std::optional<uint32_t> times,
                             std::optional<Twin::Ref> other) override {
    Twin::WaitReply reply{.other = other};
    if (times) reply.total = period * *times;
    co_return reply;
  }
  Task<uint64_t> Measure(capnp::Data::Reader bytes) override { co_return bytes.size(); }
};

class TwinTest : public ::testing::Test {
 protected:
  static troupe::Registry Hosted() {
    troupe::Registry registry;
    registry.Host<TwinActor>();
    return registry;
  }
  ~TwinTest() noexcept override {}
  void SetUp() override { ASSERT_TRUE(cluster_.AwaitStable()); }

  const troupe::Registry registry_ = Hosted();
  troupe::sim::Cluster cluster_{{}, registry_};
  troupe::Client& client_ = cluster_.AddClient("client");
  const Twin::Ref twin_ = client_.Get<Twin>("a");
};

TEST_F(TwinTest, AStateOfAllKindsSurvivesItsNode) {
  const Twin::Ref other = client_.Get<Twin>("b");
  const TwinState::Value full{.reported = {{"", 0}, {"heat", 21.5}},
                              .tags = {"b", "a"},
                              .last_seen = absl::FromUnixNanos(1'800'000'000'123'456'789),
                              .period = absl::ZeroDuration(),
                              .place = Place::Value{"attic"},
                              .mode = Mode::ECO,
                              .enabled = false,
                              .note = "",
                              .peers = {{other, {Mode::OFF, Mode::ECO}}, {twin_, {}}},
                              .history = {{}, {{absl::InfinitePast(), {1, 2}}}},
                              .owners = {{std::string("\0\xff", 2), other}, {"none", Twin::Ref()}},
                              .ports = {},
                              .anybody = {other},
                              .named = other.id(),
                              .request = {{{"x-signature", "abc"}}, "a=1", "body"},
                              .since = absl::InfiniteFuture()};
  EXPECT_EQ(cluster_.Await(twin_.Swap(full)), TwinState::Value());
  cluster_.Kill(cluster_.PrimaryOf(twin_.id()));
  const TwinState::Value kept = cluster_.Await(twin_.Swap({}));
  EXPECT_EQ(kept, full);
  EXPECT_EQ(kept.request.Header("X-Signature"), "abc");
  EXPECT_TRUE(kept.tags.contains(std::string_view("a")));
  EXPECT_THAT(cluster_.Await(kept.owners.begin()->second.Tag({"x"})), ElementsAre("x"));
}

TEST_F(TwinTest, ParametersAndResultsAreContainers) {
  EXPECT_THAT(cluster_.Await(twin_.Tag({"b", "a", "b"})), ElementsAre("a", "b"));
  EXPECT_THAT(cluster_.Await(twin_.Invert({{"a", 2}, {"b", -1}})),
              ElementsAre(Pair(-1, "b"), Pair(2, "a")));
  EXPECT_EQ(cluster_.Await(twin_.Wait()), Twin::WaitReply());
  EXPECT_EQ(cluster_.Await(twin_.Wait(absl::Hours(1), 0)).total, absl::ZeroDuration());
  EXPECT_EQ(cluster_.Await(twin_.Wait(absl::Hours(1), 2, twin_)),
            (Twin::WaitReply{absl::Hours(2), twin_}));
  EXPECT_EQ(cluster_.Await(twin_.MeasureWith([](auto params) { params.initBytes(7); })), 7u);
}

TEST(PlainValues, DefaultsDoNotCountTowardsTheLimitOfAValueThatIsBeingRead) {
  const troupe::plain::Budget budget(1);
  budget.CountItems(128 << 20, 1);
  EXPECT_NO_THROW(TwinState::Value());
  EXPECT_THROW(budget.CountItems(1, 1), troupe::Error);
}

TEST(PlainValues, HaveTheDefaultsOfTheSchema) {
  EXPECT_EQ(TwinState::Value::Read({}), TwinState::Value());
  EXPECT_EQ(TwinState::Value().period, absl::Seconds(30));
  EXPECT_THAT(TwinState::Value().ports, ElementsAre(80, 443));
  EXPECT_EQ(TwinState::Value().last_seen, std::nullopt);
}

TEST(PlainValues, ArePrintedAsInTheSchema) {
  EXPECT_EQ(::testing::PrintToString(Place::Value()), R"((name = "home"))");
}

TEST(PlainValues, AMapIsReadInAnyOrderAndItsLastDuplicateCounts) {
  capnp::MallocMessageBuilder message;
  auto root = message.initRoot<TwinState>();
  auto entries = root.initReported().initEntries(3);
  for (unsigned i = 0; const char* key : {"b", "a", "b"}) {
    entries[i].setKey(key);
    entries[i].initValue().setValue(i);
    ++i;
  }
  root.initTags().initEntries(3);
  const auto state = TwinState::Value::Read(root);
  EXPECT_THAT(state.reported, ElementsAre(Pair("a", 1), Pair("b", 2)));
  EXPECT_THAT(state.tags, ElementsAre(""));
}

TEST(PlainValues, TimesKeepTheirNanosecondsAndInfinities) {
  for (const absl::Duration span :
       {absl::Nanoseconds(1), absl::Nanoseconds(-1), absl::Milliseconds(-1500), absl::Hours(-7),
        absl::Hours(1e12), absl::InfiniteDuration(), -absl::InfiniteDuration()}) {
    const TwinState::Value state{.period = span, .since = absl::UnixEpoch() + span};
    EXPECT_EQ(Copied<TwinState>(state), state) << span;
  }
}

TEST(PlainValues, AnyNumbersAreATime) {
  capnp::MallocMessageBuilder message;
  auto root = message.initRoot<TwinState>();
  root.initSince().setNanoseconds(4'000'000'000);
  EXPECT_EQ(TwinState::Value::Read(root).since, absl::FromUnixSeconds(4));
  root.getSince().setSeconds(std::numeric_limits<int64_t>::max() - 1);
  EXPECT_EQ(TwinState::Value::Read(root).since, absl::InfiniteFuture());
}

TEST(PlainValues, AUnionHoldsTheMemberThatWasSetLast) {
  Payment::Value payment{.note = "tea"};
  EXPECT_TRUE(payment.is_none());
  payment.set_card("1234");
  payment.set_voucher("1234");
  EXPECT_EQ(Copied<Payment>(payment).which(), Payment::VOUCHER);
  EXPECT_EQ(Copied<Payment>(payment), payment);
  EXPECT_NE(Payment::Value::Card("1234"), Payment::Value::Voucher("1234"));
  EXPECT_THAT([&] { payment.card() = "5"; },
              FailsWith("Payment.card is used, but its union holds another member"));
  payment.set_cash({}).cents += 1;
  EXPECT_EQ(Copied<Payment>(payment).cash().cents, 6u);
}

TEST(PlainValues, AMemberOfANewerUnionIsSeenButNotPassedOnAsAnother) {
  capnp::MallocMessageBuilder message;
  message.initRoot<NewerPayment>().setGift();
  const auto payment = Payment::Value::Read(message.getRoot<Payment>());
  EXPECT_EQ(static_cast<int>(payment.which()), NewerPayment::GIFT);
  EXPECT_FALSE(payment.is_none());
  EXPECT_THAT([&] { Copied<Payment>(payment); },
              FailsWith("cannot be written: its union has a member of a newer schema"));
}

TEST(PlainValues, StructsMayHoldEachOtherInListsAndMaps) {
  Folder::Value folder;
  folder.folders["a"].folders["b"].files.resize(2);
  folder.files.push_back({Folder::Value(folder)});
  EXPECT_EQ(Copied<Folder>(folder), folder);
}

TEST(PlainValues, WhatIsTooDeepToBeReadCannotBeWritten) {
  Comment::Value thread;
  for (int i = 0; i < 27; ++i) thread = {"", {thread}};
  EXPECT_EQ(Copied<Comment>(thread), thread);
  thread = {"", {thread}};
  capnp::MallocMessageBuilder message;
  EXPECT_THAT([&] { thread.Write(message.initRoot<Comment>()); },
              FailsWith("a value is nested more than 56 levels deep"));
  EXPECT_EQ(Copied<Comment>(thread.replies[0]), thread.replies[0]);  // The failure left no trace.
}

TEST(PlainValues, AFewBytesCannotClaimManyItems) {
  const auto claim = [](unsigned field, uint16_t words, unsigned items) {
    return [=] {
      capnp::MallocMessageBuilder message;
      auto root = message.initRoot<Lists>();
      capnp::AnyStruct::Builder any = kj::cp(root);
      any.getPointerSection()[field].initAsListOfAnyStruct(words, 0, items);
      Lists::Value::Read(root);
    };
  };
  for (const unsigned field : {0u, 1u, 2u})
    EXPECT_THAT(claim(field, 0, 1'000'000), FailsWith("items that are Void or structs without"));
  EXPECT_THAT(claim(3, 1, 500'000), FailsWith("would take more than 128 MiB of memory"));
  EXPECT_NO_THROW(claim(0, 0, 100)());
  EXPECT_NO_THROW(claim(0, 1, 20'000)());
}

TEST(PlainValues, WhatHasTooManyItemsToBeReadCannotBeWritten) {
  Lists::Value lists;
  lists.empties.resize(20'000);
  capnp::MallocMessageBuilder message;
  EXPECT_THAT([&] { lists.Write(message.initRoot<Lists>()); },
              FailsWith("a value has more than 16384 items"));
}

}  // namespace
}  // namespace twins
