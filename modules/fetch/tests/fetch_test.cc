// Tests of HTTP requests that actors send to services outside the cluster.
#include <map>

#include "cashier.h"
#include "cluster_fixture.h"
#include "kiosk.h"
#include "kj/compat/http.h"
#include "mutating.h"
#include "puppet.h"
#include "relay.h"
#include "simulated_web.h"
#include "troupe/fetch/fetch.h"
#include "troupe/fetch/web_client.h"
#include "troupe/membership/map/format_level.h"
#include "troupe/patterns/child_objects.h"
#include "troupe/reminders/reminders.h"
#include "troupe/runtime/service_budget.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

// What the actors below send, and the errors that they get.
struct Till {
  Task<void> Charge(const ActorContext& context) {
    auto sent = kj::evalNow([&] { return Fetch(context, request).AsPromise(); });
    auto answer = co_await Settled(sent);
    if (!answer.ok()) errors.push_back(Words(answer.error()));
  }
  WebRequest request;
  std::vector<std::string> errors;
};

class ChargingHand final : public Hand::Actor {
 public:
  explicit ChargingHand(Till& till) : till_(till) {}

 private:
  Task<void> Touch(std::string) override { return till_.Charge(context()); }
  Till& till_;
};

// Sends the till's request from the place that the key of the actor names.
class ChargingKiosk final : public Kiosk::Actor, public WithReminders {
 public:
  explicit ChargingKiosk(Till& till) : till_(till) {}

 private:
  Task<void> ChargeIn(std::string_view place) const {
    return context().key() == place ? till_.Charge(context()) : Task<void>(kj::READY_NOW);
  }
  Task<void> OnActivate() override { return ChargeIn("activate"); }
  Task<void> OnDeactivate() override { return ChargeIn("deactivate"); }
  Task<void> OnReminder(const DueReminder&) override { return ChargeIn("reminder"); }
  Task<std::string> Buy(std::string, std::string) override {
    const std::string_view place = context().key();
    if (place == "deactivate") context().Deactivate();
    if (place == "reminder") SetReminder(context(), "pay", {.after = absl::Milliseconds(1)});
    if (place == "timer") {
      timer_ = context().StartTimer({.after = absl::Milliseconds(1)},
                                    [this] { return ChargeIn("timer"); });
    }
    if (place == "child") {
      children_.emplace(context());
      auto touched = children_->Start<ChargingHand>("hand", std::ref(till_)).Touch("");
      co_await touched;
    }
    co_return "";
  }
  Task<Kiosk::LookReply> Look() const override {
    auto charged = ChargeIn("read");
    co_await charged;
    co_return Kiosk::LookReply{};
  }
  Task<Kiosk::Ref> Other(std::string) override { co_return Self(); }
  Task<void> Notify(WebhookRequest) override { co_return; }
  void Save(KioskState::Builder) const override {}
  void Load(KioskState::Reader) override {}

  Till& till_;
  ActorTimer timer_;
  std::optional<ChildObjects> children_;
};

