#include "shops.h"

#include <map>
#include <set>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "shop.troupe.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/module_context.h"
#include "troupe/fetch/fetch.h"
#include "troupe/fetch/web_client.h"
#include "troupe/queries/repairs.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/transactions/transaction.h"

namespace troupe::sim {
namespace {

constexpr char kShopper[] = "shopper";
constexpr char kCareless[] = "careless";
constexpr char kBadBuild[] = "the bad build of a shop throws";
constexpr char kOwnFailure[] = "the order is to fail after its charge";
constexpr uint64_t kShops = 5;
constexpr size_t kOpenShopCallsMax = 12;
constexpr int kShopLooksMax = 120;

std::string ShopKey(uint64_t shop) { return absl::StrCat("shop", shop); }
bool FailsAfterItsCharge(uint64_t order) { return order % 23 == 0; }

// What is outside the cluster: the payment service, the state of the build, and the checker's ears.
struct Street {
  explicit Street(Random r) : random(r) {}

  Task<WebAnswer> Charge(Host& host, WebRequest request) {
    const std::string key(FindHeader(request.headers, "Idempotency-Key"));
    const auto [known, is_new] = bodies.try_emplace(key, request.body);
    if (is_new) ++charges[std::stoull(request.body)];
    if (known->second != request.body)
      report(absl::StrCat("one key came with \"", known->second, "\" and \"", request.body, "\""));
    auto served = host.timer().afterDelay(ToKj(absl::Milliseconds(is_slow ? 2000 : 5)));
    co_await served;
    co_return WebAnswer{has_stopped || random.Chance(0.9) ? 200u : 503u, {}, ""};
  }

  Random random;
  bool has_bad_build = false, is_slow = false, has_stopped = false;
  std::map<std::string, std::string> bodies;  // By idempotency key.
  std::map<uint64_t, int> charges;            // By order.
  std::set<uint64_t> careless_payments;       // Those that an execution has begun.
  std::function<void(const std::string&)> report = [](const std::string&) {};
};

class ShopActor final : public Shop::Actor {
 public:
  explicit ShopActor(std::shared_ptr<Street> street) : street_(std::move(street)) {}

 private:
  Task<void> OnActivate() override {
    if (street_->has_bad_build && street_->random.Chance(0.3)) co_await Fail("a shop cannot open");
  }

  std::string Stamp() {
    return absl::StrCat(absl::FormatTime(context().Now()), context().RandomId());
  }
  Task<void> PayOne(uint64_t payment, std::string to, int64_t amount) {
    return Complete(context().Get<Shop>(to).Deposit(payment, amount, Stamp()), payment, 1, amount);
  }
  Task<void> PayAtomically(uint64_t first, std::vector<std::string> to, int64_t amount) {
    auto paying = Transact(context(), [this, first, to, amount](Transaction& tx) -> Task<void> {
      for (size_t i = 0; i < to.size(); ++i) {
        auto deposited = tx.Get<Shop>(to[i]).Deposit(first + i, amount, Stamp());
        co_await deposited;
      }
    });
    return Complete(kj::mv(paying), first, to.size(), amount);
  }
  Task<void> Complete(Task<void> paying, uint64_t first, size_t count, int64_t amount) {
    auto paid = co_await Settled(paying);
    if (paid.ok()) {
      while (count-- > 0) NotePaid(first++, amount);
      co_return;
    }
    const kj::Exception& error = paid.error();
    const bool is_cycle = ErrorCodeOf(error) == ErrorCode::kCallCycle &&
                          error.getType() == kj::Exception::Type::FAILED;
    if (is_cycle || absl::StrContains(Words(error), kBadBuild)) co_return;
    // A node that loses its shard ends its methods with an error, but nothing of them stays.
    if (!absl::StrContains(Words(error), "has been deactivated"))
      street_->report(absl::StrCat("payment ", first, " has met an error: ", Words(error)));
    co_await Fail(kj::cp(error));
  }
  void NotePaid(uint64_t payment, int64_t amount) {
    state_.balance -= amount;
    state_.paid.push_back(payment);
  }

