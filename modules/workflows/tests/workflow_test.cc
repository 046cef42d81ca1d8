// What a workflow does without faults of nodes. Even seeds have a durable type.
#include "agency.h"
#include "troupe/actors/client_access.h"
#include "troupe/http/json/json_calls.h"
#include "troupe/ops/status/findings.h"
#include "troupe/workflows/run/checksums.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class WorkflowTest : public WorkflowFixture {
 protected:
  static Task<void> Trip(Flow& flow, Agency::Ref partner) {
    co_await flow.Undoable(partner.Note("flight"), flow.Later(partner).Note("no flight"));
    co_await flow.Undoable(partner.Note("hotel"), flow.Later(partner).Note("no hotel"));
    const auto approval = co_await flow.Receive<Agency::Approve>(absl::Hours(72));
    Write(flow, approval->text);
  }
  WorkflowTest() { script_ = Trip; }
};

TEST_P(WorkflowTest, WaitsForDaysWithoutAnObjectAndHoldsUpNoCall) {
  const auto frames = std::make_shared<int>();
  script_ = [&](Flow& flow, Agency::Ref partner) -> Task<void> {
    const auto counted = frames;
    co_await Trip(flow, partner);
  };
  Begin();
  Book();
  Pass(absl::Hours(71));
  EXPECT_EQ(frames.use_count(), 1);
  EXPECT_THAT(StatusOf(), HasSubstr("running: waits for signal \"approve\" until 2"));
  EXPECT_EQ(cluster_->Await(At().DescribeWorkflow("1")).getSteps().size(), 5u);
  cluster_->Await(At().Note("meanwhile"));
  Do(At().Approve("1", "yes"));
  EXPECT_EQ(StatusOf(), "completed: ");
  EXPECT_THAT(Notes(), ElementsAre("meanwhile", "yes"));
  EXPECT_THAT(Notes("partner"), ElementsAre("flight", "hotel"));
}

TEST_P(WorkflowTest, CompensatesInReverseAfterATimeOut) {
  Begin();
  Book();
  Pass(absl::Hours(72));
  EXPECT_EQ(StatusOf(), "failed: the signal \"approve\" has not come in time");
  EXPECT_THAT(Notes("partner"), ElementsAre("flight", "hotel", "no hotel", "no flight"));
  EXPECT_THAT(ErrorOf(At().Approve("1", "yes")), HasSubstr(" has ended already"));
}

TEST_P(WorkflowTest, AnIdStartsOneWorkflowUntilItIsForgotten) {
  script_ = [](Flow& flow, auto) -> Task<void> { co_return Write(flow, flow.id()); };
  Begin();
  for (const char* id : {"1", "10", "1", "2"}) Book(id);
  EXPECT_THAT(ErrorOf(At().Book("1", At())), HasSubstr("was started before with other arguments"));
  EXPECT_THAT(ErrorOf(At().Book("", At())), HasSubstr(": expected an id of 1 to "));
  EXPECT_THAT(ErrorOf(At().Book("3", At(), std::string(1 << 20, 'x'))),
              HasSubstr("a workflow cannot keep "));
  EXPECT_EQ(cluster_->Await(At().ListWorkflows()).getWorkflows().size(), 3u);
  EXPECT_STREQ(cluster_->Await(At().ListWorkflows("1", 1)).getWorkflows()[0].getId().cStr(), "10");
  EXPECT_EQ(cluster_->Await(At().ListWorkflows("1", 9, "completed")).getWorkflows().size(), 2u);
  EXPECT_EQ(cluster_->Await(At().ListWorkflows("", 9, "running")).getWorkflows().size(), 0u);
  EXPECT_EQ(cluster_->Await(At().BookResult("10")), "receipt 10");
  Pass(absl::Hours(24));
  EXPECT_THAT(ErrorOf(At().Approve("2", "")),
              HasSubstr("was never started, or has ended long ago"));
  Book();
  EXPECT_THAT(Notes(), ElementsAre("1", "10", "2", "1"));
}

TEST_P(WorkflowTest, ACancellationCompensatesAndATerminationDoesNot) {
  Begin();
  Book("1");
  Do(At().CancelWorkflow("1", true));
  EXPECT_THAT(StatusOf("1"), HasSubstr("cancelled: terminated"));
  Book("2");
  Do(At().CancelWorkflow("2"));
  EXPECT_EQ(StatusOf("2"), "cancelled: the workflow was cancelled");
  EXPECT_THAT(Notes("partner"),
              ElementsAre("flight", "hotel", "flight", "hotel", "no hotel", "no flight"));
}