class FetchTest : public ClusterFixture {
 protected:
  void Begin() {
    registry_.Host<KioskActor>();
    BeginWithHostedTypes();
  }
  void BeginWithTill() {
    registry_.Host<ChargingKiosk>([this] { return std::make_unique<ChargingKiosk>(till_); });
    registry_.Host<ChargingHand>([this] { return std::make_unique<ChargingHand>(till_); });
    BeginWithHostedTypes();
    till_.request = {.url = url_, .body = "order"};
  }
  // Lets the puppet "payer" do `work` as a one-way call.
  void BeginAndTell(PuppetStrings::Work work) {
    strings_.task = [work](ActorContext& context) -> Task<void> {
      if (context.key() == "payer") return work(context);
      context.Tell<Puppet>("payer").Act();
      return kj::READY_NOW;
    };
    registry_.Host<PuppetActor>([this] { return std::make_unique<PuppetActor>(strings_); });
    BeginWithHostedTypes();
    cluster_->Await(client_->Get<Puppet>("teller").Act());
  }
  // Sends a GET if `order` is empty.
  Task<void> Pay(ActorContext& context, std::string order) {
    auto sent = Fetch(context, {.url = url_, .body = order});
    const WebAnswer answer = co_await sent;
    EXPECT_EQ(answer.body, "receipt for " + order);
  }
  // Lets a ChargingKiosk send the till's request. Returns how many requests the cashier gets.
  int ChargeIn(const std::string& place) {
    const int before = cashier_->requests;
    till_.errors.clear();
    const auto kiosk = client_->Get<Kiosk>(place);
    if (place == "read") cluster_->Await(kiosk.Look());
    cluster_->Await(kiosk.Buy("", ""));
    cluster_->Run(absl::Milliseconds(100));
    cluster_->Run(absl::Seconds(2));
    return cashier_->requests - before;
  }
  static std::vector<std::string> PlacesWithoutKey() {
    return {"timer", "activate", "deactivate", "read", "child"};
  }
  void BeginWithHostedTypes() {
    registry_.With<SimulatedWeb>();
    Start({"a", "b", "c"});
    auto& machine = cluster_->world().AddMachine("cashier");
    cashier_ = std::make_unique<Cashier>(machine.control());
    url_ = cluster_->world().Ip("cashier") + ":80";
    cashier_->Serve(url_);
    url_ = "http://" + url_ + "/charges?a=b";
  }
  Task<std::string> Buy(const std::string& shop, const std::string& order) {
    return client_->Get<Kiosk>(shop).Buy(order, url_);
  }

  Till till_;
  PuppetStrings strings_;
  std::unique_ptr<Cashier> cashier_;
  std::string url_;
};

