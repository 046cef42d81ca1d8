// Bulletins: load for topics. Clients and traders (test actors, see traders.h) publish
// items to a topic, and subscribers must get all of them in the same order, however far
// faults let them fall behind.
#include <algorithm>
#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "traders/trade.h"
#include "troupe/actors/observer.h"
#include "troupe/patterns/topic.h"

namespace troupe::sim {
namespace {

constexpr char kTopic[] = "daily";
// Maximum number of items from one publisher. At the end, the run waits until all readers have all
// items, and with more items that would take too long.
constexpr uint64_t kPublishedMax = 40;
// A few items of this size fill the window of a subscriber, so that later ones wait in the topic.
constexpr size_t kPaddingBytes = 24 << 10;

using Items = TraderBook::Named;

// An observer (an object in a client that actors can call), which subscribes to the topic.
class Screen final : public Bulletin::Actor {
 public:
  Items items;

 private:
  Task<void> Item(std::string from, uint64_t number, std::string) override {
    items.emplace_back(from, number);
    co_return;
  }
  Task<void> Missed(std::string, uint64_t, uint64_t) override { co_return; }
};

class Bulletins final : public Trade {
 public:
  using Trade::Trade;

 private:
  void Start() override {
    const size_t readers = 1 + floor_.random().Below(2);
    for (size_t i = 0; i < readers; ++i) Subscribe(TradeFloor::traders()[i]);
    if (floor_.random().Chance(0.5)) Observe();
  }
  void Subscribe(const std::string& key) {
    const std::string& client = TradeFloor::clients().front();
    Bulletin::Ref reader = floor_.bed().client(client).Get<Trader>(key);
    ++subscribing_;
    floor_.Watch(
        absl::StrCat("subscribing ", key), Topic(client).Subscribe(reader).AsPromise(),
        [this, key](uint64_t) {
          readers_.insert(key);
          --subscribing_;
        },
        [this](Ended) { --subscribing_; });
  }
  void Observe() {
    const std::string& client = TradeFloor::clients().back();
    screen_ = floor_.bed().client(client).Observe<Screen>();
    floor_.Watch("subscribing an observer",
                 Topic(client).Subscribe(screen_, {.from = 1}).AsPromise(),
                 [this](TopicSubscription&& subscription) { reading_ = std::move(subscription); });
  }
  ClientTopic<Bulletin> Topic(const std::string& client) {
    return GetTopic<Bulletin>(floor_.bed().client(client), kTopic);
  }

  void Next(const std::string& client) override {
    if (subscribing_ > 0) return;  // The log would not keep the first items for them.
    auto& random = floor_.random();
    const auto count = static_cast<uint32_t>(1 + random.Below(2));
    if (random.Chance(0.4)) {
      const std::string from = floor_.AnyTrader();
      if ((asked_[from] += count) > kPublishedMax) return;
      floor_.Watch(
          absl::StrCat("an announcement of ", from),
          floor_.At(client, from).Announce(kTopic, count).AsPromise(),
          [this, from](uint64_t number) { announced_[from] = std::max(announced_[from], number); });
      return;
    }
    uint64_t& asked = published_[client];
    if (asked + count > kPublishedMax) return;
    const uint64_t first = asked + 1;
    auto sent = Topic(client).Publish([&](auto& all) {
      for (uint32_t i = 0; i < count; ++i)
        all.Item(client, ++asked, std::string(random.Chance(0.5) ? kPaddingBytes : 0, 'x'));
    });
    floor_.Watch(absl::StrCat("item ", first, " of ", client), kj::mv(sent).AsPromise(),
                 [this, client, first, count](uint64_t place) {
                   for (uint32_t i = 0; i < count; ++i) places_[{client, first + i}] = place + i;
                 });
  }

  bool Judge(const TraderBooks& books, Look look) override {
    std::map<std::string, const Items*> lists;
    for (const auto& reader : readers_) lists[reader] = &books.at(reader).items;
    if (reading_.next() > 0 && reading_.missed() == 0) lists["the observer"] = &screen_->items;
    const Items* longest = nullptr;
    for (const auto& [reader, items] : lists) {
      CheckOne(reader, *items, books);
      if (longest == nullptr || items->size() > longest->size()) longest = items;
    }
    bool arrived = true;
    for (const auto& [reader, items] : lists) {
      if (!std::equal(items->begin(), items->end(), longest->begin())) {
        floor_.Problem(
            "topics",
            absl::StrCat(reader, " has read the items in another order than the other readers"));
      }
      const std::string missing = Missing(*items, *longest, books);
      if (missing.empty()) continue;
      arrived = false;
      if (look == Look::kLast) {
        floor_.Problem("topics", absl::StrCat(reader, " has not read ", missing));
      }
    }
    return arrived;
  }
  void CheckOne(const std::string& reader, const Items& items, const TraderBooks& books) {
    std::map<std::string, uint64_t> newest;
    uint64_t place = 0;
    for (const auto& item : items) {
      const auto& [from, number] = item;
      const std::string what = absl::StrCat(reader, " has read item ", number, " of ", from);
      uint64_t& before = newest[from];
      if (number <= before) floor_.Problem("topics", absl::StrCat(what, " behind item ", before));
      before = number;
      const auto book = books.find(from);
      if (book == books.end() && number > published_[from]) {
        floor_.Problem("topics", what + ", which was not published");
      }
      const auto at = places_.find(item);
      if (at == places_.end()) continue;
      if (at->second <= place) {
        floor_.Problem("topics", absl::StrCat(what, ", number ", at->second,
                                              " of the topic, behind its number ", place));
      }
      place = at->second;
    }
  }
  // Describes an item of the topic that is missing from one subscriber's `items`: an item that the
  // subscriber with the most items (`longest`) has, or one that was certainly published. Returns an
  // empty string if nothing is missing.
  std::string Missing(const Items& items, const Items& longest, const TraderBooks& books) {
    if (items.size() < longest.size()) {
      const auto& next = longest[items.size()];
      return absl::StrCat("item ", next.second, " of ", next.first,
                          ", which another one has: ", items.size(), " of ", longest.size());
    }
    const std::set<Items::value_type> read(items.begin(), items.end());
    for (const auto& [item, place] : places_) {
      if (!read.contains(item)) {
        return absl::StrCat("item ", item.second, " of ", item.first, ", answered as number ",
                            place, " of the topic");
      }
    }
    for (const auto& key : TradeFloor::traders()) {
      for (uint64_t number = 1; number <= books.at(key).announced; ++number) {
        if (!read.contains({key, number})) {
          return absl::StrCat("item ", number, " of ", key, ", which that has told the topic");
        }
      }
      if (books.at(key).announced < announced_[key]) {
        floor_.Problem("lost write", absl::StrCat(key, " knows of ", books.at(key).announced,
                                                  " items, ", announced_[key], " were answered"));
      }
    }
    return "";
  }

  int subscribing_ = 0;            // Open calls.
  std::set<std::string> readers_;  // Traders whose subscription the topic has confirmed.
  std::map<std::string, uint64_t> published_;  // How many items each client has published.
  // For each trader, how many items clients asked the trader to publish, and how many the trader
  // has confirmed as published.
  std::map<std::string, uint64_t> asked_, announced_;
  // The number that the topic gave to each item, according to the topic's answer.
  std::map<Items::value_type, uint64_t> places_;
  Observer<Screen> screen_;
  TopicSubscription reading_;
};

}  // namespace

std::unique_ptr<Trade> MakeBulletins(TradeFloor& floor) {
  return std::make_unique<Bulletins>(floor);
}

}  // namespace troupe::sim
