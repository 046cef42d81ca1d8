// What the callers of a workflow learn, and how a cancellation spreads (README.md, W10 and W16).
#include <thread>

#include "scene.h"
#include "troupe/actors/call_all.h"
#include "troupe/http/server/http_message.h"
#include "troupe/runtime/handoff.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::StartsWith;

class WorkflowStartsTest : public WorkflowScene {
 protected:
  WorkflowStartsTest() {
    Begin();
    script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
      co_await flow.Undoable(Fetch(flow, Request("charge")), flow.Later(Request("refund")));
      const Agency::Approve approval = co_await flow.Receive<Agency::Approve>();
      co_await partner.Note(approval.text);
    };
  }
  WorkflowStart AnswerTo(Started<std::string> start) {
    WorkflowStart answer = harness_.Await(start.Answer());
    harness_.Advance(absl::Milliseconds(200));
    return answer;
  }
  // Returns the name of the error's code in HTTP, after it has checked that in C++.
  template <typename Call>
  std::string CodeOf(Call call, ErrorCode expected) {
    const auto error = harness_.ErrorOf(std::move(call));
    if (!error) return "no error";
    EXPECT_EQ(error->code(), expected) << error->what();
    const std::string body = ProblemOf(*error, false).body;
    return body.substr(std::min(body.find("\"code\""), body.size()));
  }
};

TEST_F(WorkflowStartsTest, AStartSaysWhetherItHasStartedOne) {
  const WorkflowStart first = AnswerTo(At().Book("1", At("partner")));
  EXPECT_TRUE(first.started && !first.ended);
  EXPECT_EQ(first.run, harness_.Await(At().DescribeWorkflow("1")).getWorkflow().getRun().cStr());
  const WorkflowStart retry = AnswerTo(At().Book("1", At("partner")));
  EXPECT_TRUE(!retry.started && !retry.ended && retry.run == first.run);
  Do(At().Approve("1", "shipped"));
  const WorkflowStart late = AnswerTo(At().Book("1", At("partner")));
  EXPECT_TRUE(!late.started && late.ended && late.run == first.run);
  EXPECT_EQ(Ledger(), "charge, shipped");
}

TEST_F(WorkflowStartsTest, ARunThatHasEndedIsReplacedOnceAndTheNewOneHasNewKeys) {
  const std::string run = AnswerTo(At().Book("1", At("partner"))).run;
  EXPECT_FALSE(AnswerTo(At().BookAgain("1", run, At("partner"))).started) << "it still runs";
  Do(At().CancelWorkflow("1"));
  EXPECT_FALSE(AnswerTo(At().BookAgain("1", "another run", At("partner"))).started);

  const WorkflowStart again = AnswerTo(At().BookAgain("1", run, At("other"), "text"));
  EXPECT_TRUE(again.started && again.run != run);
  Do(At().Approve("1", "shipped"));
  EXPECT_EQ(harness_.Await(At().BookResult("1")), "receipt 1");
  EXPECT_THAT(harness_.Await(At("other").Notes()).notes, ElementsAre("shipped"));
  // These two are late retries.
  EXPECT_EQ(AnswerTo(At().BookAgain("1", run, At("other"), "text")).run, again.run);
  EXPECT_EQ(AnswerTo(At().Book("1", At("other"), "text")).run, again.run);
  EXPECT_EQ(Ledger(), "charge, refund, charge, shipped");
  EXPECT_NE(FindHeader(requests_["charge"].at(0).headers, "Idempotency-Key"),
            FindHeader(requests_["charge"].at(1).headers, "Idempotency-Key"));
}

TEST_F(WorkflowStartsTest, AWorkflowCanStartItsChildAgain) {
  script_ = [this](Flow& flow, Agency::Ref partner) -> Task<void> {
    if (flow.id() == "child") co_return (void) co_await partner.Note("declined");
    const WorkflowStart start = co_await partner.Book("child", partner).Answer();
    const auto first = co_await Settled(partner.BookResult("child"));
    declines_ = false;
    Write(flow, first.ok() ? "completed" : "failed");
    const std::string second = co_await partner.BookAgain("child", start.run, partner).Result();
    Write(flow, second);
  };
  Book();
  EXPECT_THAT(harness_.Await(At().Notes()).notes, ElementsAre("failed", "receipt child"));
}