  Task<void> Pay(uint64_t first, std::string words, bool together) override {
    const std::vector<std::string> to = absl::StrSplit(words, ' ');
    int64_t amount = 1 + context().Random() % 9;
    if (first % 3 == 0) {
      auto reading = context().Get<Shop>(to.back()).Balance();
      auto theirs = co_await Settled(reading);
      if (theirs.ok()) amount += theirs.value() % 7;
    }
    std::vector<Task<void>> payments;
    const size_t atomic = first % 5 == 0 ? 2 : 0;  // So many payments share a transaction.
    for (size_t i = 0; i < to.size(); i += std::max<size_t>(atomic, 1)) {
      const std::vector<std::string> some(to.begin() + i,
                                          to.begin() + std::min(i + atomic, to.size()));
      payments.push_back(atomic > 0 ? PayAtomically(first + i, some, amount)
                                    : PayOne(first + i, to[i], amount));
      if (together) continue;
      co_await payments.back();
      payments.clear();
    }
    for (auto& payment : payments) co_await payment;
  }
  Task<void> Send(uint64_t payment, std::string to) override {
    context().Tell<Shop>(to).Deposit(payment, 3, context().RandomId());
    co_return NotePaid(payment, 3);
  }
  // Each execution chooses another payee, so the run is paused until the operator accepts it. A
  // replay may choose a payee whose deposit has failed in one execution, although another execution
  // has paid somebody else. If it ended there, the operator would accept that it leaves out this
  // payment. So a replay tries until it has paid.
  Task<void> PayCarelessly(uint64_t payment) override {
    const bool is_replay = !street_->careless_payments.insert(payment).second;
    const size_t paid_before = state_.paid.size();
    do {
      co_await PayOne(payment, ShopKey(street_->random.Below(kShops)), 2);
      co_await context().Sleep(absl::Milliseconds(100));
    } while (is_replay && state_.paid.size() == paid_before);
  }
  Task<void> Deposit(uint64_t payment, int64_t amount, std::string) override {
    state_.balance += amount;
    if (street_->has_bad_build) co_await Fail(kBadBuild);
    state_.received.push_back(payment);
  }

  Task<void> Order(uint64_t payment, std::string at) override {
    state_.ordered.push_back(payment);
    context().Tell<Shop>(at).Fulfil(payment, std::string(context().key()));
    co_return;
  }
  Task<void> Fulfil(uint64_t payment, std::string to) override {
    Host& host = ModuleContext::Of(context()).node().host;
    WebClient::Of(host).SetFake(
        [street = street_, &host](const WebRequest& sent) { return street->Charge(host, sent); });
    state_.fulfilled.push_back(payment);
    const std::string invoice = absl::StrCat(payment, " is invoice ", state_.fulfilled.size(),
                                             " of ", absl::FormatTime(context().Now()));
    auto charging =
        Fetch(context(),
              {.url = "http://pay.example", .body = invoice, .timeout = absl::Milliseconds(300)});
    const WebAnswer charged = co_await charging;
    if (charged.status != 200) street_->report(absl::StrCat("order ", payment, " was given up"));
    if (FailsAfterItsCharge(payment)) co_await Fail(Overloaded(kOwnFailure));
    co_await PayOne(payment, to, 5);
  }

  Task<int64_t> Balance() const override { co_return state_.balance; }
  Task<ShopState::Value> Show() const override { co_return state_; }

  const std::shared_ptr<Street> street_;
};

class Shops final : public Workload {
 public:
  Shops(Testbed& bed, Random random, std::shared_ptr<Street> street)
      : Workload("shops", bed, random),
        client_(bed.AddClient(kShopper)),
        street_(std::move(street)) {
    street_->report = [this](const std::string& what) { Report(what); };
  }
  ~Shops() noexcept(false) override {
    street_->report = [](const std::string&) {};
  }

 private:
  void Start() override {
    Repeat(kShopper, absl::Milliseconds(90), [this] {
      if (open_ < kOpenShopCallsMax) Next();
    });
    Repeat(kShopper, absl::Milliseconds(600), [this] {
      street_->has_bad_build = random_.Chance(0.15);
      street_->is_slow = random_.Chance(0.15);
    });
    Repeat(kShopper, absl::Seconds(2), [this] { AcceptCarelessRun(); });
  }
  void Stop() override {
    stopped_ = street_->has_stopped = true;
    street_->has_bad_build = street_->is_slow = false;
  }