TEST_P(FetchTest, AnOrderIsChargedOnceThoughNodesDieAndTheServiceFails) {
  Begin();
  Random random(GetParam());
  int orders = 0;
  for (int round = 0; round < 6; ++round) {
    std::vector<kj::Promise<std::string>> bought;
    for (int i = 0; i < 10; ++i) {
      bought.push_back(Buy(absl::StrCat("shop", i), absl::StrCat("order", orders++))
                           .AsPromise()
                           .eagerlyEvaluate(nullptr));
    }
    cluster_->Run(absl::Microseconds(static_cast<int64_t>(random.Below(60000))));
    const auto victim = cluster_->PrimaryOf({capnp::typeId<Kiosk>(), "shop0"});
    cluster_->Kill(victim);
    for (auto& one : bought) EXPECT_THAT(cluster_->Await(kj::mv(one)), HasSubstr("receipt for"));
    cluster_->Restart(victim);
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
  EXPECT_EQ(cashier_->charged.size(), static_cast<size_t>(orders));
  for (const auto& [order, times] : cashier_->charged) EXPECT_EQ(times, 1) << order;
  uint64_t paid = 0;
  for (int i = 0; i < 10; ++i) {
    paid += cluster_->Await(client_->Get<Kiosk>(absl::StrCat("shop", i)).Look()).paid;
  }
  EXPECT_EQ(paid, static_cast<uint64_t>(orders));
}

// The puppet "payer" sends the request. The others get there in the way that their keys name.
class ReusedIdTest : public FetchTest {
 protected:
  static constexpr absl::Duration kKeysLast = absl::Seconds(10);

  void BeginWithPuppets(bool durable, bool durable_payer) {
    strings_.task = [this](ActorContext& context) -> Task<void> {
      if (context.key() == "calls") return context.Get<Puppet>("payer").Act();
      if (context.key() == "kiosk") return BuyFrom(context);
      return till_.Charge(context);
    };
    registry_.Host<PuppetActor>([this] { return std::make_unique<PuppetActor>(strings_); },
                                {.durable = durable, .idempotency_ttl = kKeysLast});
    registry_.Host<KioskActor>({.durable = durable_payer});
    BeginWithHostedTypes();
    till_.request = {.url = url_, .body = "order"};
  }
  Task<void> BuyFrom(ActorContext& context) {
    auto bought = context.Get<Kiosk>("shop").Buy("order", url_);
    co_await bought;
  }
  Task<void> Act(const std::string& puppet) {
    const auto ref = client_->Get<Puppet>(puppet, {.deadline = absl::Seconds(10)});
    return ref.WithIdempotencyKey("always the same")->Act();
  }
  // Calls each puppet, again as a retry, and again when the key has expired.
  void ExpectTwoChargesFrom(const std::vector<std::string>& puppets) {
    int charges = 0;
    for (int round = 0; round < 2; ++round) {
      if (round > 0) cluster_->Run(kKeysLast + absl::Seconds(75));
      for (const std::string& puppet : puppets) {
        cluster_->Await(Act(puppet));
        cluster_->Await(Act(puppet));
        EXPECT_EQ(cashier_->charged["order"], ++charges) << puppet << " in round " << round;
        charges = cashier_->charged["order"];
      }
    }
  }
  void ExpectOneKeyForTwoCalls() {
    BeginWithPuppets(/*durable=*/false, /*durable_payer=*/false);
    cluster_->Await(Act("payer"));
    const int requests = cashier_->requests;
    cluster_->Run(kKeysLast + absl::Seconds(75));
    cluster_->Await(Act("payer"));
    EXPECT_GT(cashier_->requests, requests);
    EXPECT_EQ(cashier_->receipts.size(), 1u);
  }
};
INSTANTIATE_TEST_SUITE_P(Seeds, ReusedIdTest, ::testing::Range<uint64_t>(1, 3));

TEST_P(ReusedIdTest, AnExpiredKeyThatComesAgainPaysAgain) {
  BeginWithPuppets(/*durable=*/false, /*durable_payer=*/false);
  ExpectTwoChargesFrom({"payer", "calls"});
}

TEST_P(ReusedIdTest, ADurableActorPaysAgainForAMemoryOnlyCaller) {
  BeginWithPuppets(/*durable=*/false, /*durable_payer=*/true);
  ExpectTwoChargesFrom({"kiosk"});
}

TEST_P(ReusedIdTest, AReplayKeepsTheKeyOfItsRun) {
  BeginWithPuppets(/*durable=*/true, /*durable_payer=*/true);
  cashier_->work = 1 * kj::SECONDS;
  std::vector<Task<void>> calls;
  for (int i = 0; i < 12; ++i) calls.push_back(Act(absl::StrCat("payer ", i)));
  cluster_->Run(absl::Milliseconds(500));
  const int before = cashier_->requests;
  cluster_->Kill("b");
  cluster_->Run(absl::Milliseconds(400));
  for (Task<void>& call : calls) cluster_->Await(std::move(call));
  EXPECT_EQ(before, 12);
  EXPECT_EQ(cashier_->charged["order"], 12);
}

// A node of 1.0.0-rc.1 takes the id of a replay from its call, so the run must have that id.
TEST_P(ReusedIdTest, AtFormatLevel1TheKeyFollowsFromTheCall) {
  const PretendedFormatLevel level(1);
  ExpectOneKeyForTwoCalls();
}

TEST_P(ReusedIdTest, ARunWithTheIdOfItsCallIsFoundOut) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kRunIdFromCall);
  ExpectOneKeyForTwoCalls();
}

TEST_P(FetchTest, AMethodThatAFailoverReplaysGetsItsEarlierAnswers) {
  int paid = 0;
  BeginAndTell([&](ActorContext& context) -> Task<void> {
    co_await Pay(context, "");
    co_await Pay(context, "order");
    ++paid;
    co_await context.Sleep(absl::Seconds(1));
  });
  cluster_->Run(absl::Milliseconds(500));
  cluster_->Kill(cluster_->PrimaryOf(client_->Get<Puppet>("payer").id()));
  ASSERT_TRUE(cluster_->RunUntil([&] { return paid == 2; }));
  EXPECT_EQ(cashier_->requests, 2);
}

TEST_P(FetchTest, AMethodCalledOneWayWaitsInItsRequestThroughAnOutageOfTheService) {
  int executions = 0, paid = 0;
  BeginAndTell([&](ActorContext& context) -> Task<void> {
    ++executions;
    co_await context.Sleep(absl::Seconds(1));
    for (int i = 0; i < 3; ++i) co_await Pay(context, std::to_string(i));
    ++paid;
  });
  cashier_->work = 15 * kj::SECONDS;  // Each attempt times out.
  cluster_->Run(absl::Minutes(2));
  cashier_->work = 20 * kj::MILLISECONDS;
  ASSERT_TRUE(cluster_->RunUntil([&] { return paid > 0; }, absl::Minutes(2)));
  EXPECT_EQ(executions, 1);
  EXPECT_THAT(cashier_->charged, ::testing::Each(::testing::Pair(::testing::_, 1)));
}

