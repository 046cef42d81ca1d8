// Tests of watching: when a watched actor or node ends, the watcher gets exactly one notice, also
// when nodes are killed and shards move to other nodes.
#include <map>

#include "cluster_fixture.h"
#include "exported_actors.h"
#include "guard.h"
#include "mutating.h"
#include "puppet.h"
#include "seeds.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/replication/shard_replica.h"
#include "troupe/watches/protocol/shard_watches.h"

namespace troupe {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

ActorId IdOf(const std::string& key) { return {capnp::typeId<Guard>(), key}; }

class WatchTest : public ClusterFixture {
 protected:
  void Host(ActorTypeOptions options = {.idle_timeout = absl::Milliseconds(300)}) {
    registry_.Host<GuardActor>([this] { return std::make_unique<GuardActor>(office_); }, options);
  }

  Guard::Ref At(const std::string& key) { return client_->Get<Guard>(key); }
  Task<void> StartWatch(const std::string& key, const std::vector<std::string>& whom) {
    std::vector<Guard::Ref> guards;
    for (const auto& who : whom) guards.push_back(At(who));
    return At(key).Watch(guards);
  }
  void Watch(const std::string& key, const std::vector<std::string>& whom) {
    cluster_->Await(StartWatch(key, whom));
    for (const auto& who : whom) EXPECT_TRUE(Registered(key, who)) << key << " at " << who;
  }
  std::vector<std::string> Notices(const std::string& key) {
    return cluster_->Await(At(key).Notices().AsPromise().then([](auto&& reply) {
      std::vector<std::string> out;
      for (auto notice : reply.getState().getNotices()) out.push_back(notice.cStr());
      return out;
    }));
  }
  bool Hears(const std::string& key, size_t count, absl::Duration limit = absl::Seconds(20)) {
    return cluster_->RunUntil([&] { return Notices(key).size() >= count; }, limit);
  }

  // Returns the watches that the primary stores for the actor: whom the actor watches, and who
  // watches the actor. Returns null if there are none.
  WatchSnapshot Held(const std::string& key) {
    WatchSnapshot out;
    const auto node = cluster_->PrimaryOf(IdOf(key));
    if (node.empty() || !cluster_->has(node)) return nullptr;
    cluster_->node(node).ForEachReplica([&](const ShardReplica& replica) {
      if (!replica.serving()) return;
      if (replica.store().Has(IdOf(key)))
        out = StoredWatches(replica.store(), IdOf(key)).snapshot();
    });
    return out;
  }
  // Waits until both actors have the watch. Returns false if this takes more than 20 s.
  bool Registered(const std::string& watcher, const std::string& who) {
    return cluster_->RunUntil(
        [&] {
          const auto lists = Held(watcher);
          const auto* watch = lists ? WatchTable(lists).Find(IdOf(who)) : nullptr;
          const auto other = Held(who);
          return watch != nullptr && other != nullptr &&
                 std::ranges::count(other->watchers, watch->id, &Watcher::id) > 0;
        },
        absl::Seconds(20));
  }
  size_t WatchersOf(const std::string& key) {
    const auto lists = Held(key);
    return lists ? lists->watchers.size() : 0;
  }
  size_t WatchedBy(const std::string& key) {
    const auto lists = Held(key);
    return lists ? lists->watched.size() : 0;
  }

  // The watched actor x ends while it cannot reach its watcher. Meanwhile the watcher ends its
  // watch and begins a new one. The notice that x has ended then arrives late. It belongs to the
  // old watch, so the watcher must ignore it. Returns how many notices the watcher gets before x
  // ends again.
  size_t HeardOfAnEarlierWatch() {
    Host();
    Start({"a", "b", "c"});
    const auto teller = cluster_->PrimaryOf(IdOf("x"));
    std::string watcher;
    for (int i = 0; watcher.empty(); ++i) {
      const std::string key = "w" + std::to_string(i);
      if (cluster_->PrimaryOf(IdOf(key)) != teller) watcher = key;
    }
    Watch(watcher, {"x"});
    const auto node = cluster_->PrimaryOf(IdOf(watcher));
    cluster_->Partition(teller, node);
    cluster_->Await(At("x").Erase());
    EXPECT_TRUE(cluster_->Await(At(watcher).Unwatch(At("x"))));
    cluster_->Await(StartWatch(watcher, {"x"}));
    cluster_->Heal();
    EXPECT_TRUE(Registered(watcher, "x") || Mutated(kAnyWatchEnds));
    cluster_->Run(absl::Seconds(3));
    const size_t heard = Notices(watcher).size();
    cluster_->Await(At("x").Erase());
    EXPECT_TRUE(Hears(watcher, 1));
    return heard;
  }

