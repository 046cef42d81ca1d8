#include "service.h"

#include <stdexcept>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/known_fields.h"
#include "troupe/actors/worker/worker_extension.h"
#include "troupe/actors/worker/worker_self.h"
#include "troupe/fetch/fetch.h"
#include "troupe/fetch/web_client.h"
#include "troupe/membership/map/outline.h"
#include "troupe/patterns/topic.h"
#include "troupe/queries/queries.h"
#include "troupe/reminders/reminders.h"
#include "troupe/transactions/transaction.h"
#include "troupe/watches/watches.h"

namespace troupe::life {
namespace {

// The code pauses while money is under way, so that faults and the operator meet it there.
constexpr absl::Duration kUnderWay = absl::Milliseconds(800);

WebRequest RequestFor(const char* url, const Payment::Value& payment) {
  return {.url = url, .body = absl::StrCat(payment.name, " ", payment.cents)};
}

class AccountActor final : public Account::Actor {
 public:
  explicit AccountActor(Release release) : release_(release) {}

 private:
  Task<void> Adjust(std::string payment, int64_t cents, bool dry_run) override {
    if (release_ == Release::kFirst || !dry_run) state_.bookings.push_back({payment, cents});
    co_return;
  }
  Task<void> Book(std::string payment, int64_t cents) override { co_return Add(payment, cents); }
  Task<void> Open() override {
    auto subscribed = GetTopic<Bookings>(context(), context().key()).Subscribe(Self());
    co_await subscribed;
  }
  Task<void> Send(Payment::Value payment) override {
    context().Tell<Account>(payment.payee).Book(payment.name, payment.cents);
    co_return Add(payment.name, -payment.cents);
  }
  Task<void> Revoke(std::string payment) override {
    int64_t cents = 0;
    for (const Booking::Value& booking : state_.bookings)
      cents += booking.payment == payment ? booking.cents : 0;
    co_return Add(payment, -cents);
  }
  Task<std::vector<Booking::Value>> Show() const override { co_return state_.bookings; }

  // Books before it checks, so troupe must undo that.
  void Add(const std::string& payment, int64_t cents) {
    state_.bookings.push_back({payment, cents});
    auto& outside = context().Use<Outside>();
    if (outside.Refuses(context().key(), payment)) throw Refused::Error({.payment = payment});
    outside.MeetBug(Site::kAccount, payment);
  }

  const Release release_;
};

// One executable cannot have two schemas with the same ids, so this edits what troupe knows of it.
void RemoveDryRun(ActorType& account) {
  const auto adjust = account.interface.getMethodByName("adjust");
  account.methods.at({account.id, adjust.getOrdinal()}).params =
      std::make_shared<const KnownFields>(capnp::Schema::from<FirstAdjustParams>());
  OutlineParts outline = OutlineParts::Parse(account.outline);
  for (OutlineParts::Declaration& declaration : outline.declarations)
    std::erase_if(declaration.items, [](const auto& item) { return item.second.name == "dryRun"; });
  account.outline = outline.ToText();
}

class ClerkActor final : public Clerk::Actor, public WithReminders, public WithWatches {
  Task<bool> Pay(Payment::Value payment) override {
    state_.payment = std::move(payment);
    switch (state_.payment.way) {
      case Way::AWAITED:
        return PayOrGiveBack();
      case Way::REQUEST:
        return PayByRequest();
      case Way::SLIP_OTHER_REPLAY:
        return PayUnlessReplayed();
      case Way::TRANSACTION:
      case Way::SLIP_UNAWAITED_IN_TRANSACTION:
      case Way::SLIP_FORGOTTEN_GET:
        return PayByTransaction();
      default:
        return PayWithoutWaiting();
    }
  }
  Task<void> Credit(Payment::Value payment) override {
    co_await context().Get<Account>(payment.payee).Book(payment.name, payment.cents);
  }
  Task<void> Close() override { co_return context().Erase(); }
  Task<void> CloseLater(uint32_t seconds) override {
    co_return SetReminder(context(), "close", {.after = absl::Seconds(seconds)});
  }

  Task<void> OnReminder(const DueReminder& reminder) override {
    if (reminder.name == "close") co_return context().Erase();
    MeetBug(Site::kReminder);
    co_await DebitPayer();
    co_await CreditPayee();
  }
  Task<void> OnNotice(const Notice&) override {
    MeetBug(Site::kNotice);
    co_return context().Tell(payee()).Book(payment().name, payment().cents);
  }

