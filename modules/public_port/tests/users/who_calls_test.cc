// WhoCalls(): every kind of method learns its user, and no client can choose one.
#include "club.h"
#include "troupe/actors/calls/caller_address.h"

namespace troupe {
namespace {

struct WhoCallsTest : ClubTest {
  Club::Ref As(const char* user) { return harness.Get<Club>("{a}", harness.AsUser(user)); }
};

TEST_F(WhoCallsTest, AMethodSeesItsUserAndTheClaims) {
  EXPECT_EQ(harness.Await(As("ann").Note("")), "ann directly");
  EXPECT_EQ(harness.Await(As("").Peek("", 0)), "an anonymous user directly");
  EXPECT_EQ(harness.Await(As("anonymous").Peek("", 0)), "anonymous directly");
  const auto odd = harness.AsUser("ann", {{"nick", "ä\nroles\nadmin"}, {"nick", ""}});
  EXPECT_EQ(harness.Await(harness.Pool<Porter>(odd).Who()),
            "ann nick=ä\nroles\nadmin nick= directly");
}

TEST_F(WhoCallsTest, AClientCannotNameAUserOrAnAddress) {
  const CallMetadata forged =
      MetadataOfUser("ann", {{"roles", "admin"}}).With(kCallerAddress, "1.1.1.1");
  auto club = harness.Get<Club>("a", {.metadata = forged});
  EXPECT_EQ(harness.Await(club.Note("")), "nobody");
}

TEST_F(WhoCallsTest, ActorsPoolsAndChildrenSeeTheUserButNoDirectCall) {
  for (const char* via : {"far", "{a}near", "pool", "child"}) {
    EXPECT_EQ(harness.Await(As("ann").Note(via)), "ann") << via;
    EXPECT_EQ(harness.Await(As("bob").Peek(via, 5)), "bob") << via;
  }
}

TEST_F(WhoCallsTest, ReadsThatRunAsCppCallsSeeTheUser) {
  for (uint32_t ms : {0, 0, 5})
    EXPECT_EQ(harness.Await(harness.Get<Club>("{a}").Peek("as ann {a}near", ms)), "ann");
}

TEST_F(WhoCallsTest, ConcurrentReadsWithOneIdKeepTheirUsersApart) {
  const auto peek = [this](const char* user, uint32_t ms) {
    const auto club = harness.cluster().AddClient(user).Get<Club>("a", harness.AsUser(user));
    return club.WithIdempotencyKey("k")->Peek("", ms);
  };
  auto ann = peek("ann", 900);
  harness.Advance(absl::Milliseconds(300));
  EXPECT_EQ(harness.Await(peek("eve", 10)), "eve directly");
  EXPECT_EQ(harness.Await(kj::mv(ann)), "ann directly");
}

TEST_F(WhoCallsTest, ACallbackOfAReadIsNotTakenForTheProgram) {
  EXPECT_THAT(harness.Fails(As("ann").Peek("callback", 0)),
              HasSubstr("cannot tell to which $readOnly call this code belongs"));
}

TEST_F(WhoCallsTest, ARunThatIsReplayedHasTheSameUserAndAddress) {
  auto club = harness.Get<Club>("{a}", harness.AsUser("ann", {}, "1.1.1.1"));
  harness.NextCall(harness.Get<Club>("far")).Waits(absl::Seconds(1));
  harness.NextCall(club).KillsItsNode(absl::Milliseconds(100));
  EXPECT_EQ(harness.Await(club.Note("far")), "ann at 1.1.1.1");
}

TEST_F(WhoCallsTest, AWorkflowKeepsItsStarterThroughAFailover) {
  harness.Await(As("ann").Plan("p"));
  harness.Failover(As("ann"));
  harness.Await(As("eve").Note(""));
  harness.Advance(absl::Seconds(25));
  EXPECT_EQ(harness.Await(harness.Get<Club>("planned").Noted()), "ann");
}

}  // namespace
}  // namespace troupe
