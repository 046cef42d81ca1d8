// Workflows that wait while their code changes, and the trace of their start. A new script stands
// for a new build, because a short workflow is replayed each time it wakes.
#include "agency.h"
#include "troupe/testing/harness.h"

namespace troupe {
namespace {

using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::StartsWith;

class MarkerTest : public WorkflowFixture {
 protected:
  enum class Order : uint8_t { kOld, kNew, kByMarker };

  // The new code moves the charge behind the approval, so it asks for the marker twice.
  void Deploy(Order order) {
    script_ = [order](Flow& flow, Agency::Ref partner) { return Charge(flow, partner, order); };
  }
  static Task<void> Charge(Flow& flow, Agency::Ref partner, Order order) {
    const auto is_new = [&] {
      return order == Order::kByMarker ? flow.Patched("charge late") : order == Order::kNew;
    };
    if (!is_new()) co_await partner.Note(flow.id() + " early");
    co_await flow.Receive<Agency::Approve>();
    if (is_new()) co_await partner.Note(flow.id() + " late");
  }
  void Approve(const std::string& id = "1") { Do(At().Approve(id, "yes")); }
};

TEST_P(MarkerTest, WorkflowsOfTheOldTheFaultyAndTheFixedBuildAllGoOnAndPayOnce) {
  Deploy(Order::kOld);
  Begin();
  for (const char* id : {"old", "stuck"}) Book(id);
  Deploy(Order::kNew);
  Book("faulty");
  Approve("stuck");
  EXPECT_THAT(StatusOf("stuck"), StartsWith("stuck: its code differs from its history"));
  Deploy(Order::kByMarker);
  Book("fixed");
  for (const char* id : {"old", "faulty", "fixed"}) Approve(id);
  Pass(absl::Minutes(5));
  for (const char* id : {"old", "stuck", "faulty", "fixed"}) EXPECT_EQ(StatusOf(id), "completed: ");
  EXPECT_THAT(Notes("partner"),
              ElementsAre("old early", "stuck early", "faulty late", "fixed late"));
}

// The history fits both answers here, and the step that throws is stored by a way of its own.
TEST_P(MarkerTest, AnAnswerStaysEvenIfTheHistoryDoesNotShowIt) {
  bool has_marker = false;
  script_ = [&](Flow& flow, auto) -> Task<void> {
    const bool is_new = has_marker && flow.Patched("change");
    try {
      flow.Step("throws", [] { throw Error("no"); });
    } catch (const Error&) {
    }
    for (int round = 0; round < 2; ++round) {
      co_await flow.Receive<Agency::Approve>();
      Write(flow, flow.id() + (is_new && flow.Patched("change") ? " true" : " false"));
    }
  };
  Begin();
  Book("old");
  has_marker = true;
  Book("new");
  for (const char* id : {"old", "old", "new", "new"}) Approve(id);
  EXPECT_THAT(Notes(), ElementsAre("old false", "old false", "new true", "new true"));
}

TEST_P(MarkerTest, TheHistoryWinsIfABuildWithoutTheMarkerHasGoneTheOtherWay) {
  bool has_marker = true;
  script_ = [&](Flow& flow, Agency::Ref partner) -> Task<void> {
    const std::string way = has_marker && flow.Patched("change") ? "new" : "old";
    for (int round = 0; round < 2; ++round) {
      co_await flow.Receive<Agency::Approve>();
      co_await partner.Note(way);
    }
  };
  Begin();
  Book();
  has_marker = false;  // The actor has moved to a node that is not updated yet.
  Approve();
  has_marker = true;
  Approve();
  EXPECT_EQ(StatusOf(), "completed: ");
  EXPECT_THAT(Notes("partner"), ElementsAre("old", "old"));
}

TEST_P(MarkerTest, SeveralMarkersAreFoundOutAndTheBestGuessNamesWhatStillDiffers) {
  bool has_markers = false;
  std::string last = "last";
  script_ = [&](Flow& flow, Agency::Ref partner) -> Task<void> {
    std::string ways = "101";
    for (size_t i = 0; has_markers && i < ways.size(); ++i)
      ways[i] = flow.Patched(absl::StrCat("change ", i)) ? '1' : '0';
    for (const char way : ways) co_await partner.Note(std::string(1, way));
    flow.Step(last, [] {});
    co_await flow.Receive<Agency::Approve>();
    Write(flow, ways);
  };
  Begin();
  Book();
  has_markers = true;
  last = "renamed";
  Approve();
  EXPECT_THAT(StatusOf(), HasSubstr("step 3 was step \"last\", and is now step \"renamed\""));
  last = "last";
  Pass(absl::Minutes(5));
  EXPECT_THAT(Notes(), ElementsAre("101"));
  EXPECT_THAT(Notes("partner"), ElementsAre("1", "0", "1"));
}

// Code that differs is skipped once the function has failed. A wrong guess must not count as that.
TEST_P(MarkerTest, AWorkflowThatCompensatesFindsTheLambdasOfItsBranch) {
  bool has_marker = false;
  script_ = [&](Flow& flow, auto) -> Task<void> {
    if (!has_marker || flow.Patched("change")) {
      flow.OnFailure(flow.Later("undo", [](Workflow& flow) -> Task<void> {
        co_await flow.Sleep(absl::Hours(1));
        flow.Step("undone", [](AgencyActor& self) { self.state_.notes.push_back("undone"); });
      }));
    }
    throw Error("no");
    co_return;
  };
  Begin();
  Book();
  has_marker = true;
  Pass(absl::Hours(1));
  EXPECT_EQ(StatusOf(), "failed: no");
  EXPECT_THAT(Notes(), ElementsAre("undone"));
}

TEST_P(MarkerTest, TheirNumberIsLimited) {
  script_ = [](Flow& flow, auto) -> Task<void> {
    for (int i = 0; i <= 100; ++i) flow.Patched(absl::StrCat(i));
    co_await flow.Receive<Agency::Approve>();
  };
  Begin();
  Book();
  EXPECT_THAT(StatusOf(), StartsWith("stuck: expected at most 100 different names in Patched()"));
}

INSTANTIATE_TEST_SUITE_P(Seeds, MarkerTest, ::testing::Values(1, 2));

TEST(WorkflowTrace, ReachesCallsRequestsChildrenAndCompensationsAlsoAfterAFailover) {
  struct Traces final : Interceptor {
    void Before(CallInfo& call) override {
      if (call.actor.key != "own") seen.emplace_back(call.received.Find(kTraceparent));
      if (call.method == std::string_view("Agency.note")) ++notes;
    }
    std::vector<std::string> seen;
    int notes = 0;
  };
  AgencyActor::script = [](AgencyActor::Workflow& flow, Agency::Ref partner) -> Task<void> {
    if (flow.id() == "child") {
      co_await partner.Note("of the child");
      co_return;
    }
    co_await flow.Receive<Agency::Approve>();
    co_await flow.Undoable(partner.Note("done"), flow.Later(partner).Note("undone"));
    const WebRequest request{.url = "http://example.com/"};
    co_await Fetch(flow, request);
    co_await partner.Book("child", partner).Result();
    throw Error("no");
  };
  const auto traces = std::make_shared<Traces>();
  std::string of_request;
  testing::Harness harness({.nodes = 3});
  harness.Host<AgencyActor>();
  harness.Intercept(traces);
  harness.FakeWeb([&](const WebRequest& request) {
    of_request = FindHeader(request.headers, kTraceparent);
    return WebAnswer{200, {}, ""};
  });
  const auto in_trace = [&](const std::string& trace) {
    return harness.Get<Agency>("own", {.metadata = CallMetadata().With(kTraceparent, trace)});
  };
  const std::string trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
  harness.Await(Task<void>(in_trace(trace).Book("1", harness.Get<Agency>("partner"))));
  harness.Failover(harness.Get<Agency>("own"));
  harness.Await(
      in_trace("00-11111111111111111111111111111111-1111111111111111-01").Approve("1", ""));
  harness.Advance(absl::Seconds(1));
  EXPECT_EQ(traces->notes, 3);
  EXPECT_THAT(traces->seen, Each(trace));
  EXPECT_EQ(of_request, trace);
}

}  // namespace
}  // namespace troupe
