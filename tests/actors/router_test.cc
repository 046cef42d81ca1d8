// Tests of Router: a queued call is sent in the end, no matter how the calls before it ended.
#include "troupe/actors/calls/router.h"

#include <vector>

#include "gtest/gtest.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/rpc/status.h"
#include "troupe/sim/sim_world.h"

namespace troupe {
namespace {

constexpr uint64_t kType = 77;
constexpr Boot kThisNode = 1;
constexpr Boot kElsewhere = 2;  // A node that cannot be reached.

// The router of node "a". Calls to shards of node "a" are kept in arrived_ until the test answers
// them.
class RouterTest : public ::testing::Test, private LinkPool::Watcher, private Router::Surroundings {
 protected:
  RouterTest() : world_(1), host_(world_.AddMachine("a").control()) { MoveTo(kThisNode); }
  // Destroys the kept calls before the router, because these calls report their end to the router.
  ~RouterTest() noexcept override { arrived_.clear(); }

  void MoveTo(Boot primary) { SetShards(ShardState::kActive, primary); }
  void SetShards(ShardState state, Boot primary) {
    std::vector<Founder> founders(2);
    founders[0].name = "a";
    founders[1].name = "b";
    founders[1].addresses = {"10.9.9.9:1"};
    for (auto& founder : founders) founder.types = {{kType, "Thing"}};
    ClusterState map = Found({7, 7}, {.shards = 4}, founders);
    map.version = ++version_;
    for (auto& shard : map.shards) {
      shard.primary = primary;
      shard.state = state;
      shard.lineage = lineage_;
    }
    router_.OnMap(std::make_shared<const ClusterState>(map));
  }

  // `text` is empty while the call is open, then "answered" or the error message.
  struct Outcome {
    std::string text;
    kj::Promise<void> waiting = nullptr;
  };
  Outcome& Call(absl::Duration limit, std::string key = "k") {
    auto& outcome = *outcomes_.emplace_back(std::make_unique<Outcome>());
    CallHeader header{.actor = {kType, std::move(key)}, .interface_id = 1};
    const absl::Time deadline = host_.clock().Now() + limit;
    outcome.waiting = caller_.Call(std::move(header), EmptyResults(), deadline)
                          .then([&](Payload&&) { outcome.text = "answered"; },
                                [&](kj::Exception&& e) { outcome.text = Words(e); })
                          .eagerlyEvaluate(nullptr);
    world_.RunFor(absl::Milliseconds(1));
    return outcome;
  }
  void AnswerFirst() {
    auto call = kj::mv(arrived_.front());
    arrived_.erase(arrived_.begin());
    call->Finish(EmptyResults());
    world_.RunFor(absl::Milliseconds(1));
  }

  void OnLinkUp(const std::string&, Link&) override {}
  void OnLinkFrame(const std::string&, Link&, Frame&) override {}
  void OnLinkDown(const std::string&, const LinkLoss&) override {}
  void DispatchHere(kj::Own<InboundCall> call) override {
    if (refuses_at_once_) return call->Finish(Overloaded("full"));
    arrived_.push_back(kj::mv(call));
  }
  void NeedNewerMap(uint64_t) override { ++map_pulls_; }

