// Tests of Coordinator and CommandDispatcher: batches of commands, answers and retries. The last
// tests run both together with voters.
#include "troupe/membership/register/coordinator.h"

#include <functional>
#include <map>
#include <memory>

#include "cluster_fixture.h"
#include "fuzz/register_bytes.h"
#include "gmock/gmock.h"
#include "troupe/membership/map/apply.h"
#include "troupe/membership/register.capnp.h"
#include "troupe/membership/register/command_dispatcher.h"
#include "troupe/membership/register/register_codec.h"
#include "troupe/rpc/codec.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;

// A coordinator with the voters a, b and c, which answer at once.
class Bench {
 public:
  explicit Bench(CoordinatorOptions options = {}) : coordinator_(Proposer(), options) {
    for (const VoterId& id : state_.voters) {
      voters_[id].Step(AcceptRequest{{1, "A", {9, 9}}, {}, ValueOf(state_), 0});
    }
  }
  Coordinator& operator*() { return coordinator_; }
  Coordinator* operator->() { return &coordinator_; }

  // Delivers the messages in `effects`, and all messages that they cause. Stores the answers and
  // the newest map.
  void Run(Coordinator::Effects effects) {
    std::vector<RegisterProposer::Send> sends = Take(std::move(effects));
    for (int i = 0; i < 1000 && !sends.empty(); ++i) {
      std::vector<RegisterProposer::Send> next;
      for (const auto& send : sends) {
        ++requests;
        auto voted = voters_[send.to].Step(send.request);
        if (!voted.reply) continue;
        for (auto& s : Take(coordinator_.OnReply(kNow, send.to, *voted.reply))) next.push_back(s);
      }
      sends = std::move(next);
    }
  }
  std::vector<RegisterProposer::Send> Take(Coordinator::Effects effects) {
    for (auto& answer : effects.answers) answers.push_back(answer);
    if (effects.map) map = effects.map;
    return std::move(effects.send);
  }

  std::vector<Coordinator::Answer> answers;
  std::shared_ptr<const ClusterState> map;
  int requests = 0;

 private:
  RegisterProposer Proposer() {
    return RegisterProposer("a", Id128{1, 1}, ValueOf(state_), Random(1));
  }
  ClusterState state_ = MakeCluster(3);
  std::map<VoterId, RegisterAcceptor> voters_;
  Coordinator coordinator_;
};

CommandItem Item(uint64_t id, Command command) { return {id, std::move(command)}; }

TEST(Coordinator, GathersCommandsAboutSpareReplicasButNoneThatCallsWaitFor) {
  Bench bench;
  bench.Run(bench->OnCommands(kNow, 5, {Item(1, Rejoin("d", 40, 0))}));
  const Boot d = bench.map->FindNode("d")->boot;
  const auto add = [&](uint64_t id, ShardId shard) {
    bench.Run(bench->OnCommands(kNow, 5, {Item(id, AddLearner{shard, 1, d})}));
  };
  add(2, 0);
  add(3, 1);
  EXPECT_THAT(bench.answers, SizeIs(1));

  const ShardEntry shard = bench.map->shards[2];
  const AlterIsr shrink{2, shard.primary, shard.epoch, shard.isr_version, {shard.primary}};
  bench.Run(bench->OnCommands(kNow, 5, {Item(4, shrink)}));
  EXPECT_THAT(bench.answers, SizeIs(4));
  add(5, 2);
  EXPECT_THAT(bench.answers, SizeIs(5)) << "the shard has too few replicas to answer";

  add(6, 3);
  EXPECT_EQ(bench->wake(), kNow + CoordinatorOptions().gather);
  bench.Run(bench->Tick(bench->wake()));
  EXPECT_THAT(bench.answers, SizeIs(6));
}

// Otherwise it would mark down the first node that misses the voters, though they answer nobody
// (P5).
TEST(Coordinator, TakesTheVotersForSlowWhileItsProposalIsOverdue) {
  Bench bench;
  bench.Take(bench->OnCommands(kNow, 5, {Item(1, Rejoin("d", 40, 0))}));  // No voter answers.
  EXPECT_EQ(bench->ProposalTime(kNow + absl::Milliseconds(100)), absl::ZeroDuration());
  EXPECT_EQ(bench->ProposalTime(kNow + absl::Milliseconds(800)), CoordinatorOptions().patience);
}

