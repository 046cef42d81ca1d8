// Tests that the register (the replicated value that holds the cluster map) keeps working if a disk
// is lost at any point of a voter change.
//
// One proposer changes the voters. After any number of messages, the proposer and the disk of one
// voter are lost. Then another proposer must be able to continue with the remaining voters.
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "troupe/membership/register/register_acceptor.h"
#include "troupe/membership/register/register_proposer.h"

namespace troupe {
namespace {

using Set = std::vector<VoterId>;

Set Voters(const std::string& names) {
  Set out;
  for (char name : names) out.push_back({std::string(1, name), Id128{0, uint64_t(name)}});
  return out;
}

ValuePtr Next(const ValuePtr& base, Set voters, Set pending) {
  auto value = std::make_shared<RegisterValue>(*base);
  value->version += 1;
  value->voters = std::move(voters);
  value->pending = std::move(pending);
  return value;
}

bool Majority(const Set& of, const std::set<VoterId>& there) {
  auto count =
      std::count_if(of.begin(), of.end(), [&](const auto& v) { return there.contains(v); });
  return of.empty() || 2 * static_cast<size_t>(count) > of.size();
}

struct VoterChange {
  std::string from, to;
};

// In which order the voters get the value that changes the set of voters. The new voters must get
// it first. kAtOnce breaks this rule: the old voters get the value at the same time.
enum class Order { kNewSetFirst, kAtOnce };

class VoterWorld {
 public:
  VoterWorld(const VoterChange& change, uint64_t seed, Order order)
      : from_(Voters(change.from)), to_(Voters(change.to)), random_(seed), order_(order) {
    auto first = std::make_shared<RegisterValue>();
    first->version = 1;
    first->voters = from_;
    newest_chosen_ = first;
    begun_ = Next(first, from_, to_);
    for (const Set* set : {&from_, &to_}) {
      for (const VoterId& id : *set) voters_.try_emplace(id);
    }
    for (const VoterId& id : from_) {
      voters_.at(id).Step(AcceptRequest{{1, "f", {1, 1}}, {}, newest_chosen_, 1});
    }
  }

  // Begins the change, delivers `messages` messages, and then loses the disk of `lost`. Returns the
  // newest chosen value.
  ValuePtr Interrupt(size_t messages, const VoterId& lost) {
    RegisterProposer proposer = Proposer("p", newest_chosen_);
    Begin(proposer);
    for (size_t i = 0; i < messages; ++i) Step(proposer, 0.1);
    voters_.erase(lost);
    return newest_chosen_;
  }

  // Starts another proposer, which knows every chosen value that the remaining voters know. Returns
  // true if a new value of this proposer is chosen.
  bool GoesOn() {
    network_.clear();
    ValuePtr known = First();
    for (const auto& [id, voter] : voters_) {
      const AcceptorState& state = voter.state();
      // `begun_` is the value that starts the change of voters. A proposer tells the voters that
      // `begun_` was chosen before it proposes a newer value, and links keep messages in order. So
      // a voter that has accepted a newer value knows that `begun_` was chosen.
      const bool adopts = state.value != nullptr && state.value->version > begun_->version;
      for (const ValuePtr& told : {state.chosen, adopts ? begun_ : nullptr}) {
        if (told != nullptr && told->version > known->version) known = told;
      }
    }
    RegisterProposer proposer = Proposer("q", known);
    const uint64_t wanted = newest_chosen_->version + 1;
    for (int i = 0; i < 2000 && proposer.known()->version < wanted; ++i) {
      if (!proposer.busy()) {
        Take(proposer.Start(now_, now_ + absl::Seconds(5), [](const ValuePtr& base) {
          return Next(base, base->voters, base->pending);
        }));
      }
      Step(proposer, 0);
    }
    return proposer.known()->version >= wanted;
  }

 private:
  struct Message {
    VoterId voter;
    std::optional<VoterRequest> request;
    std::optional<VoterReply> reply;
  };

  ValuePtr First() const {
    auto first = std::make_shared<RegisterValue>();
    first->version = 1;
    first->voters = from_;
    return first;
  }
  RegisterProposer Proposer(const std::string& name, const ValuePtr& known) {
    return RegisterProposer(name, {2, random_.Next()}, known, Random(random_.Next()));
  }

  // Changes the voters in two steps: first proposes begun_, which has the old and the new voters,
  // and then a value that has only the new voters.
  void Begin(RegisterProposer& proposer) {
    Take(proposer.Start(now_, now_ + absl::Seconds(60), [this](const ValuePtr& base) -> ValuePtr {
      if (!base->pending.empty()) return Next(base, base->pending, {});
      return base->voters == to_ ? base : begun_;
    }));
  }

