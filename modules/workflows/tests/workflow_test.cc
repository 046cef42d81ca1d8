// What a workflow does without faults of nodes. Even seeds have a durable type.
#include "agency.h"
#include "troupe/ops/status/findings.h"
#include "troupe/testing/harness.h"
#include "troupe/workflows/run/checksums.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class WorkflowTest : public WorkflowFixture {
 protected:
  static Task<void> Trip(Flow& flow, Agency::Ref partner) {
    co_await partner.Note("flight");
    flow.OnFailure(partner).Note("no flight");
    co_await partner.Note("hotel");
    flow.OnFailure(partner).Note("no hotel");
    const auto approval = co_await flow.Receive<std::string>("approval", absl::Hours(72));
    if (!approval) throw std::runtime_error("too late");
    Write(flow, *approval);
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
  EXPECT_THAT(StatusOf(), HasSubstr("running: waits for signal \"approval\" until 2"));
  EXPECT_EQ(cluster_->Await(At().DescribeWorkflow("1")).getSteps().size(), 3u);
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
  EXPECT_THAT(StatusOf(), ::testing::MatchesRegex("failed: .*too late"));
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

TEST_P(WorkflowTest, ACancellationLetsACallEndSoThatItIsCompensated) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    co_await flow.Get<Agency>(flow.key()).CancelWorkflow(flow.id());
    flow.OnFailure(partner).Note("undone");
    flow.OnFailure(partner).Note("full");
    co_await partner.Note("never");
  };
  Begin();
  Book();
  EXPECT_THAT(Notes("partner"), ElementsAre("undone"));
  EXPECT_EQ(
      StatusOf(),
      "failed: the workflow was cancelled; a compensation failed, too: FullyBooked(until = 9)");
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
    auto effect =
        flow.Offload("count", [&runs](std::string key) { return key + std::to_string(++runs); });
    all += co_await effect;
    try {
      co_await partner.Note("full");
    } catch (const FullyBooked::Error& error) {
      seen.insert(absl::StrCat(all, theirs.notes.size(), error.value().until));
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
          throw std::runtime_error("sold out");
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
    flow.Step(std::to_string(seat), [=](auto&) {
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

TEST_P(WorkflowTest, AStepThatNobodyAwaitsSwallowsNoCancellation) {
  script_ = [this](Flow& flow, auto) -> Task<void> {
    auto approval = flow.Receive("approval");
    for (const char* what : {"first", "second"}) {
      auto paying = flow.Fetch(Charge(what));
      co_await paying;
      flow.OnFailure(Charge("refund"));
    }
  };
  Begin();
  cashier_->Stop();
  Book();
  Do(At().CancelWorkflow("1"));
  cashier_->Serve(address_);
  cluster_->Run(absl::Seconds(3));
  EXPECT_THAT(StatusOf(), HasSubstr("cancelled: "));
  EXPECT_EQ(cashier_->charged, (std::map<std::string, int>{{"first", 1}, {"refund", 1}}));
}

TEST_P(WorkflowTest, WhatItHasBegunEndsBeforeItEndsOrCompensates) {
  script_ = [this](Flow& flow, Agency::Ref partner) -> Task<void> {
    flow.OnFailure(partner).Note("undone");
    auto forgotten = flow.Fetch(Charge(flow.id()));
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
  EXPECT_THAT(cluster_->Await(At().DescribeWorkflow("fails")).getSteps()[1].cStr(),
              HasSubstr("Agency.note on Agency/partner: FullyBooked"));
}

TEST_P(WorkflowTest, ARefusalOnlyDelaysIt) {
  bool congested = true;
  script_ = [&](Flow& flow, auto) -> Task<void> {
    co_return flow.Step("tell", [&](auto&) {
      if (congested) throw Overloaded("too many wait");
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
    co_await flow.Get<Agency>(flow.key()).PassOn("by a method");
  };
  Begin();
  Book();
  Do(At().PassOn("later"));
  EXPECT_THAT(Notes("partner"), ElementsAre("by the workflow", "by a method", "later"));
}

TEST_P(WorkflowTest, AServiceThatIsDownSuspendsNothing) {
  script_ = [this](Flow& flow, auto) -> Task<void> {
    auto paying = flow.Fetch(Charge(flow.id()), {.attempts_max = flow.id() == "brief" ? 3u : 99u});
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
  script_ = [](Flow& flow, Agency::Ref partner) {
    if (flow.Patched("greeting")) Write(flow, "hello");
    return Trip(flow, partner);
  };
  for (const char* id : {"new", "late"}) Book(id);
  for (const char* id : {"old", "new"}) Do(At().Approve(id, id));
  script_ = [](Flow& flow, Agency::Ref partner) {
    return Write(flow, "hello"), Trip(flow, partner);
  };
  Do(At().Approve("late", "late"));
  EXPECT_THAT(Notes(), ElementsAre("hello", "hello", "old", "new", "late"));
}

TEST_P(WorkflowTest, AMistakeMakesItStuck) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    kj::Promise<void> never = kj::NEVER_DONE;
    if (flow.id() == "unrecorded") co_await never;
    if (flow.id() == "nested") flow.Step("outer", [&](auto&) { flow.Now(); });
    if (flow.id() == "type") co_await flow.Receive<int>("approval");
    if (flow.id() == "huge") Write(flow, std::string(kStateBytesMax, 'x'));
    while (flow.id() == "endless") flow.Random();
    co_await partner.Note("never");
  };
  Begin();
  for (const char* id : {"unrecorded", "nested", "type", "huge", "endless"}) Book(id);
  Do(At().Approve("type", "text"));
  EXPECT_THAT(StatusOf("unrecorded"), HasSubstr("it waits for something that is not recorded"));
  EXPECT_THAT(StatusOf("nested"), HasSubstr("it uses its Workflow within a step"));
  EXPECT_THAT(StatusOf("type"), HasSubstr("was sent with another type than Receive() expects"));
  EXPECT_THAT(StatusOf("huge"), HasSubstr("stuck: the state of Agency/own would be"));
  EXPECT_THAT(StatusOf("endless"), HasSubstr("its history is full, at "));
  EXPECT_THAT(ErrorOf(At().CancelWorkflow("type")), HasSubstr("is stuck, so it cannot compensate"));
  EXPECT_THAT(Notes("partner"), IsEmpty());
}

TEST_P(WorkflowTest, SignalsWaitInOrderAndAreBounded) {
  script_ = [](Flow& flow, auto) -> Task<void> {
    co_await flow.Sleep(absl::Hours(1));
    for (int i = 0; i < 2; ++i) {
      const auto text = co_await flow.Receive<std::string>("approval", absl::ZeroDuration());
      Write(flow, text->substr(0, 1));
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

TEST_P(WorkflowTest, RunsInAHarness) {
  testing::Harness harness;
  harness.Host<AgencyActor>();
  const auto own = harness.Get<Agency>("own");
  harness.Await(own.Book("1", own));
  harness.Await(own.Approve("1", "early"));
  harness.Advance(absl::Seconds(1));
  EXPECT_THAT(harness.Await(own.Notes()).notes, ElementsAre("flight", "hotel", "early"));
}

INSTANTIATE_TEST_SUITE_P(Seeds, WorkflowTest, ::testing::Values(1, 2));

TEST(ChecksumOfCall, StaysIfTheMethodGetsAFurtherParameter) {
  const auto checksum = [](uint16_t size, const char* text) {
    capnp::MallocMessageBuilder message;
    auto params = message.getRoot<capnp::AnyPointer>().initAsAnyStruct(size, size);
    params.getPointerSection()[size - 1].setAs<capnp::Text>("");
    params.getPointerSection()[0].setAs<capnp::Text>(text);
    return workflows::ChecksumOfCall({1, "a"}, 1, 0, params.asReader());
  };
  EXPECT_EQ(checksum(1, "x"), checksum(2, "x"));
  EXPECT_NE(checksum(1, "x"), checksum(1, "y"));
}

}  // namespace
}  // namespace troupe
