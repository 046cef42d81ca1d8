// A bug makes a workflow stuck, until a corrected build or an operator ends that (README.md, W13).
#include "scene.h"
#include "troupe/actors/call_all.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::StartsWith;

class WorkflowBugsTest : public WorkflowScene {
 protected:
  WorkflowBugsTest() { Begin(); }
  bool Retry(const std::string& id = "1") {
    const bool was_stuck = harness_.Await(At().RetryStuckWorkflow(id));
    harness_.Advance(absl::Milliseconds(200));
    return was_stuck;
  }
  bool LetFail(const std::string& id = "1") {
    const bool was_stuck = harness_.Await(At().FailStuckWorkflow(id));
    harness_.Advance(absl::Milliseconds(200));
    return was_stuck;
  }
};

TEST_F(WorkflowBugsTest, ABugInAStepIsNoErrorThatTheWorkflowCanCatch) {
  script_ = [this](Flow& flow, Agency::Ref partner) -> Task<void> {
    co_await Pay(flow, partner);
    try {
      flow.Step("ship", [this](AgencyActor& self) {
        self.state_.notes.emplace_back("shipped");
        MayThrowBug();
      });
    } catch (const Error&) {
      Write(flow, "sold out");
    }
  };
  Book();
  Pass(30);
  EXPECT_THAT(StatusOf(), StartsWith("stuck: its code has thrown an exception that is no "
                                     "troupe::Error: no such shelf"));
  has_bug_ = false;
  EXPECT_TRUE(Retry());
  EXPECT_EQ(StatusOf(), "completed: ");
  EXPECT_FALSE(Retry());
  EXPECT_THAT(harness_.Await(At().Notes()).notes, ElementsAre("shipped"));
  EXPECT_EQ(Ledger(), "paid");
}

TEST_F(WorkflowBugsTest, ACoroutineThatIsCutShortIsABug) {
  static constexpr auto kMove = [](Agency::Ref partner) -> Task<void> {
    co_await partner.Note("debited");
    co_await partner.Note("credited");
  };
  script_ = [this](Flow&, Agency::Ref partner) -> Task<void> {
    auto moved = kMove(partner);
    if (!has_bug_) co_await moved;
  };
  Book();
  Pass(30);
  EXPECT_THAT(StatusOf(), ::testing::AllOf(StartsWith("stuck: "), HasSubstr("await its task")));
  has_bug_ = false;
  EXPECT_TRUE(Retry());
  EXPECT_EQ(StatusOf(), "completed: ");
  EXPECT_EQ(Ledger(), "debited, credited");
}

TEST_F(WorkflowBugsTest, ABugInAReplayWaitsAlsoWhileACallIsOpen) {
  has_bug_ = false;
  script_ = [this](Flow& flow, Agency::Ref partner) -> Task<void> {
    auto paying = Pay(flow, partner);
    MayThrowBug();
    co_await paying;
  };
  harness_.NextCall(At("partner"), "note").Waits(absl::Seconds(1));
  Book();
  has_bug_ = true;
  harness_.Advance(absl::Seconds(2));
  EXPECT_THAT(StatusOf(), StartsWith("stuck: "));
  has_bug_ = false;
  Pass(1);
  EXPECT_EQ(StatusOf(), "completed: ");
  EXPECT_EQ(Ledger(), "paid");
}

TEST_F(WorkflowBugsTest, ABugOfACalledMethodCanBeCaught) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    const auto outcome = co_await Settled(partner.Note("bug"));
    Write(flow, absl::StrCat(outcome.error().is_bug(), " ", outcome.error().what()));
  };
  Book();
  EXPECT_EQ(StatusOf(), "completed: ");
  EXPECT_THAT(harness_.Await(At().Notes()).notes, ElementsAre("1 no such shelf"));
}

TEST_F(WorkflowBugsTest, ARetryCallsAMethodAgainThatHasHadNoEffectAndPausesEachTime) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    co_await Pay(flow, partner);
    co_await partner.Note("bug");
  };
  Book();
  for (int i = 0; i < 100; ++i) {
    harness_.Advance(absl::Milliseconds(100));
    ASSERT_THAT(StatusOf(), StartsWith("stuck: it has not caught a bug of the call Agency.note on "
                                       "Agency/partner: no such shelf"));
  }
  EXPECT_THAT(attempts_["bug"], ::testing::AllOf(::testing::Ge(4), ::testing::Le(7)));
  Pass(30);
  harness_.Failover(At());
  has_bug_ = false;
  EXPECT_TRUE(Retry());
  EXPECT_EQ(StatusOf(), "completed: ");
  EXPECT_EQ(Ledger(), "paid, bug");
}

TEST_F(WorkflowBugsTest, ARetryDoesNotCallAMethodAgainThatHasHadAnEffect) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    co_await Pay(flow, partner);
    co_await partner.Note("bug after an effect");
  };
  Book();
  has_bug_ = false;
  Retry();
  Pass(10);
  EXPECT_THAT(StatusOf(),
              HasSubstr(", which has had an effect and is not repeated: no such shelf"));
  EXPECT_TRUE(LetFail());
  EXPECT_EQ(StatusOf(), "failed: no such shelf");
  EXPECT_EQ(Ledger(), "paid, effect, refunded");
}