  void Take(RegisterProposer::Effects effects) {
    for (auto& send : effects.send) {
      const auto* accept = std::get_if<AcceptRequest>(&send.request);
      if (order_ == Order::kAtOnce && accept != nullptr && !accept->value->pending.empty()) {
        for (const VoterId& voter : from_) network_.push_back({voter, send.request, {}});
      }
      network_.push_back({send.to, std::move(send.request), {}});
    }
  }

  void Step(RegisterProposer& proposer, double loss) {
    if (network_.empty()) {
      now_ = std::max(now_, std::min(proposer.wake(), now_ + absl::Seconds(1)));
      Take(proposer.Tick(now_));
      if (!proposer.busy() && proposer.known()->voters != to_) Begin(proposer);
      return;
    }
    const size_t at = random_.Below(network_.size());
    Message message = std::move(network_[at]);
    network_.erase(network_.begin() + static_cast<ptrdiff_t>(at));
    if (random_.Chance(loss)) return;
    if (message.reply) {
      return Take(proposer.OnReply(now_, message.voter, *message.reply));
    }
    auto voter = voters_.find(message.voter);
    if (voter == voters_.end()) return;
    auto effects = voter->second.Step(*message.request);
    Note(message.voter, voter->second.state());
    if (effects.reply) network_.push_back({message.voter, {}, std::move(effects.reply)});
  }

  // During a change of the voters, a value lists the old voters and the new ones. The value counts
  // as chosen if a majority of each set has accepted it with the same ballot.
  void Note(const VoterId& voter, const AcceptorState& state) {
    if (state.value == nullptr || state.value->version <= newest_chosen_->version) return;
    auto& accepted = accepted_[state.accepted];
    accepted.insert(voter);
    if (!Majority(state.value->voters, accepted) || !Majority(state.value->pending, accepted)) {
      return;
    }
    newest_chosen_ = state.value;
  }

  const Set from_, to_;
  Random random_;
  const Order order_;
  absl::Time now_ = absl::UnixEpoch();
  std::map<VoterId, RegisterAcceptor> voters_;
  std::vector<Message> network_;
  std::map<Ballot, std::set<VoterId>> accepted_;
  ValuePtr newest_chosen_;
  ValuePtr begun_;  // Lists the old voters and, as pending, the new ones.
};

// Changes the voters in thousands of random runs, and loses the disk of one voter in each run.
// Returns how many runs get stuck although a majority of the voters is left.
int CountStuck(const VoterChange& change, Order order) {
  int stuck = 0, runs = 0;
  for (uint64_t seed = 1; seed <= 6000; ++seed) {
    Random random(seed);
    std::set<VoterId> all;
    for (const VoterId& id : Voters(change.from + change.to)) all.insert(id);
    const VoterId lost = *std::next(all.begin(), ptrdiff_t(random.Below(all.size())));
    std::set<VoterId> left = all;
    left.erase(lost);
    VoterWorld world(change, random.Next(), order);
    const ValuePtr chosen = world.Interrupt(random.Below(40), lost);
    // Skips the run if the lost voter leaves no majority, for example because it was the only
    // voter. Then no proposer can continue.
    if (!Majority(chosen->voters, left) || !Majority(chosen->pending, left)) continue;
    ++runs;
    stuck += world.GoesOn() ? 0 : 1;
  }
  EXPECT_GT(runs, 1000) << change.from << " to " << change.to;
  return stuck;
}

const std::vector<VoterChange> kChanges = {{"a", "abc"},     {"abc", "abcde"}, {"abc", "abd"},
                                           {"abc", "ade"},   {"a", "b"},       {"abc", "a"},
                                           {"abcde", "abc"}, {"abcde", "abf"}};

TEST(VoterChange, GoesOnWhicheverDiskIsLostInItsMidst) {
  for (const VoterChange& change : kChanges) {
    EXPECT_EQ(CountStuck(change, Order::kNewSetFirst), 0) << change.from << " to " << change.to;
  }
}

TEST(VoterChange, ThatBindsThePresentVotersFirstIsFoundOut) {
  EXPECT_GT(CountStuck({"abc", "a"}, Order::kAtOnce), 0);
  EXPECT_GT(CountStuck({"a", "b"}, Order::kAtOnce), 0);
}

// Changing the voters directly from {a, b, c} to {d} can get stuck if one disk is lost. That is why
// the cluster makes such a change in several steps (OnTheWayTo in placement.cc).
TEST(VoterChange, ToOneVoterNeedsASetOfWhichItIsOne) {
  EXPECT_GT(CountStuck({"abc", "d"}, Order::kNewSetFirst), 0);
}

}  // namespace
}  // namespace troupe