TEST_P(FetchTest, AMethodCalledOneWayGivesUpWhenItSaysSo) {
  BeginAndTell([this](ActorContext& context) -> Task<void> {
    co_await context.Sleep(absl::Seconds(1));
    co_await till_.Charge(context);
  });
  till_.request = {.url = url_, .body = "order", .give_up_after = absl::Seconds(30)};
  cashier_->Stop();
  cluster_->Run(absl::Seconds(32));
  EXPECT_THAT(till_.errors, ::testing::SizeIs(1));
}

TEST_P(FetchTest, AReplayMaySendOtherHeadersButNoOtherBody) {
  int executions = 0;
  BeginAndTell([&](ActorContext& context) -> Task<void> {
    ++executions;
    till_.request = {.url = url_, .body = executions < 3 ? "order" : "another order"};
    till_.request.headers = {{"Authorization", std::to_string(executions)}};
    co_await till_.Charge(context);
    co_await context.Sleep(absl::Minutes(1));
  });
  for (const bool paused : {false, true}) {
    cluster_->Run(absl::Milliseconds(500));
    const std::string node = cluster_->PrimaryOf(client_->Get<Puppet>("payer").id());
    cluster_->Kill(node);
    cluster_->Run(absl::Seconds(4));
    EXPECT_EQ(cluster_->world().log().Contains("a run is paused"), paused);
    executions = 1;
    cluster_->Restart(node);
    ASSERT_TRUE(cluster_->AwaitStable());
    executions = 2;
  }
  EXPECT_EQ(cashier_->requests, 1);
}

// The cashier checks that no key comes with two orders.
TEST_P(FetchTest, RacingTasksKeepTheirKeys) {
  bool paid = false;
  const auto sign_and_pay = [this](ActorContext& context, int order) -> Task<void> {
    co_await context.Offload([] {}).AsPromise();
    co_await Pay(context, std::to_string(order));
  };
  BeginAndTell([&](ActorContext& context) -> Task<void> {
    std::vector<Task<void>> tasks;
    for (int i = 0; i < 10; ++i) tasks.push_back(sign_and_pay(context, i));
    for (auto& task : tasks) co_await task;
    paid = true;
  });
  ASSERT_TRUE(cluster_->RunUntil([&] { return paid; }));
  EXPECT_EQ(cashier_->charged.size(), 10u);
}

TEST_P(FetchTest, APostIsRefusedInCodeThatIsNotReplayed) {
  BeginWithTill();
  for (const WebHeaders& headers : {WebHeaders(), WebHeaders{{"idempotency-key", "order 17"}}}) {
    till_.request.headers = headers;
    for (const char* place : {"timer", "activate", "deactivate", "read"}) {
      if (!headers.empty() && std::string_view(place) == "activate") continue;  // It is active.
      EXPECT_EQ(ChargeIn(place), 0) << place;
      EXPECT_THAT(till_.errors, ::testing::ElementsAre(HasSubstr("are not replayed"))) << place;
    }
  }
  EXPECT_GT(ChargeIn("reminder"), 0);
}

TEST_P(FetchTest, APostOfAChildNeedsAKeyOfItsOwn) {
  BeginWithTill();
  EXPECT_EQ(ChargeIn("child"), 0);
  EXPECT_THAT(till_.errors, ::testing::ElementsAre(HasSubstr("needs a header Idempotency-Key")));
  till_.request.headers = {{"idempotency-key", "order 17"}};
  EXPECT_GT(ChargeIn("child"), 0);
}

TEST_P(FetchTest, APostThatOnlyReadsIsSentFromEverywhere) {
  BeginWithTill();
  till_.request.read_only = true;
  for (const std::string& place : PlacesWithoutKey()) EXPECT_GT(ChargeIn(place), 0) << place;
}

