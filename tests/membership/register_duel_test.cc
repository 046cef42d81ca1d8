// Tests that the coordinator can finish a proposal in spite of competing proposals. They come from
// other voters, which think that the coordinator takes too long.
#include <map>

#include "gtest/gtest.h"
#include "troupe/membership/register/register_acceptor.h"
#include "troupe/membership/register/register_proposer.h"

namespace troupe {
namespace {

// Three voters, each with a proposer, on a network with a latency of 8 to 16 ms.
class Duel {
 public:
  explicit Duel(uint64_t seed) : random_(seed) {
    RegisterValue founding;
    founding.version = 1;
    for (uint64_t i = 0; i < 3; ++i) founding.voters.push_back({std::string(1, 'a' + i), {0, i}});
    const auto value = std::make_shared<const RegisterValue>(founding);
    for (const VoterId& id : founding.voters) {
      auto& voter =
          voters_.emplace(id, Voter{RegisterProposer(id.node, id.id, value, random_.Fork(id.node))})
              .first->second;
      voter.acceptor.Step(AcceptRequest{{1, "founder", {1, 1}}, {}, value, 1});
      voter.proposer.SetFirst(id.node == "a");
    }
  }

  // Returns how long the coordinator, voter a, needs for one proposal under contention. Voters b
  // and c propose the current value again and again, and voter a starts its proposal after 1 s.
  absl::Duration TimeOfCoordinator() {
    const absl::Time begins = now_ + absl::Seconds(1);
    const absl::Time ends = begins + absl::Seconds(5);
    bool begun = false;
    while (now_ < ends) {
      for (auto& [id, voter] : voters_) {
        if (voter.proposer.busy() || (id.node == "a" && (begun || now_ < begins))) continue;
        if (id.node == "a") begun = true;
        Do(id, voter.proposer.Start(now_, ends, [](const ValuePtr& chosen) { return chosen; }));
      }
      if (begun && !voters_.begin()->second.proposer.busy()) break;
      Advance();
    }
    return now_ - begins;
  }

 private:
  struct Voter {
    RegisterProposer proposer;
    RegisterAcceptor acceptor{};
  };

  void Advance() {
    now_ += absl::Milliseconds(1);
    while (!network_.empty() && network_.begin()->first <= now_) {
      auto step = std::move(network_.begin()->second);
      network_.erase(network_.begin());
      step();
    }
    for (auto& [id, voter] : voters_) {
      if (voter.proposer.wake() <= now_) Do(id, voter.proposer.Tick(now_));
    }
  }
  void Later(const VoterId& from, const VoterId& to, std::function<void()> step) {
    const auto delay = from == to ? absl::ZeroDuration() : absl::Milliseconds(8 + random_.Below(9));
    network_.emplace(now_ + delay, std::move(step));
  }
  void Do(const VoterId& from, RegisterProposer::Effects effects) {
    for (auto& send : effects.send) {
      Later(from, send.to, [this, from, send] {
        Voter& asked = voters_.at(send.to);
        auto answer = asked.acceptor.Step(send.request);
        if (!answer.reply) return;
        Later(send.to, from, [this, from, to = send.to, reply = *answer.reply] {
          Do(from, voters_.at(from).proposer.OnReply(now_, to, reply));
        });
      });
    }
  }

  Random random_;
  absl::Time now_ = absl::UnixEpoch();
  std::map<VoterId, Voter> voters_;
  std::multimap<absl::Time, std::function<void()>> network_;
};

TEST(RegisterDuelTest, TheCoordinatorEndsSoonThoughOthersProposeAllTheTime) {
  absl::Duration longest;
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    longest = std::max(longest, Duel(seed).TimeOfCoordinator());
  }
  EXPECT_LT(longest, absl::Milliseconds(600));
}

}  // namespace
}  // namespace troupe