  const Payment::Value& payment() const { return state_.payment; }
  Account::Ref payer() const { return context().Get<Account>(payment().payer); }
  Account::Ref payee() const { return context().Get<Account>(payment().payee); }
  Task<void> DebitPayer() { return payer().Book(payment().name, -payment().cents); }
  Task<void> CreditPayee() { return payee().Book(payment().name, payment().cents); }
  void GiveBack() { context().Tell(payer()).Book(payment().name, payment().cents); }
  void MeetBug(Site site) const { context().Use<Outside>().MeetBug(site, payment().name); }
  uint32_t SomeSeconds() const { return 1 + context().Random() % 10; }

  Task<bool> PayOrGiveBack() {
    co_await DebitPayer();
    auto checked = context().Offload([outside = &context().Use<Outside>(), name = payment().name] {
      outside->MeetBug(Site::kOffload, name);
      return true;
    });
    co_await checked;
    MeetBug(Site::kMethod);
    const auto credited = co_await Settled(CreditPayee());
    co_await context().Sleep(kUnderWay);
    if (!credited.ok()) GiveBack();
    co_return credited.ok();
  }
  Task<bool> PayByRequest() {
    co_await DebitPayer();
    auto sent = Fetch(context(), RequestFor(kPayouts, payment()));
    const WebAnswer answer = co_await sent;
    if (SaysTryLater(answer)) throw Error("nobody knows whether the provider has paid");
    if (answer.status != 200) GiveBack();
    co_return answer.status == 200;
  }
  // The slip: it asks something that troupe does not record, so a replay leaves out its effects.
  Task<bool> PayUnlessReplayed() {
    if (!context().Use<Outside>().IsFirstExecution(payment().name)) co_return false;
    co_await DebitPayer();
    co_await context().Sleep(2 * kUnderWay);
    co_await CreditPayee();
    co_return true;
  }

  Task<bool> PayByTransaction() {
    auto moved = Transact(context(), [this](Transaction& tx) { return MoveWithin(tx); });
    co_await moved;
    co_return true;
  }
  Task<void> MoveWithin(Transaction& tx) {
    const Way way = payment().way;
    const Account::Ref to = way == Way::SLIP_FORGOTTEN_GET ? payee() : tx.Get(payee());
    co_await to.Book(payment().name, payment().cents);
    auto debited = tx.Get(payer()).Book(payment().name, -payment().cents);
    if (way != Way::SLIP_UNAWAITED_IN_TRANSACTION) co_await debited;
  }

  // Answers before it knows that the payee has the money.
  Task<bool> PayWithoutWaiting() {
    const Way way = payment().way;
    if (way == Way::REMINDER) {
      SetReminder(context(), "pay", {.after = absl::Seconds(SomeSeconds())});
    } else if (way == Way::SLIP_UNAWAITED_ALONE) {
      (void)payer().Send(payment());
    } else {
      co_await DebitPayer();
      auto helper = way == Way::SLIP_UNAWAITED_HELPER ? CreditInHelper() : BeginCredit();
      if (context().Random() % 2 == 0) co_await context().Sleep(kUnderWay);
    }
    co_return true;
  }
  Task<void> CreditInHelper() { co_await CreditPayee(); }
  Task<void> BeginCredit() {
    const std::string& name = payment().name;
    const int64_t cents = payment().cents;
    switch (payment().way) {
      case Way::ONE_WAY:
        context().Tell(payee()).Book(name, cents);
        break;
      case Way::TOPIC:
        GetTopic<Bookings>(context(), payment().payee).Tell([&](auto& all) {
          all.Book(name, cents);
        });
        break;
      case Way::NOTICE:
        WatchActor(context(), context().Get<Clerk>(name + "-watched"));
        context().Tell<Clerk>(name + "-watched").CloseLater(SomeSeconds());
        break;
      case Way::SLIP_SELF_ERASURE:
        context().Tell(Self()).Credit(payment());
        context().Tell(Self()).Close();
        break;
      case Way::SLIP_UNAWAITED_REQUEST:
        (void)Fetch(context(), RequestFor(kPayouts, payment()));
        break;
      default:
        return CreditPayee();
    }
    return kj::READY_NOW;
  }
};

class OrderActor final : public Order::Actor {
 public:
  static Task<void> Buy(Workflow& flow, Payment::Value payment) {
    co_await Book(flow, payment.payer, payment.name, -payment.cents);
    flow.Use<Outside>().MeetBug(Site::kWorkflow, payment.name);
    if (payment.way == Way::SLIP_ORDER_SETTLED) {
      // The slip: it takes any end of the wait for an approval, even a cancellation.
      const auto ignored = co_await Settled(flow.Receive<Order::Approve>());
      flow.Step("credit", [payment](OrderActor& self) {
        self.context().Tell<Account>(payment.payee).Book(payment.name, payment.cents);
      });
      flow.Commit();
      co_return;
    }
    co_await flow.Receive<Order::Approve>();
    auto credited = Credit(flow, payment);
    if (payment.way != Way::SLIP_ORDER_UNAWAITED) co_await credited;
    co_await flow.Sleep(2 * kUnderWay);
    flow.Step("count", [name = payment.name](OrderActor& self) {
      ++self.state_.steps;
      self.context().Use<Outside>().MeetBug(Site::kStep, name);
    });
  }
  static Task<void> Deliver(Workflow& flow, Payment::Value payment) {
    co_await flow.Sleep(kUnderWay);
    const Account::Ref payee = flow.Get<Account>(payment.payee);
    co_await flow.Undoable(payee.Book(payment.name, payment.cents),
                           flow.Later(payee).Revoke(payment.name));
    flow.Use<Outside>().MeetBug(Site::kWorkflow, flow.key());
    co_await flow.Sleep(kUnderWay);
  }

