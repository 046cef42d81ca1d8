// Tests see the same plain values as actors do, and reports show them so.
#include <gmock/gmock.h>

#include "troupe/testing/fuzzer.h"
#include "twin.troupe.h"

namespace troupe::testing {
namespace {

using ::testing::AllOf;
using ::testing::ContainsRegex;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

struct TwinActor final : Twin::Actor {
  Task<void> Report(std::string sensor, int64_t value, std::optional<std::string> room) override {
    state_.values[sensor] = value;
    state_.seen = context().Now();
    if (room) state_.place.room() = *room;  // The bug: this must be set_room().
    co_return;
  }
  Task<Twin::EchoReply> Echo(Map<std::string, int64_t>, Set<std::string>, std::vector<absl::Time>,
                             std::optional<absl::Duration>, Twin::Ref, AnyRef, std::string,
                             TwinState::Value) override {
    co_return {};
  }
  Task<Map<std::string, std::vector<std::optional<absl::Time>>>> History() override {
    co_return {};
  }
  Task<Twin::Ref> Neighbour() override { co_return Self(); }
};

TEST(PlainValues, AFakeTakesAndReturnsThem) {
  Harness harness;
  FakeActor& fake = harness.Fake<Twin>("fake");
  const auto twin = harness.Get<Twin>("fake");
  const absl::Time time = absl::FromUnixSeconds(86400);
  TwinState::Value state{.values = {{"door", 1}}};
  fake.On("echo", [&](Map<std::string, int64_t> values, const Set<std::string>& tags,
                      std::vector<absl::Time> times, std::optional<absl::Duration> pause,
                      Twin::Ref typed, AnyRef any, std::string bytes, TwinState::Value given) {
    EXPECT_EQ(values, state.values);
    EXPECT_THAT(tags, ElementsAre("new"));
    EXPECT_THAT(times, ElementsAre(time));
    EXPECT_EQ(pause, absl::Minutes(90));
    EXPECT_EQ(typed.id(), twin.id());
    EXPECT_EQ(any.id(), twin.id());
    EXPECT_EQ(bytes, "raw");
    return std::tuple(given, 7);
  });
  const auto echoed = harness.Await(
      twin.Echo(state.values, {"new"}, {time}, absl::Minutes(90), twin, twin, "raw", state));
  EXPECT_EQ(echoed.state, state);
  EXPECT_EQ(echoed.count, 7u);
  EXPECT_THAT(fake.calls(),
              ElementsAre(AllOf(HasSubstr(R"(values = {"door": 1}, tags = {"new"}, )"
                                          "times = [1970-01-02T00:00:00Z], pause = 1h30m, "
                                          "twin = Twin/fake"),
                                HasSubstr("seen = none"))));

  const Map<std::string, std::vector<std::optional<absl::Time>>> history = {{"door", {time, {}}}};
  fake.On("history", [&] { return history; });
  EXPECT_EQ(harness.Await(twin.History()), history);
  fake.On("neighbour", [&] { return twin; });
  EXPECT_EQ(harness.Await(twin.Neighbour()).id(), twin.id());
}

TEST(PlainValues, TheFuzzerFindsAUnionThatIsUsedWronglyAndShowsOnlyChanges) {
  Fuzzer fuzzer({.steps = 4, .keys = 1});
  fuzzer.Host<TwinActor>();
  fuzzer.AtStart([](Scenario& scenario) -> Task<void> {
    co_await scenario.Any<Twin>().Report("door", 1);
    co_await scenario.Any<Twin>().Report("window", 2);
  });
  fuzzer.Do("report", [](Scenario& scenario) -> Task<void> {
    std::optional<std::string> room;
    if (scenario.Number(0, 3) > 0) room = "hall";
    co_await scenario.Any<Twin>().Report("door", 1, room);
  });
  fuzzer.Always<TwinState>([](const TwinState::Value& state) { EXPECT_TRUE(state.seen); });
  const std::string report = fuzzer.Search();
  EXPECT_THAT(report, HasSubstr("Twin.report throws an error that the test has not allowed"));
  EXPECT_THAT(report, ContainsRegex("saves values..door..: nothing -> 1, seen: none -> 20"));
  EXPECT_THAT(report, ContainsRegex("saves values..window..: nothing -> 2, seen: 20"));
}

}  // namespace
}  // namespace troupe::testing
