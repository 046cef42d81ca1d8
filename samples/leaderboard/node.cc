// The node of the leaderboard sample: hosts boards whose players are stored entry by entry.
#include <ranges>

#include "leaderboard.troupe.h"
#include "troupe/actors/main.h"
#include "troupe/state_map/state_map.h"

class LeaderboardActor final : public Leaderboard::Actor {
  Task<int64_t> Add(std::string player, int64_t points) override {
    const int64_t before = scores_.Get(player).value_or(0);
    scores_.Put(player, before + points);
    ranking_.Erase({before, player});
    ranking_.Put({before + points, player}, true);
    co_return before + points;
  }
  Task<void> Remove(std::string player) override {
    if (const auto score = scores_.Get(player)) ranking_.Erase({*score, player});
    scores_.Erase(player);
    co_return;
  }
  Task<int64_t> Score(std::string player) const override {
    co_return scores_.Get(player).value_or(0);
  }
  Task<Leaderboard::TopReply> Top(uint16_t count) const override {
    Leaderboard::TopReply top{.players = scores_.size()};
    for (const auto& entry : ranking_.Descending() | std::views::take(count)) {
      const auto& [score, player] = entry.key;
      top.places.push_back({player, score});
    }
    co_return top;
  }

  troupe::StateMap<std::string, int64_t> scores_{*this, "scores"};
  // All players, sorted by their scores. Only the keys matter.
  troupe::StateMap<std::pair<int64_t, std::string>, bool> ranking_{*this, "ranking"};
};

int main(int argc, char** argv) { return troupe::Main(argc, argv).Host<LeaderboardActor>().Run(); }
