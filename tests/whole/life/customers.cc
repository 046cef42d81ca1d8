#include "customers.h"

#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "service.h"
#include "troupe/queries/queries.h"
#include "troupe/runtime/fail.h"

namespace troupe::life {

void Customers::BeginPayment() {
  constexpr auto kFirstOrder = static_cast<uint64_t>(Way::ORDER_BY_CALL);
  const uint64_t ways = capnp::Schema::from<Way>().getEnumerants().size();
  // More can befall an order, so these get half of the payments.
  const auto way =
      static_cast<Way>(random_.Chance(0.5) ? random_.Below(kFirstOrder)
                                           : kFirstOrder + random_.Below(ways - kFirstOrder));
  const uint64_t payer = random_.Below(kAccounts);
  const uint64_t payee = (payer + 1 + random_.Below(kAccounts - 1)) % kAccounts;
  const std::string name = absl::StrFormat("#%04d", ledger_.size());
  Entry& entry = ledger_[name];
  entry.payment = {.name = name,
                   .way = way,
                   .payer = AccountKey(payer),
                   .payee = PaysTheProvider(way) ? kProvider : AccountKey(payee),
                   .cents = static_cast<int64_t>(1 + random_.Below(999))};
  Task<void> paying = IsOrder(way) ? Buy(entry) : Pay(entry);
  tasks_.add(kj::mv(paying).AsPromise().then([&entry] { entry.is_open = false; }));
}

void Customers::ComeBack() {
  for (auto& [name, entry] : ledger_) {
    if (!std::exchange(entry.is_open, false)) continue;
    if (!entry.awaits_approval) entry.claim = Claim::kEither;
    if (IsOrder(entry.payment.way)) tasks_.add(Approve(entry).AsPromise());
  }
}

void Customers::taskFailed(kj::Exception&& error) { ADD_FAILURE() << Words(error); }

Task<void> Customers::Pay(Entry& entry) {
  const Payment::Value& payment = entry.payment;
  bool accepted = false;
  auto asked = Insist(entry, "pay", [&](CallOptions options) -> Task<void> {
    const Clerk::Ref clerk = client_.Get<Clerk>(payment.name, std::move(options));
    return clerk.WithIdempotencyKey("pay")->Pay(payment).AsPromise().then(
        [&accepted](bool answer) { accepted = answer; });
  });
  const std::optional<Error> error = co_await asked;
  entry.claim = accepted ? Claim::kPaid : Claim::kUnpaid;
  if (error && IsAfterEffect(*error) && MayThrowAfterEffect(payment.way)) entry.is_half_done = true;
}

Task<void> Customers::Buy(Entry& entry) {
  const std::string& name = entry.payment.name;
  const uint64_t approvals = approvals_;
  auto started = Insist(entry, "buy", [&](CallOptions options) -> Task<void> {
    return client_.Get<Order>(name, std::move(options))
        .WithIdempotencyKey("buy")
        ->Buy(name, entry.payment);
  });
  const std::optional<Error> error = co_await started;
  if (error) Throw(*error);
  // No bug and no fault may undo it. The survey allows for a refusal.
  entry.claim = Claim::kPaid;
  entry.awaits_approval = true;
  const uint64_t fate = random_.Below(10);
  co_await Linger();
  if (fate < 2) co_await Interfere(entry);
  while (fate >= 8 && approvals == approvals_) co_await client_.Sleep(absl::Seconds(1));
  co_await Approve(entry);
  if (fate < 2 || fate >= 6) co_return;
  co_await Linger();
  co_await Interfere(entry);
}

Task<void> Customers::Approve(Entry& entry) {
  const std::string& name = entry.payment.name;
  entry.awaits_approval = false;
  auto approved = Insist(entry, "approve", [&](CallOptions options) {
    return client_.Get<Order>(name, std::move(options))
        .WithIdempotencyKey("approve")
        ->Approve(name);
  });
  co_await approved;
}

// The operator ends an order. If that has worked before its approval, it must end as unpaid.
Task<void> Customers::Interfere(Entry& entry) {
  const std::string& name = entry.payment.name;
  const bool is_early = std::exchange(entry.awaits_approval, false);
  entry.claim = Claim::kEither;
  constexpr const char* kActs[] = {"cancel", "cancel", "terminate", "close", "fail", "erase"};
  const std::string_view act = kActs[random_.Below(std::size(kActs))];
  if (act == "erase") co_return co_await Erase(entry);
  auto asked = Insist(entry, act.data(), [&](CallOptions options) -> Task<void> {
    const Order::Ref order = client_.Get<Order>(name, std::move(options));
    if (act == "close") return order.WithIdempotencyKey(act)->Close();
    if (act == "fail") return order.FailStuckWorkflow(name).AsPromise().ignoreResult();
    return order.WithIdempotencyKey(act)->CancelWorkflow(name, act == "terminate");
  });
  const std::optional<Error> error = co_await asked;
  if (!error && is_early && act != "fail") entry.claim = Claim::kUnpaid;
}

// An erasure from outside takes the actor's dead letters with it, as it should. So the operator
// erases only an order that can have none, and does not try again.
Task<void> Customers::Erase(Entry& entry) {
  const std::string& name = entry.payment.name;
  if (outside_.HasRefused(name)) co_return;
  outside_.NeverRefuse(name);
  auto asked = ActorQueries(client_).Erase<Order>(name);
  const auto erased = co_await Settled(asked);
  absl::StrAppend(&entry.story, "\n  erase: ", erased.ok() ? "done" : erased.error().what());
}

Task<std::optional<Error>> Customers::Insist(Entry& entry, const char* what,
                                             std::function<Task<void>(CallOptions)> call) {
  // Some give up early at first, so that the work goes on while nobody waits for it.
  CallOptions options{.deadline = absl::Milliseconds(random_.Chance(0.3) ? 200 : 10'000)};
  for (;; options.deadline = absl::Seconds(10)) {
    auto attempt = call(options);
    const auto outcome = co_await Settled(attempt);
    if (outcome.ok() || outcome.error().kind() == ErrorKind::kFailed) {
      absl::StrAppend(&entry.story, "\n  ", what, ": ",
                      outcome.ok() ? "done" : outcome.error().what());
      if (outcome.ok()) co_return std::nullopt;
      co_return outcome.error();
    }
    co_await client_.Sleep(absl::Seconds(1));
  }
}

Task<void> Customers::Linger() {
  return client_.Sleep(absl::Milliseconds(random_.Below(random_.Chance(0.3) ? 20 : 2500)));
}

}  // namespace troupe::life
