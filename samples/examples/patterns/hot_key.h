// The example of docs/patterns/hot-key.md: the likes of one video, counted by many actors.
#pragma once

#include "patterns.troupe.h"
#include "troupe/reminders/reminders.h"

// Its key is the video's name, a "#", and any number, such as "cats#7".
class LikeStripeActor final : public LikeStripe::Actor, public troupe::WithReminders {
  Task<void> Like() override {
    if (state_.unsent++ == 0) SetReminder(context(), "flush", {.after = absl::Seconds(1)});
    co_return;
  }
  Task<void> OnReminder(const troupe::DueReminder&) override {
    const std::string video = context().key().substr(0, context().key().rfind('#'));
    context().Tell<LikeTotal>(video).Add(state_.unsent);
    state_.unsent = 0;
    co_return;
  }
};

// Its key is the video's name.
class LikeTotalActor final : public LikeTotal::Actor {
  Task<void> Add(uint64_t likes) override {
    state_.likes += likes;
    co_return;
  }
  Task<uint64_t> Count() const override { co_return state_.likes; }
};