TEST_P(WorkflowTest, ACancellationIsNoStdExceptionAndEachLaterWaitThrowsItAgain) {
  std::set<int> caught;
  script_ = [&](Flow& flow, Agency::Ref partner) -> Task<void> {
    for (int month = 0; month < 3; ++month) {
      try {
        co_await flow.Sleep(absl::Hours(1));
        co_await partner.Note("charged");
      } catch (const std::exception&) {
        ADD_FAILURE() << "the cancellation was swallowed";
      } catch (const Cancelled&) {
        caught.insert(month);
      }
    }
  };
  Begin();
  Book();
  Do(At().CancelWorkflow("1"));
  Do(At().CancelWorkflow("1"));
  EXPECT_EQ(StatusOf(), "cancelled: the workflow was cancelled");
  EXPECT_THAT(caught, ElementsAre(0, 1, 2));
  EXPECT_THAT(Notes("partner"), IsEmpty());
}

TEST_P(WorkflowTest, OnlyWhatWasDoneIsUndone) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    const auto undoable = [&](const std::string& text) {
      return flow.Undoable(partner.Note(text), flow.Later(partner).Note("no " + text));
    };
    auto failed = undoable("full");
    auto done = undoable("side by side");
    co_await flow.Self().CancelWorkflow(flow.id());
    auto refused = undoable("never");
    co_await refused;
  };
  Begin();
  Book();
  EXPECT_EQ(StatusOf(), "cancelled: the workflow was cancelled");
  EXPECT_THAT(Notes("partner"), ElementsAre("side by side", "no side by side"));
}

TEST_P(WorkflowTest, ACompensationCanBeWithdrawn) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    flow.OnFailure(flow.Later(partner).Note("committed"));
    flow.Commit();
    const Compensation withdrawn = flow.Later(partner).Note("withdrawn");
    flow.OnFailure(withdrawn);
    flow.OnFailure(flow.Later(partner).Note("kept"));
    co_await flow.Sleep(absl::Milliseconds(1));
    flow.Withdraw(withdrawn);
    throw Error("no");
  };
  Begin();
  Book();
  EXPECT_THAT(Notes("partner"), ElementsAre("kept"));
}

TEST_P(WorkflowTest, ACompensationHasItsRecordedArguments) {
  int price = 100;
  script_ = [&](Flow& flow, Agency::Ref partner) -> Task<void> {
    const std::string refund = absl::StrCat("refund ", price);
    const auto write = [](AgencyActor& self, std::string text) { self.state_.notes = {text}; };
    flow.OnFailure(flow.Later("write", write, refund));
    flow.OnFailure(flow.Later(partner).Note(refund));
    flow.OnFailure(flow.Later(Charge(refund)));
    co_await flow.Sleep(absl::Hours(1));
  };
  Begin();
  Book();
  price = 120;
  Do(At().CancelWorkflow("1"));
  EXPECT_THAT(Notes(), ElementsAre("refund 100"));
  EXPECT_THAT(Notes("partner"), ElementsAre("refund 100"));
  EXPECT_EQ(cashier_->charged, (std::map<std::string, int>{{"refund 100", 1}}));
}

TEST_P(WorkflowTest, ACompensationCanWaitAndOnlyItsOwnSignalsAreTaken) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    const auto take_back = [](Flow& flow, Agency::Ref from) -> Task<void> {
      co_await flow.Sleep(absl::Hours(1));
      co_await flow.Receive<Agency::Retract>();
      co_await from.Note("taken back");
    };
    flow.OnFailure(flow.Later("take back", take_back, partner));
    co_await flow.Receive<Agency::Approve>();
  };
  Begin();
  Book();
  Do(At().CancelWorkflow("1"));
  const auto shown = cluster_->Await(At().DescribeWorkflow("1"));
  EXPECT_TRUE(shown.getWorkflow().getCancelRequested() && shown.getWorkflow().getCompensating());
  EXPECT_EQ(shown.getSteps()[1].getOutcome(), schema::WorkflowStep::Outcome::DROPPED);
  Pass(absl::Hours(1));
  EXPECT_THAT(ErrorOf(At().Approve("1", "late")),
              HasSubstr("is ending, and takes no more signals"));
  Do(At().Retract("1"));
  EXPECT_EQ(StatusOf(), "cancelled: the workflow was cancelled");
  EXPECT_THAT(Notes("partner"), ElementsAre("taken back"));
}

