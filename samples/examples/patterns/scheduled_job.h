// The example of docs/patterns/scheduled-job.md: a job that checks the stock by a calendar.
#pragma once

#include "patterns.troupe.h"
#include "shop.troupe.h"
#include "troupe/reminders/reminders.h"

class StockCheckActor final : public StockCheck::Actor, public troupe::WithReminders {
 public:
  static Task<std::vector<std::string>> Run(Workflow& flow, std::vector<std::string> products) {
    std::vector<std::string> low;
    for (const std::string& product : products) {
      const Product::LookReply seen = co_await flow.Get<Product>(product).Look();
      if (seen.stock < 5) low.push_back(product);
    }
    flow.Step("publish", [low](StockCheckActor& self) { self.state_.low = low; });
    co_return low;
  }

 private:
  Task<void> Schedule(std::string cron, std::string time_zone,
                      std::vector<std::string> products) override {
    state_.products = products;
    SetReminder(context(), "run", {.cron = cron, .time_zone = time_zone});
    co_return;
  }
  Task<void> Unschedule() override {
    CancelReminder(context(), "run");
    co_return;
  }
  Task<void> OnReminder(const troupe::DueReminder& reminder) override {
    using enum troupe::WorkflowStatus;
    const auto last = StatusOfWorkflow(context(), state_.last_run);
    if (last == RUNNING || last == STUCK || last == ENDING) {
      ++state_.skipped;
      co_return;
    }
    state_.last_run = absl::FormatTime("%Y-%m-%dT%H:%MZ", reminder.due, absl::UTCTimeZone());
    context().Tell(Self()).Run(state_.last_run, state_.products);
  }
};
