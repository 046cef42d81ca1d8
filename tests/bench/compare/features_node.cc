// The node of the comparisons with other systems: hosts the actors of features.capnp.
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "features.troupe.h"
#include "troupe/actors/call_all.h"
#include "troupe/actors/main.h"
#include "troupe/fetch/fetch.h"
#include "troupe/patterns/topic.h"
#include "troupe/public_port/public_port.h"
#include "troupe/reminders/reminders.h"
#include "troupe/runtime/random.h"
#include "troupe/state_map/disk_map.h"
#include "troupe/transactions/transaction.h"
#include "troupe/workflows/workflow.h"

namespace {

using Keys = std::vector<std::string>;
using Items = std::vector<Item::Value>;

std::string EntryKey(uint32_t at) { return absl::StrCat("user", absl::Dec(at, absl::kZeroPad8)); }

// sides.py makes the same items for the other languages.
Item::Value ItemAt(uint32_t at) {
  return {.id = uint64_t{at} + 1,
          .name = absl::StrCat("jasmine tea ", 1'000'000 + uint64_t{at} * 7919 % 9'000'000),
          .cents = 100 + at % 900,
          .count = 1,
          .weight = 0.25 + at % 7};
}

uint64_t SumOfCounts(const Items& items) {
  uint64_t sum = 0;
  for (const Item::Value& item : items) sum += item.count;
  return sum;
}

class CounterActor final : public Counter::Actor, public troupe::WithReminders {
  Task<uint64_t> Add(uint64_t by) override { co_return state_.value += by; }
  Task<uint64_t> Value() const override { co_return state_.value; }
  Task<uint64_t> Set(uint64_t value) override { co_return state_.value = value; }
  Task<void> Said(std::string) override {
    ++state_.value;
    co_return;
  }
  Task<uint64_t> Remind(std::string name) override {
    SetReminder(context(), name, {.after = absl::Milliseconds(10)});
    co_return state_.value;
  }
  Task<void> OnReminder(const troupe::DueReminder&) override {
    ++state_.value;
    co_return;
  }
};

class TellerActor final : public Teller::Actor {
 public:
  static Task<uint64_t> Sell(Workflow& flow, uint32_t effects) {
    uint64_t sold = 0;
    for (uint32_t i = 0; i < effects; ++i) {
      auto effect = flow.Offload("effect", [](const std::string&) { return uint64_t{1}; });
      const uint64_t result = co_await effect;
      sold += result;
    }
    flow.Step("sell", [sold](TellerActor& teller) { teller.state_.value += sold; });
    co_return sold;
  }
  static Task<uint64_t> Count(Workflow& flow) {
    co_return flow.Step("count", [](TellerActor& teller) { return ++teller.state_.value; });
  }

 private:
  Task<uint64_t> Ask(Keys counters) override {
    for (const std::string& key : counters) co_await context().Get<Counter>(key).Add(1);
    co_return CountTurn(counters);
  }
  Task<uint64_t> Notify(Keys counters) override {
    for (const std::string& key : counters) context().Tell<Counter>(key).Add(1);
    co_return CountTurn(counters);
  }
  Task<uint64_t> Scatter(Keys counters) override {
    std::vector<Counter::Ref> refs;
    for (const std::string& key : counters) refs.push_back(context().Get<Counter>(key));
    auto adding = troupe::CallAll(refs, [](const Counter::Ref& ref) { return ref.Add(1); });
    co_await adding;
    co_return CountTurn(counters);
  }
  Task<uint64_t> Transfer(Keys counters) override {
    auto adding = Transact(context(), [&](troupe::Transaction& transaction) -> Task<void> {
      for (const std::string& key : counters) co_await transaction.Get<Counter>(key).Add(1);
    });
    co_await adding;
    co_return CountTurn(counters);
  }
  Task<uint64_t> Post(std::string url) override {
    const troupe::WebRequest request{.url = url, .body = R"({"cents": 450})"};
    const troupe::WebAnswer answer = co_await Fetch(context(), request);
    co_return state_.value += answer.status == 200 ? 1 : 0;
  }
  Task<uint64_t> Total() override { co_return state_.value; }

