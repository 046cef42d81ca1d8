// A user's daily digest.
#pragma once

#include <cstdint>
#include <string>

#include "digest.troupe.h"
#include "troupe/reminders/reminders.h"

class DigestActor final : public Digest::Actor, public troupe::WithReminders {
  Task<void> Subscribe(std::string time_zone) override {
    SetReminder(context(), "digest", {.cron = "30 7 * * MON-FRI", .time_zone = time_zone});
    co_return;
  }
  Task<void> OnReminder(const troupe::DueReminder&) override {
    ++state_.sent;  // Each working day at 7:30 where the user lives, in summer and in winter.
    co_return;
  }
  Task<uint64_t> Sent() const override { co_return state_.sent; }
};
