// Test actors of a league: games give points to players, who submit their totals to a board.
#pragma once

#include <algorithm>
#include <string>

#include "league.troupe.h"
#include "troupe/reminders/reminders.h"

namespace troupe {

class BoardActor final : public Board::Actor {
  Task<uint64_t> Submit(uint64_t total) override {
    best_ = std::max(best_, total);
    co_return ++submitted_;
  }
  Task<void> Add(uint64_t points) override {
    sum_ += points;
    co_return;
  }
  Task<Board::LookReply> Look() const override { co_return {best_, submitted_, sum_}; }
  void Save(BoardState::Builder out) const override {
    out.setBest(best_);
    out.setSubmitted(submitted_);
    out.setSum(sum_);
  }
  void Load(BoardState::Reader in) override {
    best_ = in.getBest();
    submitted_ = in.getSubmitted();
    sum_ = in.getSum();
  }
  uint64_t best_ = 0, submitted_ = 0, sum_ = 0;
};

// What a method does depends only on the player's state and the call's arguments. So a method that
// runs again after a failover makes the same calls again.
class PlayerActor final : public Player::Actor, public WithReminders {
  // After a failover, OnActivate() runs first. Then the method that had begun on the old node runs
  // again.
  Task<void> OnActivate() override { co_return; }
  Task<uint64_t> Earn(uint64_t points) override {
    total_ += points;
    co_await context().Get<Board>("global").Submit(total_);
    co_return total_;
  }
  Task<void> Train(uint64_t times) override {
    trainings_ += times;
    SetReminder(context(), "train", {.every = absl::Seconds(1)});
    co_return;
  }
  Task<void> OnReminder(const DueReminder&) override {
    ++total_;
    if (--trainings_ == 0) CancelReminder(context(), "train");
    co_await context().Get<Board>("global").Submit(total_);
  }
  Task<void> Give(std::string board, uint64_t points) override {
    total_ += points;
    co_await context().Get<Board>(board).Add(points);
  }
  Task<void> Send(std::string board, uint64_t points) override {
    total_ += points;
    context().Tell<Board>(board).Add(points);
    co_return;
  }
  Task<Player::LookReply> Look() const override { co_return {total_, trainings_}; }
  void Save(PlayerState::Builder out) const override {
    out.setTotal(total_);
    out.setTrainings(trainings_);
  }
  void Load(PlayerState::Reader in) override {
    total_ = in.getTotal();
    trainings_ = in.getTrainings();
  }
  uint64_t total_ = 0, trainings_ = 0;
};

class GameActor final : public Game::Actor {
  Task<void> Play(std::string player, uint64_t points) override {
    ++played_;
    co_await context().Get<Player>(player).Earn(points);
  }
  void Save(GameState::Builder out) const override { out.setPlayed(played_); }
  void Load(GameState::Reader in) override { played_ = in.getPlayed(); }
  uint64_t played_ = 0;
};

}  // namespace troupe
