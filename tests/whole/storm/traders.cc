#include "traders.h"

#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "traders/trade.h"
#include "traders/trader_actor.h"
#include "troupe/patterns/topic_actor.h"

namespace troupe::sim {
namespace {

constexpr size_t kOpenTradersMax = 40;
// At the end of a run, the traders (test actors) are checked again and again until all messages
// have arrived. The checks stop after kTraderLooksMax times, or if nothing has changed kStillMax
// times in a row.
constexpr int kTraderLooksMax = 400, kStillMax = 30;
constexpr absl::Duration kLookAtTradersEvery = absl::Milliseconds(400);

}  // namespace

// ---- Random choices

TradeMix::TradeMix(const WorkloadPlan& plan) {
  Random random = Random(plan.seed).Fork("traders");
  std::vector<double*> kinds = {&payments, &deals, &steps, &bulletins, &watches};
  random.Shuffle(kinds);
  // Chooses at least two kinds of work, each with a random share.
  const size_t count =
      plan.choice == WorkloadChoice::kAll ? kinds.size() : 2 + random.Below(kinds.size() - 1);
  double all = 0;
  for (size_t i = 0; i < count; ++i) all += *kinds[i] = 0.2 + random.Unit();
  for (double* kind : kinds) *kind /= all;
  pause = absl::Milliseconds(80 + static_cast<int64_t>(random.Below(250))) * plan.slowness;
  const absl::Duration limits[] = {absl::Milliseconds(30), absl::Milliseconds(200),
                                   absl::Seconds(1)};
  hold_limit = limits[random.Below(3)];
  const absl::Duration idle[] = {absl::Milliseconds(60), absl::Milliseconds(300), absl::Seconds(2),
                                 absl::ZeroDuration()};
  options.idle_timeout = idle[random.Below(4)];
}

// ---- Clients

namespace {

class Traders final : public TradeFloor {
 public:
  Traders(Testbed& bed, Random random, const TradeMix& mix) : TradeFloor(bed, random, mix) {
    trades_.push_back({mix.payments, MakePayments(*this)});
    trades_.push_back({mix.deals, MakeDeals(*this)});
    trades_.push_back({mix.steps, MakeSteps(*this)});
    trades_.push_back({mix.bulletins, MakeBulletins(*this)});
    trades_.push_back({mix.watches, MakeWatches(*this)});
  }

 private:
  void Start() override {
    for (const auto& [share, trade] : trades_) {
      if (share > 0) trade->Start();
    }
    for (const auto& client : clients()) {
      const auto next = [this, client] {
        if (open_ < kOpenTradersMax) Any().Next(client);
      };
      for (int i = 0; i < 2; ++i) Repeat(client, mix().pause, next);
    }
  }

  // Reads the state of all traders again and again, until it no longer changes, and checks it.
  void Check() override {
    TraderBooks before;
    int still = 0;
    for (int i = 1; i <= kTraderLooksMax && AwaitIdle(); ++i) {
      Ask();
      if (!AwaitIdle()) return;
      still = books_ == before ? still + 1 : 0;
      before = books_;
      const bool last = i == kTraderLooksMax || still == kStillMax;
      if (Judge(last ? Trade::Look::kLast : Trade::Look::kOneOfMany) || last) return;
      bed_.Run(kLookAtTradersEvery);
    }
  }

  Trade& Any() {
    double at = random().Unit();
    for (const auto& [share, trade] : trades_) {
      at -= share;
      if (at < 0) return *trade;
    }
    return *trades_.front().trade;
  }

  void Ask() {
    books_.clear();
    for (const auto& key : Everyone()) {
      auto ref = bed_.client(clients().front()).Get<Trader>(key);
      Watch(absl::StrCat("the look at ", key), ref.Show().AsPromise(),
            [this, key](capnp::Response<Trader::ShowResults>&& reply) {
              books_[key] = TraderBook::From(reply.getState());
            });
    }
  }
  // Checks the state of all traders. Returns true if all messages between them have arrived.
  bool Judge(Trade::Look look) {
    for (const auto& key : Everyone()) {
      if (!books_.contains(key)) {
        Problem("healing", absl::StrCat(key, " cannot be asked after healing"));
        return true;
      }
      if (!books_[key].wrong.empty()) {
        Problem("traders", absl::StrCat(key, ": ", books_[key].wrong));
      }
    }
    bool arrived = true;
    for (const auto& [share, trade] : trades_) arrived = trade->Judge(books_, look) && arrived;
    return arrived;
  }

  struct Share {
    double share;
    std::unique_ptr<Trade> trade;
  };
  std::vector<Share> trades_;
  TraderBooks books_;
};

}  // namespace

Workload::Maker HostTraders(const WorkloadPlan& plan, Registry& registry) {
  const TradeMix mix(plan);
  registry.Host<TraderActor>(
      [limit = mix.hold_limit] { return std::make_unique<TraderActor>(limit); }, mix.options);
  // So small that the log has an item only as long as a subscriber needs it, and that a subscriber
  // which is cut off soon holds the topic up.
  registry.Host<troupe::Topic>([] {
    return std::make_unique<troupe::Topic>(
        TopicOptions{.backlog_bytes = 32 << 10, .messages_max = 4});
  });
  return [mix, seed = plan.seed](Testbed& bed) {
    return std::make_unique<Traders>(bed, Random(seed).Fork("merchants"), mix);
  };
}

}  // namespace troupe::sim
