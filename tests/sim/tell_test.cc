// Tests of one-way calls made with Tell(), which arrive once and in order.
#include "cluster_fixture.h"
#include "giro.h"
#include "mutating.h"
#include "seeds.h"
#include "troupe/actors/names/shard_of.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class TellTest : public ClusterFixture {
 protected:
  TellTest() {
    registry_.Host<GiroActor>([this] { return std::make_unique<GiroActor>(office_); },
                              {.idle_timeout = absl::Milliseconds(300)});
  }

  Giro::Ref At(const std::string& key) { return client_->Get<Giro>(key); }
  Task<uint64_t> Pay(const std::string& from, const std::vector<std::string>& to,
                     uint64_t amount = 1) {
    return At(from).Pay(to, amount);
  }
  Giro::LookReply Look(const std::string& key) { return cluster_->Await(At(key).Look()); }
  bool Comes(const std::string& key, int64_t balance, absl::Duration limit = absl::Seconds(20)) {
    return cluster_->RunUntil([&] { return Look(key).balance == balance; }, limit);
  }

  // Makes one payment while the payer's node cannot reach the other replicas of its shard. Returns
  // the amount that the payee gets during that time.
  int64_t ArrivedWhileUnsafe() {
    Start({"a", "b", "c", "d", "e", "f"});
    cluster_->Run(absl::Seconds(10));  // Shards still move to the nodes that have joined last.
    const auto map = cluster_->NewestMap();
    auto shard = [&](const std::string& key) -> const ShardEntry& {
      return map->shards[ShardOf({capnp::typeId<Giro>(), key}, *map)];
    };
    // Finds a payee whose primary is on a node without a replica of the payer's shard. So the payer
    // can still reach the payee after the partitions below.
    std::string payee;
    for (int i = 0; i < 1000; ++i) {
      payee = "payee" + std::to_string(i);
      const auto& mine = shard("payer").isr;
      if (std::ranges::find(mine, shard(payee).primary) == mine.end()) break;
    }
    Look(payee);
    const auto teller = map->FindBoot(shard("payer").primary)->name;
    for (ReplicaId replica : shard("payer").isr) {
      const auto other = map->FindBoot(replica)->name;
      if (other != teller) cluster_->Partition(teller, other);
    }
    auto paid = Pay("payer", {payee}).AsPromise().ignoreResult().eagerlyEvaluate(nullptr);
    cluster_->Run(absl::Milliseconds(50));
    const int64_t arrived = Look(payee).balance;
    cluster_->Heal();
    cluster_->Await(kj::mv(paid));
    EXPECT_TRUE(Comes(payee, 1));
    return arrived;
  }

  // Makes payments all the time while nodes are killed. Returns the number of failed calls, plus
  // the number of payments that arrived out of order, plus one if money was made or lost.
  uint64_t WrongThroughKills(int kills = 6) {
    constexpr int kAccounts = 9;
    Start({"a", "b", "c"});
    Random random(GetParam());
    auto name = [](uint64_t i) { return "g" + std::to_string(i); };
    bool stop = false;
    uint64_t running = 0, wrong = 0;
    std::function<kj::Promise<void>(uint64_t)> next = [&](uint64_t i) -> kj::Promise<void> {
      if (stop) {
        --running;
        return kj::READY_NOW;
      }
      std::vector<std::string> to;
      for (uint64_t n = 1 + random.Below(3); n > 0; --n) {
        to.push_back(name((i + 1 + random.Below(kAccounts - 1)) % kAccounts));
      }
      auto pause = cluster_->world().machine("client").control().timer().afterDelay(
          static_cast<int64_t>(random.Below(30)) * kj::MILLISECONDS);
      return Pay(name(i), to, 1 + random.Below(9))
          .AsPromise()
          .ignoreResult()
          .then([] {}, [&](kj::Exception&&) { ++wrong; })
          .then([pause = kj::mv(pause)]() mutable { return kj::mv(pause); })
          .then([&, i] { return next(i); });
    };
    std::vector<kj::Promise<void>> payers;
    for (uint64_t i = 0; i < kAccounts; ++i) {
      ++running;
      payers.push_back(next(i).eagerlyEvaluate(nullptr));
    }
    for (int i = 0; i < kills; ++i) {
      cluster_->Run(absl::Milliseconds(static_cast<int64_t>(random.Below(800))));
      const std::string victim = cluster_->names()[random.Below(3)];
      cluster_->Kill(victim);
      cluster_->Run(absl::Milliseconds(static_cast<int64_t>(random.Below(1500))));
      cluster_->Restart(victim);
      EXPECT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
    }
    stop = true;
    EXPECT_TRUE(cluster_->RunUntil([&] { return running == 0; }));
    auto sums = [&] {
      int64_t balance = 0;
      uint64_t disorder = 0;
      for (uint64_t i = 0; i < kAccounts; ++i) {
        const auto seen = Look(name(i));
        balance += seen.balance;
        disorder += seen.out_of_order;
      }
      return std::pair(balance, disorder);
    };
    // Waits for payments that are still under way.
    for (int i = 0; i < 100 && sums().first != 0; ++i) cluster_->Run(absl::Milliseconds(100));
    const auto [balance, disorder] = sums();
    return wrong + disorder + (balance != 0 ? 1 : 0);
  }

  GiroOffice office_;
};