TEST_P(FetchTest, AGetNeedsNoKey) {
  BeginWithTill();
  till_.request.body = "";
  for (const std::string& place : PlacesWithoutKey()) EXPECT_GT(ChargeIn(place), 0) << place;
}

TEST_P(FetchTest, APostOfAPoolNeedsAKeyOfItsOwn) {
  BeginWithTill();
  cluster_->Await(client_->Pool<Hand>().Touch(""));
  EXPECT_EQ(cashier_->requests, 0);
  EXPECT_THAT(till_.errors, ::testing::ElementsAre(HasSubstr("needs a header Idempotency-Key")));
  till_.request.headers = {{"idempotency-key", "order 17"}};
  for (int i = 0; i < 2; ++i) cluster_->Await(client_->Pool<Hand>().Touch(""));
  EXPECT_EQ(cashier_->charged["order"], 1);
}

TEST_P(FetchTest, AReplayWaitsWhileTheServiceIsStillWorking) {
  int paid = 0;
  BeginAndTell([&](ActorContext& context) -> Task<void> {
    co_await context.Sleep(absl::Seconds(1));
    co_await Pay(context, "order");
    ++paid;
  });
  cashier_->work = 8 * kj::SECONDS;
  cashier_->answers_conflicts = true;
  ASSERT_TRUE(cluster_->RunUntil([&] { return cashier_->requests == 1; }));
  cluster_->Kill(cluster_->PrimaryOf(client_->Get<Puppet>("payer").id()));
  ASSERT_TRUE(cluster_->RunUntil([&] { return paid == 1; }, absl::Minutes(2)));
  EXPECT_GT(cashier_->conflicts, 0);
}

TEST_P(FetchTest, AReplaySendsNothingThatIsTooOldOrMayNotBeRetried) {
  BeginAndTell([this](ActorContext& context) -> Task<void> {
    co_await context.Sleep(absl::Seconds(1));
    co_await till_.Charge(context);
  });
  till_.request = {.url = url_, .body = "order", .may_retry = GetParam() % 2 == 0};
  if (till_.request.may_retry) till_.request.give_up_after = absl::Milliseconds(50);
  cashier_->work = 8 * kj::SECONDS;
  ASSERT_TRUE(cluster_->RunUntil([&] { return cashier_->requests == 1; }));
  cluster_->Pause(cluster_->PrimaryOf(client_->Get<Puppet>("payer").id()));
  ASSERT_TRUE(cluster_->RunUntil([&] { return !till_.errors.empty(); }));
  EXPECT_THAT(till_.errors[0], HasSubstr("its outcome is unknown"));
  EXPECT_EQ(cashier_->requests, 1);
}

TEST_P(FetchTest, ManyActorsWaitForASlowServiceAtTheSameTime) {
  Begin();
  cashier_->work = 1 * kj::SECONDS;
  std::vector<kj::Promise<std::string>> bought;
  const absl::Time start = cluster_->world().machine("client").control().clock().Now();
  for (int i = 0; i < 300; ++i) {
    bought.push_back(Buy(absl::StrCat("shop", i), absl::StrCat("order", i))
                         .AsPromise()
                         .eagerlyEvaluate(nullptr));
  }
  for (auto& one : bought) cluster_->Await(kj::mv(one));
  EXPECT_LT(cluster_->world().machine("client").control().clock().Now() - start, absl::Seconds(12));
}

TEST_P(FetchTest, RequestsBeyondTheShareOfAServiceWaitForTheirTurn) {
  Begin();
  Host& host = cluster_->world().machine("client").control();
  ServiceBudget::Of(host).connections = 16;
  cashier_->work = 100 * kj::MILLISECONDS;
  const absl::Time start = host.clock().Now();
  std::vector<kj::Promise<WebAnswer>> sent;
  for (int i = 0; i < 20; ++i)
    sent.push_back(SimulatedWeb::Of(host).Send({.url = url_, .body = "x", .may_retry = false}));
  sent.erase(sent.begin() + 2, sent.begin() + 6);  // Two have a place, and two wait.
  for (auto& one : sent) cluster_->Await(kj::mv(one));
  EXPECT_EQ((host.clock().Now() - start) / absl::Milliseconds(100), 16 / 4);
}

