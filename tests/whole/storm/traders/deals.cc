// Deals: load for transactions. A deal moves money between several traders (test actors,
// see traders.h).
#include <algorithm>
#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "traders/trade.h"
#include "troupe/actors/client_access.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/transactions/transaction.h"

namespace troupe::sim {
namespace {

constexpr int kDealersMax = 4;  // Clients that begin deals (transactions) and then die.
constexpr absl::Duration kDealerLife = absl::Milliseconds(400);

struct Deal {
  enum class Outcome : uint8_t { kUnknown, kDone, kUndone } outcome = Outcome::kUnknown;
  std::vector<std::string> parties;
  std::vector<int64_t> amounts;  // What each party gets, or pays if negative.
  std::string note;              // The trader that gets a call about the deal, or empty.
  std::string broker;            // The actor that begins the transaction; empty if a client does.
  // If not 0, the transaction fails on purpose after this many calls.
  size_t fails_after = 0;
  // How long the first attempt waits before it commits: longer than its locks last. If a failover
  // renews the first party's lock meanwhile, the deal commits, so the others must have kept theirs.
  absl::Duration stall;
};

Task<void> MoveAll(Transaction& tx, uint64_t number, Deal deal, kj::Timer& timer) {
  for (size_t i = 0; i < deal.parties.size(); ++i) {
    std::string note;
    if (i == 0) note = deal.note;
    auto moved = tx.Get<Trader>(deal.parties[i]).Move(number, deal.amounts[i], note);
    co_await moved;
    if (i + 1 == deal.fails_after) co_await Fail("told to fail");
  }
  if (deal.stall > absl::ZeroDuration()) co_await timer.afterDelay(ToKj(deal.stall));
}

struct Account {
  int64_t cash = 0;
  std::vector<uint64_t> deals;
};
using Accounts = std::map<std::string, Account>;

Task<Accounts> ReadAll(Transaction& tx) {
  Accounts out;
  for (const auto& key : TradeFloor::traders()) {
    auto shown = tx.Get<Trader>(key).Show();
    auto reply = co_await shown;
    Account& account = out[key];
    account.cash = reply.getState().getCash();
    for (uint64_t deal : reply.getState().getDeals()) account.deals.push_back(deal);
  }
  co_return out;
}

class Deals final : public Trade {
 public:
  using Trade::Trade;

 private:
  void Next(const std::string& client) override {
    const double kind = floor_.random().Unit();
    if (kind < 0.2) return Audit(client);
    if (kind < 0.25 && dealers_ < kDealersMax) return SendDealer();
    Begin(client, kind < 0.6 ? floor_.AnyOf(TradeFloor::brokers()) : "");
  }

  uint64_t Add(const std::string& broker) {
    deals_[next_] = Draw(broker);
    return next_++;
  }
  Task<void> Transact(const std::string& client, uint64_t number) {
    Client& caller = floor_.bed().client(client);
    const auto attempt = [this, number, &caller](Transaction& tx) {
      const Deal deal = deals_[number];
      deals_[number].stall = absl::ZeroDuration();
      return MoveAll(tx, number, deal, ClientAccess(caller).timer());
    };
    return troupe::Transact(caller, attempt, floor_.ForDeals());
  }
  void Begin(const std::string& client, const std::string& broker) {
    const uint64_t number = Add(broker);
    const Deal& deal = deals_[number];
    const std::string what = absl::StrCat("deal ", number);
    const auto answered = [this, number] {
      if (deals_[number].fails_after != 0) {
        floor_.Problem("failed turn",
                       absl::StrCat("deal ", number, " was committed, although it must fail"));
      }
      deals_[number].outcome = Deal::Outcome::kDone;
    };
    const auto failed = [this, number](Ended ended) {
      if (ended == Ended::kUndone) deals_[number].outcome = Deal::Outcome::kUndone;
    };
    if (broker.empty()) {
      if (floor_.random().Chance(0.2)) deals_[number].stall = 1.5 * floor_.ForDeals().limit;
      auto done = Transact(client, number);
      return floor_.Watch(what, Task<void>(kj::mv(done)), answered, failed);
    }
    auto call =
        floor_.At(client, broker).Broker(number, deal.parties[0], deal.parties[1], deal.amounts[1]);
    floor_.Watch(what, kj::mv(call), answered, failed);
  }
  Deal Draw(const std::string& broker) {
    auto& random = floor_.random();
    Deal deal;
    deal.broker = broker;
    deal.parties = TradeFloor::traders();
    random.Shuffle(deal.parties);
    deal.parties.resize(broker.empty() ? 2 + random.Below(2) : 2);
    int64_t rest = 0;
    for (size_t i = 1; i < deal.parties.size(); ++i) {
      deal.amounts.push_back(1 + static_cast<int64_t>(random.Below(20)));
      rest += deal.amounts.back();
    }
    deal.amounts.insert(deal.amounts.begin(), -rest);
    if (!broker.empty()) return deal;
    if (random.Chance(0.4)) deal.note = floor_.AnyTrader();
    if (random.Chance(0.15)) deal.fails_after = 1 + random.Below(deal.parties.size());
    return deal;
  }

