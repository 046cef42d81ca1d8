// Presence: joins and leaves alternate, a reconnection is not seen, and nobody stays for ever.
#include "troupe/presence/presence.h"
#include "troupe/actors/client_access.h"

#include <map>
#include <random>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "cluster_fixture.h"
#include "exported_actors.h"
#include "hall.troupe.h"
#include "seeds.h"
#include "troupe/actors/worker/worker_extension.h"
#include "troupe/actors/worker/worker_self.h"
#include "troupe/presence/protocol/seat_method.h"
#include "troupe/presence/protocol/visitor.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class HallActor final : public Hall::Actor, public WithPresence {
  Task<void> OnJoin(std::string user) override {
    EXPECT_TRUE(PresentUsers(context()).contains(user));
    if (user == "eve") throw std::runtime_error("eve is banned");
    co_await Witness("+" + user + " ");
    if (user == "mallory") throw std::runtime_error("mallory is banned, too");
  }
  Task<void> OnLeave(std::string user) override {
    EXPECT_FALSE(PresentUsers(context()).contains(user));
    return Witness("-" + user + " ");
  }
  Task<void> Witness(std::string event) {
    if (context().key() != "hall") co_return;
    state_.events += event;
    co_await context().Get<Hall>("witness").Note(event);
    co_await context().Sleep(absl::Milliseconds(20));  // So that kills meet running turns.
  }
  Task<void> Note(std::string event) override {
    state_.events += event;
    co_return;
  }
  Task<std::string> Events() const override { co_return state_.events; }
  Task<std::string> Present() const override {
    co_return absl::StrJoin(PresentUsers(context()), " ");
  }
  Task<void> Erase() override {
    context().Erase();
    co_return;
  }
};

// The connections of a node, by session: "ann", or "ann/2" for another one of the same user.
struct Port final : WorkerExtension {
  explicit Port(const WorkerParts& worker) : visits(worker) {}
  Visits visits;
  std::map<std::string, Visitor> connections;
};
using Ports = std::map<std::string, std::weak_ptr<Port>>;

struct PortModule final : Module {
  explicit PortModule(Ports& all) : ports(all) {}
  std::shared_ptr<WorkerExtension> StartWorker(const WorkerParts& worker) const override {
    auto port = std::make_shared<Port>(worker);
    ports[worker.self.introduction.node] = port;
    return port;
  }
  Ports& ports;
};

ActorId HallId(std::string key = "hall") { return {capnp::typeId<Hall>(), std::move(key)}; }

class PresenceTest : public ClusterFixture {
 protected:
  void SetUp() override {
    registry_.Host<HallActor>({.idle_timeout = absl::Milliseconds(300)});
    registry_.With<Presence>(absl::Seconds(10), users_max_);
    registry_.With<PortModule>(ports_);
    if (GetParam() % 2 == 0) registry_ = registry_.OnDisk();
    Start({"a", "b", "c"}, {.seed = GetParam(), .config = {.shards = 4}});
    home_ = cluster_->PrimaryOf(HallId());
    near_ = home_ == "a" ? "b" : "a";
    far_ = home_ == "c" ? "b" : "c";
  }

  Port& At(const std::string& node) { return *ports_.at(node).lock(); }
  Visitor& Connect(const std::string& session, const std::string& node) {
    Lose(session, node);
    const std::string user = session.substr(0, session.find('/'));
    auto made = At(node).connections.try_emplace(session, At(node).visits, user, session, ++made_);
    return made.first->second;
  }
  Visitor& Join(const std::string& session, const std::string& node, const char* key = "hall") {
    Visitor& visitor = Connect(session, node);
    cluster_->Await(visitor.Join(HallId(key)));
    return visitor;
  }
  void Lose(const std::string& session, const std::string& node) {
    At(node).connections.erase(session);
  }
  void Kill(const std::string& node) { cluster_->Kill(node, SimDiskAfter::kKeep); }