  // Ends actors while nodes are killed. Returns how many notices are missing, came twice, or
  // report an end that did not happen.
  uint64_t WrongThroughKills(int rounds = 6) {
    constexpr int kWatchers = 5, kTargets = 8;
    Host({.idle_timeout = absl::Milliseconds(200)});
    office_.counts_elsewhere = true;
    Start({"a", "b", "c"});
    Random random(GetParam());
    auto name = [](const char* what, int i) { return what + std::to_string(i); };
    std::vector<std::string> targets;
    for (int i = 0; i < kTargets; ++i) targets.push_back(name("t", i));
    uint64_t wrong = 0, ended = 0;
    for (int round = 0; round < rounds; ++round) {
      for (int i = 0; i < kWatchers; ++i) cluster_->Await(StartWatch(name("w", i), targets));
      for (int i = 0; i < kWatchers; ++i) {
        for (const auto& target : targets) wrong += Registered(name("w", i), target) ? 0 : 1;
      }
      if (wrong > 0) return wrong;
      const std::string victim = cluster_->names()[static_cast<size_t>(round) % 3];
      std::vector<kj::Promise<void>> ends;
      for (const auto& target : targets) {
        ends.push_back(At(target).Erase().AsPromise().eagerlyEvaluate(nullptr));
        ++ended;
        cluster_->Run(absl::Microseconds(static_cast<int64_t>(random.Below(2000))));
        if (random.Chance(0.2) && cluster_->has(victim)) cluster_->Kill(victim);
      }
      cluster_->Run(absl::Microseconds(static_cast<int64_t>(random.Below(4000))));
      if (cluster_->has(victim)) cluster_->Kill(victim);
      for (auto& end : ends) cluster_->Await(end.then([] { return 0; }));
      cluster_->Run(absl::Milliseconds(static_cast<int64_t>(random.Below(1500))));
      cluster_->Restart(victim);
      EXPECT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
      for (int i = 0; i < kWatchers; ++i) Hears(name("w", i), ended, absl::Seconds(10));
    }
    cluster_->Run(absl::Seconds(5));
    for (int i = 0; i < kWatchers; ++i) {
      const auto heard = Notices(name("w", i));
      std::map<std::string, int> of;
      for (const auto& notice : heard) ++of[notice];
      for (const auto& target : targets) {
        const int times = of["erased " + target + ": Guard/" + target + " has been erased"];
        wrong += static_cast<uint64_t>(std::abs(times - rounds));
      }
      wrong += heard.size() != ended;
      // For each notice, the watcher adds one to a counter. No addition may be lost or doubled.
      wrong += Get(name("w", i)) != heard.size();
    }
    return wrong;
  }

  GuardOffice office_;
};

TEST_P(WatchTest, GivesOneNoticeOfEachEndThroughKills) { EXPECT_EQ(WrongThroughKills(), 0u); }

TEST_P(WatchTest, ThatGoesBeforeItsNoticeHasRunIsFoundOut) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kNoticeOutsideBatch);
  office_.fails_notices["w1"] = 1;
  EXPECT_GT(WrongThroughKills(), 0u);
}

TEST_P(WatchTest, ThatIsNotPartOfTheBatchIsFoundOut) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kRowsOutsideBatch);
  EXPECT_GT(WrongThroughKills(40), 0u);  // A kill must fall between two batches.
}

TEST_P(WatchTest, BeginsAgainThoughTheNoticeOfAnEarlierOneIsUnderWay) {
  EXPECT_EQ(HeardOfAnEarlierWatch(), 0u);
}

TEST_P(WatchTest, ThatIsEndedByTheNoticeOfAnEarlierOneIsFoundOut) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kAnyWatchEnds);
  EXPECT_EQ(HeardOfAnEarlierWatch(), 1u);
}

