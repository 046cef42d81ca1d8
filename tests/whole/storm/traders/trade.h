// Trade: one kind of work of the traders (test actors, see traders.h), with the checks of its
// results. TradeFloor: the clients, actors and open calls, which all kinds of work share.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "traders.h"
#include "traders/trader_book.h"
#include "troupe/storm/workload.h"
#include "troupe/transactions/transaction.h"

namespace troupe::sim {

// What the error of a failed call says about the effects of the call.
enum class Ended : uint8_t {
  // The called method failed because its parameters told it to fail. It changed nothing.
  kUndone,
  // It is unknown whether the call took effect. The call may also take effect later, but only once.
  kUnknown,
};

class TradeFloor : public Workload {
 public:
  TradeFloor(Testbed& bed, Random random, const TradeMix& mix);

  Testbed& bed() { return bed_; }
  Random& random() { return random_; }
  const TradeMix& mix() const { return mix_; }
  absl::Time Now() const { return bed_.Now(); }
  void Problem(const std::string& checker, const std::string& what) { bed_.problem(checker, what); }

  static const std::vector<std::string>& clients();
  // Return the keys of the three groups of test actors. "Traders" do most of the work, "mortals"
  // are actors that get erased now and then, and "brokers" begin transactions.
  static const std::vector<std::string>& traders();
  static const std::vector<std::string>& mortals();
  static const std::vector<std::string>& brokers();
  static std::vector<std::string> Everyone();
  const std::string& AnyTrader() { return AnyOf(traders()); }
  const std::string& AnyOf(const std::vector<std::string>& names) {
    return names[random_.Below(names.size())];
  }

  Trader::Ref At(const std::string& client, const std::string& key);
  TransactOptions ForDeals() const;

  // Waits for a call, and then calls `answered` or `failed`. Reports a problem if the call ends
  // with an error that the faults do not explain.
  template <typename T, typename Answered>
  void Watch(const std::string& what, kj::Promise<T> promise, Answered answered,
             std::function<void(Ended)> failed = nullptr) {
    const uint64_t number = next_++;
    ++open_;
    calls_[number] = {what, Now()};
    tasks_.add(promise.then(
        [this, number, answered](T&& value) {
          --open_;
          calls_.erase(number);
          ++answered_;
          answered(kj::mv(value));
        },
        [this, number, failed](kj::Exception&& e) {
          --open_;
          const Ended ended = Judge(calls_.extract(number).mapped().what, e);
          if (failed) failed(ended);
        }));
  }
  template <typename Answered>
  void Watch(const std::string& what, Task<void> task, Answered answered,
             std::function<void(Ended)> failed = nullptr) {
    Watch(
        what, kj::mv(task).AsPromise().then([] { return true; }), [answered](bool) { answered(); },
        failed);
  }
  std::string DescribeOpen() override;  // Lists the open calls with their start times.

 private:
  struct Open {
    std::string what;
    absl::Time since;
  };

  Ended Judge(const std::string& what, const kj::Exception& exception);

  const TradeMix mix_;
  std::map<uint64_t, Open> calls_;
  uint64_t next_ = 1;
};

using TraderBooks = std::map<std::string, TraderBook>;  // The key of the map is the actor's key.

class Trade {
 public:
  explicit Trade(TradeFloor& floor) : floor_(floor) {}
  virtual ~Trade() noexcept(false) = default;

  virtual void Start() {}
  virtual void Next(const std::string& client) = 0;  // Begins one or more calls.
  // Judge() checks the final states of all actors (`books`), and reports any errors. Call it when
  // no call is open. Returns true if all messages between the actors have arrived. A missing
  // message counts as an error only in the last check (Look::kLast).
  enum class Look : uint8_t { kOneOfMany, kLast };
  virtual bool Judge(const TraderBooks& books, Look look) = 0;

 protected:
  TradeFloor& floor_;
};

std::unique_ptr<Trade> MakePayments(TradeFloor& floor);
std::unique_ptr<Trade> MakeDeals(TradeFloor& floor);
std::unique_ptr<Trade> MakeSteps(TradeFloor& floor);
std::unique_ptr<Trade> MakeBulletins(TradeFloor& floor);
std::unique_ptr<Trade> MakeWatches(TradeFloor& floor);

}  // namespace troupe::sim