  // Asks the witness, because a call would activate the hall.
  std::string After(double seconds) {
    cluster_->Run(absl::Seconds(seconds));
    return cluster_->Await(client_->Get<Hall>("witness").Events());
  }
  std::string Present() { return cluster_->Await(client_->Get<Hall>("hall").Present()); }
  std::map<ActorId, std::string> RowsOf(const char* key) {
    std::map<ActorId, std::string> rows;
    cluster_->node(cluster_->PrimaryOf(HallId(key)))
        .ForEachReplica([&](const ShardReplica& replica) {
          replica.store().Scan(IdRange::RowsOf(HallId(key)),
                               [&](const ActorId& id, const StoredActor& row) {
                                 return rows.emplace(id, *row.state).second;
                               });
        });
    return rows;
  }
  uint64_t Batches() {
    uint64_t sum = 0;
    cluster_->node("a").ForEachReplica(
        [&](const ShardReplica& replica) { sum += replica.position().seq; });
    return sum;
  }

  size_t users_max_ = 100'000;
  Ports ports_;
  uint64_t made_ = 0;
  std::string home_, near_, far_;  // The hall's node, and the other two.
};

TEST_P(PresenceTest, AVisitThatChangesNoStateStoresNoActor) {
  Join("ann", near_, "empty").LeaveAll();
  After(70);
  cluster_->node("a").ForEachReplica(
      [](const ShardReplica& replica) { EXPECT_FALSE(replica.store().Has(HallId("empty"))); });
}

TEST_P(PresenceTest, AUserLeavesAtOnceWithTheLastTabAndNothingRemains) {
  Visitor& first = Join("ann", near_);
  Visitor& second = Join("ann/2", far_);
  first.LeaveAll();
  EXPECT_EQ(After(15), "+ann ");
  EXPECT_EQ(Present(), "ann");
  second.Leave(HallId());
  EXPECT_EQ(After(0.2), "+ann -ann ");
  After(61);
  EXPECT_EQ(Present(), "");
  EXPECT_TRUE(RowsOf("hall").empty());
}

TEST_P(PresenceTest, WhoVanishesLeavesAfterTheGraceUnlessBackInTime) {
  for (const char* user : {"ann", "bob"}) Join(user, near_);
  for (const char* user : {"ann", "bob"}) Lose(user, near_);
  EXPECT_EQ(After(9), "+ann +bob ");
  Join("bob", far_);
  EXPECT_EQ(After(2), "+ann +bob -ann ");
}

TEST_P(PresenceTest, AnIdleActorNoticesTheEndOfItsUsersNode) {
  for (const bool own : {false, true}) {
    const std::string node = own ? cluster_->PrimaryOf(HallId()) : near_;
    Join("ann", node);
    const std::string before = After(3);
    Kill(node);
    EXPECT_EQ(After(9), before);
    EXPECT_EQ(After(3), before + "-ann ");
    cluster_->Restart(node);
    ASSERT_TRUE(cluster_->AwaitStable());
  }
}

TEST_P(PresenceTest, AfterTheEndOfAllNodesOnlyThoseWhoReturnStay) {
  if (GetParam() % 2 != 0) GTEST_SKIP() << "with this seed, the hall is in memory only";
  for (const char* user : {"ann", "bob"}) Join(user, near_);
  for (const char* node : {"a", "b", "c"}) Kill(node);
  cluster_->Run(absl::Seconds(30));
  for (const char* node : {"a", "b", "c"}) cluster_->Restart(node);
  ASSERT_TRUE(cluster_->AwaitStable());
  Join("bob", far_);
  EXPECT_EQ(After(12), "+ann +bob -ann ");
}

TEST_P(PresenceTest, ANodeThatReturnsFromBeingDownBringsItsUsersBack) {
  Join("ann", near_);
  cluster_->Isolate(near_);
  After(4);
  cluster_->Heal();
  EXPECT_EQ(After(20), "+ann ");
  cluster_->Isolate(near_);
  EXPECT_EQ(After(15), "+ann -ann ");
  cluster_->Heal();
  EXPECT_EQ(After(20), "+ann -ann +ann ");
}

TEST_P(PresenceTest, AnOldConnectionChangesNothing) {
  Visitor& old = Join("ann", near_);
  Visitor& current = Join("ann", far_);
  old.LeaveAll();
  EXPECT_EQ(After(12), "+ann ");
  current.LeaveAll();
  After(1);
  EXPECT_THAT(ErrorOf(old.Join(HallId())),
              HasSubstr("a newer connection of this session has joined"));
  EXPECT_EQ(After(1), "+ann -ann ");
}