TEST(Coordinator, AnswersEachCommandOfABatchWithTheVersionThatShowsIt) {
  Bench bench;
  bench.Run(bench->OnCommands(kNow, 5,
                              {Item(1, Rejoin("d", 40, 0)), Item(2, Rejoin("a", 41, 77)),
                               Item(3, Rejoin("e", 42, 0)), CommandItem{4, std::nullopt}}));
  ASSERT_THAT(bench.answers, SizeIs(4));
  for (size_t i = 0; i < 4; ++i) {
    EXPECT_EQ(bench.answers[i].asker, 5u);
    EXPECT_EQ(bench.answers[i].answer.id, i + 1);
    EXPECT_EQ(bench.answers[i].answer.version, 5u);
    EXPECT_EQ(bench.answers[i].answer.status.ok(), i != 1);
  }
  ASSERT_NE(bench.map, nullptr);
  EXPECT_EQ(bench.map->version, 5u);
  EXPECT_NE(bench.map->FindNode("e"), nullptr);
}

TEST(Coordinator, KeepsEachReplicaElectableIfOneProposalRemovesAll) {
  Bench bench;
  const ClusterState start = MakeCluster(3);
  bench.Run(bench->OnCommands(
      kNow, 5,
      {Item(1, MarkDownOf(start, "a")), Item(2, Rejoin("b", 41, 2)), Item(3, Rejoin("c", 42, 3))}));
  bench.Run(bench->OnCommands(kNow, 5, {Item(4, ReadmitOf(start, "a"))}));
  EXPECT_EQ(bench.map->shards[0].primary, start.FindNode("a")->boot);
}

TEST(ApplyInPlace, KeepsTheElrIfTheReplicaThatHasEmptiedItIsGoneAtOnce) {
  ClusterState state = MakeCluster(2);
  const auto apply = [&state](const std::vector<Command>& commands) {
    const ClusterState base = state;
    for (const Command& command : commands) EXPECT_TRUE(ApplyInPlace(base, state, command).ok());
  };
  apply({MarkDownOf(state, "b"), MarkDownOf(state, "a")});
  apply({ReadmitOf(state, "a"), Rejoin("a", 41, 1)});
  EXPECT_THAT(state.shards[0].isr, ElementsAre(state.FindNode("b")->boot));
}

TEST(ApplyInPlace, CopiesNoOtherShardForACommandAboutOne) {
  ClusterState state = MakeCluster(3);
  const ShardEntry shard = state.shards[0];
  const ReplicaId* other = state.shards[1].isr.data();
  const AlterIsr alone{0, shard.primary, shard.epoch, shard.isr_version, {shard.primary}};
  ASSERT_TRUE(ApplyInPlace(MakeCluster(3), state, alone).ok());
  EXPECT_EQ(state.shards[0].isr, alone.isr);
  EXPECT_THAT(state.shards[0].elr, SizeIs(2));
  EXPECT_EQ(state.shards[1].isr.data(), other);
}

TEST(Coordinator, GathersWhatComesWhileAProposalIsUnderWay) {
  Bench bench;
  auto first = bench->OnCommands(kNow, 5, {Item(1, Rejoin("d", 40, 0))});
  for (uint64_t id = 2; id <= 20; ++id) {
    auto more = bench->OnCommands(kNow, 5, {Item(id, Rejoin("n" + std::to_string(id), id, 0))});
    EXPECT_THAT(more.send, IsEmpty());
  }
  bench.Run(std::move(first));
  EXPECT_THAT(bench.answers, SizeIs(20));
  // Five broadcasts to three voters each. The first proposal needs prepare, accept and the
  // announcement of the chosen value. The second proposal skips prepare.
  EXPECT_LE(bench.requests, 4 * 3 + 3);
}

