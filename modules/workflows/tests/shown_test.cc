// Tests of what operators see of a workflow, for how long, and how they find it (W17, W18).
#include "scene.h"
#include "troupe/http/json/json_workflows.h"
#include "troupe/workflows/redaction.h"

namespace troupe {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

template <int kHours>
class KeepingAgency final : public AgencyActor {
 public:
  static constexpr absl::Duration kKeepHistories = absl::Hours(kHours);
};

class WorkflowShownTest : public WorkflowScene {
 protected:
  WorkflowShownTest() {
    script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> { co_await Pay(flow, partner); };
  }
  // Returns a line for each step: its outcome, request, arguments, status and answer.
  std::vector<std::string> Lines() {
    std::vector<std::string> lines;
    const auto shown = harness_.Await(At().DescribeWorkflow("1"));
    for (const auto step : shown.getSteps()) {
      lines.emplace_back(kj::str(step.getOutcome(), "|", step.getRequest(), "|",
                                 step.getArguments(), "|", step.getStatus(), "|", step.getAnswer())
                             .cStr());
    }
    return lines;
  }
  std::string Everything() {
    const auto shown = harness_.Await(At().DescribeWorkflow("1"));
    return kj::str(schema::HasWorkflows::DescribeWorkflowResults::Reader(shown)).cStr();
  }
  void PassHours(int hours) {
    harness_.AdvanceWallClocks(absl::Hours(hours));
    harness_.Advance(absl::Seconds(2));
  }
  uint64_t CountCandidates(const WorkflowFilter& filter) {
    ClusterState map;
    map.format_level = 2;
    return harness_.Await(
        ActorQueries(harness_.client()).Count<Agency>(ActorsWithWorkflows(filter, map)));
  }
};

TEST_F(WorkflowShownTest, ACompletedOneShowsAllThatItHasSentAndGot) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    co_await Pay(flow, partner);
    const WebRequest charge = Request("charge"), declined = Request("declined");
    co_await Fetch(flow, charge);
    co_await Fetch(flow, declined);
    flow.Step("count", [] { return std::pair(std::vector<int>{-1, 2}, FullyBooked::Value{7}); });
    co_await flow.Offload("print", [](const std::string&) { return std::string("label 9"); });
    co_await flow.Receive<Agency::Approve>();
  };
  statuses_["declined"] = 402;
  Begin();
  Do(At().Book("1", At("partner"), "window seat"));
  harness_.Advance(absl::Seconds(2));
  harness_.Failover(At());
  Do(At().Approve("1", "yes"));
  EXPECT_THAT(
      Lines(),
      ElementsAre(R"(done||{"text":"paid"}|0|{"count":1})", R"(done||{"text":"refunded"}|0|)",
                  "done|POST /charge|charge|200|", "refused|POST /declined|declined|402|no",
                  R"(done|||0|[[-1,2],{"until":7}])", R"(done|||0|"label 9")",
                  R"(done|||0|{"id":"1","text":"yes"})"));
  const auto shown = harness_.Await(At().DescribeWorkflow("1"));
  EXPECT_STREQ(shown.getArguments().cStr(),
               R"({"id":"1","partner":"Agency/partner","text":"window seat"})");
  EXPECT_STREQ(shown.getResult().cStr(), R"({"receipt":"receipt 1"})");
}

TEST_F(WorkflowShownTest, ASecretShowsInNoStepWhereverItHasGone) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    const std::string pass = co_await partner.SignIn("hunter 2");
    const std::string stored = flow.Step("read", [](AgencyActor& self) {
      self.state_.iban = "DE02120300";
      return self.state_.iban;
    });
    const std::string setting = flow.Step("setting", [] { return std::string("from-config"); });
    co_await partner.Note("with " + pass);
    WebRequest request{.url = "https://ann:url-password@pay.example/v1/" + pass +
                              "?pin=9911&as=" + PercentEncode("hunter 2"),
                       .body = R"({"from":")" + stored + R"(","code":"other","cents":450})"};
    request.headers.emplace_back("Authorization", "Bearer " + setting);
    const WebAnswer answer = co_await Fetch(flow, request);
    throw Error("it has answered " + std::to_string(answer.status) + " for " + stored);
  };
  harness_.FakeWeb([](const WebRequest&) {
    return WebAnswer{401, {}, R"({"error":"no key from-config or url-password","token":"fresh"})"};
  });
  Begin();
  Book();
  harness_.Advance(absl::Seconds(2));
  const std::string all = Everything();
  EXPECT_THAT(all, AllOf(HasSubstr("POST /v1/<secret>?pin=<secret>&as=<secret>"), HasSubstr("450"),
                         HasSubstr("no key <secret>"), HasSubstr("answered 401 for <secret>")));
  for (const char* secret : {"hunter", "issued-17", "DE02120300", "from-config", "url-password",
                             "9911", "other", "fresh"})
    EXPECT_THAT(all, Not(HasSubstr(secret)));
}

