// Tests of listing and counting.
#include "docket_fixture.h"
#include "seeds.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/client_access.h"
#include "troupe/permissions/authorization.h"
#include "troupe/queries/client/cluster_scan.h"
#include "troupe/queries/queries.capnp.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class QueryTest : public DocketFixture {};

Task<int64_t> SumOfLargeDockets(Client& client) {
  ActorQueries actors(client);
  ActorQuery query{.prefix = "eu/", .where = "total >= 100", .with_state = true};
  int64_t sum = 0;
  do {
    ActorPage page = co_await actors.List<Docket>(query);
    for (const ListedActor& docket : page.actors) sum += docket.state<DocketState>().total;
    query.after = page.next;
  } while (query.after);
  co_return sum;
}

TEST_P(QueryTest, ListsAndCountsByPrefixAndConditionWithoutActivating) {
  Begin({.idle_timeout = absl::Seconds(1)});
  const auto eu = Place("eu/", 300);
  Place("us/", 150);
  cluster_->Await(ClerkAt("eu/1").Add(1));
  cluster_->Await(DocketAt("eu/only read").Total());
  cluster_->Run(absl::Seconds(3));
  EXPECT_EQ(Count(), 450u);
  EXPECT_EQ(Count({.where = "total >= 100"}), 250u);
  EXPECT_EQ(Count({.prefix = "f"}), 0u);
  EXPECT_THAT(AllKeys({.where = "total = 7"}), ElementsAre("eu/7", "us/7"));
  for (const size_t limit : {1, 7, 300, 1000})
    EXPECT_EQ(AllKeys({.prefix = "eu/", .limit = limit}), eu);
  EXPECT_EQ(cluster_->Await(Actors().List<Docket>({.prefix = "eu/", .limit = 300})).next,
            std::nullopt);
  EXPECT_EQ(Wait(SumOfLargeDockets(*client_)), (100 + 299) * 100);
  for (const NodeRow& node : Report().nodes) EXPECT_EQ(node.answer.actors, 0u);
}

TEST_P(QueryTest, AShardLooksAtABoundedNumberOfActorsAtOnce) {
  Begin();
  const auto keys = Place("{one}", 2500);
  capnp::MallocMessageBuilder request;
  request.initRoot<wire::ScanRequest>();
  const Payload answer = cluster_->Await(ClientAccess(*client_).Origin()->Call(
      DocketId("{one}"), kActivationInterface, kScanMethod, Payload::Of(request), {}));
  EXPECT_EQ(capnp::FlatArrayMessageReader(answer.words()).getRoot<wire::ScanAnswer>().getCount(),
            256u);
  EXPECT_EQ(Count(), 2500u);
  EXPECT_EQ(AllKeys({.limit = 2000}), keys);
  EXPECT_THAT(AllKeys({.where = "total = 999"}), ElementsAre("{one}999"));
}

TEST_P(QueryTest, LargeStatesEndAPageEarly) {
  Begin();
  const auto keys = Place("", 6, 4 << 20);
  EXPECT_EQ(cluster_->Await(Actors().List<Docket>({.with_state = true})).actors.size(), 3u);
  EXPECT_EQ(AllKeys({.with_state = true}), keys);
}

TEST_P(QueryTest, FindsEachActorOnceThroughKills) {
  Begin();
  const auto keys = Place("", 400);
  for (const std::string name : {"a", "b", "c"}) {
    auto count = Actors().Count<Docket>().AsPromise().eagerlyEvaluate(nullptr);
    cluster_->Run(absl::Microseconds(100 * (GetParam() % 7)));
    cluster_->Kill(name);
    EXPECT_EQ(cluster_->Await(kj::mv(count)), 400u);
    cluster_->Restart(name);
    EXPECT_EQ(AllKeys({.limit = 9}), keys);  // While shards move back.
    ASSERT_TRUE(cluster_->AwaitStable());
  }
}

