// Tests of the register, the replicated value that holds the cluster map: each test checks one
// rule. All messages are encoded and decoded. register_sim_test tests random schedules.
#include <map>
#include <optional>

#include "cluster_fixture.h"
#include "fuzz/register_bytes.h"
#include "gmock/gmock.h"
#include "mutating.h"
#include "troupe/membership/map/limits.h"
#include "troupe/membership/register/register_acceptor.h"
#include "troupe/membership/register/register_codec.h"
#include "troupe/membership/register/register_proposer.h"

namespace troupe {
namespace {

const absl::Time kLater = kNow + absl::Seconds(5);
using Effects = RegisterProposer::Effects;

// A set of voters that all answer. Encodes and decodes every message to them.
class VoterCluster {
 public:
  explicit VoterCluster(const ClusterState& state) : founding_(ValueOf(state)) {
    for (const VoterId& id : state.voters) Add(id);
    for (auto& [id, acceptor] : voters_) {
      acceptor.Step(AcceptRequest{{1, "f", {9, 9}}, {}, founding_, 0});
    }
  }
  void Add(const VoterId& id) { voters_.emplace(id, RegisterAcceptor()); }
  RegisterAcceptor& voter(const VoterId& id) { return voters_.at(id); }
  RegisterProposer Proposer(uint64_t nonce) {
    return RegisterProposer("p", Id128{3, nonce}, founding_, Random(nonce));
  }

  // Delivers messages until the proposal has ended. Counts the exchanges of messages in `rounds`.
  absl::StatusOr<ValuePtr> Run(RegisterProposer& proposer, Effects effects) {
    rounds = 0;
    while (true) {
      if (effects.outcome) {
        Tell(effects);
        return *effects.outcome;
      }
      if (effects.send.empty()) {
        now_ = std::max(now_, proposer.wake());
        if (now_ >= kLater) return absl::UnavailableError("stopped");
        effects = proposer.Tick(now_);
        continue;
      }
      ++rounds;
      Effects next;
      for (const auto& send : effects.send) {
        auto reply = Deliver(send);
        if (!reply) continue;
        Effects more = proposer.OnReply(now_, send.to, *reply);
        for (auto& s : more.send) next.send.push_back(std::move(s));
        if (more.outcome) next.outcome = more.outcome;
      }
      effects = std::move(next);
    }
  }
  absl::StatusOr<ValuePtr> Do(RegisterProposer& proposer, const Command& command) {
    return Run(proposer, proposer.Start(kNow, kLater, [command](const ValuePtr& base) {
      auto applied = Apply(*StateOf(*base), command);
      return applied.ok() && applied->changed ? ValueOf(applied->state) : base;
    }));
  }
  absl::StatusOr<ValuePtr> Read(RegisterProposer& proposer) {
    return Run(proposer, proposer.Start(kNow, kLater, [](const ValuePtr& base) { return base; }));
  }

  int rounds = 0;
  absl::Time now() const { return now_; }
  ValuePtr founding() const { return founding_; }

 private:
  std::optional<VoterReply> Deliver(const RegisterProposer::Send& send) {
    auto request = DecodeVoterRequest(Encode(AddressedRequest{send.to, send.request}));
    EXPECT_TRUE(request.ok()) << request.status();
    auto at = voters_.find(request->to);
    if (at == voters_.end()) return std::nullopt;
    auto effects = at->second.Step(request->request);
    if (!effects.reply) return std::nullopt;
    auto reply = DecodeVoterReply(Encode(AddressedReply{send.to, *effects.reply}));
    EXPECT_TRUE(reply.ok()) << reply.status();
    return reply->reply;
  }
  void Tell(const Effects& effects) {
    for (const auto& send : effects.send) Deliver(send);
  }