TEST(Coordinator, ConfirmsAReadWithOneExchange) {
  Bench bench;
  bench.Run(bench->OnCommands(kNow, 5, {Item(1, Rejoin("d", 40, 0))}));
  bench.requests = 0;
  bench.Run(bench->OnCommands(kNow, 5, {CommandItem{2, std::nullopt}}));
  EXPECT_EQ(bench.answers.back().answer.version, 4u);
  EXPECT_EQ(bench.requests, 6);  // One accept and one tell message for each of three voters.
}

TEST(Coordinator, PutsADeathBeforeWhatWaits) {
  CoordinatorOptions options;
  options.batch_max = 1;
  Bench bench(options);
  ClusterState state = MakeCluster(3);
  auto first = bench->OnCommands(kNow, 5, {Item(1, Drain{"a", state.FindNode("a")->boot})});
  (void)bench->OnCommands(kNow, 5, {Item(2, Drain{"b", state.FindNode("b")->boot})});
  (void)bench->OnCommands(kNow, 5, {Item(3, MarkDownOf(state, "c"))});
  bench.Run(std::move(first));
  ASSERT_THAT(bench.answers, SizeIs(3));
  EXPECT_EQ(bench.answers[1].answer.id, 3u);
}

TEST(Coordinator, NeverPutsTwoVoterChangesIntoOneValue) {
  Bench bench;
  ClusterState state = MakeCluster(3);
  std::vector<VoterId> from = state.voters, to = {from[0]};
  bench.Run(bench->OnCommands(kNow, 5,
                              {Item(1, SetPendingVoters{from, to}), Item(2, AdoptPendingVoters{to}),
                               Item(3, Drain{"c", state.FindNode("c")->boot})}));
  ASSERT_THAT(bench.answers, SizeIs(3));
  EXPECT_EQ(bench.answers[0].answer.version, 4u);
  EXPECT_EQ(bench.answers[1].answer.version, 5u);
  EXPECT_EQ(bench.answers[2].answer.version, 6u);
  EXPECT_EQ(bench.map->voters, to);
}

TEST(Coordinator, BoundsItsQueueAndKnowsARetriedCommand) {
  CoordinatorOptions options;
  options.queue_max = 3;
  Bench bench(options);
  auto first = bench->OnCommands(kNow, 5, {Item(1, Rejoin("d", 40, 0))});
  for (uint64_t id : {2, 3, 4, 2, 3, 1, 5}) {
    bench.Take(bench->OnCommands(kNow, 5, {Item(id, Rejoin("x", id, 0))}));
  }
  ASSERT_THAT(bench.answers, SizeIs(1));
  EXPECT_EQ(bench.answers[0].answer.id, 5u);
  EXPECT_EQ(bench.answers[0].answer.status.code(), absl::StatusCode::kResourceExhausted);
  bench.Run(std::move(first));
  EXPECT_THAT(bench.answers, SizeIs(5));
}

TEST(Coordinator, SendsItsQueueElsewhereWhenItDrains) {
  Bench bench;
  auto first = bench->OnCommands(kNow, 5, {Item(1, Rejoin("d", 40, 0))});
  bench.Take(bench->OnCommands(kNow, 6, {Item(1, Rejoin("e", 41, 0))}));
  bench.Take(bench->StopProposing(kNow));
  bench.Take(bench->OnCommands(kNow, 6, {Item(2, Rejoin("f", 42, 0))}));
  ASSERT_THAT(bench.answers, SizeIs(2));
  for (const auto& answer : bench.answers) {
    EXPECT_EQ(answer.answer.status.code(), absl::StatusCode::kUnavailable);
    EXPECT_EQ(answer.answer.version, 0u);
  }
  bench.Run(std::move(first));
  EXPECT_TRUE(bench.answers.back().answer.status.ok());
}

TEST(Coordinator, TellsItsAskersWhenNoQuorumAnswers) {
  Bench bench;
  bench.Take(bench->OnCommands(kNow, 5, {Item(1, Rejoin("d", 40, 0))}));
  bench.Take(bench->OnCommands(kNow, 7, {Item(1, Rejoin("e", 41, 0))}));
  bench->Forget(7);
  for (int i = 0; i < 100 && bench->busy(); ++i) bench.Take(bench->Tick(bench->wake()));
  ASSERT_THAT(bench.answers, SizeIs(1));
  EXPECT_EQ(bench.answers[0].answer.status.code(), absl::StatusCode::kUnavailable);
}