 private:
  Task<void> Close() override { co_return context().Erase(); }

  static Task<void> Book(Workflow& flow, const std::string& key, const std::string& payment,
                         int64_t cents) {
    const Account::Ref account = flow.Get<Account>(key);
    return flow.Undoable(account.Book(payment, cents), flow.Later(account).Book(payment, -cents));
  }
  static Task<void> Credit(Workflow& flow, const Payment::Value& payment) {
    if (PaysTheProvider(payment.way)) return PayOut(flow, payment);
    if (payment.way != Way::ORDER_BY_CHILD)
      return Book(flow, payment.payee, payment.name, payment.cents);
    // If the child gives up its compensation, this one runs, and an operator may retry the child's.
    // So both undo only what is there.
    auto delivered = flow.Get<Order>(KeyOfChild(payment.name)).Deliver(flow.id(), payment).Result();
    const Account::Ref payee = flow.Later(flow.Get<Account>(payment.payee));
    return flow.Undoable(kj::mv(delivered), payee.Revoke(payment.name));
  }
  // `payment` must outlive the task.
  static Task<void> PayOut(Workflow& flow, const Payment::Value& payment) {
    const WebRequest payout = RequestFor(kPayouts, payment);
    const Compensation refund = flow.Later(RequestFor(kRefunds, payment));
    if (payment.way == Way::ORDER_BY_REQUEST) {
      const WebAnswer answer = co_await flow.Undoable(Fetch(flow, payout), refund);
      if (answer.status != 200) throw Error("the provider has refused");
      co_return;
    }
    auto send = [outside = &flow.Use<Outside>(), body = payout.body](const std::string& key) {
      const unsigned status = outside->Answer(kPayouts, body, key);
      if (status >= 500) throw std::runtime_error("the provider does not answer");
      if (status != 200) throw Error("the provider has refused");
    };
    auto sent = flow.Undoable(flow.Offload("pay out", send), refund);
    co_await sent;
  }
};

// Lets the provider answer all requests of a node.
class FakeProvider final : public Module {
 public:
  explicit FakeProvider(Outside* outside) : outside_(outside) {}

  std::shared_ptr<WorkerExtension> StartWorker(const WorkerParts& worker) const override {
    Host& host = worker.self.host;
    WebClient::Of(host).SetFake([outside = outside_, &host](const WebRequest& request) {
      const std::string key(FindHeader(request.headers, "Idempotency-Key"));
      outside->fetched().push_back(key);
      const unsigned status = outside->Answer(request.url, request.body, key);
      return host.timer().afterDelay(100 * kj::MILLISECONDS).then([status] {
        return WebAnswer{status, {}, ""};
      });
    });
    return nullptr;
  }

 private:
  Outside* const outside_;
};

}  // namespace

bool PaysTheProvider(Way way) {
  return way == Way::REQUEST || way == Way::SLIP_UNAWAITED_REQUEST ||
         way == Way::ORDER_BY_REQUEST || way == Way::ORDER_BY_OFFLOAD;
}

bool MayThrowAfterEffect(Way way) {
  return way == Way::AWAITED || way == Way::REQUEST || way == Way::SLIP_OTHER_REPLAY;
}

void HostService(Registry& registry, Outside& outside, Release release) {
  registry.Provide(std::ref(outside));
  registry.With<Queries>();
  registry.With<Workflows>();
  registry.With<FakeProvider>(&outside);
  registry.Host<Topic>();
  registry.Host<AccountActor>([release] { return std::make_unique<AccountActor>(release); });
  if (release == Release::kFirst)
    RemoveDryRun(const_cast<ActorType&>(*registry.Find(capnp::typeId<Account>())));
  registry.Host<ClerkActor>({.expire_after = kExpiry});
  registry.Host<OrderActor>({.expire_after = kExpiry});
}

}  // namespace troupe::life
