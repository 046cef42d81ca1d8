#include <gmock/gmock.h>

#include <vector>

#include "../embedded/alarm_actor.h"
#include "troupe/testing/fuzzer.h"

namespace {

using ::testing::ElementsAre;
using ::troupe::Task;
using ::troupe::testing::Fuzzer;
using ::troupe::testing::Harness;
using ::troupe::testing::Scenario;

struct FakeMailer final : Mailer {
  void Send(const std::string& text) override { sent.push_back(text); }
  std::vector<std::string> sent;
};

TEST(Alarm, MailsWhenTheLimitIsPassed) {
  FakeMailer mailer;
  Harness harness;
  harness.Provide(Config{.limit = 2, .mailbox = ""});
  harness.Provide<Mailer>(std::ref(mailer));
  harness.Host<AlarmActor>();
  for (int i = 0; i < 4; ++i) harness.Await(harness.Get<Counter>("visits").Add(1));
  EXPECT_THAT(mailer.sent, ElementsAre("visits has passed its limit"));
}

TEST(Alarm, ACounterAboveTheLimitHasMailed) {
  Fuzzer fuzzer({.seeds = 10, .steps = 10});
  fuzzer.Provide(Config{.limit = 2, .mailbox = ""});
  fuzzer.Provide(FakeMailer());
  fuzzer.Provide<Mailer>([](FakeMailer& fake) { return std::ref(fake); });
  fuzzer.Host<AlarmActor>();
  fuzzer.AtStart([](Scenario& scenario) -> Task<void> {
    EXPECT_TRUE(scenario.Use<FakeMailer>().sent.empty()) << "each run has a new fake";
    co_return;
  });
  fuzzer.Do("add", [](Scenario& scenario) -> Task<void> {
    const uint64_t value = co_await scenario.Get<Counter>("visits").Add(1);
    EXPECT_TRUE(value <= 2 || !scenario.Use<FakeMailer>().sent.empty());
  });
  fuzzer.Run();
}

}  // namespace