TEST_P(WatchTest, ToldTwiceIsOneAndAgainAfterItsNotice) {
  Host();
  Start({"a", "b", "c"});
  Watch("w", {"x", "x", "y"});
  Watch("w", {"x"});
  EXPECT_EQ(WatchersOf("x"), 1u);
  cluster_->Await(At("x").Erase());
  ASSERT_TRUE(Hears("w", 1));
  cluster_->Await(At("x").Erase());  // Nobody watches x any more.
  cluster_->Run(absl::Seconds(2));
  EXPECT_THAT(Notices("w"), ElementsAre("erased x: Guard/x has been erased"));
  EXPECT_EQ(WatchedBy("w"), 1u);
  Watch("w", {"x"});
  cluster_->Await(At("x").Erase());
  EXPECT_TRUE(Hears("w", 2));
  EXPECT_EQ(WatchersOf("x"), 0u);
}

TEST_P(WatchTest, ThatIsTakenBackBringsNoNotice) {
  Host();
  Start({"a", "b", "c"});
  Watch("w", {"x", "y"});
  EXPECT_TRUE(cluster_->Await(At("w").Unwatch(At("x"))));
  EXPECT_FALSE(cluster_->Await(At("w").Unwatch(At("x"))));
  EXPECT_TRUE(cluster_->RunUntil([&] { return WatchersOf("x") == 0; }, absl::Seconds(5)));
  cluster_->Await(At("x").Erase());
  cluster_->Await(At("y").Erase());
  ASSERT_TRUE(Hears("w", 1));
  cluster_->Run(absl::Seconds(2));
  EXPECT_THAT(Notices("w"), ElementsAre(HasSubstr("erased y")));
}

TEST_P(WatchTest, AFailedTurnWatchesNobodyAndEndsNothing) {
  Host();
  Start({"a", "b", "c"});
  EXPECT_THAT(ErrorOf(At("w").WatchAndFail(At("x")).AsPromise()), HasSubstr("told to fail"));
  Watch("v", {"x"});
  EXPECT_EQ(WatchersOf("x"), 1u);
  EXPECT_THAT(ErrorOf(At("x").EraseAndFail().AsPromise()), HasSubstr("told to fail"));
  EXPECT_THAT(ErrorOf(At("x").Fail().AsPromise()),
              HasSubstr("told to fail"));  // A method's error does not end the actor.
  cluster_->Run(absl::Seconds(2));
  EXPECT_THAT(Notices("v"), IsEmpty());
  EXPECT_THAT(Notices("w"), IsEmpty());
}