TEST_P(FetchTest, ARetryWaitsAsLongAsTheServiceAsks) {
  Begin();
  Host& host = cluster_->world().machine("client").control();
  const absl::Time start = host.clock().WallNow();
  const std::vector<std::string> asked = {
      "2",
      absl::FormatTime("%a, %d %b %Y %H:%M:%S GMT", start + absl::Seconds(6), absl::UTCTimeZone()),
      "3600"};
  std::vector<int64_t> seconds;
  WebClient::Of(host).SetFake([&](const WebRequest&) -> Task<WebAnswer> {
    seconds.push_back((host.clock().WallNow() - start) / absl::Seconds(1));
    return kj::Promise<WebAnswer>(
        WebAnswer{429, {{"Retry-After", asked.at(seconds.size() - 1)}}, ""});
  });
  EXPECT_EQ(cluster_->Await(WebClient::Of(host).Send({.url = url_})).status, 429u);
  EXPECT_THAT(seconds, ::testing::ElementsAre(0, 2, ::testing::AnyOf(5, 6)));
}

TEST_P(FetchTest, AWebhookArrivesAsItWasSent) {
  Begin();
  const auto url = absl::StrCat("http://", cluster_->world().Ip("a"), ":7100/webhooks/Kiosk/x/");
  auto& web = SimulatedWeb::Of(cluster_->world().machine("client").control());
  const auto send = [&](const std::string& method,
                        const char* signature = "abc:", const char* body = "{not JSON") {
    return cluster_->Await(
        web.Send({.url = url + method,
                  .body = body,
                  .content_type = "text/odd",
                  .headers = {{"X-Signature", signature}, {"Webhook-Id", "7"}}}));
  };
  EXPECT_EQ(send("notify").status, 200u);
  EXPECT_EQ(send("notify", "signed anew:").status, 200u);  // The actor is not called again.
  EXPECT_EQ(send("notify", "abc:", "another event").status, 422u);
  EXPECT_EQ(cluster_->Await(client_->Get<Kiosk>("x").Look()).notes, "abc:{not JSON");
  EXPECT_THAT(send("buy").body, HasSubstr("cannot receive webhooks"));
}

TEST_P(FetchTest, ADownNodeSendsCallsThatItCannotPassOnElsewhere) {
  Begin();
  cluster_->Partition("b", "c");
  cluster_->Run(absl::Seconds(5));
  const SharedMap map = cluster_->NewestMap();
  const auto out = std::ranges::find(map->nodes, NodeState::kDown, &NodeEntry::state);
  ASSERT_NE(out, map->nodes.end());
  std::string key = "x";
  while (cluster_->PrimaryOf({capnp::typeId<Kiosk>(), key}) == "a") key += "x";
  auto& web = SimulatedWeb::Of(cluster_->world().machine("client").control());
  const auto url =
      absl::StrCat("http://", cluster_->AddressOf(out->name), "/actors/Kiosk/", key, "/look");
  const auto answer = cluster_->Await(web.Send({.url = url, .may_retry = false}), absl::Seconds(3));
  EXPECT_EQ(answer.status, 503u);
  EXPECT_THAT(answer.body, HasSubstr("has marked this node down"));
}

TEST_P(FetchTest, AnErrorNamesTheServiceWithoutItsSecrets) {
  Begin();
  const auto error_of = [&](const std::string& url) {
    return ErrorOf(client_->Get<Kiosk>("x").Buy("order", url).AsPromise().ignoreResult());
  };
  cashier_->Stop();
  EXPECT_THAT(error_of(url_), HasSubstr("http://" + cluster_->world().Ip("cashier") + ": "));
  EXPECT_THAT(error_of(url_), ::testing::Not(HasSubstr("charges")));
  EXPECT_EQ(WithoutSecrets("https://ann:pw@pay.example/a@b?key=1"), "https://pay.example");
  EXPECT_THAT(error_of("ftp://x"), HasSubstr("expected"));
  EXPECT_EQ(cluster_->Await(client_->Get<Kiosk>("x").Look()).paid, 0u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, FetchTest, ::testing::Range<uint64_t>(1, 6));

}  // namespace
}  // namespace troupe
