// RemindedClerk: a ClerkActor that sets reminders.
#pragma once

#include "clerk.h"
#include "troupe/reminders/reminders.h"

namespace troupe {

class RemindedClerk final : public ClerkActor, public WithReminders {
 public:
  using ClerkActor::ClerkActor;

 private:
  Task<void> Remind(std::string name, uint64_t after_ms, uint64_t every_ms,
                    uint16_t catch_up) override {
    SetReminder(context(), name,
                {.after = absl::Milliseconds(after_ms),
                 .every = absl::Milliseconds(every_ms),
                 .catch_up = static_cast<CatchUp>(catch_up)});
    co_return;
  }
  Task<bool> Forget(std::string name) override { co_return CancelReminder(context(), name); }
  Task<void> OnReminder(const DueReminder& reminder) override {
    missed_ += reminder.missed;
    served_.push_back({reminder.name, absl::ToUnixMillis(reminder.due)});
    if (office_.fails_its_reminders.contains(Key())) {
      auto refused = Refuse("told to fail its reminder");
      co_await refused;
    }
    if (office_.counts_first) {
      auto counting = context().Get<Counter>(Key()).addRequest();
      counting.setBy(static_cast<uint64_t>(absl::ToUnixMillis(reminder.due)));
      auto counted = counting.send();
      auto count = co_await counted;
    }
    if (office_.reminders_take > absl::ZeroDuration()) {
      auto slept = context().Sleep(office_.reminders_take);
      co_await slept;
    }
    for (uint64_t i = 0; i < office_.reminder_asks; ++i) {
      auto asked = context().Get<Counter>(Key()).getRequest().send();
      auto answer = co_await asked;
    }
    if (office_.fails_after_reminders.contains(Key())) {
      auto refused = Refuse("told to fail after its reminder");
      co_await refused;
    }
    if (!office_.counts_elsewhere) co_return;
    auto request = context().Get<Counter>(Key()).addRequest();
    request.setBy(1);
    auto added = request.send();
    auto answer = co_await added;
  }
};

}  // namespace troupe