  // Adds a client that begins some deals and then dies, so that the outcome of these deals is
  // unknown.
  void SendDealer() {
    const std::string name = absl::StrCat("dealer", ++dealers_);
    auto& bed = floor_.bed();
    const auto life = kDealerLife * floor_.random().Unit();
    bed.After(absl::ZeroDuration(), [this, name, alive = std::weak_ptr(alive_)] {
      if (alive.expired()) return;
      floor_.bed().AddClient(name);
      for (int i = 0; i < 3; ++i) {
        auto ended = Transact(name, Add("")).AsPromise().catch_([](kj::Exception&&) {});
        of_dealers_[name].push_back(ended.eagerlyEvaluate(nullptr));
      }
    });
    bed.After(life + absl::Milliseconds(1), [this, name, alive = std::weak_ptr(alive_)] {
      if (alive.expired()) return;
      floor_.bed().RemoveClient(name);
      of_dealers_.erase(name);
    });
  }

  void Audit(const std::string& client) {
    auto audit = troupe::Transact(
        floor_.bed().client(client), [](Transaction& tx) { return ReadAll(tx); },
        floor_.ForDeals());
    std::set<uint64_t> before;
    for (const auto& [number, deal] : deals_) {
      if (deal.outcome == Deal::Outcome::kDone) before.insert(number);
    }
    floor_.Watch(
        "an audit", Task<Accounts>(kj::mv(audit)).AsPromise(), [this, before](Accounts&& accounts) {
          if (const auto wrong = Wrong(accounts); !wrong.empty()) {
            floor_.Problem("transactions", "a transaction that reads all sees " + wrong);
          }
          for (uint64_t number : before) {
            const auto& party = deals_[number].parties[0];
            if (IsAmong(accounts[party].deals, number)) continue;
            floor_.Problem("stale read", absl::StrCat(party, " shows nothing of deal ", number,
                                                      ", which was answered before"));
          }
        });
  }

  // Checks that each deal has reached all its parties or none. Returns what is wrong, or an empty
  // string.
  std::string Wrong(const Accounts& accounts) {
    int64_t sum = 0;
    std::set<uint64_t> seen;
    for (const auto& [key, account] : accounts) {
      sum += account.cash;
      seen.insert(account.deals.begin(), account.deals.end());
    }
    for (uint64_t number : seen) {
      const Deal& deal = deals_[number];
      if (deal.outcome == Deal::Outcome::kUndone) {
        return absl::StrCat("deal ", number, ", which ended with its own error");
      }
      for (const auto& party : deal.parties) {
        if (IsAmong(accounts.at(party).deals, number)) continue;
        return absl::StrCat("deal ", number, " of ", absl::StrJoin(deal.parties, ", "),
                            " and not at ", party);
      }
    }
    return sum == 0 ? "" : absl::StrCat(sum, " in all, not 0");
  }

  bool Judge(const TraderBooks& books, Look look) override {
    Accounts accounts;
    for (const auto& key : TradeFloor::traders()) {
      accounts[key] = {books.at(key).cash, books.at(key).deals};
    }
    bool arrived = true;
    for (const auto& [number, deal] : deals_) {
      const auto& has = [&](const std::string& key) {
        return IsAmong(accounts[key].deals, number);
      };
      if (deal.outcome == Deal::Outcome::kDone && !has(deal.parties[0])) {
        floor_.Problem("lost write", absl::StrCat(deal.parties[0], " has nothing of deal ", number,
                                                  ", which was answered"));
      }
      if (!deal.broker.empty() && deal.outcome == Deal::Outcome::kDone &&
          !IsAmong(books.at(deal.broker).brokered, number)) {
        floor_.Problem("lost write", absl::StrCat(deal.broker, " has not noted deal ", number));
      }
      if (!deal.note.empty()) {
        arrived =
            CompareNote(number, deal, has(deal.parties[0]), books.at(deal.note), look) && arrived;
      }
    }
    // We read the accounts one after another. A deal (a transfer of money) whose client has given
    // up may still commit between two of these reads, and then seems half done. So a mismatch is
    // reported only in the last check.
    const auto wrong = Wrong(accounts);
    if (!wrong.empty() && look == Look::kLast) {
      floor_.Problem("transactions", "at the end there is " + wrong);
    }
    return arrived && wrong.empty();
  }
  bool CompareNote(uint64_t number, const Deal& deal, bool done, const TraderBook& told,
                   Look look) {
    const bool has = IsAmong(told.notes, number);
    if (has == done) return true;
    if (look == Look::kLast) {
      floor_.Problem("transactions",
                     absl::StrCat(deal.note, has ? " was" : " was not", " told of deal ", number,
                                  done ? " that was committed" : " that was not committed"));
    }
    return false;
  }

  std::map<uint64_t, Deal> deals_;
  uint64_t next_ = 1;
  int dealers_ = 0;
  std::map<std::string, std::vector<kj::Promise<void>>> of_dealers_;
  const std::shared_ptr<int> alive_ = std::make_shared<int>();
};

}  // namespace

std::unique_ptr<Trade> MakeDeals(TradeFloor& floor) { return std::make_unique<Deals>(floor); }

}  // namespace troupe::sim