TEST_F(WorkflowShownTest, NorDoesItShowInTheDeadLetterOfARequest) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    const std::string pass = co_await partner.SignIn("hunter 2");
    flow.OnFailure(flow.Later(Request("refund/" + pass)));
    throw Error("no");
  };
  statuses_["refund/issued-17"] = 403;
  Begin();
  Book();
  harness_.Advance(absl::Seconds(20));
  const RepairReport dead = DeadLetters();
  ASSERT_EQ(dead.entries.size(), 1u);
  EXPECT_THAT(dead.entries[0].what, ::testing::EndsWith("POST /refund/<secret> refund/<secret>"));
}

TEST_F(WorkflowShownTest, NorInAnErrorOrAfterTheStateHasAnotherSecret) {
  script_ = [](Flow& flow, const Agency::Ref& /*partner*/) -> Task<void> {
    flow.Step("enter", [](AgencyActor& self) { self.state_.iban = "DE02120300"; });
    const WebRequest wait = Request("wait");
    co_await Fetch(flow, wait);
    const std::string from =
        flow.Step("read", [](AgencyActor& self) { return "from " + self.state_.iban; });
    flow.OnFailure(flow.Later({.url = "https://pay.example/refunds", .body = from}));
    flow.Step("change", [](AgencyActor& self) { self.state_.iban = "FR76300060"; });
    throw Error("no");
  };
  harness_.FakeWeb([](const WebRequest& sent) {
    return WebAnswer{422, {}, "closed: " + sent.body};
  });
  Begin();
  Book();
  harness_.Advance(absl::Seconds(20));
  EXPECT_THAT(Everything(), HasSubstr("closed: from <secret>"));
  const RepairEntry dead = DeadLetters().entries.at(0);
  EXPECT_THAT(dead.trouble, HasSubstr("closed: from <secret>"));
  for (const std::string& text :
       {Everything(), StatusOf(), harness_.Fails(At().BookResult("1")), dead.what, dead.trouble})
    EXPECT_THAT(text, Not(HasSubstr("DE02")));
}

TEST_F(WorkflowShownTest, ARefundThatWasRetriedNoLongerCountsAsFailed) {
  script_ = [](Flow& flow, const Agency::Ref& /*partner*/) -> Task<void> {
    flow.OnFailure(flow.Later(Request("refund")));
    co_await Fail("no");
  };
  const auto failed = [this] {
    return harness_.Await(At().DescribeWorkflow("1")).getWorkflow().getFailedCompensations();
  };
  Begin();
  for (const bool retries : {false, true}) {
    statuses_["refund"] = 403;
    retries ? (void)DeadLetters(RepairAction::kRetry) : Book();
    harness_.Advance(absl::Seconds(20));
    EXPECT_EQ(failed(), 1);
  }
  statuses_.clear();
  DeadLetters(RepairAction::kRetry);
  harness_.Advance(absl::Seconds(2));
  EXPECT_EQ(failed(), 0);
  EXPECT_THAT(StatusOf(), HasSubstr("a retry has succeeded since, as workflow \"1/retry-"));
}

TEST_F(WorkflowShownTest, OneWhoseRequestKeepsFailingIsListedAndCanBeTriedNow) {
  script_ = [](Flow& flow, Agency::Ref) -> Task<void> {
    const WebRequest charge = Request("charge");
    const RetryPolicy slowly{.pause_min = absl::Minutes(10), .pause_max = absl::Minutes(10)};
    co_await Fetch(flow, charge, slowly);
  };
  statuses_["charge"] = 503;
  Begin();
  Book();
  EXPECT_EQ(CountCandidates({.status = "failing"}), 0u);
  while (requests_["charge"].size() < 3) Pass(1);
  harness_.Failover(At());
  EXPECT_EQ(CountCandidates({.status = "failing"}), 1u);
  EXPECT_EQ(harness_.Await(At().ListWorkflows("", 10, "failing")).getWorkflows().size(), 1u);
  EXPECT_THAT(Lines(), ElementsAre("open|POST /charge|charge|503|no"));
  statuses_.clear();
  EXPECT_TRUE(harness_.Await(At().RetryStuckWorkflow("1")));
  harness_.Advance(absl::Seconds(1));
  EXPECT_THAT(Lines(), ElementsAre("done|POST /charge|charge|200|"));
  EXPECT_EQ(CountCandidates({.status = "failing"}), 0u);
}