  // A real method changes its own actor, too.
  uint64_t CountTurn(const Keys& counters) {
    ++state_.value;
    return counters.size();
  }
};

class ProfileActor final : public Profile::Actor {
  Task<uint64_t> Fill(uint64_t id) override {
    troupe::Random random(id);  // Otherwise the disk would compress the profiles to nothing.
    std::string token;
    while (token.size() < 128) absl::StrAppend(&token, absl::Hex(random.Next(), absl::kZeroPad16));
    state_ = {.id = id,
              .email = absl::StrCat("user", id, "@mail.example"),
              .given_name = "Maria",
              .family_name = "Okafor",
              .street = absl::StrCat(id, " Station Road"),
              .city = "Manchester",
              .postcode = "M1 2AB",
              .country = "United Kingdom",
              .phone = "+44 161 496 0000",
              .language = "en-GB",
              .joined = context().Now(),
              .seen = context().Now(),
              .logins = 0,
              .cents = 2500,
              .rating = 4.5,
              .verified = true,
              .plan = "yearly",
              .tags = {"books", "garden", "newsletter"},
              .referrer = "search",
              .token = token};
    co_return id;
  }
  Task<uint64_t> Login() override {
    state_.seen = context().Now();
    co_return ++state_.logins;
  }
  Task<uint64_t> Total() override { co_return state_.logins; }
  Task<Person::Value> View() const override { co_return state_; }
};

class ParcelActor final : public Parcel::Actor {
  Task<uint64_t> Fill(uint64_t id) override {
    state_ = {.depot = static_cast<uint32_t>(id % 2000),
              .seen = context().Now(),
              .scans = 0,
              .address = absl::StrCat(id, " Station Road, Manchester")};
    co_return id;
  }
  Task<uint64_t> Scan() override {
    state_.seen = context().Now();
    co_return ++state_.scans;
  }
  Task<uint64_t> Total() override { co_return state_.scans; }
  Task<uint64_t> Depot() const override { co_return state_.depot; }
};

class ShelfActor final : public Shelf::Actor {
  Task<void> Fill(uint32_t from, uint32_t to) override {
    if (from == 0) state_ = {};
    for (uint32_t at = from; at < to; ++at) state_.items.push_back(ItemAt(at));
    co_return;
  }
  Task<uint64_t> Change(uint32_t at) override { co_return ++state_.items.at(at).count; }
  Task<uint64_t> Total() override { co_return SumOfCounts(state_.items) + state_.toggles; }
  Task<uint64_t> Toggle() override {
    if (state_.toggles % 2 == 0) {
      state_.items.push_back(ItemAt(static_cast<uint32_t>(state_.toggles)));
      state_.items.back().count = 0;
    } else {
      state_.items.pop_back();
    }
    co_return ++state_.toggles;
  }
  Task<Items> List() const override { co_return state_.items; }
  Task<uint64_t> Sum(Items items) const override { co_return SumOfCounts(items); }
  Task<uint64_t> Put(Items items) override {
    const uint32_t count = state_.items.front().count + 1;
    state_.items = std::move(items);
    // The caller always sends the same items. This makes all parts of the state new.
    for (Item::Value& item : state_.items) {
      item.id += count;
      item.count = count;
      item.name.front() = item.name.back() = static_cast<char>('a' + count % 26);
    }
    co_return count;
  }
};

class LedgerActor final : public Ledger::Actor {
  Task<void> Fill(uint32_t from, uint32_t to) override {
    if (from == 0) state_ = {};
    for (uint32_t at = from; at < to; ++at) state_.counts[EntryKey(at)] = 1;
    co_return;
  }
  Task<uint64_t> Change(uint32_t at) override { co_return ++state_.counts.at(EntryKey(at)); }
  Task<uint64_t> Total() override {
    uint64_t total = state_.toggles;
    for (const auto& [key, count] : state_.counts) total += count;
    co_return total;
  }
  Task<uint64_t> Toggle(uint32_t at) override {
    if (state_.toggles % 2 == 0) {
      state_.inserted = EntryKey(at) + "+";
      state_.counts[state_.inserted] = 0;
    } else {
      state_.counts.erase(state_.inserted);
    }
    co_return ++state_.toggles;
  }
};

class CatalogActor final : public Catalog::Actor {
  Task<void> Fill(uint32_t from, uint32_t to) override {
    if (from == 0) items_.Clear();
    for (uint32_t at = from; at < to; ++at) items_.Put(EntryKey(at), ItemAt(at));
    co_return;
  }
  Task<uint64_t> Change(uint32_t at) override {
    const std::string key = EntryKey(at);
    Item::Value item = items_.Get(key).value();
    ++item.count;
    items_.Put(key, item);
    co_return item.count;
  }
  Task<uint64_t> Total() override {
    uint64_t total = 0;
    for (const auto& [key, item] : items_) total += item.count;
    co_return total;
  }
  troupe::StateMap<std::string, Item::Value> items_{*this, "items"};
};

class ArchiveActor final : public Archive::Actor {
  Task<void> Fill(uint32_t from, uint32_t to) override {
    if (from == 0) items_.Clear();
    for (uint32_t at = from; at < to; ++at) {
      auto putting = items_.Put(EntryKey(at), ItemAt(at));
      co_await putting;
    }
  }
  Task<uint64_t> Change(uint32_t at) override {
    const std::string key = EntryKey(at);
    auto item = co_await items_.Get(key);
    ++item.value().count;
    co_await items_.Put(key, *item);
    co_return item->count;
  }
  Task<uint64_t> Total() override {
    constexpr uint32_t kAtOnce = 1000;
    uint64_t total = 0;
    for (uint32_t at = 0; at < items_.size(); at += kAtOnce) {
      auto listing = items_.From(EntryKey(at), kAtOnce);
      const auto entries = co_await listing;
      for (const auto& [key, item] : entries) total += item.count;
    }
    co_return total;
  }
  troupe::DiskMap<std::string, Item::Value> items_{*this, "items"};
};

}  // namespace

int main(int argc, char** argv) {
  troupe::PublicPortOptions port;
  port.users.allow = {"Counter", "Shelf", "read News/*", "publish News/*"};
  troupe::Main main(argc, argv);
  main.With<troupe::PublicPort>(port).Host<troupe::Topic>().Know<News>();
  main.Host<CounterActor>().Host<TellerActor>().Host<ProfileActor>().Host<ParcelActor>();
  return main.Host<ShelfActor>()
      .Host<LedgerActor>()
      .Host<CatalogActor>()
      .Host<ArchiveActor>()
      .Run();
}