  ValuePtr founding_;
  absl::Time now_ = kNow;
  std::map<VoterId, RegisterAcceptor> voters_;
};

TEST(RegisterProposer, NeedsOneRoundTripWithTheKeptBallot) {
  ClusterState state = MakeCluster(3);
  VoterCluster cluster(state);
  RegisterProposer proposer = cluster.Proposer(1);
  auto first = cluster.Do(proposer, Rejoin("d", 40, 0));
  ASSERT_TRUE(first.ok()) << first.status();
  EXPECT_EQ((*first)->version, 4u);
  // Two round trips: prepare and accept. The proposer need not first have the old value accepted
  // again, because the voters' replies say that this value is already chosen.
  EXPECT_EQ(cluster.rounds, 2);
  auto second = cluster.Do(proposer, Rejoin("e", 41, 0));
  ASSERT_TRUE(second.ok());
  EXPECT_EQ((*second)->version, 5u);
  EXPECT_EQ(cluster.rounds, 1);
  EXPECT_NE(StateOf(**second)->FindNode("e"), nullptr);
}

// A node encodes a map itself if it has got only the difference.
TEST(RegisterProposer, GoesOnFromAValueThatAnotherVersionHasEncodedDifferently) {
  const ClusterState state = MakeCluster(3);
  VoterCluster cluster(state);
  auto longer = std::make_shared<RegisterValue>(*ValueOf(state));
  longer->contents.resize(longer->contents.size() + 8);
  RegisterProposer proposer("p", Id128{3, 1}, longer, Random(1));
  const auto joined = cluster.Do(proposer, Rejoin("d", 40, 0));
  ASSERT_TRUE(joined.ok()) << joined.status();
  EXPECT_EQ((*joined)->version, state.version + 1);
}

// After one voter has refused its ballot, a proposer must wait for the silent voters only for a
// short, random time, and then try again. If two competing proposers always waited for the full
// time, they could make each other's ballots fail again and again.
TEST(RegisterProposer, DoesNotWaitForTheSilentOnceItWasRefused) {
  const ClusterState state = MakeCluster(3);
  VoterCluster cluster(state);
  RegisterProposer proposer = cluster.Proposer(1);
  const Effects asked = proposer.Start(kNow, kLater, [](const ValuePtr& base) { return base; });
  const Ballot ballot = std::get<PrepareRequest>(asked.send.front().request).ballot;
  const Ballot rival{ballot.round + 5, "q", {7, 7}};
  (void)proposer.OnReply(kNow, state.voters[0], RejectedReply{ballot, rival});
  ASSERT_LE(proposer.wake(), kNow + absl::Milliseconds(25))
      << "the proposer must try again soon, because the other two voters may be gone";
  const Effects again = proposer.Tick(proposer.wake());
  ASSERT_FALSE(again.send.empty());
  EXPECT_GT(std::get<PrepareRequest>(again.send.front().request).ballot, rival);
}

// A proposer that gives its voters two seconds, and whose first requests are all dropped.
class DroppedRequests : public testing::Test {
 protected:
  DroppedRequests() { proposer_.OnMeasured(kNow, absl::Seconds(1)); }

  Effects StartAndDrop() {
    Effects asked = proposer_.Start(kNow, kLater, [](const ValuePtr& base) { return base; });
    for (const auto& send : asked.send) proposer_.OnDropped(kNow, send);
    return asked;
  }
  void ExpectEndAfterOnePause() {
    EXPECT_TRUE(cluster_.Run(proposer_, {}).ok());
    EXPECT_EQ(cluster_.now(), kNow + ProposerTimings().attempt);
  }

