// Tests of erasing an actor from outside.
#include "docket_fixture.h"
#include "seeds.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/module_context.h"
#include "troupe/permissions/authorization.h"
#include "troupe/queries/client/from_node.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class EraseTest : public DocketFixture {
 protected:
  template <typename Interface = Docket>
  bool Erase(const std::string& key, CallOptions options = {}) {
    return cluster_->Await(Actors().Erase<Interface>(key, options));
  }
  template <typename T>
  static kj::Promise<void> Open(Task<T> call) {
    return kj::mv(call).AsPromise().then([](auto&&...) {}).eagerlyEvaluate(nullptr);
  }
};

TEST_P(EraseTest, RemovesStateRowsAndRemindersFromAllReplicas) {
  Begin();
  cluster_->Await(DocketAt("doomed").Fill(1000));
  cluster_->Await(DocketAt("doomed").Remind(5));
  cluster_->Await(DocketAt("other").Fill(3));
  EXPECT_TRUE(Erase("doomed"));
  EXPECT_FALSE(Erase("doomed"));
  cluster_->Run(absl::Seconds(10));
  EXPECT_EQ(Traces("doomed"), 0u);
  EXPECT_EQ(cluster_->Await(DocketAt("doomed").Fill(0)), 0u);
  EXPECT_EQ(cluster_->Await(DocketAt("other").Fill(0)), 3u);
}

TEST_P(EraseTest, RunsNoCodeOfTheActor) {
  Begin({.idle_timeout = absl::Seconds(1)});
  cluster_->Await(ClerkAt("idle").Add(1));
  cluster_->Run(absl::Seconds(3));
  cluster_->Await(ClerkAt("active").Add(1));
  EXPECT_TRUE(Erase<Clerk>("idle") && Erase<Clerk>("active"));
  cluster_->Run(absl::Seconds(3));
  EXPECT_EQ(office_.objects, 2u);
  EXPECT_EQ(office_.deactivated["active"], 0u);
}

TEST_P(EraseTest, EndsStuckMethodsAndTheCallsBehindThem) {
  Begin({.supervision = {.directive = Supervision::Directive::kEscalate}});
  for (const bool reads : {false, true}) {
    cluster_->Await(ClerkAt("x").Add(7));
    auto stuck = Open(reads ? ClerkAt("x").Dream() : ClerkAt("x").Doze(1));
    auto behind = Open(ClerkAt("x").Add(1));
    cluster_->Run(absl::Seconds(2));
    EXPECT_TRUE(Erase<Clerk>("x", {.deadline = absl::Milliseconds(500)}));
    EXPECT_THAT(ErrorOf(kj::mv(stuck)),
                HasSubstr("on Clerk/x was ended by an erasure of its actor"));
    EXPECT_THAT(ErrorOf(kj::mv(behind)), HasSubstr("Erased: Clerk.add on Clerk/x"));
    EXPECT_EQ(cluster_->Await(ClerkAt("x").Add(1)), 1u);
  }
}

TEST_P(EraseTest, AStuckMethodDoesNotComeBackAfterAFailover) {
  Begin();
  Place("doomed", 1);
  auto stuck = Open(DocketAt("doomed0").Hang("c"));
  for (const bool erases : {true, false}) {
    cluster_->Run(absl::Seconds(1));
    const std::string primary = cluster_->PrimaryOf(DocketId("doomed0"));
    cluster_->Kill(primary);
    if (erases) {
      EXPECT_TRUE(Erase("doomed0"));
    }
    cluster_->Restart(primary);
    ASSERT_TRUE(cluster_->AwaitStable());
  }
  EXPECT_THAT(ErrorOf(kj::mv(stuck)), HasSubstr("Erased: Docket.hang"));
  EXPECT_EQ(cluster_->Await(DocketAt("doomed0").Total()), 0);
  EXPECT_EQ(Get("c"), 1u);
  EXPECT_EQ(Logged(Letter::Kind::kStep), 0u);
}

TEST_P(EraseTest, EndsASuspension) {
  Begin({.supervision = {.directive = Supervision::Directive::kEscalate}});
  cluster_->Await(ClerkAt("x").Add(7));
  ErrorOf(Open(ClerkAt("x").Fail(1)));
  EXPECT_EQ(Report().suspended, 1u);
  EXPECT_TRUE(Erase<Clerk>("x"));
  EXPECT_EQ(Report().suspended, 0u);
  EXPECT_EQ(cluster_->Await(ClerkAt("x").Add(1)), 1u);
}

// Keeps rows for the actors, in a table that other programs lack.
struct Scribbles final : Module {
  TableId table() const override { return kFirstOwnTable; }
};
class ScribblingClerk final : public ClerkActor {
  using ClerkActor::ClerkActor;
  Task<uint64_t> Add(uint64_t by) override {
    Rows rows = ModuleContext::Of(context()).Access("Add").rows(kFirstOwnTable);
    for (const uint64_t number : {kHeadRow, by}) rows.Write(number, "scribbled");
    co_return value_ += by;
  }
};

