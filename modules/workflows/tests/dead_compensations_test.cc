// What a workflow leaves to an operator, and what a retry of that does (README.md, W14 and W15).
#include "scene.h"
#include "troupe/workflows/recorded_request.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::StartsWith;

class DeadCompensationsTest : public WorkflowScene {
 protected:
  DeadCompensationsTest() { Begin(); }

  // Lets a workflow fail whose refund gets this status, until it has given that up.
  void FailToRefund(unsigned status) {
    script_ = [this](Flow& flow, auto) -> Task<void> {
      flow.OnFailure(flow.Later(refund_, policy_));
      throw Error("no");
      co_return;
    };
    statuses_[refund_.body] = status;
    Book();
    Pass(6);
    statuses_.clear();
  }
  std::set<std::string> Keys() {
    std::set<std::string> keys;
    for (const WebRequest& sent : requests_[refund_.body])
      keys.emplace(FindHeader(sent.headers, "Idempotency-Key"));
    return keys;
  }
  RepairEntry OnlyDeadLetter() {
    const RepairReport report = DeadLetters();
    EXPECT_EQ(report.count, 1u);
    return report.entries.empty() ? RepairEntry() : report.entries[0];
  }
  uint64_t Retry() { return DeadLetters(RepairAction::kRetry).count; }

  WebRequest refund_ = Request("refund");
  RetryPolicy policy_{.attempts_max = 5};
};

TEST_F(DeadCompensationsTest, ARefusedRefundShowsItsRequestAndIsSentUnderANewKey) {
  refund_ = {.url = "https://ann:letmein@pay.example/refunds?order=7&token=abc",
             .body = R"({"cents": 450, "card": {"number": "4242"}})",
             .headers = {{"Authorization", "Bearer sk_live_1234"}}};
  FailToRefund(402);
  const RepairEntry dead = OnlyDeadLetter();
  EXPECT_EQ(dead.what,
            "compensation \"request to https://pay.example\" of workflow \"1\" of Agency/own: POST "
            R"(/refunds?order=7&token=<secret> {"cents": 450, "card":"<secret>"})");
  EXPECT_THAT(dead.trouble, HasSubstr("answered 402; the last answer was: no"));
  EXPECT_EQ(dead.params, "");
  EXPECT_EQ(Keys().size(), 1u);

  harness_.AdvanceWallClocks(absl::Hours(100));
  EXPECT_EQ(StatusOf(), "gone: ");
  EXPECT_EQ(Retry(), 1u);
  EXPECT_THAT(ledger_, ElementsAre(refund_.body));
  EXPECT_EQ(Keys().size(), 2u);
  EXPECT_EQ(FindHeader(requests_[refund_.body].back().headers, "Authorization"),
            "Bearer sk_live_1234");
  EXPECT_EQ(DeadLetters().count, 0u);
}

TEST_F(DeadCompensationsTest, AKeyOfTheProgramIsReplacedAfterARefusal) {
  refund_.headers = {{"idempotency-key", "mine"}};
  FailToRefund(400);
  Retry();
  EXPECT_EQ(Keys().size(), 2u);
}

TEST_F(DeadCompensationsTest, ARefundWithAnUnknownOutcomeKeepsItsKeyThroughAllRetries) {
  FailToRefund(503);
  statuses_["refund"] = 401;  // This says nothing about the earlier attempts.
  Retry();
  Pass(6);
  EXPECT_THAT(OnlyDeadLetter().what, HasSubstr(" of workflow \"1\" of Agency/own: POST /refund"));
  statuses_.clear();
  Retry();
  EXPECT_EQ(Ledger(), "refund");
  EXPECT_EQ(Keys().size(), 1u);
}

TEST_F(DeadCompensationsTest, ARefundIsNotSentWhenItsKeyMayBeForgotten) {
  policy_.key_lifetime = absl::Hours(2);
  FailToRefund(503);
  harness_.AdvanceWallClocks(absl::Hours(2));
  Retry();
  const RepairEntry dead = OnlyDeadLetter();
  EXPECT_THAT(dead.trouble, HasSubstr("is not sent again, because the service may have forgotten"));
  EXPECT_THAT(dead.effects, ElementsAre(HasSubstr(*Keys().begin())));
  EXPECT_EQ(Retry(), 0u);
  EXPECT_THAT(ledger_, IsEmpty());
}

TEST_F(DeadCompensationsTest, ARefundThatMayNotBeRetriedIsSentAgainOnlyAfterARefusal) {
  refund_.may_retry = false;
  FailToRefund(402);
  statuses_["refund"] = 503;
  EXPECT_EQ(Retry(), 1u);
  EXPECT_THAT(OnlyDeadLetter().effects, ElementsAre(HasSubstr("does not recognize a retry")));
  EXPECT_EQ(requests_["refund"].size(), 2u);
}

