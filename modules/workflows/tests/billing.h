// A billing service: a plan with a monthly loop, and a child for each invoice.
#pragma once

#include "billing.troupe.h"

namespace billing {

inline std::string provider = "https://pay.example";

class InvoiceActor final : public Invoice::Actor {
 public:
  static Task<int64_t> Collect(Workflow& flow, int64_t amount) {
    flow.Step("open", [](InvoiceActor& self) { self.state_.status = "open"; });
    flow.OnFailure(flow.Later("void", [](InvoiceActor& self) { self.state_.status = "void"; }));
    if (amount > 1000) {
      const bool is_due = co_await AwaitApproval(flow);
      if (!is_due) amount = 0;
    }
    if (amount > 0) co_await Charge(flow, amount);
    flow.Step("close", [](InvoiceActor& self) { self.state_.status = "paid"; });
    co_return amount;
  }

  Task<std::string> Status() const override { co_return state_.status; }

 private:
  static Task<bool> AwaitApproval(Workflow& flow) {
    auto decided = flow.Receive<Invoice::Decide>(absl::Hours(72));
    auto waived = flow.Receive<Invoice::Waive>();
    const auto first = co_await flow.First(decided, waived);
    if (first.index() == 1) co_return false;
    const troupe::Received<Invoice::Decide>& decision = std::get<0>(first);
    if (decision.timed_out()) throw troupe::Error("not decided in time");
    if (!decision->approved) throw troupe::Error("rejected");
    co_return true;
  }

  static Task<void> Charge(Workflow& flow, int64_t amount) {
    const std::string order = flow.key() + " " + std::to_string(amount);
    const troupe::WebRequest charge{.url = provider + "/charges", .body = "charge " + order};
    const troupe::WebRequest refund{.url = provider + "/refunds", .body = "refund " + order};
    const Books::Ref books = flow.Get<Books>("main");

    auto charged = flow.Undoable(Fetch(flow, charge), flow.Later(refund));
    auto recorded = flow.Undoable(books.Record(amount), flow.Later(books).Record(-amount));
    const troupe::WebAnswer answer = co_await charged;
    if (answer.status >= 300) throw Declined::Error({.reason = answer.body});
    co_await recorded;
  }
};

class PlanActor final : public Plan::Actor {
 public:
  static Task<void> Bill(Workflow& flow, uint32_t month, int64_t price) {
    const absl::Time next = flow.Now() + absl::Hours(30 * 24);
    const Invoice::Ref invoice = flow.Get<Invoice>(flow.key() + "-" + std::to_string(month));
    try {
      const int64_t paid = co_await invoice.Collect("collect", price).Result();
      flow.Step("add", [=](PlanActor& self) { self.state_.paid += paid; });
    } catch (const Declined::Error&) {
      throw;  // Ends the plan.
    } catch (const troupe::Error& error) {
      const std::string reason = error.what();
      flow.Step("note", [=](PlanActor& self) { self.state_.last_error = reason; });
    }
    co_await flow.SleepUntil(next);
    co_return flow.ContinueAs().Bill(month + 1, price);
  }

  Task<int64_t> Paid() const override { co_return state_.paid; }
};

class BooksActor final : public Books::Actor {
  Task<int64_t> Record(int64_t amount) override { co_return state_.total += amount; }
};

}  // namespace billing
