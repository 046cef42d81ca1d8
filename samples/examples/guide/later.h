// The examples of docs/guide/time.md: a reminder, a calendar and a timer.
#pragma once

#include <algorithm>

#include "guide.troupe.h"
#include "troupe/reminders/reminders.h"

class AuctionActor final : public Auction::Actor, public troupe::WithReminders {
  Task<void> Open(absl::Duration duration) override {
    state_.ends_at = context().Now() + duration;
    SetReminder(context(), "close", {.at = state_.ends_at});
    co_return;
  }
  Task<bool> Bid(std::string bidder, uint64_t cents) override {
    // The reminder may be late, so the clock decides whether a bid counts.
    const bool is_open = state_.winner.empty() && context().Now() < state_.ends_at;
    if (!is_open || cents <= state_.cents) co_return false;
    state_.leader = bidder;
    state_.cents = cents;
    co_return true;
  }
  Task<void> OnReminder(const troupe::DueReminder&) override {
    state_.winner = state_.leader.empty() ? "nobody" : state_.leader;
    co_return;
  }
};

class DigestActor final : public Digest::Actor, public troupe::WithReminders {
  Task<void> Subscribe(std::string time_zone) override {
    SetReminder(context(), "digest", {.cron = "30 7 * * MON-FRI", .time_zone = time_zone});
    co_return;
  }
  Task<void> OnReminder(const troupe::DueReminder&) override {
    ++state_.sent;  // Each working day at 7:30 where the user lives, in summer and in winter.
    co_return;
  }
};

class LampActor final : public Lamp::Actor {
  Task<void> FadeTo(uint8_t percent) override {
    state_.target = percent;
    co_return;
  }
  Task<void> OnActivate() override {
    fading_ = context().StartTimer({.every = absl::Milliseconds(50)}, [this] {
      state_.percent += std::clamp(state_.target - state_.percent, -10, 10);
    });
    co_return;
  }

  troupe::ActorTimer fading_;
};
