// The example of docs/patterns/game-room.md: tic-tac-toe with a time limit for each move.
#pragma once

#include "patterns.troupe.h"
#include "troupe/patterns/topic.h"
#include "troupe/reminders/reminders.h"

class GameActor final : public Game::Actor, public troupe::WithReminders {
  Task<Game::JoinReply> Join() override {
    if (state_.tickets.size() == 2) throw Illegal::Error({.reason = "the room is full"});
    state_.tickets.push_back(context().RandomId());
    if (state_.tickets.size() == 2) Announce();
    co_return {Mark(state_.tickets.size() - 1), state_.tickets.back()};
  }
  Task<Board::Value> Move(std::string ticket, uint8_t cell) override {
    Board::Value& board = state_.board;
    if (state_.tickets.size() < 2 || !board.result.empty())
      throw Illegal::Error({.reason = "no game is running"});
    if (ticket != state_.tickets[board.moves % 2])
      throw Illegal::Error({.reason = "it is not your turn"});
    if (cell > 8 || board.cells[cell] != '.')
      throw Illegal::Error({.reason = "that cell is not free"});

    const std::string mark = Mark(board.moves++);
    board.cells[cell] = mark[0];
    if (board.moves == 9) board.result = "draw";
    if (HasLine(mark[0])) board.result = mark + " wins";
    Announce();
    co_return board;
  }
  Task<void> OnReminder(const troupe::DueReminder&) override {
    state_.board.result = Mark(state_.board.moves + 1) + " wins on time";
    Announce();
    co_return;
  }
  Task<Board::Value> Look() const override { co_return state_.board; }

  // Publishes the board, and starts the clock for the next move.
  void Announce() {
    auto events = troupe::GetOwnTopic<GameEvents>(context());
    events.Tell([&](auto& all) { all.Changed(state_.board); });
    if (state_.board.result.empty()) {
      SetReminder(context(), "move", {.after = absl::Minutes(5)});
    } else {
      CancelReminder(context(), "move");
    }
  }
  static std::string Mark(size_t move) { return move % 2 == 0 ? "X" : "O"; }
  bool HasLine(char mark) const {
    const auto has = [&](char digit) { return state_.board.cells[digit - '0'] == mark; };
    for (const char* line : {"012", "345", "678", "036", "147", "258", "048", "246"})
      if (has(line[0]) && has(line[1]) && has(line[2])) return true;
    return false;
  }
};