TEST_P(WorkflowTest, ACompensationThatFailsIsRetriedAndThenADeadLetter) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    flow.OnFailure(flow.Later(partner).Note("undone"));
    flow.OnFailure(flow.Later(partner).Note("full"));
    const auto mend = [](AgencyActor& self) {
      if (self.state_.notes.empty()) throw Error("not yet");
      self.state_.notes.push_back("mended");
    };
    flow.OnFailure(flow.Later("mend", mend));
    throw Error("no");
    co_return;
  };
  Begin();
  Book();
  cluster_->Await(At().Note("now"));
  for (int i = 0; i < 5; ++i) Pass(absl::Minutes(1));
  EXPECT_THAT(StatusOf(),
              ::testing::MatchesRegex(
                  "failed: no; it has given up the compensation .*Agency.note.*Full.*"));
  EXPECT_THAT(Notes(), ElementsAre("now", "mended"));
  EXPECT_THAT(Notes("partner"), ElementsAre("undone"));
  EXPECT_EQ(Logged(Letter::Kind::kDead), 1u);
}

TEST_P(WorkflowTest, AStuckWorkflowCanBeToldToCompensate) {
  const auto write = [](AgencyActor& self, std::string text) { self.state_.notes.push_back(text); };
  bool is_changed = false;
  script_ = [&](Flow& flow, Agency::Ref partner) -> Task<void> {
    flow.OnFailure(flow.Later("reached", write, "reached"));
    if (is_changed) Write(flow, "new");
    flow.OnFailure(flow.Later("lost", write, "lost"));
    flow.OnFailure(flow.Later(Charge("refund")));
    auto failed = flow.Undoable(partner.Note("full"), flow.Later(partner).Note("never"));
    co_await Trip(flow, partner);
  };
  Begin();
  Book();
  is_changed = true;
  Do(At().CancelWorkflow("1"));
  EXPECT_THAT(StatusOf(), HasSubstr("stuck: "));
  Do(At().CompensateWorkflow("1"));
  EXPECT_THAT(StatusOf(), HasSubstr("failed: an operator has told it to compensate; it has given "
                                    "up the compensation \"lost\": its code no longer gets to"));
  EXPECT_THAT(Notes("partner"), ElementsAre("flight", "hotel", "no hotel", "no flight"));
  EXPECT_THAT(Notes(), ElementsAre("reached"));
  EXPECT_EQ(cashier_->charged, (std::map<std::string, int>{{"refund", 1}}));
}

TEST_P(WorkflowTest, AnOperatorCanGiveUpAChildThatNeverEnds) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    kj::Promise<void> never = kj::NEVER_DONE;
    if (flow.id() == "child") co_await never;
    auto child = partner.Book("child", partner).Result();
    co_await flow.Undoable(std::move(child), flow.Later(partner).Note("undone"));
  };
  Begin();
  Book();
  Do(At().CompensateWorkflow("1"));
  EXPECT_THAT(Notes("partner"), IsEmpty());
  Pass(absl::Minutes(2));
  EXPECT_EQ(StatusOf(), "cancelled: an operator has told it to compensate");
  EXPECT_THAT(Notes("partner"), ElementsAre("undone"));
}

TEST_P(WorkflowTest, AFailureCancelsTheChildrenBeforeItCompensatesButNoOtherWorkflow) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    flow.OnFailure(flow.Later(partner).Note("undone " + flow.id()));
    if (flow.id() != "1") co_await flow.Sleep(absl::Hours(1));
    co_await partner.Book("child", partner);
    co_await partner.Book("other", partner).Result();
  };
  Begin();
  Do(At("partner").Book("other", At("partner"), "with other arguments"));
  Book();
  EXPECT_THAT(StatusOf(), HasSubstr("was started before with other arguments"));
  EXPECT_THAT(Notes("partner"), ElementsAre("undone child", "undone 1"));
  EXPECT_THAT(StatusOf("other", "partner"), HasSubstr("running"));
}