// A Client with its own thread has no loop on which a task could go on.
TEST(KeepAnswer, NeedsNoLoopForTheCallsOfAnotherThread) {
  auto handoff = std::make_unique<Handoff<WorkflowStart>>();
  const auto answer = std::make_shared<WorkflowStart>();
  Task<void> start = workflows::KeepAnswer({handoff->Receiver(), handoff->completion()}, answer,
                                           workflows::Sender::kOtherThread);
  std::thread sender([&handoff] {
    kj::EventLoop loop;
    kj::WaitScope scope(loop);
    Task<WorkflowStart> value = kj::Promise<WorkflowStart>(WorkflowStart{true, "run"});
    Handoff<WorkflowStart>::Forward(std::move(*handoff), std::move(value)).Wait(scope);
  });
  start.Wait();
  sender.join();
  EXPECT_EQ(answer->run, "run");

  handoff = std::make_unique<Handoff<WorkflowStart>>();
  start = workflows::KeepAnswer({handoff->Receiver(), handoff->completion()}, answer,
                                workflows::Sender::kOtherThread);
  handoff = nullptr;
  EXPECT_THROW(start.Wait(), Error);
  EXPECT_THROW(Agency::Ref().Book("1", {}).Answer().Wait(), Error);
}

TEST_F(WorkflowStartsTest, EachStateThatRefusesACallHasACode) {
  statuses_["refund"] = 503;
  for (const char* id : {"running", "ended", "ending", "terminated"}) Book(id);
  Do(At().Approve("ended", "shipped"));
  Do(At().CancelWorkflow("ending"));
  Do(At().CancelWorkflow("terminated", true));
  EXPECT_EQ(CodeOf(At().Approve("never", ""), kWorkflowUnknown), R"("code":"workflow-unknown"})");
  EXPECT_EQ(CodeOf(At().BookResult("never"), kWorkflowUnknown), R"("code":"workflow-unknown"})");
  EXPECT_EQ(CodeOf(At().Approve("ended", ""), kWorkflowEnded), R"("code":"workflow-ended"})");
  EXPECT_EQ(CodeOf(At().CancelWorkflow("ended"), kWorkflowEnded), R"("code":"workflow-ended"})");
  EXPECT_EQ(CodeOf(At().Approve("ending", ""), kWorkflowEnding), R"("code":"workflow-ending"})");
  EXPECT_EQ(CodeOf(At().Book("ended", At()), kWorkflowIdTaken), R"("code":"workflow-id-taken"})");
  EXPECT_EQ(CodeOf(At().BookResult("terminated"), ErrorCode::kEnded), R"("code":"terminated"})");
  EXPECT_EQ(CodeOf(At().WithDeadline(absl::Seconds(1)).BookResult("running"), kWorkflowRunning),
            R"("code":"workflow-running"})");
  statuses_.clear();
  EXPECT_EQ(CodeOf(At().BookResult("ending"), kWorkflowCancelled),
            R"("code":"workflow-cancelled"})");
}

TEST_F(WorkflowStartsTest, TheCodeOfAResultIsNotAboutAnotherWorkflow) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    co_await flow.Undoable(partner.BookResult("never"), flow.Later(partner).Note("undone"));
  };
  Book();
  EXPECT_EQ(CodeOf(At().BookResult("1"), ErrorCode::kNone), "");
  EXPECT_EQ(Ledger(), "undone") << "the other workflow may have run long ago";
}