// Requests that only ask a quorum to confirm the map, with the ids 1 to `count`.
std::vector<CommandItem> Reads(uint64_t count) {
  std::vector<CommandItem> items;
  for (uint64_t id = 1; id <= count; ++id) items.push_back({id, std::nullopt});
  return items;
}

TEST(Coordinator, AnswersANodeWithOneCommandBeforeAnotherNodesHundreds) {
  Bench bench;
  auto first = bench->OnCommands(kNow, 5, Reads(500));
  bench.Take(bench->OnCommands(kNow, 6, Reads(1)));
  bench.Run(std::move(first));
  ASSERT_THAT(bench.answers, SizeIs(501));
  const auto answer = std::ranges::find(bench.answers, 6u, &Coordinator::Answer::asker);
  EXPECT_LT(answer - bench.answers.begin(), 64 + 2) << "it leads the second batch";
}

TEST(Coordinator, QueuesACommandOfItsOwnOnceHoweverOftenItIsPlanned) {
  CoordinatorOptions options;
  options.queue_max = 2;
  Bench bench(options);
  auto first = bench->OnCommands(kNow, 5, Reads(1));
  for (uint64_t id = 1; id <= 3; ++id) {
    bench.Take(bench->OnCommands(kNow, Coordinator::kNobody, {Item(id, Drain{"c", 3})}));
  }
  bench.Take(bench->OnCommands(kNow, 6, Reads(1)));
  EXPECT_THAT(bench.answers, IsEmpty()) << "the queue had room for the last command";
  bench.Run(std::move(first));
  EXPECT_EQ(bench.map->FindNode("c")->state, NodeState::kDraining);
}

TEST(Coordinator, KeepsNoCommandsAfterAProposalThatNoQuorumAnswered) {
  Bench bench;
  bench.Take(bench->OnCommands(kNow, 5, Reads(500)));
  while (bench.answers.empty()) bench.Take(bench->Tick(bench->wake()));
  EXPECT_THAT(bench.answers, SizeIs(500));
  EXPECT_FALSE(bench->busy());
}

const Ballot kOfB{7, "b", {1, 2}};

TEST(Coordinator, OfAnotherVoterRefusesCommandsWhileItHearsAProposerWrite) {
  Bench bench;
  bench->SetFirst(false);
  bench.Take(bench->OnCommands(kNow, 5, Reads(100)));
  bench.Take(bench->Overhear(kNow, AcceptRequest{kOfB, {}, ValueOf(MakeCluster(3)), 3}));
  EXPECT_THAT(bench.Take(bench->OnCommands(kNow + absl::Milliseconds(99), 6, Reads(1))), IsEmpty());
  ASSERT_THAT(bench.answers, SizeIs(101));
  for (const auto& answer : bench.answers) EXPECT_TRUE(absl::IsUnavailable(answer.answer.status));
  bench.Run(bench->OnCommands(kNow + absl::Milliseconds(100), 6, Reads(1)));
  EXPECT_TRUE(bench.answers.back().answer.status.ok())
      << "the other proposer has stopped responding";
}

TEST(Coordinator, OfAnotherVoterWaitsLongerForAProposerWhoseWritesTakeLong) {
  Bench bench;
  bench->SetFirst(false);
  const absl::Time chosen = kNow + absl::Milliseconds(300);
  const AcceptRequest accept{kOfB, {}, ValueOf(MakeCluster(3)), 3};
  bench.Take(bench->Overhear(kNow, accept));
  bench.Take(bench->Overhear(chosen, ChosenNotice{kOfB, nullptr}));
  bench.Take(bench->Overhear(chosen, accept));
  EXPECT_THAT(bench->OnCommands(chosen + absl::Milliseconds(400), 5, Reads(1)).send, IsEmpty());
}