TEST_P(WorkflowTest, ARefusedStartOfAChildLeavesAnEarlierOneAlone) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    if (flow.id() == "child") co_return co_await flow.Sleep(absl::Milliseconds(100));
    auto noted = partner.Note("first");
    auto first = partner.Book("child", partner, "a");
    auto done = flow.Undoable(first.Result(), flow.Later(partner).Note("no a"));
    auto second = partner.Book("child", partner, "b");
    co_await noted;
    auto refused = flow.Undoable(second.Result(), flow.Later(partner).Note("no b"));
    co_await done;
    co_await refused;
  };
  Begin();
  Book();
  EXPECT_THAT(StatusOf(), HasSubstr("was started before with other arguments"));
  EXPECT_THAT(Notes("partner"), ElementsAre("first", "no a"));
}

TEST_P(WorkflowTest, AParentLearnsThatItsChildWasErased) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    if (flow.id() == "1") co_await partner.Book("child", partner).Result();
    co_await flow.Sleep(absl::Milliseconds(100));
    flow.Step("erase", [](AgencyActor& self) { self.context().Erase(); });
    co_await flow.Sleep(absl::Hours(1));
  };
  Begin();
  Book();
  EXPECT_THAT(StatusOf(), HasSubstr("failed: Erased: a workflow of Agency/partner"));
}

TEST_P(WorkflowTest, ACallThatFailsAndThatNobodyAwaitsFailsTheWorkflow) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    auto forgotten = partner.Note("full");
    Task<void> ready = ReadyNow();
    if (flow.id() == "raced") co_await flow.First(ready, forgotten);
  };
  Begin();
  for (const char* id : {"1", "raced"}) Book(id);
  EXPECT_THAT(StatusOf(), HasSubstr("failed: nobody has awaited the call Agency.note on "
                                    "Agency/partner, which has failed: FullyBooked"));
  EXPECT_EQ(StatusOf("raced"), "completed: ");
}

TEST_P(WorkflowTest, TheLoserOfARaceTakesNoSignal) {
  script_ = [](Flow& flow, auto) -> Task<void> {
    co_await flow.Sleep(absl::Hours(1));
    auto retracted = flow.Receive<Agency::Retract>();
    auto approved = flow.Receive<Agency::Approve>();
    const auto first = co_await flow.First(retracted, approved);
    std::vector<Task<Agency::Approve>> later;
    for (int i = 0; i < 2; ++i) later.push_back(flow.Receive<Agency::Approve>());
    const auto then = co_await flow.First(later);
    Write(flow, absl::StrCat(first.index(), then.first, then.second.text));
  };
  Begin();
  Book();
  Do(At().Approve("1", "yes"));
  Do(At().Retract("1"));
  Do(At().Approve("1", "unread"));
  Pass(absl::Hours(1));
  EXPECT_THAT(Notes(), ElementsAre("00yes"));
  const auto shown = cluster_->Await(At().DescribeWorkflow("1"));
  EXPECT_EQ(shown.getWorkflow().getUnreadSignals(), 1u);
  EXPECT_THAT(shown.getSignals()[2].getValue().cStr(), HasSubstr(R"("text":"unread")"));
}

TEST_P(WorkflowTest, AStepThatThrowsBesideAWaitDoesNotDoubleItsSignal) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    auto received = flow.Receive<Agency::Approve>();
    try {
      flow.Step("spoil", [] { throw Error("no"); });
    } catch (const Error&) {
    }
    const auto signal = co_await received;
    Write(flow, signal.text);
    flow.ContinueAs().Book(partner, "");
  };
  Begin();
  Book();
  Do(At().Approve("1", "once"));
  EXPECT_THAT(Notes(), ElementsAre("once"));
}

TEST_P(WorkflowTest, ASignalAfterItsLimitIsRefused) {
  Begin();
  for (int i = 0; i < 20; ++i) cluster_->Await(At().Book(std::to_string(i), At("partner")));
  cluster_->Run(absl::Seconds(1));
  Pass(absl::Hours(73), absl::Milliseconds(1));
  for (int i = 19; i >= 0; --i) EXPECT_NE(ErrorOf(At().Approve(std::to_string(i), "")), "no error");
  EXPECT_THAT(Notes(), IsEmpty());
}

// While a workflow is stuck, it takes signals, and later hears them together with its limit.
TEST_P(WorkflowTest, ASignalBeatsItsLimitOnlyIfItHasComeBefore) {
  Begin();
  for (const char* id : {"early", "late"}) Book(id);
  script_ = [](Flow& flow, auto) -> Task<void> { co_await flow.Sleep(absl::Hours(1)); };
  Do(At().Approve("early", "early"));
  Pass(absl::Hours(73));
  Do(At().Approve("late", "late"));
  script_ = Trip;
  Pass(absl::Hours(1));
  EXPECT_THAT(Notes(), ElementsAre("early"));
  EXPECT_THAT(StatusOf("late"), HasSubstr("has not come in time"));
}