TEST_F(WorkflowBugsTest, ARetryRepeatsOnlyTheCallsWhoseBugsWereNotCaught) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    co_await Settled(partner.Note("bug that is caught"));
    auto late = partner.Note("bug that is awaited late");
    auto never = partner.Note("bug that is never awaited");
    co_await flow.Sleep(absl::Milliseconds(10));
    const std::vector<std::string> texts = {"bug 1", "good", "bug 2"};
    auto all = CallAll(texts, [&](const std::string& text) { return partner.Note(text); });
    auto outcomes = co_await all;
    for (auto& outcome : outcomes) outcome.value();
    co_await late;
  };
  Book();
  EXPECT_THAT(StatusOf(), StartsWith("stuck: "));
  has_bug_ = false;
  Retry();
  EXPECT_EQ(StatusOf(), "completed: ");
  EXPECT_THAT(ledger_,
              ::testing::UnorderedElementsAre("good", "bug that is awaited late",
                                              "bug that is never awaited", "bug 1", "bug 2"));
}

TEST_F(WorkflowBugsTest, ACallIsNotRepeatedIfLaterStepsDependOnItsBug) {
  script_ = [](Flow&, Agency::Ref partner) -> Task<void> {
    auto outcome = co_await Settled(partner.Note("bug"));
    if (!outcome.ok()) co_await partner.Note("apology");
    outcome.value();
  };
  Book();
  has_bug_ = false;
  Retry();
  Pass(10);
  EXPECT_THAT(StatusOf(), StartsWith("stuck: it has not caught a bug of the call"));
  EXPECT_EQ(Ledger(), "apology");
}

TEST_F(WorkflowBugsTest, ARepeatedCallIsNotMadeAgainWhenALaterStepThrows) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    for (int i = 0; i < 250; ++i) flow.Commit();  // So the workflow stays in memory.
    co_await partner.Note("bug");
    Write(flow, "before");
    try {
      flow.Step("spoil", [] { throw Error("no"); });
    } catch (const Error&) {
    }
  };
  Book();
  has_bug_ = false;
  Retry();
  EXPECT_EQ(StatusOf(), "completed: ");
  EXPECT_EQ(Ledger(), "bug");
}

TEST_F(WorkflowBugsTest, OneThatIsToldToFailRunsTheCompensationsThatItNotesBeforeItsBug) {
  script_ = [this](Flow& flow, Agency::Ref partner) -> Task<void> {
    co_await partner.Note("taken " + flow.id());
    flow.OnFailure(flow.Later(partner).Note("put back " + flow.id()));
    if (flow.id() == "function") MayThrowBug();
    if (flow.id() == "step") flow.Step("ship", [this] { MayThrowBug(); });
    co_await flow.Receive<Agency::Approve>();
  };
  for (const char* id : {"function", "step", "healthy"}) Book(id);
  ledger_.clear();
  EXPECT_FALSE(LetFail("healthy"));
  EXPECT_TRUE(LetFail("function"));
  Do(At().CompensateWorkflow("step"));
  EXPECT_EQ(Ledger(), "put back function, put back step");
  EXPECT_EQ(StatusOf("step"), "failed: no such shelf");
  EXPECT_THAT(StatusOf("healthy"), StartsWith("running"));
  EXPECT_FALSE(harness_.ErrorOf(At().BookResult("function"))->is_bug())
      << "a parent would be stuck";
}

TEST_F(WorkflowBugsTest, ABugInACompensationWaitsForItsFix) {
  static const bool* has_bug = nullptr;
  has_bug = &has_bug_;
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    co_await Pay(flow, partner, flow.id() + " ");
    flow.OnFailure(flow.Later("restock", [](AgencyActor&) {
      if (*has_bug) throw std::out_of_range("no such shelf");
    }));
    throw Error("no");
  };
  for (const char* id : {"fixed", "given up"}) Book(id);
  Pass(5);
  EXPECT_THAT(StatusOf("fixed"), StartsWith("stuck: "));
  LetFail("given up");
  Pass(5);
  EXPECT_THAT(StatusOf("given up"), HasSubstr("it has given up the compensation \"restock\""));
  has_bug_ = false;
  Retry("fixed");
  EXPECT_EQ(StatusOf("fixed"), "failed: no");
  EXPECT_EQ(Ledger(), "fixed paid, given up paid, given up refunded, fixed refunded");
  EXPECT_EQ(DeadLetters().count, 1u);
}

TEST_F(WorkflowBugsTest, ATaskThatHasLostARaceMayFail) {
  script_ = [](Flow& flow, auto) -> Task<void> {
    const auto fail = []() -> Task<void> {
      throw Error("no");
      co_return;
    };
    Task<void> ready = ReadyNow(), failed = fail();
    if (flow.id() == "raced") co_await flow.First(ready, failed);
  };
  for (const char* id : {"raced", "forgotten"}) Book(id);
  EXPECT_EQ(StatusOf("raced"), "completed: ");
  EXPECT_EQ(StatusOf("forgotten"), "failed: nobody has awaited the task, which has failed: no");
}

TEST_F(WorkflowBugsTest, AStepThatKeepsFailingIsInTheStatusWithItsPartner) {
  script_ = [](Flow& flow, auto) -> Task<void> { co_await Fetch(flow, Request("charge")); };
  statuses_["charge"] = 503;
  for (const char* id : {"1", "2", "3"}) Book(id);
  harness_.Advance(absl::Seconds(2));
  constexpr char kWhat[] = "a request of a workflow to https://pay.example keeps failing";
  EXPECT_THAT(Notices(),
              HasSubstr(std::string(kWhat) + ", and is retried: 3, such as at Agency/own"));
  Do(At().CancelWorkflow("1", true));
  Do(At().CancelWorkflow("2"));
  EXPECT_THAT(Notices(), HasSubstr(std::string(kWhat) + ", and is retried: 1,"));
  statuses_.clear();
  harness_.Advance(absl::Seconds(11));
  EXPECT_EQ(Notices(), "");
}

}  // namespace
}  // namespace troupe