TEST_F(DeadCompensationsTest, ACallThatHasHadAnEffectIsNeitherRepeatedNorRetried) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    flow.OnFailure(flow.Later(partner).Note("declined after an effect"));
    throw Error("no");
    co_return;
  };
  Book();
  Pass(6);
  EXPECT_THAT(OnlyDeadLetter().params, HasSubstr("declined after an effect"));
  EXPECT_EQ(Retry(), 0u);
  EXPECT_EQ(Ledger(), "effect");
}

TEST_F(DeadCompensationsTest, TheRetryOfAWorkflowThatCompensatesIsANewRun) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    if (flow.id() == "undo") co_return (void) co_await partner.Note("declined");
    flow.OnFailure(flow.Later(flow.Get<Agency>("helper")).Book("undo", partner));
    throw Error("no");
  };
  Book();
  Pass(6);
  declines_ = false;
  EXPECT_EQ(Retry(), 1u);
  EXPECT_EQ(StatusOf("undo", "helper"), "completed: ");
  EXPECT_EQ(Ledger(), "declined");
}

TEST_F(DeadCompensationsTest, ATerminationLeavesOnlyWhatIsDueAndHasNotRun) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    flow.OnFailure(flow.Later(partner).Note("committed"));
    flow.Commit();
    flow.OnFailure(flow.Later(partner).Note("due"));
    const Compensation withdrawn = flow.Later(partner).Note("withdrawn");
    flow.OnFailure(withdrawn);
    flow.Withdraw(withdrawn);
    co_await Settled(flow.Undoable(partner.Note("full"), flow.Later(partner).Note("not done")));
    flow.OnFailure(flow.Later(Request("refund")));
    co_await Settled(flow.Undoable(partner.Note("full"), flow.Later(partner).Note("not done")));
    flow.OnFailure(flow.Later(partner).Note("has run"));
    throw Error("no");
  };
  statuses_["refund"] = 503;
  Book();
  Do(At().CancelWorkflow("1", true));
  EXPECT_EQ(DeadLetters().entries.at(0).trouble,
            "its workflow was terminated; the last answer was: no");
  statuses_.clear();
  EXPECT_EQ(Retry(), 2u);
  EXPECT_THAT(ledger_, ::testing::UnorderedElementsAre("has run", "refund", "due"));
  EXPECT_EQ(Keys().size(), 1u);
}

TEST_F(DeadCompensationsTest, TheCompensationOfAStepThatIsUnderWayIsNotRetriedBlindly) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> { co_await Pay(flow, partner); };
  harness_.NextCall(At("partner"), "note").Waits(absl::Seconds(5));
  Book();
  Erase();
  const RepairEntry dead = OnlyDeadLetter();
  EXPECT_EQ(dead.trouble, "the actor of its workflow was erased");
  EXPECT_THAT(dead.effects, ElementsAre(HasSubstr("needs this compensation only if it has")));
}

TEST_F(DeadCompensationsTest, AWorkflowThatErasesItsActorLeavesOnlyWhatOthersOwe) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    co_await Pay(flow, partner, flow.id() + " ");
    if (flow.id() == "waits") co_await flow.Receive<Agency::Approve>();
    flow.Step("erase", [](AgencyActor& self) { self.context().Erase(); });
  };
  for (const char* id : {"waits", "erases"}) Book(id);
  EXPECT_EQ(Retry(), 1u);
  EXPECT_EQ(Ledger(), "waits paid, erases paid, waits refunded");
}

TEST_F(DeadCompensationsTest, ADeclaredErrorOfAOneWayCallIsKeptUnlessItMayBeIgnored) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    co_return flow.Step("tell", [partner](AgencyActor& self) {
      self.context().Tell(partner).Note("declined");
      self.context().Tell(partner, {.ignore_declared_errors = true}).Note("full");
    });
  };
  Book();
  EXPECT_THAT(OnlyDeadLetter().params, HasSubstr("declined"));
}

TEST(RecordedRequest, HidesSecretsInEachKindOfBody) {
  const auto show = [](std::string body, std::string type = "application/json") {
    const WebRequest request{.url = "https://pay.example/bot12345678/send",
                             .body = std::move(body),
                             .content_type = std::move(type),
                             .headers = {{"X-Api-Key", "12345678"}}};
    return workflows::RecordedRequest{request}.Show();
  };
  EXPECT_EQ(show(""), "GET /bot<secret>/send");
  EXPECT_EQ(
      show(R"([{"note": "a \"key\": 1", "apiKey" : "x,\"}", "cents": 5}])"),
      R"(POST /bot<secret>/send [{"note": "a \"key\": 1", "apiKey" :"<secret>", "cents": 5}])");
  EXPECT_THAT(show("cents=5&password=abc", "application/x-www-form-urlencoded"),
              HasSubstr(" cents=5&password=<secret>"));
  EXPECT_THAT(show("<a><password>abc</password></a>", "text/xml"), Not(HasSubstr("abc")));
  EXPECT_THAT(show(R"({"secret": "abc)" + std::string(9000, 'x')), Not(HasSubstr("abc")));
  EXPECT_THAT(show("refund 5"), StartsWith("POST /bot<secret>/send refund 5"));
}

}  // namespace
}  // namespace troupe
