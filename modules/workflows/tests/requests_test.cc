// Tests of requests against a provider that takes time, and of the queue before it.
#include "scene.h"
#include "troupe/fetch/web_partners.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

class WorkflowRequestsTest : public WorkflowScene {
 protected:
  void BeginWithProvider(testing::ProviderOptions options) {
    harness_.FakeProvider(
        [this](const WebRequest& request) {
          ledger_.push_back(request.body);
          return WebAnswer{201, {}, "id of " + request.body};
        },
        options);
    Begin();
  }
  static Compensation RefundOfAnswer(Flow& flow) {
    return flow.Later([](const WebAnswer& paid) {
      return WebRequest{.url = "https://pay.example/refunds", .body = "refund " + paid.body};
    });
  }
};

TEST_F(WorkflowRequestsTest, ARetryAsksUntilASlowProviderHasAnAnswer) {
  script_ = [](Flow& flow, Agency::Ref) -> Task<void> {
    const WebRequest charge = Request("charge");
    const WebAnswer answer = co_await Fetch(flow, charge);
    if (answer.status != 201) throw Error("declined");
  };
  BeginWithProvider({.takes = absl::Minutes(2)});
  Book();
  harness_.Advance(absl::Minutes(3));
  EXPECT_EQ(Ledger(), "charge");
  EXPECT_THAT(StatusOf(), StartsWith("completed"));
}

TEST_F(WorkflowRequestsTest, NothingIsSentUnderAKeyThatAnOutageHasMadeTooOld) {
  script_ = [](Flow& flow, Agency::Ref) -> Task<void> {
    const WebRequest charge = Request("charge");
    const RetryPolicy policy{.pause_min = absl::Minutes(2), .pause_max = absl::Minutes(2)};
    co_await Fetch(flow, charge, policy);
  };
  BeginWithProvider({});
  Book();
  harness_.AdvanceWallClocks(absl::Hours(25));
  harness_.Advance(absl::Seconds(10));
  EXPECT_EQ(Ledger(), "charge");
  EXPECT_THAT(StatusOf(), StartsWith("failed"));
}

TEST_F(WorkflowRequestsTest, TheQueueUsesUpNoTimeAndAFailoverLosesNobodyInIt) {
  script_ = [](Flow& flow, Agency::Ref) -> Task<void> {
    WebRequest payout = Request(flow.id());
    payout.may_retry = false;
    co_await Fetch(flow, payout);
  };
  harness_.With<WebPartners>(std::vector<WebPartner>{{.url = "https://pay.example", .at_once = 3}});
  BeginWithProvider({.takes = absl::Seconds(4)});
  for (int i = 0; i < 20; ++i) Book(std::to_string(i));
  harness_.Advance(absl::Seconds(10));
  EXPECT_EQ(ledger_.size(), 3u) << "each node may have one under way";
  harness_.Failover(At());
  harness_.Advance(absl::Seconds(100));
  int completed = 0;
  for (int i = 0; i < 20; ++i) completed += StatusOf(std::to_string(i)).starts_with("completed");
  EXPECT_EQ(completed, 19) << "only the one that was under way has an unknown outcome";
  EXPECT_EQ(ledger_.size(), 20u);
}

TEST_F(WorkflowRequestsTest, APartnerGetsNoMoreRequestsInASecondThanItAllows) {
  script_ = [](Flow& flow, Agency::Ref) -> Task<void> {
    std::vector<Task<WebAnswer>> sent;
    sent.reserve(50);
    for (int i = 0; i < 50; ++i) sent.push_back(Fetch(flow, Request("mail")));
    for (auto& one : sent) co_await one;
  };
  harness_.With<WebPartners>([] {
    return std::vector<WebPartner>{{.url = "https://PAY.example:443/v1", .per_second = 6}};
  });
  Begin();
  Book();
  harness_.Advance(absl::Seconds(10));
  EXPECT_EQ(ledger_.size(), 21u) << "its node is one of three";
}

TEST_F(WorkflowRequestsTest, ARefundFromAnAnswerIsSentWithoutTheCodeThatHasMadeIt) {
  script_ = [](Flow& flow, Agency::Ref) -> Task<void> {
    const WebRequest charge = Request("charge");
    const Compensation refund = RefundOfAnswer(flow);
    co_await flow.Undoable(Fetch(flow, charge), refund);
    co_await flow.Sleep(absl::Minutes(1));
  };
  BeginWithProvider({});
  Book();
  harness_.Advance(absl::Seconds(5));
  script_ = [](Flow& flow, Agency::Ref) -> Task<void> { co_await flow.Sleep(absl::Hours(1)); };
  Pass(2);
  ASSERT_THAT(StatusOf(), StartsWith("stuck"));
  Do(At().CompensateWorkflow("1"));
  harness_.Advance(absl::Seconds(5));
  EXPECT_EQ(Ledger(), "charge, refund id of charge");
}

TEST_F(WorkflowRequestsTest, ACancelledChargeIsFollowedUntilItsRefundCanBeMade) {
  script_ = [](Flow& flow, Agency::Ref) -> Task<void> {
    const WebRequest charge = Request("charge");
    const Compensation refund = RefundOfAnswer(flow);
    co_await flow.Undoable(Fetch(flow, charge), refund);
    co_await flow.Sleep(absl::Hours(1));
  };
  BeginWithProvider({.takes = absl::Seconds(30)});
  Book();
  Do(At().CancelWorkflow("1"));
  harness_.Advance(absl::Minutes(2));
  EXPECT_EQ(Ledger(), "charge, refund id of charge");
  EXPECT_THAT(StatusOf(), StartsWith("cancelled"));
}

TEST_F(WorkflowRequestsTest, ARefundWithoutAnAnswerIsADeadLetterThatNamesTheKey) {
  script_ = [](Flow& flow, Agency::Ref) -> Task<void> {
    const WebRequest charge = Request("charge");
    const Compensation refund = RefundOfAnswer(flow);
    const RetryPolicy twice{.attempts_max = 2};
    co_await flow.Undoable(Fetch(flow, charge, twice), refund);
  };
  statuses_["charge"] = 503;
  Begin();
  Book();
  harness_.Advance(absl::Seconds(5));
  const RepairReport dead = DeadLetters();
  ASSERT_EQ(dead.entries.size(), 1u);
  EXPECT_THAT(
      dead.entries[0].trouble,
      HasSubstr(std::string(FindHeader(requests_["charge"][0].headers, "Idempotency-Key"))));
}

TEST_F(WorkflowRequestsTest, ACompensationInAVariableCanBeWithdrawn) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    auto kept = flow.Later(partner).Note("kept"), withdrawn = flow.Later(partner).Note("withdrawn");
    flow.OnFailure(kept);
    flow.OnFailure(withdrawn);
    flow.Withdraw(withdrawn);
    throw Error("no");
    co_return;
  };
  Begin();
  Book();
  EXPECT_EQ(Ledger(), "kept");
}

}  // namespace
}  // namespace troupe