TEST_P(WorkflowTest, ALongWorkflowIsNotReplayedAtEachWakeAndIsWarned) {
  int runs = 0;
  script_ = [&](Flow& flow, auto) -> Task<void> {
    ++runs;
    while (!flow.HistoryIsLong()) flow.Commit();
    for (int i = 0; i < 20; ++i) co_await flow.Sleep(absl::Milliseconds(1));
    while (flow.history_steps() < kWorkflowStepsMax / 4 * 3) flow.Commit();
    co_await flow.Receive<Agency::Approve>();
  };
  Begin();
  Book();
  EXPECT_EQ(runs, 1);
  EXPECT_THAT(StatusOf(), HasSubstr("its history is nearly full, with 7501 of 10000 steps"));
}

TEST_P(WorkflowTest, AWideWorkflowHearsAllItsAnswers) {
  script_ = [](Flow&, Agency::Ref partner) -> Task<void> {
    std::vector<Task<AgencyState::Value>> calls;
    for (int i = 0; i < 600; ++i) calls.push_back(partner.Notes());
    for (auto& call : calls) co_await call;
  };
  Begin();
  EXPECT_EQ(cluster_->Await(At().Book("1", At("partner")).Result()), "receipt 1");
}

// HTTP and `troupe call` go this way.
TEST_P(WorkflowTest, AResultCanBeAwaitedInJson) {
  Begin();
  Notes();  // The client has a cluster map now.
  JsonCalls calls(
      ClientAccess(*client_).Origin(), [this] { return ClientAccess(*client_).map(); }, nullptr);
  const auto schema = cluster_->Await(calls.SchemaOf(At().id().type));
  const auto call = [&](const char* name, const char* json) {
    const TypeSchema::Method& method = *schema->Find(name);
    return calls.Call(schema, method, At().id(), calls.ParamsOf(method, json), {});
  };
  EXPECT_EQ(
      cluster_->Await(call("book", R"({"id": "1", "partner": "Agency/partner"})")).substr(0, 23),
      R"({"started":true,"run":")");
  auto result = call("bookResult", R"({"id": "1"})");
  cluster_->Await(call("approve", R"({"id": "1", "text": "yes"})"));
  EXPECT_EQ(cluster_->Await(kj::mv(result)), R"({"receipt":"receipt 1"})");
}

TEST_P(WorkflowTest, AnOffloadThatThrowsAnErrorHasHadNoEffect) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    const auto attempts = std::make_shared<int>();
    auto paying = flow.Offload("pay", [attempts](std::string) {
      if (++*attempts == 1) throw std::runtime_error("timed out");
      throw Error(absl::StrCat("declined in attempt ", *attempts));
    });
    co_await flow.Undoable(std::move(paying), flow.Later(partner).Note("refund"));
  };
  Begin();
  EXPECT_EQ(ErrorOf(At().Book("1", At("partner")).Result().AsPromise().ignoreResult()),
            "declined in attempt 2");
  EXPECT_THAT(Notes("partner"), IsEmpty());
}

TEST_P(WorkflowTest, AReplayGetsTheSameValuesAndErrors) {
  std::set<std::string> seen;
  int runs = 0;
  script_ = [&](Flow& flow, Agency::Ref partner) -> Task<void> {
    std::string all = absl::FormatTime(flow.Now());
    all += std::to_string(flow.Random());
    all += std::to_string(
        flow.Step("read", [](AgencyActor& self) { return self.state_; }).notes.size());
    const auto theirs = co_await partner.Notes();
    auto effect = flow.Offload(
        "count", [runs = &runs](std::string key) { return key + std::to_string(++*runs); });
    all += co_await effect;
    try {
      co_await partner.Note("full");
    } catch (const FullyBooked::Error& error) {
      seen.insert(absl::StrCat(all, theirs.notes.size(), error.value().until, error.what()));
    }
    for (int i = 0; i < 3; ++i) {
      Write(flow, "again");
      co_await partner.Note("again");
      co_await flow.Sleep(absl::Milliseconds(100));
    }
  };
  Begin();
  Book();
  cluster_->Run(absl::Seconds(1));
  EXPECT_EQ(StatusOf(), "completed: ");
  EXPECT_EQ(seen.size(), 1u);
  EXPECT_EQ(Notes().size(), 3u);
}

