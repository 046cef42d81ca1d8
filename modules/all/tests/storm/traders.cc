#include "traders.h"

#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "traders/trade.h"
#include "traders/trader_actor.h"
#include "troupe/patterns/topic_actor.h"
#include "troupe/runtime/kj_time.h"

namespace troupe::sim {
namespace {

constexpr size_t kOpenTradersMax = 40;
// At the end of a run, the traders (test actors) are checked again and again until all messages
// have arrived. The checks stop after kTraderLooksMax times, or if nothing has changed kStillMax
// times in a row.
constexpr int kTraderLooksMax = 400, kStillMax = 30;
constexpr absl::Duration kLookAtTradersEvery = absl::Milliseconds(400);
constexpr absl::Duration kTraderAnswerLimit = absl::Seconds(60);

}  // namespace

// ---- Random choices

TradeMix::TradeMix(Random random) {
  std::vector<double*> kinds = {&payments, &deals, &steps, &bulletins, &watches};
  random.Shuffle(kinds);
  // Chooses at least two kinds of work, each with a random share.
  const size_t count = 2 + random.Below(kinds.size() - 1);
  double all = 0;
  for (size_t i = 0; i < count; ++i) all += *kinds[i] = 0.2 + random.Unit();
  for (double* kind : kinds) *kind /= all;
  pause = absl::Milliseconds(80 + static_cast<int64_t>(random.Below(250)));
  const absl::Duration limits[] = {absl::Milliseconds(30), absl::Milliseconds(200),
                                   absl::Seconds(1)};
  hold_limit = limits[random.Below(3)];
  const absl::Duration idle[] = {absl::Milliseconds(60), absl::Milliseconds(300), absl::Seconds(2),
                                 absl::ZeroDuration()};
  options.idle_timeout = idle[random.Below(4)];
}

void Traders::Register(Registry& registry, const TradeMix& mix) {
  registry.Host<TraderActor>([limit = mix.hold_limit] { return kj::heap<TraderActor>(limit); },
                             mix.options);
  registry.Host<troupe::Topic>();
}

// ---- Clients

struct Traders::Impl {
  Impl(Cluster& cluster, Random random, std::shared_ptr<const TradeMix> mix, Problem problem)
      : floor(cluster, random, std::move(mix), std::move(problem)) {
    const TradeMix& drawn = floor.mix();
    Add(drawn.payments, MakePayments(floor));
    Add(drawn.deals, MakeDeals(floor));
    Add(drawn.steps, MakeSteps(floor));
    Add(drawn.bulletins, MakeBulletins(floor));
    Add(drawn.watches, MakeWatches(floor));
  }
  void Add(double share, std::unique_ptr<Trade> trade) {
    trades.push_back({share, std::move(trade)});
  }

  void Loop(const std::string& client) {
    if (stopped) return;
    auto& timer = floor.cluster().world().machine(client).control().timer();
    const auto pause = floor.mix().pause * (0.2 + 1.6 * floor.random().Unit());
    floor.tasks().add(timer.afterDelay(ToKj(pause)).then([this, client] {
      if (stopped) return;
      if (floor.open() < kOpenTradersMax) Any().Next(client);
      Loop(client);
    }));
  }
  Trade& Any() {
    double at = floor.random().Unit();
    for (const auto& [share, trade] : trades) {
      at -= share;
      if (at < 0) return *trade;
    }
    return *trades.front().trade;
  }

  void Ask() {
    books.clear();
    for (const auto& key : TradeFloor::Everyone()) {
      auto ref = floor.cluster().client(TradeFloor::clients().front()).Get<Trader>(key);
      floor.Watch(absl::StrCat("the look at ", key), ref.Show().AsPromise(),
                  [this, key](capnp::Response<Trader::ShowResults>&& reply) {
                    books[key] = TraderBook::From(reply.getState());
                  });
    }
  }
  // Checks the state of all traders. Returns true if all messages between them have arrived.
  bool Judge(Trade::Look look) {
    for (const auto& key : TradeFloor::Everyone()) {
      if (!books.contains(key)) {
        floor.Problem("healing", absl::StrCat(key, " cannot be asked after healing"));
        return true;
      }
      if (!books[key].wrong.empty()) {
        floor.Problem("traders", absl::StrCat(key, ": ", books[key].wrong));
      }
    }
    bool arrived = true;
    for (const auto& [share, trade] : trades) arrived = trade->Judge(books, look) && arrived;
    return arrived;
  }

  TradeFloor floor;
  struct Share {
    double share;
    std::unique_ptr<Trade> trade;
  };
  std::vector<Share> trades;
  TraderBooks books;
  bool stopped = false;
};

Traders::Traders(Cluster& cluster, Random random, std::shared_ptr<const TradeMix> mix,
                 Problem problem)
    : impl_(std::make_unique<Impl>(cluster, random, std::move(mix), std::move(problem))) {}

Traders::~Traders() noexcept(false) = default;

void Traders::Start() {
  for (const auto& part : impl_->trades) {
    if (part.share > 0) part.trade->Start();
  }
  for (const auto& client : TradeFloor::clients()) {
    for (int i = 0; i < 2; ++i) impl_->Loop(client);
  }
}

void Traders::Stop() { impl_->stopped = true; }
bool Traders::idle() const { return impl_->floor.open() == 0; }
uint64_t Traders::answered() const { return impl_->floor.answered(); }

void Traders::Finish(const Until& until) {
  Stop();
  const auto ended = [this] { return idle(); };
  TraderBooks before;
  int still = 0;
  for (int i = 1; i <= kTraderLooksMax; ++i) {
    if (until(ended, kTraderAnswerLimit)) impl_->Ask();
    if (!until(ended, kTraderAnswerLimit)) {
      return impl_->floor.Problem("healing", impl_->floor.DescribeOpen());
    }
    still = impl_->books == before ? still + 1 : 0;
    before = impl_->books;
    const bool last = i == kTraderLooksMax || still == kStillMax;
    if (impl_->Judge(last ? Trade::Look::kLast : Trade::Look::kOneOfMany) || last) return;
    until([] { return false; }, kLookAtTradersEvery);
  }
}

}  // namespace troupe::sim
