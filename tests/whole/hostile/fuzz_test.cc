// A principal sends valid requests in any order, while nodes are killed. Honest callers must be
// served, and a minute later nothing of it may be left but what its rights let it store.
#include "lies.h"
#include "mutating.h"
#include "seeds.h"
#include "troupe/queries/queries.h"
#include "troupe/transactions/protocol/transaction_mutations.h"

namespace troupe {
namespace {

class HostileFuzzTest : public HostileFixture {
 protected:
  // Returns a line for each demand that is not met.
  std::string Fuzz(const char* token, uint64_t seed) {
    sim::ClusterOptions options{.seed = seed};
    Begin(token, options);
    found_.clear();
    deposits_ = kPurses;
    Random random(seed);
    Lies lies(*liar_, *client_, random.Fork("lies"));
    attacking_ = true;
    auto honest = CallHonestly(random.Fork("honest")).AsPromise().eagerlyEvaluate(nullptr);
    for (int round = 0; round < 2; ++round) {
      const std::string victim = cluster_->names()[random.Below(3)];
      Attack(lies, random);
      if (!cluster_->stable()) continue;
      cluster_->Kill(victim, SimDiskAfter::kKeep);
      Attack(lies, random);
      cluster_->Restart(victim);
    }
    attacking_ = false;
    Attack(lies, random);  // No honest caller helps to end these.
    cluster_->Run(absl::Minutes(1));
    cluster_->Await(kj::mv(honest));
    Demand((lies.locks() > 0) == (token == kFewRights), "locks: ", lies.locks());
    DemandThatAllHasEnded();
    if (found_.empty()) DemandThatNothingHasChanged();
    return found_;
  }

  bool Finds(std::string_view what) {
    for (uint64_t seed = 1; seed <= 100; ++seed) {
      if (Fuzz(kFewRights, seed).find(what) != std::string::npos) return true;
    }
    return false;
  }

  uint64_t Stored(uint64_t type) { return cluster_->Await(ActorQueries(*client_).Count(type, {})); }

 private:
  void Demand(bool holds, const auto&... otherwise) {
    if (!holds) absl::StrAppend(&found_, otherwise..., "\n");
  }
  void Attack(Lies& lies, Random& random) {
    for (int i = 0; i < 400; ++i) {
      lies.TellOne();
      if (random.Chance(0.5)) cluster_->Run(absl::Milliseconds(random.Below(40)));
    }
  }

  kj::Promise<void> HonestDeposit(Random& random) {
    constexpr absl::Duration kLimit = absl::Seconds(15);
    const uint64_t index = random.Below(3), kind = random.Below(3);
    const std::string from = Name(index), to = Name((index + 1) % 3);
    if (kind == 0) return At(to).WithDeadline(kLimit / 3).Deposit(0).AsPromise().ignoreResult();
    if (kind == 1) return Transact(*client_, Moving(from, to, 1), {.deadline = kLimit}).AsPromise();
    return At("p4").WithDeadline(kLimit).Move(from, to, 1).AsPromise().ignoreResult();
  }
  Task<void> CallHonestly(Random random) {
    while (attacking_) {
      auto call = HonestDeposit(random);
      auto outcome = co_await Settled(call);
      if (!outcome.ok()) Demand(false, "an honest call has failed: ", Words(outcome.error()));
      ++deposits_;
      auto pause = After(absl::Milliseconds(100));
      co_await pause;
    }
  }

  void DemandThatAllHasEnded() {
    const std::string waits = Waits();
    Demand(waits.empty(), waits);
    Demand(liar_->unanswered() == 0, "open calls: ", liar_->unanswered());
    for (const auto kind : {Letter::Kind::kCall, Letter::Kind::kReturned, Letter::Kind::kAsk})
      Demand(Logged(kind) == 0, "letters of kind ", static_cast<int>(kind), ": ", Logged(kind));
    const auto& log = cluster_->world().log().lines();
    const size_t lines = log.size();
    Demand(lines < liar_->sent(), "log lines: ", lines);
    cluster_->Run(absl::Seconds(10));
    Demand(log.size() == lines, "the log goes on: ", log.back());
    Demand(Status().find('\x1b') == std::string::npos, "the status has an escape");
  }
  void DemandThatNothingHasChanged() {
    for (uint64_t i = 0; i < kPurses; ++i) deposits_ -= Look(Name(i)).deposits;
    Demand(deposits_ == 0 && PlainSum() == kAll, "the purses have changed");
    Demand(Stored(capnp::typeId<Purse>()) == kPurses, "there are new purses");
  }

  std::string found_;
  uint64_t deposits_ = 0;
  bool attacking_ = false;
};

TEST_P(HostileFuzzTest, APrincipalWithFewRightsStopsNobodyAndLeavesNothingRunning) {
  EXPECT_EQ(Fuzz(kFewRights, GetParam()), "");
}

TEST_P(HostileFuzzTest, APrincipalWithoutRightsHasNoEffect) {
  EXPECT_EQ(Fuzz(kNoRights, GetParam()), "");
  EXPECT_EQ(liar_->successes(), 0u);
  EXPECT_EQ(Logged(Letter::Kind::kKey), 0u);
  for (const uint64_t type : {capnp::typeId<Counter>(), capnp::typeId<Porter>(),
                              capnp::typeId<schema::Topic>(), capnp::typeId<schema::Group>()})
    EXPECT_EQ(Stored(type), 0u);
}

class HostileWithoutTest : public HostileFuzzTest {};

TEST_P(HostileWithoutTest, ARingIsFoundOut) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kRingUndecided);
  EXPECT_TRUE(Finds("is locked"));
}

TEST_P(HostileWithoutTest, AnUnhostedParticipantIsFoundOut) {
  REQUIRE_MUTATIONS();
  const Mutating mutating(kParticipantsBelieved);
  EXPECT_TRUE(Finds("no actors of type"));
}

INSTANTIATE_TEST_SUITE_P(Seeds, HostileWithoutTest, ::testing::Values(uint64_t{1}));
INSTANTIATE_TEST_SUITE_P(Seeds, HostileFuzzTest,
                         ::testing::ValuesIn(SeedsOr(1, ShortOrFull(3, 200))));

}  // namespace
}  // namespace troupe
