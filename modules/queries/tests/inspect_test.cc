// An operator sees all that an actor has, and patches its state (README.md, M1), by HTTP.
#include "errand_fixture.h"
#include "puppet.h"
#include "seeds.h"
#include "simulated_web.h"
#include "troupe/json/json_document.h"
#include "troupe/permissions/authorization.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

class InspectTest : public ErrandFixture {
 protected:
  void Open() {
    registry_.Host<ErrandActor>({.idle_timeout = absl::Seconds(1)});
    sim::ClusterOptions options = Options();
    options.on_disk = GetParam() % 2 == 0;
    Start({"a", "b", "c"}, options);
  }
  kj::Promise<WebAnswer> Send(const std::string& method, const std::string& path,
                              const std::string& body = "") {
    WebRequest request{absl::StrCat("http://", cluster_->AddressOf(node_), path), body, method};
    if (!token_.empty()) request.headers.emplace_back("Authorization", "Bearer " + token_);
    return SimulatedWeb::Of(cluster_->world().machine("client").control()).Send(std::move(request));
  }
  // These return the status, a space and the body.
  std::string Ask(const std::string& method, const std::string& path, const std::string& body) {
    const WebAnswer answer = cluster_->Await(Send(method, path, body));
    return absl::StrCat(answer.status, " ", answer.body);
  }
  std::string Show(const std::string& path = "") {
    return Ask("GET", "/actors/Errand/x" + path, "");
  }
  static std::string PatchBody(const std::string& patch, const std::string& version) {
    return Json::Object({{"version", version}, {"reason", "ticket 7"}, {"patch", Json::Raw(patch)}})
        .text();
  }
  std::string Patch(const std::string& patch, const std::string& version) {
    return Ask("PATCH", "/actors/Errand/x", PatchBody(patch, version));
  }
  std::string Patch(const std::string& patch) { return Patch(patch, Member(Show(), "version")); }
  static std::string Member(const std::string& answer, const char* name) {
    const std::string body = answer.substr(4);
    return std::string(JsonDocument(body).root()[name].text());
  }
  ErrandState::Value State() { return cluster_->Await(ErrandAt("x").Get()); }

  std::string node_ = "a";
  std::string token_;
};

TEST_P(InspectTest, AnActorExistsOnceItsFirstMethodHasAnEffect) {
  static PuppetStrings strings;  // It must outlive the cluster.
  strings.task = [](ActorContext& context) -> Task<void> {
    auto setting = context.Get<Errand>("x").Set("roma", true, 0);
    co_await setting;
    co_await context.Sleep(absl::Seconds(5));
  };
  registry_.Host<PuppetActor>([] { return std::make_unique<PuppetActor>(strings); });
  Open();
  auto acting = client_->Get<Puppet>("p").Act();
  cluster_->Run(absl::Seconds(1));
  EXPECT_THAT(Ask("GET", "/actors/Puppet/p", ""), HasSubstr("200 "));
  cluster_->Await(std::move(acting));
}

TEST_P(InspectTest, ShowsStateMapsAndRemindersWithoutSecrets) {
  Open();
  EXPECT_THAT(Show(), HasSubstr("404 "));
  EXPECT_THAT(Show("?map=log"), HasSubstr("Errand/x does not exist"));
  Set("x", "roma");
  cluster_->Await(ErrandAt("x").Log(2500));
  cluster_->Run(absl::Seconds(5));
  const std::string shown = Show();
  EXPECT_THAT(shown, HasSubstr(R"("state":{"shop":"roma")"));
  EXPECT_THAT(shown, HasSubstr(R"("maps":[{"name":"log","size":2500}])"));
  EXPECT_THAT(shown, HasSubstr(R"("repeats":"every 2h")"));
  EXPECT_THAT(shown, Not(HasSubstr("4711")));

  uint64_t count = 0;
  std::string after;
  do {
    const std::string page = Show("?map=log&limit=700" + (after.empty() ? "" : "&after=" + after));
    const std::string body = page.substr(4);
    const JsonDocument document(body);
    for (const JsonValue& entry : document.root()["entries"].items()) {
      EXPECT_EQ(entry["key"].as_unsigned(), count);
      EXPECT_EQ(entry["value"].text(), absl::StrCat("line ", count++));
    }
    after = Member(page, "next");
  } while (!after.empty());
  EXPECT_EQ(count, 2500u);
  EXPECT_THAT(Show("?map=log&from=2499"),
              HasSubstr(R"([{"key":2499,"value":"line 2499"}],"next":null)"));
  EXPECT_THAT(Show("?map=lines"), HasSubstr("expected one of log"));
}

TEST_P(InspectTest, FindsActorsByAnIndex) {
  Open();
  Set("x", "a&b", true, 5);
  const std::string path = "/indexes/Errand/byShopAndOpen?by=%7B%22shop%22:%22a%26b%22";
  const std::string found = Ask("GET", path + ",%22open%22:true%7D&from=5&state", "");
  EXPECT_THAT(found, HasSubstr(R"(200 {"actors":[{"actor":"Errand/x","key":"x")"));
  EXPECT_THAT(found, HasSubstr(R"("at":5)"));
  EXPECT_THAT(found, Not(HasSubstr("4711")));
  EXPECT_THAT(Ask("GET", path + "%7D", ""), HasSubstr("with the members shop, open, got shop"));
  EXPECT_THAT(Ask("GET", "/indexes/Errand/byAge", ""),
              HasSubstr("byShopAndOpen, byShop, byWeight"));
}