TEST_P(EraseTest, RemovesTheRowsOfAModuleThatTheProgramLacks) {
  Registry before;
  before.With<Scribbles>();
  before.Host<ScribblingClerk>([this] { return std::make_unique<ScribblingClerk>(office_); },
                               {.durable = true});
  registry_.Host<ClerkActor>([this] { return std::make_unique<ClerkActor>(office_); },
                             {.durable = true});
  Start({"a"}, {.seed = GetParam(), .registries = {{"a", &before}}});
  for (const char* key : {"x", "y"}) cluster_->Await(ClerkAt(key).Add(7));
  cluster_->Kill("a", SimDiskAfter::kKeep);
  cluster_->SetProgram("a", registry_);
  cluster_->Restart("a");
  EXPECT_THAT(ErrorOf(Open(ClerkAt("x").Add(1))), HasSubstr("cannot run"));
  EXPECT_TRUE(Erase<Clerk>("x"));
  EXPECT_EQ(Traces("scribbled"), 2u);
  EXPECT_EQ(cluster_->Await(ClerkAt("x").Add(1)), 1u);
}

TEST_P(EraseTest, WaitsUntilTheTransactionIsDecided) {
  Begin();
  Fund();
  auto open = Open(Transact(*client_, [this](Transaction& tx) -> Task<void> {
    co_await tx.Get<Purse>("p0").Withdraw(10);
    co_await tx.Get<Purse>("p1").Deposit(10);
    auto pause = After(absl::Seconds(2));
    co_await pause;
  }));
  cluster_->Run(absl::Milliseconds(200));
  // One that has timed out must not take effect later.
  EXPECT_THAT(ErrorOf(Actors()
                          .Erase<Purse>("p1", {.deadline = absl::Milliseconds(300)})
                          .AsPromise()
                          .ignoreResult()),
              HasSubstr("waits until its changes are final"));
  EXPECT_TRUE(Erase<Purse>("p0"));
  EXPECT_EQ(ErrorOf(kj::mv(open)), "no error");
  EXPECT_EQ(Balance("p0"), 0);
  EXPECT_EQ(Balance("p1"), kMoney + 10);
}

TEST_P(EraseTest, TakesEffectOnceThroughAFailover) {
  Begin();
  Client& other = cluster_->AddClient("other");
  Place("", 2);
  const std::string primary = cluster_->PrimaryOf(DocketId("1"));
  auto erased = Actors().Erase<Docket>("1").AsPromise().eagerlyEvaluate(nullptr);
  ASSERT_TRUE(cluster_->RunUntil([&] {
    bool gone = false;
    cluster_->node(primary).ForEachReplica([&](const ShardReplica& replica) {
      const StoredActor* stored = replica.store().FindWithTombstones(DocketId("1"));
      gone |= stored != nullptr && stored->tombstone();
    });
    return gone;
  }));
  cluster_->Isolate("client");  // The answer is lost.
  cluster_->Await(other.Get<Docket>("1").Place(5, 0));
  cluster_->PowerOff(primary);
  cluster_->Heal();
  EXPECT_TRUE(cluster_->Await(kj::mv(erased)));
  EXPECT_EQ(cluster_->Await(DocketAt("1").Total()), 5);
}

TEST_P(EraseTest, LeavesNothingInTheLogsAfterFiveMinutes) {
  Begin({}, /*shards=*/2);
  const std::string key = "doomed";
  auto stuck = Open(DocketAt(key).Hang("c"));
  cluster_->Run(absl::Seconds(1));
  // The answer to a call with an idempotency key stays, and must survive the new log.
  const ClientAccess access(*client_);
  NodeQueries queries(access.host(), access.Origin(), access.map());
  cluster_->Await(queries.Erase(DocketAt(key).id(), {.id = Id128{1, 2}}));
  cluster_->Run(absl::Minutes(1));
  EXPECT_GT(Traces(key), 0u);
  cluster_->Run(absl::Minutes(4));
  EXPECT_EQ(Traces(key), 0u);
  EXPECT_EQ(Logged(Letter::Kind::kKey), 1u);
}

TEST_P(EraseTest, NeedsARightOfItsOwn) {
  registry_.With<Authorization>(
      Permissions::Parse("anonymous = ['Docket', 'Docket.$list', 'Clerk.$erase']", "file"));
  Begin();
  Place("", 1);
  EXPECT_THAT(ErrorOf(Actors().Erase<Docket>("0").AsPromise().ignoreResult()),
              HasSubstr("not allowed: Docket.$erase"));
  EXPECT_EQ(Count(), 1u);
  EXPECT_FALSE(Erase<Clerk>("0"));
}

INSTANTIATE_TEST_SUITE_P(Seeds, EraseTest, ::testing::ValuesIn(SeedsOr(1, 2)));

}  // namespace
}  // namespace troupe