TEST_P(PresenceTest, RestoredUsersLeave) {
  Visitor& ann = Join("ann", near_);
  ExportedActors backup;
  backup.TakeFrom(*cluster_, *client_);
  ann.LeaveAll();
  After(1);
  cluster_->Await(client_->Get<Hall>("hall").Erase());
  After(1);
  backup.PutInto(*cluster_, *client_, {.only = HallId()});
  EXPECT_EQ(After(12), "+ann -ann -ann ");

  cluster_ = nullptr;
  Start({"a", "b", "c"}, {.seed = GetParam() + 1000});
  backup.PutInto(*cluster_, *client_);
  EXPECT_EQ(After(12), "+ann -ann ");
}

TEST_P(PresenceTest, AClockThatIsSetBackKeepsNobody) {
  // With no patience, each node uses its own clock. So the time goes back when the hall moves.
  sim::ClusterOptions options{.seed = GetParam(), .config = {.shards = 4}};
  options.node.membership.clock_patience = absl::ZeroDuration();
  cluster_ = nullptr;
  Start({"a", "b", "c"}, options);
  home_ = cluster_->PrimaryOf(HallId());
  near_ = home_ == "a" ? "b" : "a";
  cluster_->world().SetWallClock(home_, absl::Hours(5));
  After(70);
  Join("ann", near_);
  Lose("ann", near_);
  After(1);
  Kill(home_);
  EXPECT_EQ(After(13), "+ann -ann ");
}

TEST_P(PresenceTest, ARefusalIsNoFailureOfTheActor) {
  Visitor& eve = Connect("eve", near_);
  for (int i = 0; i < 20; ++i) EXPECT_THAT(ErrorOf(eve.Join(HallId())), HasSubstr("is banned"));
  EXPECT_THAT(
      ErrorOf(eve.Join({capnp::typeId<Counter>(), "x"})),
      HasSubstr("users cannot join this actor: derive its class from troupe::WithPresence, too"));
  Join("ann", near_);
  EXPECT_EQ(Present(), "ann");
  EXPECT_EQ(After(12), "+ann ");
}

TEST_P(PresenceTest, AJoinThatThrowsAfterAnEffectIsRefused) {
  EXPECT_THAT(ErrorOf(Connect("mallory", near_).Join(HallId())), HasSubstr("is banned"));
  EXPECT_EQ(After(12), "+mallory ");
  EXPECT_EQ(Present(), "");
  EXPECT_EQ(Logged(Letter::Kind::kDead), 0u);
}

TEST_P(PresenceTest, JoiningAlwaysEnds) {
  After(1);
  Visitor& ann = Connect("ann", near_);
  auto joining = ann.Join(HallId());
  ann.LeaveAll();
  EXPECT_THAT(ErrorOf(kj::mv(joining)),
              HasSubstr("the socket has left Hall/hall before it was let in"));
  cluster_->Isolate(near_);
  EXPECT_THAT(ErrorOf(ann.Join(HallId())), HasSubstr("has not let the user in after 30 s"));
}

TEST_P(PresenceTest, AClientCannotReport) {
  for (const uint16_t method : {kSeatMethod, uint16_t{kSeatMethod | kForClients}}) {
    auto call = ClientAccess(*client_).Origin()->Call(HallId(), kActivationInterface, method,
                                                      EmptyResults(), {});
    EXPECT_NE(ErrorOf(call.ignoreResult()), "no error");
  }
}

TEST_P(PresenceTest, SocketsAndUsersHaveLimits) {
  for (int i = 0; i < 16; ++i) Join(absl::StrCat("ann/", i), near_);
  EXPECT_THAT(ErrorOf(Connect("ann", near_).Join(HallId())),
              HasSubstr("sockets already: close one first"));
  Lose("ann/0", near_);
  Join("ann", near_);

  for (int socket = 0; socket < 32; ++socket) {
    Visitor& bob = Connect(absl::StrCat("bob/", socket), far_);
    for (int i = 0; i < 64; ++i) (void)bob.Join(HallId(absl::StrCat(socket % 2, "-", i)));
  }
  EXPECT_THAT(ErrorOf(At(far_).connections.at("bob/0").Join(HallId())),
              HasSubstr("a socket may be in at most 64 actors: leave one first"));
  EXPECT_THAT(ErrorOf(Connect("bob", far_).Join(HallId())),
              HasSubstr("the sockets of this user or node are in too many actors; join later"));
}

