// The example of docs/patterns/outlet.md: keeps events until their reader has confirmed them.
#pragma once

#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "events.troupe.h"
#include "troupe/actors/client.h"
#include "troupe/state_map/disk_map.h"

class OutletActor final : public Outlet::Actor {
 public:
  explicit OutletActor(size_t capacity = 1'000'000) : capacity_(capacity) {}

 private:
  static constexpr size_t kEventBytesMax = 512 << 10;  // Kafka takes 1 MB by default.
  // The limits of one read or confirmation, which keep the turn short and the answer small.
  static constexpr size_t kPageEvents = 5000, kPageBytes = 1 << 20;

  Task<void> Add(std::string key, std::string value) override {
    if (key.size() + value.size() > kEventBytesMax)
      throw troupe::Error("an event may have at most 512 KiB");
    if (events_.size() >= capacity_)
      throw troupe::Error(troupe::ErrorKind::kOverloaded, "the outlet is full: start its reader");
    const uint64_t number = state_.confirmed.number + events_.size() + 1;
    const Event::Value event{{number, context().RandomId()}, std::move(key), std::move(value)};
    co_await events_.Put(number, event);
  }

  Task<Place::Value> Confirmed() const override { co_return state_.confirmed; }

  Task<std::vector<Event::Value>> Read(Place::Value after) const override {
    co_await RequireKnown(after);
    std::vector<Event::Value> page;
    for (size_t bytes = 0; page.size() < kPageEvents && bytes < kPageBytes;) {
      auto event = co_await events_.Get(after.number + page.size() + 1);
      if (!event) break;
      bytes += event->key.size() + event->value.size();
      page.push_back(std::move(*event));
    }
    co_return page;
  }

  // Erases the events up to `place`. Returns false if that needs another call.
  Task<bool> Confirm(Place::Value place) override {
    co_await RequireKnown(place);
    if (place == state_.confirmed) co_return true;
    const uint64_t first = state_.confirmed.number + 1;
    const uint64_t last = std::min<uint64_t>(place.number, first + kPageEvents - 1);
    const auto event = co_await events_.Get(last);
    state_.confirmed = event.value().place;
    for (uint64_t number = first; number <= last; ++number) co_await events_.Erase(number);
    co_return last == place.number;
  }

  Task<void> RequireKnown(Place::Value place) const {
    if (place == state_.confirmed) co_return;
    const auto event = co_await events_.Get(place.number);
    if (!event || event->place != place) throw UnknownPlace::Error({state_.confirmed});
  }

  const size_t capacity_;
  troupe::DiskMap<uint64_t, Event::Value> events_{*this, "events"};
};

using Sink = std::function<troupe::Task<void>(const std::vector<Event::Value>&)>;

// The reader. It gives the events after `place` to `write`, and confirms them when that has ended.
// It runs in a client, and ends only by an error.
inline troupe::Task<void> DrainOutlet(troupe::Client& client, Outlet::Ref outlet,
                                      Place::Value place, Sink write) {
  for (;;) {
    // This comes first, because it fails while a restored cluster is held.
    for (bool done = false; !done;) done = co_await outlet.Confirm(place);
    std::vector<Event::Value> events = co_await outlet.Read(place);
    while (events.empty()) {
      co_await client.Sleep(absl::Milliseconds(50));
      events = co_await outlet.Read(place);
    }
    co_await write(events);
    place = events.back().place;
  }
}