  SimWorld world_;
  Host& host_;
  uint64_t version_ = 10;
  uint64_t lineage_ = 1;
  bool refuses_at_once_ = false;
  int map_pulls_ = 0;
  std::vector<kj::Own<InboundCall>> arrived_;
  LinkPool links_{host_, LinkKind::kData, 0, [] { return Introduction(); }, *this};
  Router router_{host_, links_, *this, kThisNode};
  Router::Caller caller_{router_};
  std::vector<std::unique_ptr<Outcome>> outcomes_;
};

TEST_F(RouterTest, GoesOnAfterAMoveThoughWhatWaitedForItExpired) {
  Call(absl::Seconds(30));
  MoveTo(kElsewhere);
  auto& waits = Call(absl::Milliseconds(100));
  world_.RunFor(absl::Seconds(1));
  EXPECT_NE(waits.text, "");
  AnswerFirst();
  MoveTo(kThisNode);
  auto& next = Call(absl::Seconds(1));
  ASSERT_EQ(arrived_.size(), 1u);
  AnswerFirst();
  EXPECT_EQ(next.text, "answered");
}

TEST_F(RouterTest, GoesOnAfterAMoveThoughTheCallBeforeItExpired) {
  Call(absl::Milliseconds(100));
  MoveTo(kElsewhere);
  Call(absl::Seconds(30));
  world_.RunFor(absl::Seconds(1));
  MoveTo(kThisNode);
  world_.RunFor(absl::Milliseconds(10));
  EXPECT_EQ(arrived_.size(), 2u);
}

TEST_F(RouterTest, LetsAShardForgetNoExpiredCallThatMayHaveOvertakenAnOpenOne) {
  Call(absl::Seconds(30));
  auto& brief = Call(absl::Milliseconds(100));
  world_.RunFor(absl::Seconds(1));
  ASSERT_NE(brief.text, "");
  Call(absl::Seconds(30));
  ASSERT_EQ(arrived_.size(), 3u);
  EXPECT_TRUE(arrived_.back()->header().sending.ended.empty());
}

TEST_F(RouterTest, LetsAShardForgetARefusedCallButNotOneThatRunsAtItsDeadline) {
  Call(absl::Seconds(30));
  for (const bool late : {false, true}) {
    auto& failed = Call(absl::Milliseconds(late ? 1 : 100));
    arrived_.back()->Finish(Overloaded("from the shard"));
    Call(absl::Seconds(30));
    ASSERT_EQ(failed.text, "from the shard");
    EXPECT_EQ(arrived_.back()->header().sending.ended.empty(), late);
  }
}

TEST_F(RouterTest, SendsCallsThatCameBackInOrderOnceNoneIsInFlight) {
  for (int i = 0; i < 3; ++i) Call(absl::Seconds(30));
  auto first = std::exchange(arrived_, {});
  for (const size_t i : {2, 0}) first[i]->Finish(Moved{0, "not now"});
  Call(absl::Seconds(30));
  world_.RunFor(absl::Milliseconds(100));
  EXPECT_TRUE(arrived_.empty());
  first[1]->Finish(Moved{0, "not now"});
  world_.RunFor(absl::Milliseconds(100));
  ASSERT_EQ(arrived_.size(), 4u);
  for (uint64_t i = 0; i < 4; ++i) {
    const Sending& sending = arrived_[i]->header().sending;
    EXPECT_EQ(sending.sequence, i + 1);
    EXPECT_EQ(sending.previous, i);
    EXPECT_EQ(sending.number, i + 4);
    EXPECT_EQ(sending.lane, 1u);
  }
}

// Makes a call for each letter: r and s are reads, w and x are writes, and t asks for the state.
std::vector<kj::Promise<Payload>> CallMethods(Router::Caller& caller, std::string_view methods) {
  std::vector<kj::Promise<Payload>> calls;
  for (const char method : methods) {
    CallHeader header{{kType, "k"}, 1, static_cast<uint16_t>(method)};
    if (method == 't') header = {{kType, "k"}, kActivationInterface, kStateMethod};
    calls.push_back(caller.Call(std::move(header), EmptyResults(),
                                SendOptions{.is_read = method == 'r' || method == 's'}));
  }
  return calls;
}

TEST_F(RouterTest, HoldsAWriteBackUntilAllEarlierReadsAreAnswered) {
  const auto calls = CallMethods(caller_, "wxrstwxr");
  ASSERT_EQ(arrived_.size(), 5u);
  arrived_[3]->Finish(EmptyResults());
  ASSERT_EQ(arrived_.size(), 5u);
  arrived_[2]->Finish(EmptyResults());
  EXPECT_EQ(arrived_.size(), 8u);
}

TEST_F(RouterTest, SendsAHeldWriteWhenTheReadHasExpired) {
  const auto read = caller_.Call({{kType, "k"}, 1}, EmptyResults(),
                                 SendOptions{.deadline = absl::Seconds(1), .is_read = true});
  const auto write = CallMethods(caller_, "w");
  ASSERT_EQ(arrived_.size(), 1u);
  world_.RunFor(absl::Seconds(2));
  EXPECT_EQ(arrived_.size(), 2u);
}

TEST_F(RouterTest, HoldsNoWriteBackForTheReadOfAnotherCaller) {
  Router::Caller many(router_, Router::Caller::Of::kMany);
  const auto read = CallMethods(caller_, "r");
  const auto calls = CallMethods(many, "wrwrw");
  EXPECT_EQ(arrived_.size(), 6u);
}

TEST_F(RouterTest, EndsOnlyTheCallsOfACallerThatEnds) {
  Call(absl::Seconds(30));
  std::vector<kj::Promise<Payload>> calls;
  {
    Router::Caller other(router_);
    const auto call = [&](const char* key) {
      calls.push_back(other.Call({{kType, key}, 1}, EmptyResults(), absl::InfiniteFuture()));
    };
    call("k"), call("l");
    MoveTo(kElsewhere);
    call("k"), call("m");  // These lanes stall.
    EXPECT_EQ(router_.outstanding(), 5u);
  }
  EXPECT_EQ(router_.outstanding(), 1u);
  world_.RunFor(absl::Milliseconds(100));
  AnswerFirst();
  EXPECT_EQ(outcomes_[0]->text, "answered");
}

TEST_F(RouterTest, IsAtRestWhenAllThatWaitedHasEnded) {
  MoveTo(kElsewhere);
  Call(absl::Seconds(30));
  SetShards(ShardState::kLost, 0);
  // The router waits one second, in case the lost shard is started again.
  world_.RunFor(absl::Seconds(1.1));
  EXPECT_NE(outcomes_[0]->text.find("StateLost"), std::string::npos) << outcomes_[0]->text;
  map_pulls_ = 0;
  world_.RunFor(absl::Seconds(1));
  EXPECT_EQ(map_pulls_, 0);  // The router has stopped asking for new cluster maps.
  MoveTo(kThisNode);
  Call(absl::Seconds(1));
  EXPECT_EQ(arrived_.size(), 1u);
}

// A shard is lost when all its replicas are gone. If its actor types keep no state, the cluster
// recreates the shard at once (P3.21). So a call to a lost shard must wait a little before it
// fails.
TEST_F(RouterTest, WaitsForALostShardThatBeginsAgain) {
  SetShards(ShardState::kLost, 0);
  Call(absl::Seconds(30));
  world_.RunFor(absl::Milliseconds(500));
  EXPECT_EQ(outcomes_[0]->text, "");
  MoveTo(kThisNode);
  world_.RunFor(absl::Milliseconds(10));
  EXPECT_EQ(arrived_.size(), 1u);
}

TEST_F(RouterTest, ACallThatMayOnceHaveRunDoesNotGoToANewLineage) {
  auto& call = Call(absl::Seconds(30));
  for (const bool may_have_run : {true, false}) {
    ASSERT_TRUE(world_.RunUntil([&] { return arrived_.size() == 1; }, absl::Seconds(1)));
    arrived_.front()->Finish(Moved{0, "not now", {}, may_have_run});
    arrived_.clear();
  }
  ++lineage_;
  MoveTo(kThisNode);
  world_.RunFor(absl::Milliseconds(10));
  EXPECT_NE(call.text.find("StateLost"), std::string::npos) << call.text;
}

// A pool call goes to a stateless actor, so any node may run it. Here the local node runs it,
// because the other node is unreachable. A new cluster map must not make the router send the
// running call a second time.
TEST_F(RouterTest, SendsAPoolCallThatRunsHereOnlyOnce) {
  for (int i = 0; i < 4; ++i) {
    Call(absl::Seconds(30), PoolKey(0));
    ASSERT_EQ(arrived_.size(), 1u);
    arrived_.front()->Finish(Moved{0, "not now"});
    arrived_.clear();
    ASSERT_TRUE(world_.RunUntil([&] { return arrived_.size() == 1; }, absl::Seconds(5)));
    MoveTo(kThisNode);  // The router gets a new cluster map.
    world_.RunFor(absl::Seconds(1));
    ASSERT_EQ(arrived_.size(), 1u) << i;
    AnswerFirst();
    EXPECT_EQ(outcomes_.back()->text, "answered");
  }
}

// The router must not send the next call from within the code that handles the previous answer.
// Otherwise the stack would overflow with 60,000 calls.
TEST_F(RouterTest, SendsAnyNumberOfCallsThatAreRefusedAtOnce) {
  MoveTo(kElsewhere);
  std::vector<kj::Promise<void>> calls;
  for (int i = 0; i < 60'000; ++i) {
    CallHeader header{.actor = {kType, "k"}, .interface_id = 1};
    calls.push_back(
        caller_.Call(std::move(header), EmptyResults(), host_.clock().Now() + absl::Minutes(1))
            .ignoreResult()
            .catch_([](kj::Exception&&) {}));
  }
  refuses_at_once_ = true;
  MoveTo(kThisNode);
  world_.RunFor(absl::Seconds(1));
  EXPECT_EQ(router_.outstanding(), 0u);
}

TEST_F(RouterTest, TriesManyStalledLanesLessOftenButAtOnceWithANewMap) {
  MoveTo(kElsewhere);
  std::vector<kj::Promise<Payload>> calls;
  for (int i = 0; i < 10'000; ++i) {
    CallHeader header{.actor = {kType, std::to_string(i)}, .interface_id = 1};
    calls.push_back(
        caller_.Call(std::move(header), EmptyResults(), host_.clock().Now() + absl::Minutes(1)));
  }
  world_.RunFor(absl::Milliseconds(500));
  EXPECT_GE(map_pulls_, 5);  // The router asks for a newer map once per attempt.
  EXPECT_LE(map_pulls_, 15);
  MoveTo(kThisNode);
  EXPECT_EQ(arrived_.size(), 10'000u);
}

}  // namespace
}  // namespace troupe
