// No program misreads or abandons what a cluster or a backup has stored (docs/protocol.md P1.9,
// P1.12), and none drops the fields that it does not know (P6.8).
#include "cluster_fixture.h"
#include "exported_actors.h"
#include "piggy.troupe.h"
#include "seeds.h"
#include "troupe/actors/client_access.h"
#include "troupe/ops/status/findings.h"
#include "troupe/state_map/state_map.h"

namespace troupe {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

template <typename State>
class PiggyActor final : public Actor<Piggy, State> {
  kj::Promise<void> put(Piggy::Server::PutContext call) override {
    call.getResults().setCoins(coins_ += call.getParams().getCoins());
    return kj::READY_NOW;
  }
  void Save(typename State::Builder out) const override { out.setCoins(coins_); }
  void Load(typename State::Reader in) override { coins_ = in.getCoins(); }
  uint64_t coins_ = 0;
};

template <>
class PiggyActor<void> final : public Actor<Piggy> {
  kj::Promise<void> put(PutContext) override { return kj::READY_NOW; }
};

// Counts each coin in all fields that its program has, and answers with the sum of the newest one.
template <typename State>
class PurseActor final : public Actor<Piggy, State> {
  kj::Promise<void> put(Piggy::Server::PutContext call) override {
    const auto worth = static_cast<uint32_t>(call.getParams().getCoins());
    uint64_t sum = state_.total += worth;
    if (worth > 0) state_.coins.push_back({worth});
    if constexpr (std::is_same_v<State, PurseWithCredit>) {
      if (state_.credit == 0) state_.owner = this->context().template Get<Aunt>("polly");
      sum = state_.credit += worth;
      state_.note.append(worth, '+');
      EXPECT_EQ(state_.note.size(), sum);
      EXPECT_EQ(state_.owner.key(), "polly");
    } else if constexpr (std::is_same_v<State, PurseOfDated>) {
      if (worth > 0) state_.coins.back().year = worth;
      sum = 0;
      for (const auto& coin : state_.coins) sum += coin.year;
    }
    call.getResults().setCoins(sum);
    return kj::READY_NOW;
  }
  void Save(typename State::Builder out) const override { state_.Write(out); }
  void Load(typename State::Reader in) override { state_ = State::Value::Read(in); }
  typename State::Value state_;
};

// Likewise, with one entry of a map.
template <typename Entry, char kName = 'a'>
class JarActor final : public Actor<Piggy, PiggyState> {
  kj::Promise<void> put(PutContext call) override {
    const auto worth = static_cast<uint32_t>(call.getParams().getCoins());
    auto coin = jar_.Get(0).value_or(typename Entry::Value());
    uint64_t sum = coin.worth += worth;
    if constexpr (std::is_same_v<Entry, DatedCoin>) sum = coin.year += worth;
    jar_.Put(0, coin);
    call.getResults().setCoins(sum);
    return kj::READY_NOW;
  }
  void Save(PiggyState::Builder) const override {}
  void Load(PiggyState::Reader) override {}
  StateMap<int, typename Entry::Value> jar_{*this, {kName}};
};

class AuntActor final : public Aunt::Actor {
  Task<void> Give(std::string piggy) override {
    context().Tell<Piggy>(piggy).Put(1);
    co_return;
  }
};

class SchemaChangeTest : public ClusterFixture {
 protected:
  SchemaChangeTest() { registry_.Host<AuntActor>(); }