TEST_P(WorkflowTest, AStepThatThrowsIsUndoneAlone) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    auto call = partner.Note("once");
    Write(flow, "before");
    for (int i = 0; i < 8; ++i) {  // More failures than would suspend an actor.
      try {
        flow.Step("spoil", [](AgencyActor& self) {
          self.state_.notes.clear();
          throw Error("sold out");
        });
      } catch (const Error&) {
        if (i == 7) Write(flow, "after");
      }
    }
    co_await call;
    co_await flow.Sleep(absl::Milliseconds(10));
  };
  Begin({.supervision = {Supervision::Directive::kEscalate}});
  Book();
  EXPECT_EQ(StatusOf(), "completed: ");
  EXPECT_THAT(Notes(), ElementsAre("before", "after"));
  EXPECT_THAT(Notes("partner"), ElementsAre("once"));
}

TEST_P(WorkflowTest, ALoopMayTryAStepUntilItSucceeds) {
  static const auto kTry = [](Flow& flow) {
    const uint64_t seat = flow.Random();
    flow.Step(std::to_string(seat), [=] {
      if (seat % 16 != 0) throw FullyBooked::Error();
    });
  };
  script_ = [](Flow& flow, auto) -> Task<void> {
    static const auto kNested = [](Flow& flow) -> Task<void> { co_return kTry(flow); };
    for (co_await flow.Sleep(absl::Milliseconds(1));;) try {
        kTry(flow);
        break;
      } catch (const FullyBooked::Error&) {
      }
    for (;;) {
      const auto tried = co_await Settled(kNested(flow));
      if (tried.ok()) break;
    }
  };
  Begin();
  Book();
  EXPECT_EQ(StatusOf(), "completed: ");
}

TEST_P(WorkflowTest, WhatItHasBegunEndsBeforeItEndsOrCompensates) {
  script_ = [this](Flow& flow, Agency::Ref partner) -> Task<void> {
    flow.OnFailure(flow.Later(partner).Note("undone"));
    auto forgotten = Fetch(flow, Charge(flow.id()));
    if (flow.id() == "fails") co_await partner.Note("full");
  };
  Begin();
  cashier_->work = 3 * kj::SECONDS;
  for (const char* id : {"1", "fails"}) Book(id);
  EXPECT_THAT(Notes("partner"), IsEmpty());
  cluster_->Run(absl::Seconds(4));
  EXPECT_EQ(StatusOf(), "completed: ");
  EXPECT_EQ(cashier_->charged.size(), 2u);
  EXPECT_THAT(Notes("partner"), ElementsAre("undone"));
  const auto shown = cluster_->Await(At().DescribeWorkflow("fails"));
  EXPECT_STREQ(shown.getSteps()[2].getName().cStr(), "call Agency.note on Agency/partner");
  EXPECT_THAT(shown.getSteps()[2].getError().cStr(), HasSubstr("FullyBooked"));
}

TEST_P(WorkflowTest, ARefusalOnlyDelaysIt) {
  bool congested = true;
  script_ = [&](Flow& flow, auto) -> Task<void> {
    co_return flow.Step("tell", [congested = &congested] {
      if (*congested) throw Overloaded("too many wait");
    });
  };
  Begin();
  Book();
  cluster_->Run(absl::Seconds(40));
  EXPECT_EQ(StatusOf(), "running: too many wait");
  congested = false;
  cluster_->Run(absl::Seconds(6));
  EXPECT_EQ(StatusOf(), "completed: ");
}

TEST_P(WorkflowTest, ARefMovesBetweenTheWorkflowAndTheState) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    const auto kept =
        flow.Step("keep", [=](AgencyActor& self) { return self.state_.partner = partner; });
    co_await kept.Note("by the workflow");
    co_await flow.Self().PassOn("by a method");
  };
  Begin();
  Book();
  Do(At().PassOn("later"));
  EXPECT_THAT(Notes("partner"), ElementsAre("by the workflow", "by a method", "later"));
}