TEST_P(PresenceTest, ACrowdWritesNothingWhileIdleAndLittleForAChange) {
  kj::Vector<kj::Promise<void>> joining;
  for (int i = 0; i < 3000; ++i) joining.add(Connect(absl::StrCat(i), near_).Join(HallId("big")));
  cluster_->Await(kj::joinPromises(joining.releaseAsArray()));
  auto before = RowsOf("big");
  ASSERT_EQ(before.size(), 3001u);
  Join("ann", far_, "big");
  size_t written = 0;
  for (const auto& [id, row] : RowsOf("big")) written += before[id] == row ? 0 : row.size();
  EXPECT_LT(written, 400u);

  After(20);
  const uint64_t batches = Batches();
  After(30);
  EXPECT_EQ(Batches(), batches);
  Kill(near_);
  After(15);
  EXPECT_EQ(cluster_->Await(client_->Get<Hall>("big").Present()), "ann");
}

// Sessions come, move, close and vanish while nodes die. The user "steady" only moves.
TEST_P(PresenceTest, JoinsAndLeavesAlternateThroughKills) {
  std::mt19937_64 random(GetParam());
  std::map<std::string, std::string> node_of;
  const auto move = [&](const std::string& session) {
    std::string node;
    while (!cluster_->has(node) || ports_[node].expired()) node = cluster_->names()[random() % 3];
    if (cluster_->has(node_of[session])) Lose(session, node_of[session]);
    (void)Connect(session, node_of[session] = node).Join(HallId());
  };
  Join("steady", node_of["steady"] = near_);
  for (int round = 0; round < 12; ++round) {
    const std::string victim = cluster_->names()[random() % 3];
    for (int step = 0; step < 30; ++step) {
      const std::string session = absl::StrCat("u", random() % 6, "/", step % 2);
      if (!node_of.contains(session) || random() % 4 == 0) {
        move(session);
      } else {
        if (random() % 8 != 0) At(node_of[session]).connections.at(session).LeaveAll();
        Lose(session, node_of.extract(session).mapped());
      }
      cluster_->Run(absl::Milliseconds(random() % 20));
      if (step != 15) continue;
      round % 3 == 0 ? cluster_->PowerOff(victim, SimDiskAfter::kKeep) : Kill(victim);
      std::erase_if(node_of, [&](const auto& entry) { return entry.second == victim; });
      move("steady");
    }
    cluster_->Run(absl::Seconds(random() % 12));
    cluster_->Restart(victim);
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }

  const std::string events = After(15);
  EXPECT_EQ(cluster_->Await(client_->Get<Hall>("hall").Events()), events);
  EXPECT_THAT(events, ::testing::Not(HasSubstr("-steady")));
  std::set<std::string> joined, connected;
  for (const auto event : absl::StrSplit(events, ' ', absl::SkipEmpty())) {
    const std::string user(event.substr(1));
    ASSERT_TRUE(event[0] == '+' ? joined.insert(user).second : joined.erase(user) == 1) << events;
  }
  for (const auto& [session, node] : node_of)
    connected.insert(session.substr(0, session.find('/')));
  EXPECT_EQ(joined, connected);
  EXPECT_EQ(Present(), absl::StrJoin(connected, " "));
}

// With an even seed, the actors are durable.
struct FullPresenceTest : PresenceTest {
  FullPresenceTest() { users_max_ = 2; }
};

TEST_P(FullPresenceTest, OnlyKnownUsersJoinUntilASeatIsForgotten) {
  Join("ann", near_);
  Join("bob", near_).LeaveAll();
  EXPECT_THAT(ErrorOf(Connect("cat", far_).Join(HallId())),
              HasSubstr("has had 2 users in the last minute; join it later"));
  Join("ann/2", far_);
  After(65);
  Join("cat", far_);
  EXPECT_EQ(Present(), "ann cat");
}

INSTANTIATE_TEST_SUITE_P(Seeds, FullPresenceTest, ::testing::ValuesIn(SeedsOr(1, 1)));
INSTANTIATE_TEST_SUITE_P(Seeds, PresenceTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(2, 8))));

}  // namespace
}  // namespace troupe