TEST(Coordinator, OfAnotherVoterProposesAgainSoonAfterAWriteHasEnded) {
  Bench bench;
  bench->SetFirst(false);
  bench.Take(bench->Overhear(kNow, AcceptRequest{kOfB, {}, ValueOf(MakeCluster(3)), 3}));
  bench.Take(bench->Overhear(kNow + absl::Milliseconds(1), ChosenNotice{kOfB, nullptr}));
  EXPECT_THAT(bench->OnCommands(kNow + absl::Milliseconds(20), 5, Reads(1)).send, SizeIs(3));
}

TEST(Coordinator, OfAnotherVoterFinishesAWriteThatBeatsTheOneItHears) {
  Bench bench;
  bench->SetFirst(false);
  bench.Run(bench->OnCommands(kNow, 5, Reads(1)));
  auto writing = bench->OnCommands(kNow, 5, Reads(1));
  bench.Take(bench->Overhear(kNow, AcceptRequest{{1, "b", {}}, {}, ValueOf(MakeCluster(3)), 3}));
  bench.Run(std::move(writing));
  ASSERT_THAT(bench.answers, SizeIs(2));
  EXPECT_TRUE(bench.answers[1].answer.status.ok());
}

TEST(Coordinator, OfAnotherVoterOutbidsAProposerAtOnceWhenTheLinkToItBreaks) {
  Bench bench;
  bench->SetFirst(false);
  bench.Run(bench->OnCommands(kNow, 5, Reads(1)));
  const Ballot next{kOfB.round + 1, "b", kOfB.nonce};
  bench.Take(bench->Overhear(kNow, AcceptRequest{kOfB, next, ValueOf(MakeCluster(3)), 3}));
  bench->OnVoterLost("b");
  const auto sent = bench->OnCommands(kNow, 5, Reads(1)).send;
  ASSERT_THAT(sent, SizeIs(3));
  ASSERT_TRUE(std::holds_alternative<PrepareRequest>(sent[0].request));
  EXPECT_GT(std::get<PrepareRequest>(sent[0].request).ballot, next);
}

TEST(Coordinator, TakesAMarkDownThoughOtherCommandsHaveFilledItsQueue) {
  CoordinatorOptions options;
  options.queue_max = 10;
  Bench bench(options);
  bench.Take(bench->OnCommands(kNow, 5, Reads(1)));
  bench.Take(bench->OnCommands(kNow, 6, Reads(10)));
  bench.Take(bench->OnCommands(kNow, 7, {Item(1, MarkDownOf(MakeCluster(3), "c"))}));
  EXPECT_THAT(bench.answers, IsEmpty());
}

TEST(Coordinator, DoesNotYieldIfItIsTheFirstOrTheOtherProposerOnlyPrepares) {
  for (const bool first : {true, false}) {
    Bench bench;
    bench->SetFirst(first);
    VoterRequest request = PrepareRequest{kOfB, 3};
    if (first) request = AcceptRequest{kOfB, {}, ValueOf(MakeCluster(3)), 3};
    bench.Take(bench->Overhear(kNow, request));
    bench.Run(bench->OnCommands(kNow, 5, Reads(1)));
    ASSERT_THAT(bench.answers, SizeIs(1));
    EXPECT_TRUE(bench.answers[0].answer.status.ok());
  }
}

TEST(CoordinatorOrder, PrefersTheLowestVoterThatIsAliveAndHasJoined) {
  ClusterState map = MakeCluster(3);
  std::vector<VoterId> v = map.voters;
  using H = VoterView::Health;
  struct Row {
    std::vector<VoterView> views;
    std::vector<VoterId> order;
  };
  for (const Row& row : {
           Row{{{v[0]}, {v[1]}, {v[2]}}, {v[0], v[1], v[2]}},
           Row{{{v[0], H::kAlive, false}, {v[1]}, {v[2]}}, {v[1], v[2], v[0]}},
           Row{{{v[0], H::kGone}, {v[1], H::kAlive, false}, {v[2]}}, {v[2], v[1], v[0]}},
           Row{{{v[2]}}, {v[2], v[0], v[1]}},
       }) {
    EXPECT_EQ(CoordinatorOrder(map, row.views), row.order);
  }
  std::vector<VoterView> all = {{v[0]}, {v[1]}, {v[2]}};
  Do(map, MarkDownOf(map, "b"));
  Do(map, Drain{"a", 1});
  EXPECT_THAT(CoordinatorOrder(map, all), ElementsAre(v[2], v[0], v[1]));
}