TEST_F(WorkflowStartsTest, ItsStatusSaysWhetherItTakesASignal) {
  statuses_["refund"] = 503;
  for (const char* id : {"running", "ending"}) Book(id);
  Do(At().CancelWorkflow("ending"));
  EXPECT_TRUE(harness_.Await(At().DescribeWorkflow("ending")).getWorkflow().getEnding());
  std::vector<std::string> seen;
  AgencyActor::before_note = [&seen](AgencyActor& self, std::string id) -> Task<void> {
    const auto status = StatusOfWorkflow(self.context(), id);
    if (status == WorkflowStatus::RUNNING) SignalWorkflow(self.context(), id, Agency::Retract{});
    seen.emplace_back(status ? kj::str(*status).cStr() : "unknown");
    co_return;
  };
  for (const char* id : {"running", "ending", "never"}) harness_.Await(At().Note(id));
  EXPECT_THAT(seen, ElementsAre("running", "ending", "unknown"));
}

TEST_F(WorkflowStartsTest, NoHelperSwallowsACancellationAndNoStepFollowsIt) {
  script_ = [](Flow& flow, auto) -> Task<void> {
    const auto sleep = [&flow](int hours) { return flow.Sleep(absl::Hours(hours)); };
    const std::vector<int> hours = {1, 2};
    const std::string& how = flow.id();
    if (how == "settled") co_await Settled(sleep(1));
    if (how == "all") co_await CallAll(hours, sleep);
    if (how == "first") co_await Settled(flow.First(sleep(1), sleep(2)));
    if (how == "then") co_await sleep(1).AsPromise().catch_([](kj::Exception&&) {});
    try {
      if (how == "catch") co_await sleep(1);
    } catch (...) {
      flow.log().Info("the cancellation is ignored");
    }
    Write(flow, "booked by " + how);
  };
  for (const char* how : {"settled", "all", "first", "then", "catch"}) {
    Book(how);
    Do(At().CancelWorkflow(how));
    EXPECT_EQ(StatusOf(how), "cancelled: the workflow was cancelled") << how;
  }
  EXPECT_THAT(harness_.Await(At().Notes()).notes, IsEmpty());
}

// Each generation starts a child, and goes on after a signal.
class WorkflowHeirsTest : public WorkflowStartsTest {
 protected:
  WorkflowHeirsTest() {
    script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
      if (flow.key() == "partner") {
        flow.OnFailure(flow.Later(partner).Note("undone " + flow.id()));
        co_return (void) co_await flow.Receive<Agency::Approve>();
      }
      const Agency::Approve next = co_await flow.Receive<Agency::Approve>();
      if (next.text == "fail") throw Error("no");
      co_await partner.Book(next.text, partner);
      flow.ContinueAs().Book(partner, "");
    };
    Book();
    for (const char* child : {"a", "b", "c"}) Do(At().Approve("1", child));
    Do(At("partner").Approve("b", "ends"));
  }
};

TEST_F(WorkflowHeirsTest, ASuccessorThatFailsCancelsTheChildrenThatStillRun) {
  Do(At().Approve("1", "fail"));
  EXPECT_EQ(Ledger(), "undone a, undone c");
  std::vector<std::string> cancelled;
  const auto shown = harness_.Await(At().DescribeWorkflow("1"));
  for (const auto step : shown.getSteps()) {
    if (step.getKind() == schema::WorkflowStep::Kind::CANCEL_CHILD)
      cancelled.emplace_back(step.getWorkflow().cStr());
  }
  EXPECT_THAT(cancelled, ElementsAre("a", "c")) << "it forgets a child that has ended";
}

TEST_F(WorkflowHeirsTest, ASuccessorThatIsCancelledCancelsThem) {
  Do(At().CancelWorkflow("1"));
  EXPECT_THAT(StatusOf(), StartsWith("cancelled"));
  EXPECT_EQ(Ledger(), "undone a, undone c");
}

TEST_F(WorkflowHeirsTest, ASuccessorThatIsTerminatedCancelsThem) {
  Do(At().CancelWorkflow("1", true));
  EXPECT_EQ(Ledger(), "undone a, undone c");
  EXPECT_THAT(StatusOf("b", "partner"), HasSubstr("completed"));
}

}  // namespace
}  // namespace troupe