TEST_F(WorkflowShownTest, AHistoryStaysForADayByDefault) {
  Begin();
  Book();
  PassHours(23);
  EXPECT_EQ(Lines().size(), 2u);
  PassHours(2);
  EXPECT_EQ(StatusOf(), "gone: ");
}

TEST_F(WorkflowShownTest, ATypeKeepsHistoriesAsLongAsItChoosesUnlessItsActorIsErased) {
  harness_.Host<KeepingAgency<90 * 24>>();
  Book();
  Do(At("erased").Book("1", At("partner")));
  Erase("erased");
  EXPECT_EQ(StatusOf("1", "erased"), "gone: ");
  PassHours(89 * 24);
  harness_.Failover(At());
  EXPECT_EQ(Lines().size(), 2u);
  PassHours(25);
  EXPECT_EQ(StatusOf(), "gone: ");
  EXPECT_EQ(CountCandidates({}), 0u);
}

TEST_F(WorkflowShownTest, AShortHistoryLeavesTheIdTakenAndTheResultKnown) {
  harness_.Host<KeepingAgency<1>>();
  Book();
  EXPECT_EQ(Lines().size(), 2u);
  PassHours(2);
  EXPECT_EQ(Lines().size(), 0u);
  Book();
  EXPECT_EQ(Ledger(), "paid");
  EXPECT_EQ(harness_.Await(At().BookResult("1")), "receipt 1");
  PassHours(23);
  EXPECT_EQ(StatusOf(), "gone: ");
}

TEST_F(WorkflowShownTest, ATypeCanKeepNoHistoryOfWhatHasCompleted) {
  harness_.Host<KeepingAgency<0>>();
  Book();
  EXPECT_THAT(StatusOf(), StartsWith("completed"));
  EXPECT_EQ(Lines().size(), 0u);
}

TEST_F(WorkflowShownTest, TheSearchForAnIdAsksFewActorsButNeverMissesOne) {
  script_ = [](Flow&, const Agency::Ref&) -> Task<void> { return ReadyNow(); };
  Begin();
  constexpr int kActors = 60;
  for (const char* kind : {"old-", "A-"}) {
    for (int i = 0; i < kActors; ++i)
      harness_.Await(At(absl::StrCat(i, ".")).Book(absl::StrCat(kind, i), At("partner")));
    PassHours(13);  // The second time, the old ones are forgotten.
  }
  uint64_t asked = 0;
  for (int i = 0; i < kActors; ++i) {
    const std::string id = absl::StrCat("A-", i);
    EXPECT_EQ(CountCandidates({.prefix = absl::StrCat(i, "."), .id = id}), 1u) << id;
    asked += CountCandidates({.id = id});
  }
  EXPECT_LT(asked, 2u * kActors);
}

TEST(Redaction, HidesTokensByTheirLooksButNotIds) {
  const auto line = [](const std::string& path) {
    return workflows::ShowRequest({.url = "https://hooks.example" + path}).line;
  };
  EXPECT_EQ(line("/services/T01/B02/aB3dE5gH7jK9mN1pQ3sT5vW7"), "GET /services/T01/B02/<secret>");
  EXPECT_EQ(line("/x/sk_live_aB3dE5gH7jK9mN1pQ3sT5vW7"), "GET /x/<secret>");
  EXPECT_EQ(line("/charges/ch_3MmlLrLkdIwHu7ix0snN0B15"),
            "GET /charges/ch_3MmlLrLkdIwHu7ix0snN0B15");
  EXPECT_EQ(line("?sig=1&n=2"), "GET /?sig=<secret>&n=2");
}

TEST(Redaction, ShowsOfAnAnswerWhatIsNoSecret) {
  const auto show = [](const std::string& path, unsigned status, const std::string& body) {
    const WebRequest request{.url = "https://pay.example" + path,
                             .body = R"({"password":"open sesame"})"};
    return workflows::ShowAnswer(request, {status, {}, body});
  };
  EXPECT_EQ(show("/charges", 402, "the card was declined"), "the card was declined");
  EXPECT_EQ(show("/charges", 400, "open sesame is wrong"), "<secret> is wrong");
  EXPECT_EQ(show("/charges", 200, "<a><token>abc</token></a>"), "<a><token><secret>");
  EXPECT_EQ(show("/token", 200, "abc"), "<secret>");
  EXPECT_EQ(show("/label", 200, "\x89PNG"), "(4 bytes)");
  const std::string filler(workflows::kShownBytesMax - 6, ' ');
  EXPECT_EQ(show("/charges", 400, filler + "open sesame"), filler + "<secret>…");
  EXPECT_EQ(workflows::CutText("王伟", 4), "王…");
}

}  // namespace
}  // namespace troupe