TEST_P(WatchTest, NeitherAFailoverNorIdlenessIsAnEnd) {
  Host();
  Start({"a", "b", "c"});
  Watch("w", {"x"});
  for (const auto* node : {"a", "b", "c"}) {
    cluster_->Kill(node);
    cluster_->Run(absl::Seconds(2));
    cluster_->Restart(node);
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
  EXPECT_THAT(Notices("w"), IsEmpty());
  cluster_->Await(At("x").Erase());
  EXPECT_TRUE(Hears("w", 1));
}

TEST_P(WatchTest, AnOnNoticeThatFailsIsTriedAgainUntilItSucceeds) {
  Host();
  Start({"a", "b", "c"});
  office_.fails_notices["w"] = 3;
  Watch("w", {"x"});
  cluster_->Await(At("x").Erase());
  ASSERT_TRUE(Hears("w", 1));
  EXPECT_EQ(office_.fails_notices["w"], 0);
  cluster_->Run(absl::Seconds(5));
  EXPECT_THAT(Notices("w"), SizeIs(1));
}

TEST_P(WatchTest, ASuspendedActorTellsItsWatchersOnceAndThoseWhoComeLaterAtOnce) {
  Host({.supervision = {.failures_max = 0, .suspended_for = absl::Seconds(3)}});
  Start({"a", "b", "c"});
  Watch("w", {"x"});
  cluster_->Await(At("x").FailByItself());
  ASSERT_TRUE(Hears("w", 1));
  EXPECT_THAT(Notices("w"), ElementsAre("suspended x: a timer failed: told to fail by itself"));
  cluster_->Await(StartWatch("v", {"x"}));
  ASSERT_TRUE(Hears("v", 1, absl::Seconds(2)));
  EXPECT_THAT(Notices("v"), ElementsAre("suspended x: a timer failed: told to fail by itself"));
  EXPECT_THAT(ErrorOf(At("x").Erase().AsPromise()), HasSubstr("is suspended"));
  cluster_->Run(absl::Seconds(10));
  EXPECT_THAT(Notices("w"), SizeIs(1));
}

TEST_P(WatchTest, ASuspendedWatcherHearsOfItAfterwards) {
  Host({.supervision = {.failures_max = 0, .suspended_for = absl::Seconds(3)}});
  Start({"a", "b", "c"});
  Watch("w", {"x"});
  cluster_->Await(At("w").FailByItself());
  cluster_->Run(absl::Milliseconds(100));
  cluster_->Await(At("x").Erase());
  cluster_->Run(absl::Seconds(5));
  EXPECT_THAT(Notices("w"), SizeIs(1));
}

TEST_P(WatchTest, AnActorThatIsStoppedTellsItsWatchersInOneChangeWithItsError) {
  Host({.supervision = {.directive = Supervision::Directive::kStop}});
  Start({"a", "b", "c"});
  Watch("w", {"x"});
  EXPECT_THAT(ErrorOf(At("x").Fail().AsPromise()), HasSubstr("told to fail"));
  // The caller gets the error only when all replicas of the shard have the notice for w. So the
  // next primary can send this notice.
  cluster_->Kill(cluster_->PrimaryOf(IdOf("x")));
  ASSERT_TRUE(Hears("w", 1));
  EXPECT_THAT(Notices("w"), ElementsAre(AllOf(HasSubstr("stopped x"), HasSubstr("told to fail"))));
}

TEST_P(WatchTest, OfAnErasedWatcherNothingIsKept) {
  Host();
  Start({"a", "b", "c"});
  Watch("w", {"x", "y"});
  Watch("v", {"w"});
  cluster_->Await(At("w").Erase());
  EXPECT_TRUE(
      cluster_->RunUntil([&] { return WatchersOf("x") + WatchersOf("y") == 0; }, absl::Seconds(5)));
  cluster_->Await(At("x").Erase());
  ASSERT_TRUE(Hears("v", 1));
  cluster_->Run(absl::Seconds(1));
  EXPECT_THAT(Notices("w"), IsEmpty());
}

TEST_P(WatchTest, OfManyThatAreUnwatchedAtOnceTheMetadataOfTheTurnTakesNoRoom) {
  Host();
  Start({"a", "b", "c"});
  std::vector<std::string> many;
  for (int i = 0; i < 500; ++i) many.push_back("x" + std::to_string(i));
  cluster_->Await(StartWatch("w", many));
  ASSERT_TRUE(Registered("w", "x499"));
  cluster_->Await(At("w").WithMetadata("note", std::string(4000, 'n')).Erase());
  EXPECT_TRUE(cluster_->RunUntil([&] { return WatchersOf("x499") == 0; }, absl::Seconds(20)));
}

TEST_P(WatchTest, OneWatchesItselfAndLeavesAtOnce) {
  Host();
  Start({"a", "b", "c"});
  Watch("w", {"w"});
  cluster_->Await(At("v").WatchAndLeave(At("x")));
  ASSERT_TRUE(Registered("v", "x"));
  cluster_->Await(At("x").Erase());
  EXPECT_TRUE(Hears("v", 1));
}

TEST_P(WatchTest, OneThatIsErasedInItsLastTurnTellsAllWhoAreToKnow) {
  Host();
  Start({"a", "b", "c"});
  office_.erased_as_they_go = {"w"};
  Watch("v", {"w"});
  cluster_->Await(At("w").WatchAndLeave(At("x")));
  ASSERT_TRUE(Hears("v", 1));
  EXPECT_THAT(Notices("v"), ElementsAre("erased w: Guard/w has been erased"));
  EXPECT_TRUE(cluster_->RunUntil([&] { return WatchersOf("x") == 0; }, absl::Seconds(5)));
}

TEST_P(WatchTest, HasAsManyWatchersAsItMayAndSaysSoToTheNext) {
  Host();
  Start({"a", "b", "c"});
  std::vector<kj::Promise<void>> begun;
  for (size_t i = 0; i <= kWatchersMax; ++i) {
    begun.push_back(
        StartWatch("w" + std::to_string(i), {"x"}).AsPromise().eagerlyEvaluate(nullptr));
  }
  for (auto& watch : begun) cluster_->Await(watch.then([] { return 0; }));
  ASSERT_TRUE(
      cluster_->RunUntil([&] { return WatchersOf("x") == kWatchersMax; }, absl::Seconds(60)));
  cluster_->Run(absl::Seconds(6));
  cluster_->Await(At("x").Erase());
  cluster_->Run(absl::Seconds(20));
  size_t erased = 0, refused = 0;
  for (size_t i = 0; i <= kWatchersMax; ++i) {
    const auto heard = Notices("w" + std::to_string(i));
    ASSERT_THAT(heard, SizeIs(1)) << i;
    erased += heard[0] == "erased x: Guard/x has been erased";
    refused += heard[0] ==
               "refused x: actor Guard/x cannot be watched: an actor is watched by at most 1024 "
               "others";
  }
  EXPECT_EQ(erased, kWatchersMax);
  EXPECT_EQ(refused, 1u);
}

TEST_P(WatchTest, AnActorWhoseOneWayCallsAreStuckStillNotifies) {
  Host();
  Start({"a", "b", "c"});
  office_.holds = true;
  Watch("w", {"x"});
  cluster_->Await(At("x").Say(At("y"), 50'000));
  cluster_->Run(absl::Seconds(1));
  cluster_->Await(At("x").Erase());
  ASSERT_TRUE(Hears("w", 1));
}

TEST_P(WatchTest, BeyondItsBoundFailsTheTurn) {
  Host();
  Start({"a", "b", "c"});
  std::vector<std::string> many;
  for (size_t i = 0; i <= kWatchedMax; ++i) many.push_back("x" + std::to_string(i));
  EXPECT_THAT(ErrorOf(StartWatch("w", many).AsPromise()),
              HasSubstr("actor Guard/w: an actor watches at most 1024 others: unwatch one first"));
  EXPECT_EQ(WatchedBy("w"), 0u);
  many.clear();
  for (int i = 0; i < 200; ++i) many.push_back(std::string(1000, 'k') + std::to_string(i));
  EXPECT_THAT(ErrorOf(StartWatch("w", many).AsPromise()),
              AllOf(HasSubstr("the keys that this actor stores for watches would take"),
                    HasSubstr(" are allowed: use shorter keys")));
}

TEST_P(WatchTest, InAReadOrOfNobodyIsRefused) {
  Host();
  Start({"a", "b", "c"});
  EXPECT_THAT(ErrorOf(At("w").Peek(At("x")).AsPromise()),
              AllOf(HasSubstr("called WatchActor()"), HasSubstr(" in a $Troupe.readOnly method")));
  EXPECT_THAT(ErrorOf(At("w").WatchAndFail(Guard::Ref()).AsPromise()),
              HasSubstr("cannot watch a ref that refers to nobody: only actors can be watched"));
  EXPECT_THAT(ErrorOf(At("w").WatchNode("").AsPromise()),
              HasSubstr("cannot watch a node with a name of 0 bytes, expected 1 to"));
}

// ---- Watching nodes

TEST_P(WatchTest, ANodeThatIsKilledLeavesOrIsStartedAgainIsGoneOnce) {
  Host();
  Start({"a", "b", "c", "d"});
  for (int i = 0; i < 6; ++i) {
    for (const auto* node : {"a", "b", "c", "d"}) {
      cluster_->Await(At("w" + std::to_string(i)).WatchNode(node));
    }
  }
  uint64_t gone = 0;
  auto all_hear = [&](const std::string& text) {
    ++gone;
    for (int i = 0; i < 6; ++i) {
      const std::string key = "w" + std::to_string(i);
      ASSERT_TRUE(Hears(key, gone)) << key << " of " << text;
      EXPECT_THAT(Notices(key).back(), HasSubstr(text)) << key;
    }
  };
  cluster_->Kill("a");
  all_hear("node gone node a");
  cluster_->Restart("a");
  ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  cluster_->Kill("b");
  cluster_->Restart("b");  // Perhaps before any other node notices that b died.
  all_hear("node gone node b");
  ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  cluster_->Run(absl::Seconds(2));
  for (int i = 0; i < 6; ++i) EXPECT_THAT(Notices("w" + std::to_string(i)), SizeIs(gone));
  EXPECT_TRUE(cluster_->Await(At("w0").UnwatchNode("c")));
  EXPECT_FALSE(cluster_->Await(At("w0").UnwatchNode("a")));
  cluster_->Kill("c");
  cluster_->Run(absl::Seconds(10));
  EXPECT_THAT(Notices("w0"), SizeIs(gone));
  EXPECT_THAT(Notices("w1"), SizeIs(gone + 1));
}

TEST_P(WatchTest, ANodeThatLeavesInOrderIsGoneThoughItHadTheWatcher) {
  Host();
  Start({"a", "b", "c", "d"});
  const auto node = cluster_->PrimaryOf(IdOf("w"));
  cluster_->Await(At("w").WatchNode(node));
  cluster_->Leave(node);
  ASSERT_TRUE(Hears("w", 1));
  cluster_->Run(absl::Seconds(3));
  EXPECT_THAT(Notices("w"), ElementsAre(HasSubstr("node gone node " + node)));
}

TEST_P(WatchTest, InTheTurnOfItsNoticeBeginsAgain) {
  Host();
  Start({"a", "b", "c"});
  office_.watches_again.insert("w");
  Watch("w", {"x"});
  for (size_t i = 1; i < 4; ++i) {
    ASSERT_TRUE(Registered("w", "x"));
    cluster_->Await(At("x").Erase());
    ASSERT_TRUE(Hears("w", i));
  }
  cluster_->Run(absl::Seconds(1));
  EXPECT_THAT(Notices("w"), SizeIs(3));
}

TEST_P(WatchTest, ANodeThatIsNotThereIsGoneAtOnce) {
  Host();
  Start({"a", "b", "c"});
  cluster_->Await(At("w").WatchNode("nowhere"));
  ASSERT_TRUE(Hears("w", 1, absl::Seconds(1)));
  EXPECT_THAT(Notices("w"),
              ElementsAre("node gone node nowhere: node nowhere is not in the cluster"));
}

// ---- Watched actors whose state is lost

TEST_P(WatchTest, TheLossOfAllReplicasIsSaidToWatchersOnce) {
  Host();
  auto options = Options();
  options.config.replicas = 1;
  options.config.min_isr_setting = 1;
  Start({"a", "b", "c"}, options);
  // Finds a watcher whose primary is not on the same node as the primary of x.
  const auto victim = cluster_->PrimaryOf(IdOf("x"));
  std::string watcher;
  for (int i = 0; watcher.empty(); ++i) {
    const std::string key = "w" + std::to_string(i);
    if (cluster_->PrimaryOf(IdOf(key)) != victim) watcher = key;
  }
  Watch(watcher, {"x"});
  cluster_->Kill(victim);
  cluster_->Run(absl::Seconds(2));
  // The only replica of x was in the memory of the killed node.
  cluster_->Restart(victim);
  ASSERT_TRUE(Hears(watcher, 1));
  EXPECT_THAT(Notices(watcher), ElementsAre(AllOf(HasSubstr("state lost x: all replicas of shard"),
                                                  HasSubstr("were lost"))));
  cluster_->Run(absl::Seconds(5));
  EXPECT_THAT(Notices(watcher), SizeIs(1));
}

TEST_P(WatchTest, ThatBeganBeforeItsTypeWasHostedHearsOfTheLoss) {
  static PuppetStrings strings;  // These two must outlive the cluster.
  static const Registry& later = []() -> const Registry& {
    static Registry registry;
    registry.Host<PuppetActor>([] { return std::make_unique<PuppetActor>(strings); },
                               {.starts_empty = true});  // So it gets shards of its own.
    registry.With<Watches>();
    return registry;
  }();
  Host();
  Start({"a", "b", "c"});
  cluster_->Await(At("w").Watch({Guard::Ref(client_->Get<Puppet>("x"))}));
  cluster_->Run(absl::Seconds(2));  // The watcher is no longer active.
  cluster_->SetProgram("d", later);
  cluster_->Add("d");
  cluster_->Run(absl::Seconds(5));
  cluster_->Kill("d");
  cluster_->Run(absl::Seconds(2));
  cluster_->Restart("d");
  cluster_->Run(absl::Seconds(10));
  EXPECT_EQ(WatchedBy("w"), 0u);
  EXPECT_THAT(Notices("w"), ElementsAre(HasSubstr("state lost x")));
}

TEST_P(WatchTest, GoesOnInARestoredCluster) {
  Host();
  Start({"a", "b", "c"});
  Watch("w", {"x"});
  ExportedActors actors;
  actors.TakeFrom(*cluster_, *client_);
  cluster_ = nullptr;
  Start({"p", "q"}, {.seed = GetParam() + 1000});
  actors.PutInto(*cluster_, *client_);
  cluster_->Run(absl::Seconds(5));
  EXPECT_THAT(Notices("w"), IsEmpty());
  cluster_->Await(At("x").Erase());
  EXPECT_TRUE(Hears("w", 1));
}

TEST_P(WatchTest, AClientCannotChooseTheFlagsOfAMethod) {
  Host();
  Start({"a"});
  for (const unsigned flags : {0u, unsigned{kUrgent}, unsigned{kRecorded}}) {
    auto called = ClientAccess(*client_).Origin()->Call(
        IdOf("x"), kActivationInterface, PartMethod(Watches::kTable, 0, flags | kForClients),
        EmptyResults(), {});
    EXPECT_THAT(ErrorOf(called.ignoreResult()), ::testing::HasSubstr("there is no method"));
  }
}

TEST_P(WatchTest, AnInterruptedNoticeRunsBeforeNewOnes) {
  Host();
  office_.counts_elsewhere = true;
  office_.notice_lasts = absl::Seconds(1);
  Start({"a", "b", "c"});
  const std::string node = cluster_->PrimaryOf(IdOf("w"));
  Watch("w", {"x"});
  cluster_->Await(At("w").WatchNode(node));
  cluster_->Await(At("x").Erase());
  cluster_->Run(absl::Milliseconds(500));
  cluster_->Kill(node);
  ASSERT_TRUE(Hears("w", 2));
  EXPECT_THAT(Notices("w"), ElementsAre(HasSubstr(" x: "), HasSubstr("node " + node)));
}

class WatchingPuppet final : public PuppetActor, public WithWatches {
 public:
  WatchingPuppet(PuppetStrings& strings, bool& noticed) : PuppetActor(strings), noticed_(noticed) {}

 private:
  Task<void> OnNotice(const Notice&) override {
    noticed_ = true;
    co_return;
  }
  bool& noticed_;
};

TEST_P(WatchTest, ANoticeThatIsDueWhenAnObjectEndsInAMoveRunsIfThatIsGivenUp) {
  bool noticed = false;
  PuppetStrings strings;
  strings.task = [](ActorContext& actor) -> Task<void> {
    if (actor.key() == "x") co_return actor.Erase();
    if (actor.key() == "{s}busy") co_return co_await actor.Sleep(absl::Seconds(15));
    WatchActor(actor, actor.Get<Puppet>("x"));
    actor.Deactivate();
  };
  // It ends within the 300 ms for which the shard stays closed.
  strings.on_deactivate = [](ActorContext& actor) { return actor.Sleep(absl::Milliseconds(250)); };
  registry_.Host<WatchingPuppet>(
      [&] { return std::make_unique<WatchingPuppet>(strings, noticed); });
  auto options = Options();
  options.node.membership.clock_patience = absl::ZeroDuration();
  Start({"a", "b", "c"}, options);
  KJ_DEFER(cluster_ = nullptr);
  auto busy = client_->Get<Puppet>("{s}busy").Act();
  for (const char* key : {"{s}w", "x"}) {
    cluster_->Await(client_->Get<Puppet>(key).Act());
    cluster_->Run(absl::Milliseconds(20));
  }
  cluster_->Leave(cluster_->PrimaryOf({capnp::typeId<Puppet>(), "{s}w"}));
  for (int i = 0; i < 40; ++i) {  // A notice does not depend on the time of day.
    for (const auto& node : cluster_->names())
      cluster_->world().SetWallClock(node, -absl::Minutes(i));
    cluster_->Run(absl::Milliseconds(10));
  }
  EXPECT_TRUE(cluster_->RunUntil([&] { return noticed; }, absl::Seconds(5)));
}

INSTANTIATE_TEST_SUITE_P(Seeds, WatchTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 3))));

}  // namespace
}  // namespace troupe