TEST_P(InspectTest, APatchReachesTheObjectTheIndexesAndTheRecord) {
  Open();
  Set("x", "roma", true, 5);
  EXPECT_THAT(Patch(R"({"shop":"napoli","tips":{"ann":1,"bob":2}})"), HasSubstr("200 "));
  EXPECT_EQ(State().shop, "napoli");
  EXPECT_THAT(Patch(R"({"tips":{"ann":null},"open":null})"), HasSubstr("200 "));
  const std::string primary = cluster_->PrimaryOf(ErrandAt("x").id());
  cluster_->PowerOff(primary);
  node_ = primary == "a" ? "b" : "a";
  ASSERT_TRUE(cluster_->AwaitStable());
  const auto state = State();
  EXPECT_EQ(state.tips, (decltype(state.tips){{"bob", 2}}));
  EXPECT_FALSE(state.open);
  EXPECT_EQ(state.at, 5);
  EXPECT_EQ(state.pin, "4711");
  cluster_->Run(absl::Seconds(1));
  EXPECT_THAT(Keys(Errands().ByShop("napoli")), ElementsAre("x"));
  EXPECT_THAT(Keys(Errands().ByShop("roma")), IsEmpty());
  EXPECT_THAT(Show(), HasSubstr(R"("reason":"ticket 7","before":{"shop":"roma","tips":{}},)"
                                R"("patch":{"shop":"napoli","tips":{"ann":1,"bob":2}})"));
  EXPECT_THAT(Patch(R"({"pin":"0815"})"), HasSubstr("200 "));
  EXPECT_EQ(State().pin, "0815");
  EXPECT_THAT(Show(), Not(HasSubstr("0815")));

  cluster_->Await(Actors().Erase<Errand>("x"));
  Set("x", "roma");
  EXPECT_THAT(Show(), HasSubstr(R"("patches":[])"));
}

TEST_P(InspectTest, APatchThatDoesNotFitChangesNothing) {
  Open();
  EXPECT_THAT(Patch(R"({"at":1})", "0"), HasSubstr("404 "));
  Set("x", "roma", true, 5);
  const std::string before = Show();
  EXPECT_THAT(Patch(R"({"at":1,"shpo":"x"})"), HasSubstr("400 "));
  EXPECT_THAT(Patch(R"({"at":"soon"})"), HasSubstr("400 "));
  EXPECT_THAT(
      Ask("PATCH", "/actors/Errand/x",
          R"({"reason":" ","patch":{"at":1},"version":")" + Member(before, "version") + "\"}"),
      HasSubstr("a reason that is not empty"));
  EXPECT_EQ(Show(), before);
  Set("x", "roma", true, 6);
  EXPECT_THAT(Patch(R"({"at":1})", Member(before, "version")), HasSubstr("state-changed"));
  EXPECT_EQ(State().at, 6);
}

// The patch finds the version that it names, and then waits for the actor.
TEST_P(InspectTest, APatchDoesNotOverwriteAChangeThatComesFirst) {
  Open();
  Set("x", "roma", true, 5);
  auto open = Transact(*client_,
                       [this](Transaction& tx) -> Task<void> {
                         co_await tx.Get<Errand>("x").Set("tentative", true, 6);
                         auto pause = After(absl::Seconds(1));
                         co_await pause;
                       })
                  .AsPromise()
                  .eagerlyEvaluate(nullptr);
  cluster_->Run(absl::Milliseconds(200));
  EXPECT_THAT(Show(), HasSubstr("roma"));
  EXPECT_THAT(Patch(R"({"at":1})"), HasSubstr("409 "));
  cluster_->Await(kj::mv(open));
  EXPECT_EQ(State().at, 6);
}

TEST_P(InspectTest, APatchNeedsItsOwnRightAndNamesItsAuthor) {
  registry_.With<Authorization>(Permissions::Parse(R"(
      anonymous = ['Errand.set']
      [[principal]]
      name = 'ann'
      token = 'the-token-of-ann-0123'
      allow = ['*']
      [[principal]]
      name = 'bob'
      token = 'the-token-of-bob-0123'
      allow = ['Errand', 'Errand.$patch']
      )",
                                                   "file"));
  Open();
  Set("x", "roma");
  EXPECT_THAT(Show(), Not(HasSubstr("roma")));
  token_ = "the-token-of-ann-0123";
  EXPECT_EQ(Ask("POST", "/actors/Errand/x/sign", "{}"), R"(200 {"name":"ann"})");
  EXPECT_THAT(Patch(R"({"at":1})"), HasSubstr("may not call Errand.$patch"));
  token_ = "the-token-of-bob-0123";
  EXPECT_THAT(Patch(R"({"at":1})"), HasSubstr("200 "));
  EXPECT_THAT(Show(), HasSubstr(R"("by":"bob")"));
}

INSTANTIATE_TEST_SUITE_P(Seeds, InspectTest, ::testing::ValuesIn(SeedsOr(1, 2)));

}  // namespace
}  // namespace troupe
