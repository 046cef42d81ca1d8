// Steps: load for long methods of traders (test actors, see traders.h). step() may fail in the
// middle, and tour() causes a call back to the same trader (trader.capnp).
#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "traders/trade.h"

namespace troupe::sim {
namespace {

struct Entry {
  enum class Outcome : uint8_t { kUnknown, kAnswered, kUndone };
  enum class Kind : uint8_t { kStep, kTour } kind = Kind::kStep;
  Outcome outcome = Outcome::kUnknown;
  std::string trader;
  std::string how;  // When the call fails: "fail early", "fail late", or empty if it does not fail.
};

class Steps final : public Trade {
 public:
  using Trade::Trade;

 private:
  // Calls Step() or Tour() on a random trader (a test actor, see trader.capnp). Both methods then
  // call another actor and wait for it. That actor comes from a separate group, the "mortals",
  // which never run Step() or Tour() themselves. This avoids deadlocks between two such calls.
  void Next(const std::string& client) override {
    auto& random = floor_.random();
    const std::string from = floor_.AnyTrader(), to = floor_.AnyTrader();
    const std::string at = floor_.AnyOf(TradeFloor::mortals());
    const uint64_t number = next_++;
    Entry& entry = entries_[number];
    entry.trader = from;
    const std::string what = absl::StrCat("entry ", number, " of ", from);
    const auto answered = [this, number] { entries_[number].outcome = Entry::Outcome::kAnswered; };
    const auto failed = [this, number](Ended ended) { Failed(entries_[number], ended); };
    if (random.Chance(0.4)) {
      entry.kind = Entry::Kind::kTour;
      return floor_.Watch(what, floor_.At(client, from).Tour(number, at), answered, failed);
    }
    if (random.Chance(0.2)) entry.how = random.Chance(0.5) ? "fail early" : "fail late";
    floor_.Watch(what, floor_.At(client, from).Step(number, to, at, entry.how), answered, failed);
  }
  static void Failed(Entry& entry, Ended ended) {
    if (ended == Ended::kUndone) entry.outcome = Entry::Outcome::kUndone;
  }

  bool Judge(const TraderBooks& books, Look) override {
    for (const auto& [number, entry] : entries_) {
      const TraderBook& book = books.at(entry.trader);
      const auto times = [number = number](const std::vector<uint64_t>& list) {
        return std::count(list.begin(), list.end(), number);
      };
      const std::string wrong = Wrong(entry, times(book.begun), times(book.ended));
      if (wrong.empty()) continue;
      floor_.Problem("steps", absl::StrCat(entry.trader, ", entry ", number, ", which ",
                                           Describe(entry), ": ", wrong));
    }
    return true;
  }
  static std::string Describe(const Entry& entry) {
    static const char* const kOutcomes[] = {"has an unknown outcome", "was answered",
                                            "was answered that it failed"};
    return absl::StrCat(entry.kind == Entry::Kind::kTour ? "is a tour and "
                        : entry.how.empty()              ? ""
                                            : absl::StrCat("is told to ", entry.how, " and "),
                        kOutcomes[static_cast<size_t>(entry.outcome)]);
  }
  static std::string Wrong(const Entry& entry, std::ptrdiff_t begun, std::ptrdiff_t ended) {
    using Outcome = Entry::Outcome;
    if (begun > 1 || ended > 1) return "a part of it was done twice";
    if (ended != begun) return "only a part of its changes was kept";
    if (!entry.how.empty() && begun > 0) return "its changes were kept though it has failed";
    if (entry.outcome == Outcome::kAnswered && !entry.how.empty()) return "it must fail";
    if (entry.outcome == Outcome::kAnswered && ended == 0) return "its changes are missing";
    if (entry.outcome == Outcome::kUndone && entry.how.empty()) return "it must not fail";
    return "";
  }

  std::map<uint64_t, Entry> entries_;
  uint64_t next_ = 1;
};

}  // namespace

std::unique_ptr<Trade> MakeSteps(TradeFloor& floor) { return std::make_unique<Steps>(floor); }

}  // namespace troupe::sim