  template <typename State>
  const Registry& ProgramWith(ActorTypeOptions options = {.durable = true}) {
    return ProgramOf<PiggyActor<State>>(options);
  }
  template <typename ActorClass>
  const Registry& ProgramOf(ActorTypeOptions options = {.durable = true}) {
    programs_.push_back(registry_);
    programs_.back().Host<ActorClass>(options);
    return programs_.back();
  }
  void StartWith(const Registry& program, std::vector<std::string> retires = {}) {
    cluster_ = nullptr;
    auto options = Options();
    options.node.membership.retires = std::move(retires);
    for (const auto& node : nodes_) options.registries[node] = &program;
    Start(nodes_, options);
  }
  void KillAll() {
    for (const auto& node : nodes_) {
      if (cluster_->has(node)) cluster_->Kill(node, SimDiskAfter::kKeep);
    }
  }
  void Restart(const std::string& node, const Registry& program) {
    if (cluster_->has(node)) cluster_->Kill(node, SimDiskAfter::kKeep);
    cluster_->Run(absl::Milliseconds(500));
    cluster_->SetProgram(node, program);
    cluster_->Restart(node);
  }
  void RestartAll(const Registry& program) {
    KillAll();
    for (const auto& node : nodes_) Restart(node, program);
  }
  void Upgrade(const Registry& program) {
    for (const auto& node : nodes_) {
      Restart(node, program);
      ASSERT_TRUE(cluster_->AwaitStable() && cluster_->has(node)) << cluster_->WhyEnded(node);
    }
  }
  std::string Refusal(const std::string& node) {
    cluster_->RunUntil([&] { return !cluster_->has(node); });
    return cluster_->WhyEnded(node);
  }
  uint64_t Put(uint64_t coins) { return cluster_->Await(client_->Get<Piggy>("p").Put(coins)); }
  std::string PrimaryOf(const std::string& key = "p") {
    return cluster_->PrimaryOf({capnp::typeId<Piggy>(), key});
  }
  // Updates node a alone, and lets it save a piggy with 7 coins. Returns the key of that piggy.
  std::string SaveOnCanary(const Registry& program) {
    Restart("a", program);
    EXPECT_TRUE(cluster_->AwaitStable());
    cluster_->Run(absl::Seconds(5));
    std::string key = "p";
    while (PrimaryOf(key) != "a" && key.size() < 200) key += "p";
    EXPECT_EQ(PrimaryOf(key), "a");
    EXPECT_EQ(cluster_->Await(client_->Get<Piggy>(key).Put(7)), 7u);
    return key;
  }
  std::string ErrorOfPut() {
    auto piggy = client_->Get<Piggy>("p", {.deadline = absl::Seconds(2)});
    return ErrorOf(piggy.Put(1).AsPromise().ignoreResult());
  }
  // While the canary is down, calls wait. They then reach it, and the shard stays there.
  void ExpectToWaitForCanary(const Registry& newer, const std::string& why) {
    const std::string key = SaveOnCanary(newer);
    cluster_->Kill("a", SimDiskAfter::kKeep);
    cluster_->Await(client_->Get<Aunt>("a").Give(key));
    std::vector<uint64_t> answers;
    for (uint64_t coins : {10, 100}) {
      tasks_.add(client_->Get<Piggy>(key).Put(coins).AsPromise().then(
          [&answers](uint64_t sum) { answers.push_back(sum / 10); }));
    }
    cluster_->Run(absl::Seconds(5));
    EXPECT_THAT(answers, ::testing::IsEmpty());
    for (int i = 0; i < 50; ++i)  // Some of these share its shard.
      EXPECT_EQ(cluster_->Await(client_->Get<Piggy>(std::to_string(i)).Put(1)), 1u);
    const StatusReport report = cluster_->Await(AskForStatus(*client_, absl::Seconds(1)));
    EXPECT_EQ(report.suspended, 1u);
    std::string reasons;
    for (const auto& node : report.nodes) {
      for (const std::string& actor : node.answer.suspended_actors) reasons += actor;
    }
    EXPECT_THAT(reasons, AllOf(HasSubstr("Piggy/" + key + ": it waits for a newer program"),
                               HasSubstr(why)));
    Restart("a", newer);
    cluster_->Run(absl::Seconds(15));
    EXPECT_THAT(answers, ::testing::ElementsAre(1, 11)) << "each runs once, in order";
    EXPECT_EQ(cluster_->Await(client_->Get<Piggy>(key).Put(0)), 118u);
    cluster_->Run(absl::Seconds(10));
    EXPECT_EQ(PrimaryOf(key), "a");
    EXPECT_EQ(cluster_->Await(AskForStatus(*client_, absl::Seconds(1))).suspended, 0u);
  }
  void BackUp() { backup_.TakeFrom(*cluster_, *client_); }
  std::string RestoreError(std::vector<std::string> without = {}) {
    cluster_->Await(client_->Connected(absl::Seconds(5)));
    const StoredBackup backup = backup_.backup();
    const std::string error = ErrorOf(kj::evalNow([&] {
      auto restore = kj::heap<ClusterRestore>(*client_, backup, RestoreOptions{without});
      return restore->Run().AsPromise().ignoreResult().attach(kj::mv(restore));
    }));
    ClusterHold hold(*client_);
    if (cluster_->Await(hold.Read()).restoration.held()) cluster_->Await(hold.ReleaseAsService());
    return error;
  }

