// Tests that an actor's methods run again, in their old order, if the actor's node dies before they
// end. Also tests that one actor can have very many callers, and that the cost per caller does not
// grow with their number.
#include "league.h"

#include <functional>

#include "mutating.h"
#include "recovery_fixture.h"
#include "seeds.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/replication/shard_replica.h"
#include "troupe/actors/state/actor_books.h"

namespace troupe {
namespace {

class LeagueTest : public RecoveryFixture {
 protected:
  LeagueTest() {
    registry_.Host<BoardActor>();
    registry_.Host<PlayerActor>();
    registry_.Host<GameActor>();
  }
  Board::LookReply LookAt(const std::string& board) {
    return cluster_->Await(client_->Get<Board>(board).Look());
  }
  static std::string Name(char kind, uint64_t number) { return kind + std::to_string(number); }

  // Lets one player earn points from games and reminders, while the nodes that host the player are
  // killed. Returns the number of failed calls and of wrong totals at the end.
  uint64_t WrongThroughKills(int kills) {
    constexpr uint64_t kGames = 8;
    constexpr uint64_t kTrainings = 10;
    Start({"a", "b", "c"});
    const ActorId ann{capnp::typeId<Player>(), "ann"};
    cluster_->Await(client_->Get<Player>("ann").Train(kTrainings));
    uint64_t failed = 0, earned = kTrainings, played = kTrainings, running = kGames;
    std::string last;
    bool stop = false;
    std::function<kj::Promise<void>(uint64_t)> next = [&](uint64_t i) -> kj::Promise<void> {
      if (stop) {
        --running;
        return kj::READY_NOW;
      }
      ++played;
      earned += 10 + i;
      // Letters keep their places through a failover anyway, but the calls of a client do not.
      auto call = i % 2 == 0 ? client_->Get<Game>(Name('g', i)).Play("ann", 10 + i).AsPromise()
                             : client_->Get<Player>("ann").Earn(10 + i).AsPromise().ignoreResult();
      return call
          .then([] {},
                [&](kj::Exception&& e) {
                  ++failed;
                  last = Words(e);
                })
          .then([&, i] { return next(i); });
    };
    std::vector<kj::Promise<void>> games;
    for (uint64_t i = 0; i < kGames; ++i) games.push_back(next(i).eagerlyEvaluate(nullptr));
    Random random(GetParam());
    for (int i = 0; i < kills; ++i) {
      cluster_->Run(absl::Microseconds(static_cast<int64_t>(random.Below(500'000))));
      const std::string victim = cluster_->PrimaryOf(ann);
      cluster_->Kill(victim);
      cluster_->Run(absl::Milliseconds(static_cast<int64_t>(random.Below(500))));
      cluster_->Restart(victim);
      EXPECT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
    }
    stop = true;
    EXPECT_TRUE(cluster_->RunUntil([&] { return running == 0; }));
    auto look = [&] { return cluster_->Await(client_->Get<Player>("ann").Look()); };
    EXPECT_TRUE(cluster_->RunUntil([&] { return look().trainings == 0; }));
    const auto board = LookAt("global");
    const uint64_t total = look().total;
    if (failed > 0) std::cout << failed << " failed: " << last << "\n";
    return failed + (total != earned) + (board.best != total) + (board.submitted != played);
  }
};

TEST_P(LeagueTest, CallsThatBrokeNoRuleDoNotFailThroughKills) {
  EXPECT_EQ(WrongThroughKills(6), 0u);
}

TEST_P(LeagueTest, ATurnOfWhichTheReplicasDoNotKnowIsFoundOut) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kBegunOutsideBatch);
  EXPECT_GT(WrongThroughKills(12), 0u);
}

// The caller dies together with the actor's node. So the next primary must run the method again
// although the caller does not retry the call.
TEST_P(LeagueTest, ATurnThatHasBegunGoesOnThoughNobodyCallsAgain) {
  Start({"a", "b", "c"});
  const ActorId ann{capnp::typeId<Player>(), "ann"};
  // Returns true once all replicas of the shard know that the method has begun. At that moment, the
  // method's call to the board has not been sent yet.
  auto known = [&] {
    size_t replicas = 0;
    for (const auto& name : cluster_->names()) {
      cluster_->node(name).ForEachReplica([&](const ShardReplica& replica) {
        const auto* stored = replica.store().Find(ann);
        replicas += stored != nullptr && BooksSummary::Of(stored->books).has_begun;
      });
    }
    return replicas == cluster_->names().size();
  };
  auto earned = cluster_->AddClient("other").Get<Player>("ann").Earn(5).AsPromise();
  ASSERT_TRUE(cluster_->RunUntil(known));
  cluster_->Kill(cluster_->PrimaryOf(ann));
  cluster_->RemoveClient("other");
  EXPECT_TRUE(cluster_->RunUntil([&] { return LookAt("global").best == 5; }));
}

// Each player calls the board once, and then never again. The board must not keep records of all
// these callers.
TEST_P(LeagueTest, OneActorIsCalledByManyMoreThanItRemembers) {
  constexpr uint64_t kPlayers = 20'000;
  Start({"a", "b", "c"});
  uint64_t next = 0, done = 0, failed = 0;
  std::string last;
  std::function<kj::Promise<void>()> play = [&]() -> kj::Promise<void> {
    if (next == kPlayers) return kj::READY_NOW;
    const uint64_t i = next++;
    auto player = client_->Get<Player>(Name('p', i));
    auto given = i % 2 == 0 ? player.Give("all", 1) : player.Send("all", 1);
    return kj::mv(given)
        .AsPromise()
        .then([&] { ++done; },
              [&](kj::Exception&& e) {
                ++failed;
                last = Words(e);
              })
        .then([&] { return play(); });
  };
  std::vector<kj::Promise<void>> players;
  for (int i = 0; i < 250; ++i) players.push_back(play().eagerlyEvaluate(nullptr));
  ASSERT_TRUE(cluster_->RunUntil([&] { return done + failed == kPlayers; }, absl::Minutes(5)));
  EXPECT_EQ(failed, 0u) << last;
  EXPECT_TRUE(cluster_->RunUntil([&] { return LookAt("all").sum == kPlayers; }));
  cluster_->Run(absl::Seconds(10));
  EXPECT_EQ(Logged(Letter::Kind::kStep) + Logged(Letter::Kind::kAnswer), 0u);
}

// A player makes a one-way call to an actor whose shard has lost all its replicas. This call must
// not be refused. It waits until an operator decides what happens to the shard.
TEST_P(LeagueTest, WhatIsToldALostShardWaitsAndKeepsNoRecordsElsewhere) {
  auto options = Options();
  options.config = {.replicas = 1, .min_isr_setting = 1, .shards = 16};
  ClusterFixture::Start({"a", "b", "c"}, options);
  auto primary = [&](auto type, const std::string& key) {
    return cluster_->PrimaryOf({type, key});
  };
  const std::string victim = primary(capnp::typeId<Board>(), "gone");
  auto elsewhere = [&](auto type, char kind) {
    uint64_t i = 0;
    while (primary(type, Name(kind, i)) == victim) ++i;
    return Name(kind, i);
  };
  auto player = client_->Get<Player>(elsewhere(capnp::typeId<Player>(), 'p'));
  const std::string board = elsewhere(capnp::typeId<Board>(), 'b');
  cluster_->Kill(victim);
  cluster_->Run(absl::Seconds(3));
  const std::string other = victim == "a" ? "b" : "a";
  std::vector<ShardId> lost;
  const auto map = cluster_->NewestMap();
  for (ShardId id = 0; id < map->shards.size(); ++id) {
    if (map->shards[id].state == ShardState::kNoPrimary) lost.push_back(id);
  }
  ASSERT_TRUE(Ask(other, OperatorRequest::Kind::kDeclareLost, lost).status.ok());
  EXPECT_THAT(ErrorOf(player.Give("gone", 1).AsPromise()), ::testing::HasSubstr("StateLost"));
  cluster_->Await(player.Send("gone", 1));
  for (int i = 0; i < 20; ++i) cluster_->Await(player.Give(board, 1));
  cluster_->Run(absl::Seconds(5));
  EXPECT_EQ(Logged(Letter::Kind::kAnswer), 0u);
  ASSERT_TRUE(Ask(other, OperatorRequest::Kind::kRecoverShards).status.ok());
  cluster_->Run(absl::Seconds(1));  // Gives the client time to get the new cluster map.
  EXPECT_TRUE(cluster_->RunUntil([&] { return LookAt("gone").sum == 1; }));
}

INSTANTIATE_TEST_SUITE_P(Seeds, LeagueTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 3))));

}  // namespace
}  // namespace troupe