  VoterCluster cluster_{MakeCluster(3)};
  RegisterProposer proposer_ = cluster_.Proposer(1);
};

TEST_F(DroppedRequests, APrepareIsRetriedSoon) {
  StartAndDrop();
  ExpectEndAfterOnePause();
}

TEST_F(DroppedRequests, AnAcceptIsRetriedUnderItsBallot) {
  ASSERT_TRUE(cluster_.Read(proposer_).ok());
  StartAndDrop();
  ExpectEndAfterOnePause();
  EXPECT_EQ(cluster_.rounds, 1);
}

TEST_F(DroppedRequests, ALostPromiseLeadsToANewBallotSoon) {
  for (const auto& send : StartAndDrop().send) cluster_.voter(send.to).Step(send.request);
  ExpectEndAfterOnePause();
}

TEST_F(DroppedRequests, ThoseOfAnEarlierBallotAreNotRetried) {
  const Effects earlier = StartAndDrop();
  const absl::Time now = kNow + absl::Seconds(2);
  ASSERT_EQ(proposer_.Tick(now).send.size(), 3u);
  for (const auto& send : earlier.send) proposer_.OnDropped(now, send);
  EXPECT_EQ(proposer_.wake(), now + absl::Seconds(2));
}

TEST(RegisterProposer, ConfirmsAReadOrARefusalByAQuorum) {
  VoterCluster cluster(MakeCluster(3));
  RegisterProposer proposer = cluster.Proposer(1);
  ASSERT_TRUE(cluster.Do(proposer, Rejoin("d", 40, 0)).ok());
  auto refused = cluster.Do(proposer, Rejoin("d", 50, 0));
  ASSERT_TRUE(refused.ok());
  EXPECT_EQ((*refused)->version, 4u);
  EXPECT_EQ(cluster.rounds, 1);
  ASSERT_TRUE(cluster.Read(proposer).ok());
  EXPECT_EQ(cluster.rounds, 1);
}

TEST(RegisterProposer, WritesBackWhatItFindsBeforeItChangesIt) {
  VoterCluster cluster(MakeCluster(3));
  RegisterProposer first = cluster.Proposer(1), second = cluster.Proposer(2);
  ASSERT_TRUE(cluster.Do(first, Rejoin("d", 40, 0)).ok());
  // The voters forget that the value was chosen.
  for (const VoterId& id : cluster.founding()->voters) {
    AcceptorState state = cluster.voter(id).state();
    state.chosen = nullptr;
    cluster.voter(id) = RegisterAcceptor(state);
  }
  auto done = cluster.Do(second, Rejoin("e", 41, 0));
  ASSERT_TRUE(done.ok());
  EXPECT_EQ((*done)->version, 5u);
  // Four exchanges: a prepare whose ballot is too low, a new prepare, writing back the old value,
  // and accept.
  EXPECT_EQ(cluster.rounds, 4);
  EXPECT_NE(StateOf(**done)->FindNode("d"), nullptr);
}

TEST(RegisterProposer, ThatIsBehindLearnsFromAVoterThatLeft) {
  ClusterState state = MakeCluster(5);
  state.voters.resize(1);
  VoterCluster cluster(state);
  RegisterProposer proposer = cluster.Proposer(1), behind = cluster.Proposer(2);
  VoterId e{"e", Id128{1, 5}};
  cluster.Add(e);
  ASSERT_TRUE(cluster.Do(proposer, SetPendingVoters{state.voters, {e}}).ok());
  auto adopted = cluster.Do(proposer, AdoptPendingVoters{{e}});
  ASSERT_TRUE(adopted.ok());
  EXPECT_EQ((*adopted)->voters, std::vector<VoterId>{e});
  EXPECT_FALSE(proposer.keeps_ballot());  // After a change of voters, the old ballot is invalid.

  for (const bool broken : MutationOffAndOn()) {
    const Mutating mutating(kStaleProposerServed, broken);
    RegisterAcceptor left(cluster.voter(state.voters[0]).state());
    auto effects = left.Step(PrepareRequest{{99, "x", {1, 1}}, 5});
    ASSERT_EQ(std::holds_alternative<SupersededReply>(*effects.reply), !broken);
  }
  auto done = cluster.Do(behind, Rejoin("f", 60, 0));
  ASSERT_TRUE(done.ok()) << done.status();
  EXPECT_EQ((*done)->version, (*adopted)->version + 1);
}

TEST(RegisterProposer, WritesNothingWhereAllVotersAreEmpty) {
  ClusterState state = MakeCluster(3);
  VoterCluster cluster(state);
  for (const VoterId& id : state.voters) cluster.voter(id) = RegisterAcceptor();
  RegisterProposer proposer = cluster.Proposer(1);
  EXPECT_EQ(cluster.Read(proposer).status().code(), absl::StatusCode::kUnavailable);
  EXPECT_EQ(proposer.Tick(kLater).outcome->status().code(), absl::StatusCode::kDeadlineExceeded);
}

TEST(RegisterAcceptor, PromisesOnlyStrictlyHigherBallots) {
  RegisterAcceptor acceptor;
  PrepareRequest prepare{{2, "p", {1, 1}}, 0};
  EXPECT_TRUE(std::holds_alternative<PromisedReply>(*acceptor.Step(prepare).reply));
  EXPECT_TRUE(std::holds_alternative<RejectedReply>(*acceptor.Step(prepare).reply));
  prepare.ballot.nonce = {1, 2};
  auto effects = acceptor.Step(prepare);
  EXPECT_TRUE(std::holds_alternative<PromisedReply>(*effects.reply));
  EXPECT_EQ(effects.persist, RegisterAcceptor::Persist::kBeforeReply);
}

// A voter must ignore a ballot whose round is far above all rounds that it has seen. Otherwise, one
// forged message could make the voter promise the highest possible ballot, and nobody could change
// the cluster map any more.
TEST(RegisterAcceptor, IgnoresBallotsThatNobodyCanHaveReached) {
  const ValuePtr value = ValueOf(MakeCluster(3));
  RegisterAcceptor acceptor;
  const Ballot high{UINT64_MAX / 2, "p", {1, 1}};
  EXPECT_TRUE(acceptor.Step(PrepareRequest{high, 0}).ignored);
  EXPECT_TRUE(acceptor.Step(AcceptRequest{{1, "p", {1, 1}}, high, value, 0}).ignored);
  // A new voter cannot know the register's current round. So it takes this round from the first
  // value that it accepts, however high the round is.
  const uint64_t reached = 3 * kRoundLeapMax;
  const Ballot now{reached, "p", {1, 1}}, next{reached + 1, "p", {1, 1}};
  EXPECT_TRUE(acceptor.Step(AcceptRequest{now, next, value, 0}).reply.has_value());
  EXPECT_TRUE(acceptor.Step(AcceptRequest{high, high, value, 0}).ignored);
  EXPECT_TRUE(acceptor.Step(PrepareRequest{high, 0}).ignored);
  EXPECT_EQ(acceptor.state().promised, next);
  EXPECT_TRUE(acceptor.Step(PrepareRequest{{reached + 2, "q", {1, 1}}, 0}).reply.has_value());
}

// Otherwise, one damaged reply would make the proposer take every true map for an outdated one.
TEST(RegisterProposer, IgnoresAChosenMapWhoseVersionNobodyCanHaveReached) {
  const ClusterState state = MakeCluster(3);
  RegisterProposer proposer = VoterCluster(state).Proposer(1);
  const Effects begun = proposer.Start(kNow, kLater, [](const ValuePtr& base) { return base; });
  const Ballot ballot = std::get<PrepareRequest>(begun.send[0].request).ballot;
  ClusterState damaged = state;
  damaged.version += kVersionLeapMax + 1;
  proposer.OnReply(kNow, begun.send[0].to, SupersededReply{ballot, ValueOf(damaged)});
  EXPECT_EQ(proposer.known()->version, state.version);
}

// A voter must be able to read every ballot that it has stored in its file. Otherwise its node
// could not start.
TEST(RegisterCodec, ReadsEveryBallotThatAVoterHasStored) {
  AcceptorState state;
  state.promised = {UINT64_MAX, "p", {1, 1}};
  const auto stored = DecodeStoredAcceptor(Encode(StoredAcceptor{{"a", {1, 1}}, state}));
  ASSERT_TRUE(stored.ok()) << stored.status();
  EXPECT_EQ(stored->state.promised, state.promised);
}

TEST(RegisterAcceptor, PromisesTheNextBallotWithAnAcceptance) {
  ValuePtr value = ValueOf(MakeCluster(3));
  RegisterAcceptor acceptor;
  AcceptRequest accept{{2, "p", {1, 1}}, {5, "p", {1, 1}}, value, 0};
  EXPECT_TRUE(std::holds_alternative<AcceptedReply>(*acceptor.Step(accept).reply));
  PrepareRequest rival{{4, "q", {1, 2}}, 0};
  EXPECT_TRUE(std::holds_alternative<RejectedReply>(*acceptor.Step(rival).reply));
  // The voter accepts the retried request again, which changes nothing.
  auto again = acceptor.Step(accept);
  EXPECT_TRUE(std::holds_alternative<AcceptedReply>(*again.reply));
  EXPECT_EQ(again.persist, RegisterAcceptor::Persist::kBeforeReply)
      << "the first write may not have ended yet";
}

TEST(RegisterAcceptor, ForgetsInANewerGenerationAndKeepsWhatItPromisedThere) {
  RegisterAcceptor acceptor;
  acceptor.Enter(1);
  acceptor.Step(AcceptRequest{{9, "p", {1, 1}}, {10, "p", {1, 1}}, ValueOf(MakeCluster(3)), 0});
  EXPECT_FALSE(acceptor.VotesIn(2));
  acceptor.Enter(2);
  EXPECT_EQ(acceptor.state().value, nullptr)
      << "the value of an older generation must not count in this one";
  EXPECT_FALSE(acceptor.VotesIn(1));
  EXPECT_TRUE(acceptor.VotesIn(2));
  const Ballot ballot{3, "q", {2, 2}};
  acceptor.Step(PrepareRequest{ballot, 0});
  // Simulates a crash and restart. The disk has the voter's promise for generation 2, but still the
  // cluster map of generation 1. The promise must survive.
  auto stored = DecodeStoredAcceptor(Encode(StoredAcceptor{{"v", {1, 1}}, acceptor.state()}));
  ASSERT_TRUE(stored.ok()) << stored.status();
  RegisterAcceptor again(stored->state);
  again.Enter(1);  // The map on disk has generation 1.
  EXPECT_FALSE(again.VotesIn(1));
  again.Enter(2);  // Then the voter receives the map of generation 2.
  EXPECT_EQ(again.state().promised, ballot);
}

TEST(RegisterCodec, StoresAnAcceptor) {
  ClusterState state = MakeCluster(3);
  RegisterAcceptor acceptor;
  acceptor.Enter(7);
  Ballot ballot{2, "p", {1, 1}};
  acceptor.Step(AcceptRequest{ballot, {3, "p", {1, 1}}, ValueOf(state), 0});
  for (int told : {0, 1}) {
    if (told) acceptor.Step(ChosenNotice{ballot, nullptr});
    StoredAcceptor stored{state.voters[0], acceptor.state()};
    auto decoded = DecodeStoredAcceptor(Encode(stored));
    ASSERT_TRUE(decoded.ok()) << decoded.status();
    EXPECT_EQ(decoded->voter, stored.voter);
    EXPECT_EQ(decoded->state.promised, stored.state.promised);
    EXPECT_EQ(decoded->state.accepted, ballot);
    EXPECT_EQ(decoded->state.generation, 7u);
    EXPECT_TRUE(Same(decoded->state.value, stored.state.value));
    EXPECT_EQ(decoded->state.chosen != nullptr, told == 1);
  }
}

TEST(RegisterCodec, RefusesMissingBallotsAndValues) {
  const Ballot ballot{2, "p", {1, 1}};
  const ValuePtr value = ValueOf(MakeCluster(2, 2));
  const auto request = [](VoterRequest one) {
    return DecodeVoterRequest(Encode(AddressedRequest{{}, one})).ok();
  };
  const auto reply = [](VoterReply one) {
    return DecodeVoterReply(Encode(AddressedReply{{}, one})).ok();
  };
  EXPECT_TRUE(request(ChosenNotice{ballot, nullptr}));
  EXPECT_FALSE(request(ChosenNotice{{}, value}));
  EXPECT_FALSE(request(AcceptRequest{ballot, ballot, nullptr}));
  EXPECT_TRUE(reply(PromisedReply{ballot, {}, nullptr}));
  EXPECT_FALSE(reply(PromisedReply{ballot, ballot, nullptr}));
  EXPECT_FALSE(reply(PromisedReply{ballot, {}, value}));
  EXPECT_FALSE(reply(SupersededReply{ballot, nullptr}));
}

TEST(RegisterCodec, SurvivesDamage) {
  Random random(3);
  ValuePtr value = ValueOf(MakeCluster(2, 2));
  std::vector<Bytes> good = {
      Encode(AddressedRequest{{"v", {1, 1}}, AcceptRequest{{2, "p", {1, 1}}, {}, value, 0}}),
      Encode(AddressedReply{{"v", {1, 1}}, PromisedReply{{2, "p", {}}, {1, "q", {}}, value}}),
      Encode(StoredAcceptor{{"v", {1, 1}}, {{2, "p", {}}, {2, "p", {}}, value, value}})};
  for (int i = 0; i < 5000; ++i) {
    Bytes bytes = good[i % 3];
    for (int n = 0; n < 3; ++n) {
      bytes[random.Below(bytes.size())] = static_cast<std::byte>(random.Below(256));
    }
    (void)DecodeVoterRequest(bytes);
    (void)DecodeVoterReply(bytes);
    (void)DecodeStoredAcceptor(bytes);
  }
  AddressedRequest giant{{"v", {1, 1}}, PrepareRequest{{UINT64_MAX, "p", {1, 1}}, 0}};
  EXPECT_EQ(DecodeVoterRequest(Encode(giant)).status().code(), absl::StatusCode::kInvalidArgument);
}

}  // namespace
}  // namespace troupe