  void Next() {
    const uint64_t own = random_.Below(kShops), payment = next_;
    const auto other = [&] { return ShopKey((own + 1 + random_.Below(kShops - 1)) % kShops); };
    const CallOptions options{
        absl::Milliseconds(random_.Chance(0.3) ? 5 << random_.Below(7) : 20'000)};
    const auto shop = client_.Get<Shop>(ShopKey(own), options);
    const uint64_t kind = random_.Below(100);
    next_ += 3;
    if (kind < 8) return Await(client_.Get<Shop>(kCareless, options).PayCarelessly(payment));
    if (kind < 25) return Await(shop.Send(payment, other()), &sent_, payment);
    if (kind < 40) return Await(shop.Order(payment, other()), &ordered_, payment);
    std::vector<std::string> to;
    for (uint64_t count = 1 + random_.Below(3); count > 0; --count) to.push_back(other());
    Await(shop.Pay(payment, absl::StrJoin(to, " "), random_.Chance(0.3)));
  }
  void Await(Task<void> call, std::set<uint64_t>* answers = nullptr, uint64_t payment = 0) {
    ++open_;
    auto answered = [this, answers, payment] {
      ++answered_;
      if (answers != nullptr) answers->insert(payment);
    };
    auto failed = [this](kj::Exception&& error) {
      if (IsUnexplained(error)) Report(Words(error));
    };
    tasks_.add(
        kj::mv(call).AsPromise().then(kj::mv(answered), kj::mv(failed)).then([this] { --open_; }));
  }

  // ---- The operator

  void Operate(RepairRequest request, std::function<void(const RepairReport&)> take = nullptr) {
    if (ClientAccess(client_).map() == nullptr) return;
    ++open_;
    auto asked = kj::evalNow([&] { return Repair(client_, request).AsPromise(); });
    auto taken = [take](RepairReport&& report) {
      if (take) take(report);
    };
    tasks_.add(asked.then(kj::mv(taken), [](kj::Exception&&) {}).then([this] { --open_; }));
  }
  void AcceptCarelessRun() {
    Operate({RepairSubject::kRuns, RepairAction::kAccept, absl::StrCat("Shop/", kCareless)});
  }

  // ---- Checks

  void Check() override {
    std::string wrong;
    for (int i = 0; i < kShopLooksMax; ++i) {
      AcceptCarelessRun();
      Operate({RepairSubject::kDeadLetters, RepairAction::kRetry, "Shop/*"});
      bed_.Run(absl::Milliseconds(500));
      if (!AwaitIdle()) return;
      if ((wrong = Audit()).empty()) return;
    }
    Report(wrong);
  }

  // Returns what is wrong, or has not ended yet.
  std::string Audit() {
    std::string wrong;
    std::map<std::string, ShopState::Value> states;
    Operate({RepairSubject::kRuns, RepairAction::kList, "Shop/*"}, [&](const RepairReport& runs) {
      for (const RepairEntry& run : runs.entries)
        absl::StrAppend(&wrong, run.what, " does not end: ", run.trouble, run.waits_for, ". ");
    });
    Operate({RepairSubject::kDeadLetters, RepairAction::kList, "Shop/*"},
            [&](const RepairReport& all) {
              for (const RepairEntry& dead : all.entries) {
                if (dead.effects.empty() || absl::StrContains(dead.trouble, kOwnFailure)) continue;
                Report(absl::StrCat(dead.what, " was ended after an effect: ", dead.trouble));
              }
            });
    for (uint64_t i = 0; i <= kShops; ++i) {
      const std::string key = i < kShops ? ShopKey(i) : kCareless;
      ++open_;
      // In a long run, the clocks drift apart by seconds, which a node takes for time in transit.
      auto shown = client_.Get<Shop>(key).WithDeadline(absl::Seconds(20)).Show().AsPromise();
      tasks_.add(
          shown
              .then([&states, key](ShopState::Value&& state) { states[key] = std::move(state); },
                    [&wrong](kj::Exception&& error) { wrong += Words(error) + ". "; })
              .then([this] { --open_; }));
    }
    KJ_ASSERT(AwaitIdle());
    return wrong.empty() ? Compare(states) : wrong;
  }

  std::string Compare(const std::map<std::string, ShopState::Value>& states) {
    int64_t sum = 0;
    std::map<uint64_t, int> paid, received, ordered, fulfilled;
    for (const auto& [key, state] : states) {
      sum += state.balance;
      for (const uint64_t payment : state.paid) ++paid[payment];
      for (const uint64_t payment : state.received) ++received[payment];
      for (const uint64_t order : state.ordered) ++ordered[order];
      for (const uint64_t order : state.fulfilled) ++fulfilled[order];
    }
    for (uint64_t n = 1; n < next_; ++n) {
      const int charges = street_->charges[n];
      if (paid[n] > 1 || paid[n] != received[n] || (sent_.contains(n) && paid[n] == 0))
        return absl::StrCat("payment ", n, " was paid ", paid[n], " times, and received ",
                            received[n]);
      if (ordered[n] > 1 || (ordered_.contains(n) && ordered[n] == 0) || charges != ordered[n] ||
          fulfilled[n] != (FailsAfterItsCharge(n) ? 0 : ordered[n])) {
        return absl::StrCat("order ", n, " was placed ", ordered[n], " times, charged ", charges,
                            ", and fulfilled ", fulfilled[n]);
      }
    }
    return sum == 0 ? "" : absl::StrCat("the shops have made ", sum);
  }

  Client& client_;
  const std::shared_ptr<Street> street_;
  uint64_t next_ = 1;
  std::set<uint64_t> sent_, ordered_;  // Those whose calls were answered.
};

}  // namespace

Workload::Maker HostShops(const WorkloadPlan& plan, Registry& registry) {
  Random random = Random(plan.seed).Fork("shops");
  const auto street = std::make_shared<Street>(random.Fork("street"));
  registry.Host<ShopActor>([street] { return std::make_unique<ShopActor>(street); },
                           {.idle_timeout = absl::Milliseconds(60 << random.Below(7)),
                            .supervision = {.pause_min = absl::Milliseconds(20),
                                            .pause_max = absl::Milliseconds(200),
                                            .suspended_for = absl::Seconds(1)}});
  return [random, street](Testbed& bed) { return std::make_unique<Shops>(bed, random, street); };
}

}  // namespace troupe::sim