// ---- Dispatcher

const std::vector<VoterId> kOrder = {{"a", {1, 1}}, {"b", {1, 2}}, {"c", {1, 3}}};

TEST(CommandDispatcher, AsksTheNextVoterWhenOneIsSilent) {
  CommandDispatcher dispatcher;
  dispatcher.OnOrder(kNow, kOrder);
  uint64_t id = 0;
  auto sent = dispatcher.Submit(kNow, kNow + absl::Seconds(10), Rejoin("d", 40, 0), id);
  ASSERT_THAT(sent.send, SizeIs(1));
  EXPECT_EQ(sent.send[0].to, kOrder[0]);
  EXPECT_EQ(dispatcher.wake(), kNow + absl::Milliseconds(100));
  EXPECT_THAT(dispatcher.Tick(kNow + absl::Milliseconds(99)).send, IsEmpty());
  auto again = dispatcher.Tick(kNow + absl::Milliseconds(100));
  ASSERT_THAT(again.send, SizeIs(1));
  EXPECT_EQ(again.send[0].to, kOrder[1]);
  CommandAnswer answer{id, 7, absl::OkStatus()};
  EXPECT_THAT(dispatcher.OnAnswers(kNow, {&answer, 1}).done, SizeIs(1));
  EXPECT_THAT(dispatcher.OnAnswers(kNow, {&answer, 1}).done, IsEmpty());
}

TEST(CommandDispatcher, WaitsTwoRoundTripsButNoMoreThan250Ms) {
  for (const auto& [round_trip_ms, wait_ms] : {std::pair(80, 160), std::pair(1500, 250)}) {
    CommandDispatcher dispatcher;
    dispatcher.OnOrder(kNow, kOrder);
    dispatcher.OnRoundTrip(absl::Milliseconds(round_trip_ms));
    uint64_t id = 0;
    dispatcher.Submit(kNow, kNow + absl::Seconds(10), Rejoin("d", 40, 0), id);
    EXPECT_EQ(dispatcher.wake() - kNow, absl::Milliseconds(wait_ms));
  }
}

TEST(CommandDispatcher, GoesOnAtOnceWhenAVoterCannotOrIsLost) {
  CommandDispatcher dispatcher;
  dispatcher.OnOrder(kNow, kOrder);
  uint64_t id = 0;
  dispatcher.Submit(kNow, kNow + absl::Seconds(10), std::nullopt, id);
  CommandAnswer cannot{id, 0, absl::UnavailableError("drains")};
  auto second = dispatcher.OnAnswers(kNow, {&cannot, 1});
  ASSERT_THAT(second.send, SizeIs(1));
  EXPECT_EQ(second.send[0].to, kOrder[1]);
  auto third = dispatcher.OnVoterLost(kNow, kOrder[1]);
  ASSERT_THAT(third.send, SizeIs(1));
  EXPECT_EQ(third.send[0].to, kOrder[2]);
  // The command has already been sent to each voter, so it is not sent again now.
  EXPECT_THAT(dispatcher.OnAnswers(kNow, {&cannot, 1}).send, IsEmpty());
  auto elected = dispatcher.OnOrder(kNow, {kOrder[2], kOrder[0], kOrder[1]});
  ASSERT_THAT(elected.send, SizeIs(1));
  EXPECT_EQ(elected.send[0].to, kOrder[2]);
}

TEST(CommandDispatcher, TellsAtTheDeadlineWhyTheLastVoterCouldNot) {
  CommandDispatcher dispatcher;
  dispatcher.OnOrder(kNow, kOrder);
  uint64_t id = 0;
  dispatcher.Submit(kNow, kNow + absl::Seconds(1), std::nullopt, id);
  CommandAnswer cannot{id, 0, absl::UnavailableError("it drains")};
  dispatcher.OnAnswers(kNow, {&cannot, 1});
  CommandAnswer without_reason{id, 0, absl::UnavailableError("")};
  dispatcher.OnAnswers(kNow, {&without_reason, 1});
  auto late = dispatcher.Tick(kNow + absl::Seconds(1));
  ASSERT_THAT(late.done, SizeIs(1));
  EXPECT_THAT(late.done[0].status.message(), testing::HasSubstr("it drains"));
}