TEST_P(WorkflowTest, AServiceThatIsDownSuspendsNothing) {
  script_ = [this](Flow& flow, auto) -> Task<void> {
    auto paying = Fetch(flow, Charge(flow.id()), {.attempts_max = flow.id() == "brief" ? 3u : 99u});
    const WebAnswer paid = co_await paying;
    Write(flow, paid.body);
  };
  Begin({.idle_timeout = absl::Milliseconds(200)});
  cashier_->Stop();
  for (const char* id : {"1", "brief", "cancelled"}) Book(id);
  cluster_->Run(absl::Seconds(10));
  Do(At().CancelWorkflow("cancelled", true));
  EXPECT_THAT(StatusOf(),
              ::testing::MatchesRegex("running: waits for request to .*attempt . failed.*"));
  EXPECT_THAT(StatusOf("brief"), HasSubstr("failed: "));
  EXPECT_THAT(StatusOf("cancelled"), HasSubstr("cancelled: "));
  cashier_->work = 5 * kj::SECONDS;  // Longer than an idle actor stays.
  cashier_->Serve(address_);
  cluster_->Run(absl::Seconds(16));
  EXPECT_THAT(Notes(), ElementsAre("receipt for 1"));
  EXPECT_EQ(cashier_->requests, 1);
}

TEST_P(WorkflowTest, OtherCodeIsStuckUntilTheOldCodeIsBack) {
  const decltype(AgencyActor::script) changes[] = {
      [](Flow& flow, Agency::Ref partner) { return Write(flow, "new"), Trip(flow, partner); },
      [](Flow& flow, auto) { return Trip(flow, flow.Get<Agency>("another")); },
      [](Flow&, Agency::Ref partner) -> Task<void> { co_await partner.Note("train"); },
      [](Flow&, Agency::Ref partner) -> Task<void> { co_await partner.Note("flight"); },
      [](Flow&, auto) -> Task<void> { return kj::Promise<void>(kj::NEVER_DONE); }};
  Begin();
  for (std::string id = "a"; const auto& change : changes) {
    Book(id);
    script_ = change;
    Do(At().Approve(id, id));
    Pass(absl::Hours(1));
    EXPECT_THAT(StatusOf(id), HasSubstr("stuck: its code differs from its history: step "));
    script_ = Trip;
    Pass(absl::Hours(1));
    ++id[0];
  }
  EXPECT_THAT(Notes(), ElementsAre("a", "b", "c", "d", "e"));
  EXPECT_EQ(Notes("partner").size(), 10u);
}

TEST_P(WorkflowTest, TheStatusOfTheClusterShowsItWhileItIsStuck) {
  const auto summary = [&] {
    return Summary(cluster_->Await(AskForStatus(*client_, absl::Seconds(1))));
  };
  script_ = [](Flow&, auto) -> Task<void> { return kj::Promise<void>(kj::NEVER_DONE); };
  Begin();
  for (const char* id : {"1", "2"}) Book(id);
  Pass(absl::Hours(1));
  EXPECT_THAT(summary(), HasSubstr("2 workflows are stuck, such as \"1\" of Agency/own"));
  Do(At().CancelWorkflow("1", true));
  EXPECT_THAT(summary(), HasSubstr("1 workflow is stuck: \"2\" of Agency/own"));
  script_ = Trip;
  Pass(absl::Seconds(40));
  EXPECT_THAT(summary(), HasSubstr("All is well"));
}

TEST_P(WorkflowTest, PatchedCodeLetsOldWorkflowsGoTheOldWay) {
  Begin();
  Book("old");
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    co_await Trip(flow, partner);
    if (flow.Patched("greeting")) Write(flow, "hello");
  };
  Do(At().Approve("old", "old"));
  EXPECT_THAT(Notes(), ElementsAre("old", "hello"));
}

TEST_P(WorkflowTest, AMistakeMakesItStuck) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    kj::Promise<void> never = kj::NEVER_DONE;
    if (flow.id() == "unrecorded") co_await never;
    if (flow.id() == "nested") flow.Step("outer", [flow = &flow] { flow->Now(); });
    if (flow.id() == "at once") flow.OnFailure(partner.Note("never"));
    if (flow.id() == "function")
      co_await flow.Undoable(Trip(flow, partner), flow.Later(partner).Notes());
    if (flow.id() == "goes on") flow.ContinueAs().Book(partner, "");
    if (flow.id() == "huge") Write(flow, std::string(kStateBytesMax, 'x'));
    while (flow.id() == "endless") flow.Random();
    co_await partner.Note("never");
  };
  Begin();
  for (const char* id :
       {"unrecorded", "nested", "at once", "function", "goes on", "huge", "endless"})
    Book(id);
  EXPECT_THAT(StatusOf("unrecorded"), HasSubstr("it waits for something that is not recorded"));
  EXPECT_THAT(StatusOf("nested"), HasSubstr("it uses its Workflow within a step"));
  EXPECT_THAT(StatusOf("at once"), HasSubstr("it passes an ordinary call as a compensation"));
  EXPECT_THAT(StatusOf("function"), HasSubstr("Undoable() needs the task of one call"));
  EXPECT_THAT(StatusOf("goes on"), HasSubstr("it makes a step after ContinueAs()"));
  EXPECT_THAT(StatusOf("huge"), HasSubstr("stuck: the state of Agency/own would be"));
  EXPECT_THAT(StatusOf("endless"), HasSubstr("its history is full, at "));
  Do(At().CompensateWorkflow("endless"));
  EXPECT_THAT(StatusOf("endless"), HasSubstr("cancelled: "));
  EXPECT_THAT(Notes("partner"), IsEmpty());
}

