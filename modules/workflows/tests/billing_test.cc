// The billing service in a Harness, which replays each workflow at each wake.
#include "billing.h"

#include <gmock/gmock.h>

#include "troupe/testing/harness.h"

namespace billing {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using troupe::WorkflowStatus;

class BillingTest : public ::testing::Test {
 protected:
  BillingTest() {
    harness_.Host<InvoiceActor>();
    harness_.Host<PlanActor>();
    harness_.Host<BooksActor>();
    harness_.FakeWeb([this](const troupe::WebRequest& request) {
      requests_.push_back(request.body);
      return request.body.starts_with("charge") ? charges_ : refunds_;
    });
    invoice_ = harness_.Get<Invoice>("i");
    plan_ = harness_.Get<Plan>("p");
  }
  void Do(troupe::Task<void> call) {
    harness_.Await(std::move(call));
    harness_.Advance(absl::Milliseconds(300));
  }
  void PassMonth() {
    harness_.AdvanceWallClocks(absl::Hours(30 * 24));
    harness_.Advance(absl::Seconds(2));
  }
  int64_t Total() { return harness_.Await(harness_.Get<Books>("main").Record(0)); }
  WorkflowStatus StatusOf(const auto& actor, const char* id) {
    return harness_.Await(actor.DescribeWorkflow(id)).getWorkflow().getStatus();
  }

  troupe::WebAnswer charges_{200, {}, ""}, refunds_{200, {}, ""};
  std::vector<std::string> requests_;
  troupe::testing::Harness harness_;
  Invoice::Ref invoice_;
  Plan::Ref plan_;
};

TEST_F(BillingTest, APlanBillsEachMonthUntilItIsCancelled) {
  Do(plan_.Bill("plan", 1, 30));
  PassMonth();
  PassMonth();
  Do(plan_.Bill("plan", 1, 30));  // The same start still does nothing.
  const auto shown = harness_.Await(plan_.DescribeWorkflow("plan"));
  EXPECT_EQ(shown.getWorkflow().getGeneration(), 2u);
  EXPECT_STREQ(shown.getSteps()[1].getActor().cStr(), "Invoice/p-3");
  Do(plan_.CancelWorkflow("plan"));
  EXPECT_EQ(harness_.ErrorOf(plan_.BillResult("plan"))->code(), troupe::kWorkflowCancelled);
  PassMonth();
  EXPECT_THAT(requests_, ElementsAre("charge p-1 30", "charge p-2 30", "charge p-3 30"));
  EXPECT_EQ(harness_.Await(plan_.Paid()), 90);
}

TEST_F(BillingTest, ACancellationReachesTheChildAndStopsItsRetries) {
  charges_.status = 503;
  refunds_.status = 404;  // The provider has never seen the charge.
  Do(plan_.Bill("plan", 1, 30));
  EXPECT_EQ(Total(), 30);
  Do(plan_.CancelWorkflow("plan"));
  const size_t sent = requests_.size();
  harness_.Advance(absl::Seconds(11));
  EXPECT_EQ(requests_.size(), sent) << "neither a retry, nor a refund that may overtake its charge";
  harness_.Advance(absl::Seconds(6));
  EXPECT_EQ(StatusOf(plan_, "plan"), WorkflowStatus::CANCELLED);
  EXPECT_EQ(StatusOf(harness_.Get<Invoice>("p-1"), "collect"), WorkflowStatus::CANCELLED);
  EXPECT_EQ(requests_.back(), "refund p-1 30");
  EXPECT_EQ(Total(), 0);
  EXPECT_EQ(harness_.Await(harness_.Get<Invoice>("p-1").Status()), "void");
}

TEST_F(BillingTest, ADeclinedChargeIsNotRefundedAndItsErrorKeepsItsClass) {
  charges_ = {402, {}, "no funds"};
  try {
    harness_.Await(plan_.Bill("plan", 1, 30).Result());
    ADD_FAILURE();
  } catch (const troupe::Error& error) {
    EXPECT_THAT(error.what(), HasSubstr("no funds"));
  }
  EXPECT_THROW(harness_.Await(harness_.Get<Invoice>("p-1").CollectResult("collect")),
               Declined::Error);
  EXPECT_THAT(requests_, ElementsAre("charge p-1 30"));
  EXPECT_EQ(Total(), 0);
}

TEST_F(BillingTest, AClientAwaitsTheResultWhileItSendsASignal) {
  Do(invoice_.Collect("1", 5000));
  const auto early = harness_.ErrorOf(invoice_.WithDeadline(absl::Seconds(1)).CollectResult("1"));
  EXPECT_EQ(early->code(), troupe::kWorkflowRunning);
  auto result = invoice_.CollectResult("1");
  harness_.Await(invoice_.Decide("1", true));
  EXPECT_EQ(harness_.Await(std::move(result), absl::Seconds(1)), 5000);
}

TEST_F(BillingTest, ARejectionIsNoApproval) {
  Do(invoice_.Collect("rejected", 5000));
  Do(invoice_.Decide("rejected", false));
  EXPECT_EQ(harness_.Fails(invoice_.CollectResult("rejected")), "rejected");
  Do(invoice_.Collect("waived", 5000));
  Do(invoice_.Waive("waived"));
  EXPECT_EQ(harness_.Await(invoice_.CollectResult("waived")), 0);
  EXPECT_THAT(requests_, ElementsAre());
}

TEST_F(BillingTest, AnAnswerThatSaysNothingAboutAnEarlierAttemptIsRefunded) {
  charges_.status = 503;
  Do(invoice_.Collect("1", 30));
  charges_.status = 409;
  harness_.Advance(absl::Seconds(2));
  EXPECT_EQ(StatusOf(invoice_, "1"), WorkflowStatus::RUNNING);
  charges_.status = 401;
  EXPECT_THROW(harness_.Await(invoice_.CollectResult("1")), Declined::Error);
  EXPECT_EQ(requests_.back(), "refund i 30");
}

TEST_F(BillingTest, ARetryWaitsForRetryAfter) {
  charges_ = {429, {{"Retry-After", "30"}}, ""};
  Do(invoice_.Collect("1", 30));
  harness_.AdvanceWallClocks(absl::Seconds(25));
  harness_.Advance(absl::Seconds(1));
  EXPECT_EQ(requests_.size(), 1u);
  charges_.status = 200;
  EXPECT_EQ(harness_.Await(invoice_.CollectResult("1")), 30);
}

TEST_F(BillingTest, ARefundOfAChargeThatIsRefusedIsRetriedAndThenReported) {
  charges_.status = 503;
  refunds_.status = 400;
  Do(invoice_.Collect("1", 30));
  Do(invoice_.CancelWorkflow("1"));
  harness_.Advance(absl::Seconds(15));  // So long, the refund waits for a lost charge.
  EXPECT_THAT(harness_.Fails(invoice_.CollectResult("1")), HasSubstr("answered 400"));
  EXPECT_EQ(std::ranges::count(requests_, "refund i 30"), 5);
  EXPECT_EQ(StatusOf(invoice_, "1"), WorkflowStatus::FAILED);
  EXPECT_EQ(harness_.Await(invoice_.Status()), "void");  // The others have still run.
}

}  // namespace
}  // namespace billing