TEST(CommandDispatcher, CountsAnAnswerAfterTheDeadlineAsASignOfTheVoters) {
  CommandDispatcher dispatcher;
  uint64_t id = 0;
  dispatcher.Submit(kNow, kNow + absl::Seconds(1), std::nullopt, id);
  dispatcher.Tick(kNow + absl::Seconds(1));
  ASSERT_TRUE(dispatcher.unanswered_since());
  CommandAnswer late{id, 7, absl::OkStatus()};
  EXPECT_THAT(dispatcher.OnAnswers(kNow + absl::Seconds(2), {&late, 1}).done, IsEmpty());
  EXPECT_FALSE(dispatcher.unanswered_since());
}

TEST(CommandDispatcher, GivesUpAtTheDeadline) {
  CommandDispatcher dispatcher;
  uint64_t id = 0;
  dispatcher.Submit(kNow, kNow + absl::Seconds(1), std::nullopt, id);
  auto late = dispatcher.Tick(kNow + absl::Seconds(1));
  ASSERT_THAT(late.done, SizeIs(1));
  EXPECT_EQ(late.done[0].status.code(), absl::StatusCode::kDeadlineExceeded);
  EXPECT_EQ(dispatcher.outstanding(), 0u);
}

// ---- Coordinators, dispatchers and voters on three nodes, with a lossy network. Sometimes one
// coordinator stops.

class Cluster {
 public:
  explicit Cluster(uint64_t seed) : random_(seed) {
    for (size_t i = 0; i < 3; ++i) {
      Node& node = nodes_.emplace_back();
      node.voter = state_.voters[i];
      node.acceptor.Step(AcceptRequest{{1, "f", {9, 9}}, {}, ValueOf(state_), 0});
      node.coordinator = std::make_unique<Coordinator>(
          RegisterProposer(node.voter.node, Id128{2, i}, ValueOf(state_), Random(random_.Next())));
      node.coordinator->SetFirst(i == 0);
      Handle(i, node.dispatcher.OnOrder(now_, state_.voters));
    }
  }

  void Submit(size_t at, Command command) {
    uint64_t id = 0;
    auto effects = nodes_[at].dispatcher.Submit(now_, now_ + absl::Minutes(5), command, id);
    Handle(at, std::move(effects));
  }

  void Step() {
    if (random_.Chance(0.01))
      stopped_ = random_.Below(6);  // Stops coordinator 0, 1 or 2, or none of them.
    now_ += absl::Microseconds(random_.Below(2000));
    for (size_t i = 0; i < 3; ++i) {
      Handle(i, nodes_[i].dispatcher.Tick(now_));
      if (i != stopped_) Handle(i, nodes_[i].coordinator->Tick(now_));
    }
    for (size_t n = wires_.size(); n > 0; --n) {
      if (wires_.empty() || !random_.Chance(0.5)) continue;
      size_t at = random_.Below(wires_.size());
      std::function<void()> deliver = wires_[at];
      if (!random_.Chance(0.05)) wires_.erase(wires_.begin() + static_cast<ptrdiff_t>(at));
      if (!random_.Chance(0.05)) deliver();
    }
  }

  size_t done() const { return done_; }
  size_t failed() const { return failed_; }
  const ClusterState& newest() const { return *newest_; }
  bool forked() const { return forked_; }

 private:
  struct Node {
    VoterId voter;
    RegisterAcceptor acceptor;
    std::unique_ptr<Coordinator> coordinator;
    CommandDispatcher dispatcher;
  };

  void Send(size_t to, std::function<void()> deliver) {
    wires_.push_back([this, to, deliver = std::move(deliver)] {
      if (to != stopped_) deliver();
    });
  }