TEST_P(WorkflowTest, SignalsWaitInOrderAndAreBounded) {
  script_ = [](Flow& flow, auto) -> Task<void> {
    co_await flow.Sleep(absl::Hours(1));
    for (int i = 0; i < 2; ++i) {
      const auto signal = co_await flow.Receive<Agency::Approve>(absl::ZeroDuration());
      Write(flow, signal->text.substr(0, 1));
    }
  };
  Begin();
  Book();
  for (char c = 'a'; c < 'g'; ++c) Do(At().Approve("1", std::string(990'000, c)));
  EXPECT_THAT(ErrorOf(At().Approve("1", std::string(990'000, 'x'))),
              HasSubstr(" has no room for more signals"));
  Pass(absl::Hours(1));
  EXPECT_THAT(Notes(), ElementsAre("a", "b"));
}

TEST_P(WorkflowTest, AnErasedActorHasNoWorkflows) {
  Begin();
  Book("waits");
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    flow.Step("erase", [](AgencyActor& self) { self.context().Erase(); });
    co_await partner.Note("last");
  };
  Book("erases");
  Pass(absl::Hours(100));
  EXPECT_EQ(cluster_->Await(At().ListWorkflows()).getWorkflows().size(), 0u);
  EXPECT_THAT(Notes("partner"), ElementsAre("flight", "hotel", "last"));
}

INSTANTIATE_TEST_SUITE_P(Seeds, WorkflowTest, ::testing::Values(1, 2));

TEST(RecordedValue, ComesBackAsItWas) {
  const auto value = std::tuple(
      -1, 0.5, absl::Milliseconds(-500), absl::InfiniteFuture(), std::vector<bool>{true, false},
      std::map<std::string, std::set<int>>{{"a", {1, 2}}, {"", {}}},
      std::vector<std::optional<FullyBooked::Value>>{std::nullopt, FullyBooked::Value{.until = 3}});
  EXPECT_TRUE(recorded::Decode<std::decay_t<decltype(value)>>(recorded::Encode(value)) == value);
  EXPECT_NE(recorded::TagOf<std::vector<int>>(), recorded::TagOf<std::vector<std::string>>());
}

// What the compiler refuses.
static_assert(!std::is_constructible_v<bool, Received<Agency::Approve>>);
static_assert(workflows::Signal<Agency::Approve> && !workflows::Signal<FullyBooked::Value>);
TEST(Step, CapturesOnlyByValue) {
  int number = 0;
  const std::string text;
  const Agency::Ref ref;
  const AgencyState::Value value;
  const auto by_value = [=] { return number + text.size() + !ref + value.notes.size(); };
  const auto by_reference = [text, &number] { ++number; };
  static_assert(workflows::CapturesByValue<decltype(by_value)>);
  static_assert(!workflows::CapturesByValue<decltype(by_reference)>);
}
static_assert(!std::derived_from<Cancelled, std::exception>);

TEST(CallChecksum, OfLevelOneStaysIfTheMethodGetsAFurtherParameter) {
  const auto checksum = [](uint16_t size, const char* text) {
    capnp::MallocMessageBuilder message;
    auto params = message.getRoot<capnp::AnyPointer>().initAsAnyStruct(size, size);
    params.getPointerSection()[size - 1].setAs<capnp::Text>("");
    params.getPointerSection()[0].setAs<capnp::Text>(text);
    return workflows::CallChecksum({1, "a"}, 1, 0, params.asReader(), std::nullopt).AtLevel(1);
  };
  EXPECT_EQ(checksum(1, "x"), checksum(2, "x"));
  EXPECT_NE(checksum(1, "x"), checksum(1, "y"));
}

}  // namespace
}  // namespace troupe