TEST_P(QueryTest, NeverShowsWhatAFailoverUndoes) {
  Begin({}, /*shards=*/1);
  const std::string primary = cluster_->PrimaryOf(DocketId("x"));
  EXPECT_EQ(Count(), 0u);  // From now on, the primary has leases.
  for (const std::string& name : cluster_->names()) {
    if (name != primary) cluster_->Partition(primary, name);
  }
  auto placed = DocketAt("x").WithDeadline(absl::Milliseconds(100)).Place(1, 0).AsPromise();
  cluster_->Run(absl::Milliseconds(20));
  EXPECT_EQ(Count(), 0u);
}

TEST_P(QueryTest, APrimaryThatWasReplacedDoesNotAnswer) {
  Begin({}, /*shards=*/1);
  const std::string primary = cluster_->PrimaryOf(DocketId("x"));
  Client& other = cluster_->AddClient("other");
  EXPECT_EQ(Count(), 0u);
  std::vector<std::string> rest = {"a", "b", "c", "other"};
  std::erase(rest, primary);
  cluster_->Partition({{primary, "client"}, rest});
  cluster_->Await(other.Get<Docket>("x").Place(1, 0));
  EXPECT_THAT(
      ErrorOf(
          Actors().Count<Docket>({}, {.deadline = absl::Seconds(1)}).AsPromise().ignoreResult()),
      HasSubstr("troupe's own method 29"));
}

TEST_P(QueryTest, DoesNotSeeOpenTransactions) {
  Begin();
  cluster_->Await(At("old").Deposit(1));
  auto open = Transact(*client_,
                       [this](Transaction& tx) -> Task<void> {
                         co_await tx.Get<Purse>("old").Deposit(10);
                         co_await tx.Get<Purse>("new").Deposit(10);
                         auto pause = After(absl::Seconds(1));
                         co_await pause;
                       })
                  .AsPromise()
                  .eagerlyEvaluate(nullptr);
  cluster_->Run(absl::Milliseconds(500));
  EXPECT_EQ(Count<Purse>(), 1u);
  EXPECT_EQ(Count<Purse>({.where = "balance = 1"}), 1u);
  cluster_->Await(kj::mv(open));
  cluster_->Run(absl::Milliseconds(100));
  EXPECT_EQ(Count<Purse>({.where = "balance >= 10"}), 2u);
}

TEST_P(QueryTest, NeedsARightOfItsOwn) {
  const auto permissions = Permissions::Parse(
      "anonymous = ['Docket', 'Clerk.$list']\n[[principal]]\nname = 'op'\ncertificate = 'op'\n"
      "operator = true\nallow = []\n",
      "file");
  EXPECT_EQ(permissions.WhyNot({.certificate = "op"}, "Docket", "Docket.$list"), "");
  EXPECT_NE(permissions.WhyNot({.certificate = "op"}, "Docket", "Docket.place"), "");
  registry_.With<Authorization>(permissions);
  Begin();
  EXPECT_THAT(ErrorOf(Actors().Count<Docket>().AsPromise().ignoreResult()),
              HasSubstr("not allowed: Docket.$list of Docket needs a token"));
  EXPECT_EQ(Count<Clerk>(), 0u);
}

TEST_P(QueryTest, SaysWhatIsWrong) {
  Begin();
  const auto error = [this](ActorQuery query, uint64_t type = capnp::typeId<Docket>()) {
    return ErrorOf(Actors().List(type, query).AsPromise().ignoreResult());
  };
  EXPECT_THAT(error({.where = "sum = 1"}), HasSubstr("expected one of the fields total"));
  EXPECT_THAT(error({.limit = 0}), HasSubstr("the limit of a page is 0; expected 1 to 100000"));
  EXPECT_THAT(error({}, 7), HasSubstr("are hosted by any node"));
  EXPECT_THAT(ErrorOf(Actors()
                          .Count<Docket>({}, {.deadline = absl::ZeroDuration()})
                          .AsPromise()
                          .ignoreResult()),
              HasSubstr("the query has not ended before its deadline"));
}

INSTANTIATE_TEST_SUITE_P(Seeds, QueryTest, ::testing::ValuesIn(SeedsOr(1, 2)));

}  // namespace
}  // namespace troupe