TEST_P(TellTest, ArrivesOnceAndInOrderThroughKills) { EXPECT_EQ(WrongThroughKills(), 0u); }

TEST_P(TellTest, LeavesOnlyOnceWhatTheTurnChangedIsSafe) { EXPECT_EQ(ArrivedWhileUnsafe(), 0); }

TEST_P(TellTest, ThatLeavesBeforeItIsSafeIsFoundOut) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kToldEarly);
  EXPECT_EQ(ArrivedWhileUnsafe(), 1);
}

TEST_P(TellTest, ThatIsNotPartOfTheBatchIsFoundOut) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kToldOutsideBatch);
  EXPECT_GT(WrongThroughKills(16), 0u);
}

TEST_P(TellTest, WhoseNumberIsForgottenIsFoundOut) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kTakenOutsideBatch);
  EXPECT_GT(WrongThroughKills(16), 0u);
}

TEST_P(TellTest, ReachesManyAndItself) {
  Start({"a", "b", "c"});
  std::vector<std::string> all{"payer"};
  for (int i = 0; i < 200; ++i) all.push_back("p" + std::to_string(i));
  EXPECT_EQ(cluster_->Await(Pay("payer", all)), all.size());
  for (int i = 0; i < 200; ++i) EXPECT_TRUE(Comes("p" + std::to_string(i), 1));
  EXPECT_TRUE(Comes("payer", -200));  // The payer paid 1 to each of 201 accounts, also to itself.
  EXPECT_EQ(Look("payer").out_of_order, 0u);
}

TEST_P(TellTest, OfATurnThatFailsNothingLeaves) {
  Start({"a", "b", "c"});
  EXPECT_THAT(ErrorOf(At("x").PayAndFail("y").AsPromise()), HasSubstr("told to fail"));
  cluster_->Run(absl::Seconds(2));
  EXPECT_EQ(Look("y").balance, 0);
  EXPECT_EQ(Look("x").paid, 0u);
}

TEST_P(TellTest, GoesOnUntilWhoRefusesForNowHasTakenIt) {
  Start({"a", "b", "c"});
  office_.overloaded["y"] = 5;
  cluster_->Await(Pay("x", {"y", "y", "z"}));
  EXPECT_TRUE(Comes("z", 1));  // The refusals of y do not delay the call to z.
  EXPECT_TRUE(Comes("y", 2));
  EXPECT_EQ(Look("y").out_of_order, 0u);
}

TEST_P(TellTest, EndsWithAnErrorThatIsForGood) {
  Start({"a", "b", "c"});
  office_.failing["y"] = 1;
  cluster_->Await(Pay("x", {"y"}));
  cluster_->Await(Pay("x", {"y"}));
  EXPECT_TRUE(Comes("y", 1));
  EXPECT_EQ(Look("y").out_of_order, 1u);  // y got the second payment without the first one.
}

TEST_P(TellTest, OutlivesWhoHasToldAndGoes) {
  Start({"a", "b", "c"});
  office_.overloaded["y"] = 6;
  office_.overloaded["z"] = 6;
  cluster_->Await(At("leaves").PayAndLeave("y", false));
  cluster_->Await(At("erased").PayAndLeave("z", true));
  cluster_->Run(absl::Milliseconds(20));
  // If node b was the primary of the actor "leaves" or "erased", the next primary must send the
  // one-way call of this actor.
  cluster_->Kill("b");
  EXPECT_TRUE(Comes("y", 1));
  EXPECT_TRUE(Comes("z", 1));
  EXPECT_EQ(Look("leaves").paid, 1u);
  EXPECT_EQ(Look("erased").paid, 0u);
  cluster_->Restart("b");
  ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
}

INSTANTIATE_TEST_SUITE_P(Seeds, TellTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 3))));

}  // namespace
}  // namespace troupe