  void Handle(size_t i, CommandDispatcher::Effects effects) {
    for (auto& send : effects.send) {
      size_t to = IndexOf(send.to);
      Bytes bytes = Encode(send.items);
      Send(to, [this, i, to, bytes] {
        auto batch = DecodeCommands(bytes);
        ASSERT_TRUE(batch.ok()) << batch.status();
        Handle(to, nodes_[to].coordinator->OnCommands(now_, i + 1, std::move(batch->items)));
      });
    }
    for (const CommandAnswer& answer : effects.done) {
      ++done_;
      failed_ += !answer.status.ok();
    }
  }

  void Handle(size_t i, Coordinator::Effects effects) {
    for (auto& send : effects.send) {
      size_t to = IndexOf(send.to);
      Send(to, [this, i, to, request = send.request] {
        auto voted = nodes_[to].acceptor.Step(request);
        if (to != i) Handle(to, nodes_[to].coordinator->Overhear(now_, request));
        if (!voted.reply) return;
        Send(i, [this, i, to, reply = *voted.reply] {
          Handle(i, nodes_[i].coordinator->OnReply(now_, nodes_[to].voter, reply));
        });
      });
    }
    for (const auto& answer : effects.answers) {
      size_t to = answer.asker - 1;
      Bytes bytes = Encode(std::vector<CommandAnswer>{answer.answer});
      Send(to, [this, to, bytes] {
        auto answers = DecodeAnswers(bytes);
        ASSERT_TRUE(answers.ok()) << answers.status();
        Handle(to, nodes_[to].dispatcher.OnAnswers(now_, *answers));
      });
    }
    if (!effects.map) return;
    auto [at, fresh] = maps_.emplace(effects.map->version, effects.map);
    if (!fresh && !(*at->second == *effects.map)) forked_ = true;
    newest_ = maps_.rbegin()->second;
  }

  size_t IndexOf(const VoterId& id) const { return static_cast<size_t>(id.node[0] - 'a'); }

  ClusterState state_ = MakeCluster(3, 4);
  Random random_;
  absl::Time now_ = kNow;
  std::vector<Node> nodes_;
  std::vector<std::function<void()>> wires_;
  size_t stopped_ = 9;
  std::map<uint64_t, std::shared_ptr<const ClusterState>> maps_;
  std::shared_ptr<const ClusterState> newest_;
  size_t done_ = 0, failed_ = 0;
  bool forked_ = false;
};

TEST(CommandBatch, HasARefusalForACommandThatCannotBeReadAndKeepsTheOthers) {
  capnp::MallocMessageBuilder builder;
  auto list = builder.initRoot<wire::CommandBatch>().initCommands(3);
  for (unsigned i = 0; i < 3; ++i) list[i].setId(10 + i);
  list[0].initCommand().initLeave().setNode("a");
  list[1].initCommand().initLeave().setNode(std::string(100'000, 'a').c_str());
  auto batch = DecodeCommands(codec::ToBytes(builder));
  ASSERT_TRUE(batch.ok()) << batch.status();
  ASSERT_EQ(batch->items.size(), 2u);
  EXPECT_TRUE(batch->items[0].command.has_value());
  EXPECT_FALSE(batch->items[1].command.has_value())
      << "the second request only asks to confirm the map";
  ASSERT_EQ(batch->refusals.size(), 1u);
  EXPECT_EQ(batch->refusals[0].id, 11u);
  EXPECT_TRUE(absl::IsUnavailable(batch->refusals[0].status)) << batch->refusals[0].status;
}

TEST(CommandsOverTheRegister, EachTakesEffectOnceWhateverIsLost) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE(seed);
    Cluster cluster(seed);
    constexpr size_t kCommands = 60;
    int steps = 0;
    for (size_t i = 0; i < kCommands; ++i) {
      cluster.Submit(i % 3, Rejoin("n" + std::to_string(i), 100 + i, 0));
      for (int k = 0; k < 5; ++k) cluster.Step();
    }
    while (cluster.done() < kCommands && ++steps < 20000) cluster.Step();
    ASSERT_EQ(cluster.done(), kCommands);
    EXPECT_EQ(cluster.failed(), 0u);
    EXPECT_FALSE(cluster.forked());
    EXPECT_EQ(cluster.newest().nodes.size(), 3 + kCommands);
    EXPECT_EQ(cluster.newest().version, 3 + kCommands);
  }
}

}  // namespace
}  // namespace troupe