  ~SchemaChangeTest() noexcept override {
    tasks_.set = nullptr;
    cluster_ = nullptr;
  }

  const std::vector<std::string> nodes_ = {"a", "b", "c"};
  std::deque<Registry> programs_;
  ExportedActors backup_;
};

TEST_P(SchemaChangeTest, AProgramThatWouldMisreadTheDisksIsRefusedAfterAllNodesHaveEnded) {
  const Registry& first = ProgramWith<PiggyState>();
  StartWith(first);
  Put(100);
  RestartAll(ProgramWith<PiggyRenumbered>());
  cluster_->Run(absl::Seconds(10));
  std::string refusals;
  for (const auto& node : nodes_) {
    refusals += cluster_->WhyEnded(node);
    EXPECT_FALSE(cluster_->has(node) && cluster_->node(node).ready()) << node;
  }
  EXPECT_THAT(refusals, AllOf(HasSubstr("`coins` is field 0 of PiggyRenumbered in the cluster"),
                              HasSubstr("give unused numbers to new ones")));
  RestartAll(first);
  EXPECT_EQ(Put(0), 100u);
}

TEST_P(SchemaChangeTest, TheNumberOfAFieldIsNotFreeAfterARollback) {
  const Registry& first = ProgramWith<PiggyState>({});
  StartWith(first);
  Put(100);
  Upgrade(ProgramWith<PiggyWithDebt>({}));
  Upgrade(first);
  Restart("b", ProgramWith<PiggyWithBonus>({}));
  EXPECT_THAT(Refusal("b"), HasSubstr("is `debt` in the cluster and `bonus` in node b"));
  Upgrade(ProgramWith<PiggyWithDebt>({}));
  EXPECT_EQ(Put(0), 100u);
}

TEST_P(SchemaChangeTest, AProgramWithoutTheStateDoesNotOverwriteIt) {
  const Registry& first = ProgramWith<PiggyState>({});
  StartWith(first);
  Put(100);
  Upgrade(ProgramWith<void>({}));
  EXPECT_THAT(ErrorOf(client_->Get<Piggy>("p").Put(1).AsPromise().ignoreResult()),
              HasSubstr("it has a state, but its type has none"));
  Upgrade(first);
  EXPECT_EQ(Put(0), 100u);
}

TEST_P(SchemaChangeTest, StatusNamesATypeThatHasLeftWithItsNodes) {
  StartWith(ProgramWith<PiggyState>({}));
  for (const auto& node : nodes_) {
    cluster_->Add(node + "2");
    ASSERT_TRUE(cluster_->AwaitStable());
    cluster_->Leave(node);
    ASSERT_TRUE(cluster_->RunUntil([&] { return !cluster_->has(node); }, absl::Seconds(60)));
  }
  cluster_->Run(absl::Seconds(5));
  EXPECT_THAT(Summary(cluster_->Await(AskForStatus(*client_, absl::Seconds(1)))),
              AllOf(HasSubstr("No node hosts Piggy"), HasSubstr("--retire")));
}

TEST_P(SchemaChangeTest, ClientsGetNoOutlines) {
  StartWith(ProgramWith<PiggyState>());
  Put(1);
  const uint64_t piggy = capnp::typeId<Piggy>();
  EXPECT_THAT(std::string(cluster_->NewestMap()->FindType(piggy)->outline.text()),
              HasSubstr("coins"));
  EXPECT_EQ(ClientAccess(*client_).map()->FindType(piggy)->outline.text(), "");
}

TEST_P(SchemaChangeTest, ARestoreIntoAProgramThatWouldMisreadItChangesNothing) {
  StartWith(ProgramWith<PiggyState>());
  Put(100);
  Add("k");
  BackUp();
  StartWith(ProgramWith<PiggyRenumbered>());
  EXPECT_THAT(RestoreError(), AllOf(HasSubstr(" that does not fit the backup: "),
                                    HasSubstr("`coins` is field 0 of PiggyRenumbered")));
  EXPECT_EQ(Get("k"), 0u) << "the shards are open, and empty";
}

TEST_P(SchemaChangeTest, ARestoredClusterKnowsTheFieldsOfItsBackup) {
  StartWith(ProgramWith<PiggyWithDebt>());
  Put(100);
  BackUp();
  StartWith(ProgramWith<PiggyState>());
  cluster_->Kill(cluster_->Coordinator(), SimDiskAfter::kKeep);
  EXPECT_EQ(RestoreError(), "no error");
  RestartAll(ProgramWith<PiggyState>());
  EXPECT_EQ(Put(0), 100u);
  Restart("b", ProgramWith<PiggyWithBonus>());
  EXPECT_THAT(Refusal("b"), HasSubstr("is `debt` in the cluster and `bonus` in node b"));
}

TEST_P(SchemaChangeTest, ATypeBecomesDurableByABackupAndARestore) {
  StartWith(ProgramWith<PiggyState>({}));
  Put(100);
  const Registry& durable = ProgramWith<PiggyState>();
  Restart("b", durable);
  EXPECT_THAT(Refusal("b"), HasSubstr("make a backup, and restore it into a new cluster"));
  BackUp();
  StartWith(durable);
  EXPECT_EQ(RestoreError(), "no error");
  for (const auto& node : nodes_) cluster_->PowerOff(node, SimDiskAfter::kKeep);
  RestartAll(durable);
  EXPECT_EQ(Put(0), 100u);
}

TEST_P(SchemaChangeTest, AProgramThatHasLostATypeIsRefused) {
  StartWith(ProgramWith<PiggyState>({}));
  Put(100);
  Restart("a", registry_);
  EXPECT_THAT(Refusal("a"), AllOf(HasSubstr("node a no longer hosts Piggy"),
                                  HasSubstr("start the node with --retire Piggy")));
  EXPECT_EQ(Put(0), 100u);
}

TEST_P(SchemaChangeTest, ARetiredTypeHoldsUpNoOneWayCallNoBackupAndNoRestore) {
  const Registry& first = ProgramWith<PiggyState>({});
  StartWith(first, {"Piggy"});
  Put(100);
  Add("k");
  Upgrade(registry_);
  cluster_->Await(client_->Get<Aunt>("a").Give("p"));
  EXPECT_THAT(ErrorOf(client_->Get<Piggy>("p").Put(1).AsPromise().ignoreResult()),
              HasSubstr("its type was retired, and no node hosts it any more"));
  BackUp();
  Upgrade(first);
  EXPECT_EQ(Put(0), 100u) << "the state stays, and the one-way call has failed for good";
  StartWith(registry_);
  EXPECT_EQ(RestoreError(), "no error");
  EXPECT_EQ(Get("k"), 1u);
}

TEST_P(SchemaChangeTest, TheLastTypeOfAShardSetCanBeRetiredAndComeBack) {
  const Registry& first = ProgramWith<PiggyState>();
  StartWith(first, {"Piggy"});
  Put(100);
  for (const auto& node : nodes_) {
    cluster_->Leave(node);
    ASSERT_TRUE(cluster_->RunUntil([&] { return !cluster_->has(node); }, absl::Seconds(10)));
    Restart(node, registry_);
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
  cluster_->Await(client_->Get<Aunt>("a").Give("p"));
  EXPECT_THAT(ErrorOf(client_->Get<Piggy>("p").Put(1).AsPromise().ignoreResult()),
              HasSubstr("its type was retired"));
  BackUp();
  RestartAll(first);
  EXPECT_EQ(Put(0), 100u);
}

TEST_P(SchemaChangeTest, ABackupDoesNotLeaveOutATypeInSilence) {
  StartWith(registry_);
  cluster_->SetProgram("d", ProgramWith<PiggyState>({.role = "bank"}));
  cluster_->Add("d");
  ASSERT_TRUE(cluster_->AwaitStable());
  const Boot boot = cluster_->NewestMap()->FindNode("d")->boot;
  cluster_->Kill("d");
  cluster_->Run(absl::Seconds(2));
  Membership& voter = cluster_->node("a").membership();
  for (ShardId id = 16; id < 32; ++id) {
    const ShardEntry shard = cluster_->NewestMap()->shards[id];
    cluster_->Await(voter.Submit(DeclareLost{id, shard.lineage, shard.epoch}, absl::Seconds(5)));
  }
  cluster_->Await(voter.Submit(Leave{"d", boot}, absl::Seconds(5)));
  cluster_->Run(absl::Seconds(1));
  EXPECT_THAT(ErrorOf(backup_.Take(*client_).AsPromise()),
              HasSubstr("the backup would lack the actors of Piggy"));
}

TEST_P(SchemaChangeTest, ARestoreLeavesOutATypeOnlyIfItIsToldTo) {
  StartWith(ProgramWith<PiggyState>());
  Put(100);
  Add("k");
  BackUp();
  StartWith(registry_);
  EXPECT_THAT(RestoreError(), AllOf(HasSubstr("the backup has actors of the type Piggy"),
                                    HasSubstr("add --without Piggy")));
  EXPECT_THAT(RestoreError({"Pigy"}),
              HasSubstr("--without: the backup has no actors of the type Pigy"));
  EXPECT_EQ(RestoreError({"Piggy"}), "no error");
  EXPECT_EQ(Get("k"), 1u);
}

// ---- Fields that a program does not know

TEST_P(SchemaChangeTest, AnOlderProgramKeepsTheFieldsOfTheStatesOwnStruct) {
  StartWith(ProgramOf<PurseActor<Purse>>());
  const Registry& newer = ProgramOf<PurseActor<PurseWithCredit>>();
  const std::string key = SaveOnCanary(newer);
  cluster_->Kill("a", SimDiskAfter::kKeep);
  EXPECT_EQ(cluster_->Await(client_->Get<Piggy>(key).Put(1)), 8u);
  EXPECT_EQ(cluster_->Await(client_->Get<Piggy>(key).Put(1)), 9u);
  Upgrade(newer);
  EXPECT_EQ(cluster_->Await(client_->Get<Piggy>(key).Put(0)), 7u);
}

TEST_P(SchemaChangeTest, CallsWaitForAndReachTheProgramThatHasADeeperField) {
  StartWith(ProgramOf<PurseActor<Purse>>({}));
  ExpectToWaitForCanary(ProgramOf<PurseActor<PurseOfDated>>({}),
                        "has a value in the field `DatedCoin.year`");
}

TEST_P(SchemaChangeTest, CallsWaitForAndReachTheProgramThatHasWrittenAMap) {
  StartWith(ProgramOf<JarActor<Coin>>());
  ExpectToWaitForCanary(ProgramOf<JarActor<DatedCoin>>(),
                        "maps was written with the field `DatedCoin.year`");
}

TEST_P(SchemaChangeTest, CallsWaitForAndReachTheProgramWithTheHigherStateVersion) {
  StartWith(ProgramWith<PiggyState>({}));
  ExpectToWaitForCanary(ProgramWith<PiggyState>({.state_version = 2}), "has the state_version 2");
}

TEST_P(SchemaChangeTest, TheOnlyNewerNodeGetsAllShardsThatNeedItBeyondItsShare) {
  const Registry& newer = ProgramOf<PurseActor<PurseOfDated>>();
  const Registry& older = ProgramOf<PurseActor<Purse>>();
  StartWith(newer);
  const auto put_into_all = [this](uint64_t expected) {
    for (int i = 0; i < 40; ++i)
      ASSERT_EQ(cluster_->Await(client_->Get<Piggy>(std::to_string(i)).Put(1)), expected) << i;
  };
  put_into_all(1);
  Upgrade(older);
  Restart("a", newer);
  put_into_all(2);
  cluster_->Run(absl::Seconds(30));
  for (int i = 0; i < 40; ++i) EXPECT_EQ(PrimaryOf(std::to_string(i)), "a") << i;
}

TEST_P(SchemaChangeTest, AnOlderProgramRunsTheActorsThatHaveNoValueInADeeperField) {
  const Registry& first = ProgramOf<PurseActor<Purse>>();
  StartWith(first);
  Put(100);
  Upgrade(ProgramOf<PurseActor<PurseOfDated>>());
  EXPECT_EQ(Put(0), 0u);
  Upgrade(first);
  EXPECT_EQ(Put(1), 101u);
}

TEST_P(SchemaChangeTest, AnOlderProgramRunsTheActorsWhoseMapsNoNewerOneHasWritten) {
  const Registry& first = ProgramOf<JarActor<Coin>>();
  StartWith(first);
  Put(100);
  Upgrade(ProgramOf<JarActor<DatedCoin>>());
  Upgrade(first);
  EXPECT_EQ(Put(1), 101u);
}

TEST_P(SchemaChangeTest, ARollbackDropsADeeperFieldOnlyIfItIsToldTo) {
  const Registry& newer = ProgramOf<PurseActor<PurseOfDated>>();
  StartWith(newer);
  Put(100);
  Upgrade(ProgramOf<PurseActor<Purse>>());
  EXPECT_THAT(ErrorOfPut(), HasSubstr("--drop-unknown-fields Piggy"));
  Upgrade(ProgramOf<PurseActor<Purse>>({.durable = true, .drop_unknown_fields = true}));
  EXPECT_EQ(Put(1), 101u);
  Upgrade(newer);
  EXPECT_EQ(Put(0), 0u);
}

TEST_P(SchemaChangeTest, ARestoreIntoAnOlderProgramDropsNoField) {
  const Registry& newer = ProgramOf<PurseActor<PurseOfDated>>();
  StartWith(newer);
  Put(100);
  BackUp();
  StartWith(ProgramOf<PurseActor<Purse>>());
  EXPECT_EQ(RestoreError(), "no error");
  EXPECT_THAT(ErrorOfPut(), HasSubstr("it waits for a newer program"));
  Upgrade(newer);
  EXPECT_EQ(Put(0), 100u);
}

TEST_P(SchemaChangeTest, AProgramThatHasRenamedAMapIsRefused) {
  StartWith(ProgramOf<JarActor<Coin, 'a'>>());
  Put(100);
  const Registry& renamed = ProgramOf<JarActor<Coin, 'b'>>();
  Restart("b", renamed);
  EXPECT_THAT(Refusal("b"), HasSubstr("the map \"a\" of the cluster is missing in node b, which "
                                      "has the new map \"b\""));
  EXPECT_EQ(Put(0), 100u);
  BackUp();
  StartWith(renamed);
  EXPECT_THAT(RestoreError(), HasSubstr("the map \"a\" of the backup is missing"));
}

INSTANTIATE_TEST_SUITE_P(Seeds, SchemaChangeTest, ::testing::ValuesIn(SeedsOr(1, 3)));

}  // namespace
}  // namespace troupe
