// DiskMap: a StateMap (state_map.h) that may be larger than memory. Its functions are awaited.
//
//   Task<void> SetPrice(std::string item, int64_t cents) override {
//     co_await prices_.Put(item, cents);
//   }
//   Task<int64_t> Price(std::string item) override {
//     const auto cents = co_await prices_.Get(item);
//     co_return cents.value_or(0);
//   }
//   troupe::DiskMap<std::string, int64_t> prices_{*this, "prices"};
//
// If the actor's type is durable, the entries stay on disk, also while the actor is active. A
// function reads the page that it needs, and the event loop goes on meanwhile. Memory has the
// index, about a hundredth of the map, and the pages that were used last.
//
// Keys, values, guarantees and errors are those of a StateMap. The arguments need not outlive the
// call. Await each change before you begin the next, or they may take effect in another order.
#pragma once

#include <vector>

#include "troupe/state_map/state_map.h"

namespace troupe {

template <typename Key, typename Value>
class DiskMap : private StateMap<Key, Value> {
  using Base = StateMap<Key, Value>;
  using Base::Encode;
  using Base::map_;
  using typename Base::KeyIn;
  using typename Base::ValueIn;
  using typename Base::ValueOut;

 public:
  using typename Base::Entry;
  using Entries = std::vector<Entry>;

  // A stored map cannot change between the two classes. Give the new one another name.
  template <std::derived_from<ActorBase> ActorClass>
  DiskMap(ActorClass& actor, std::string name) : Base(actor, std::move(name), kDiskMapCode) {}

  Task<std::optional<ValueOut>> Get(KeyIn key) const {
    auto finding = map_.FetchAndFind(Encode(key));
    const MapPosition found = co_await finding;
    if (!found) co_return std::nullopt;
    co_return MapValue<Value>::Decode(found.value(), map_);
  }
  Task<bool> Contains(KeyIn key) const {
    auto finding = map_.FetchAndFind(Encode(key));
    const MapPosition found = co_await finding;
    co_return static_cast<bool>(found);
  }
  using Base::empty;
  using Base::size;

  Task<void> Put(KeyIn key, ValueIn value) {
    return map_.FetchAndPut(Encode(key), std::string(MapValue<Value>::Encode(value)));
  }
  Task<bool> Erase(KeyIn key) { return map_.FetchAndErase(Encode(key)); }
  void Clear() { map_.ClearUnread(); }  // Throws FAILED in a transaction and in OnDeactivate().

  // These return up to `count` entries, in the order of the range of a StateMap with the same name.
  Task<Entries> Ascending(size_t count) const { return List({}, MapSearch::kAtOrAbove, count); }
  Task<Entries> From(KeyIn key, size_t count) const {
    return List(Encode(key), MapSearch::kAtOrAbove, count);
  }
  Task<Entries> Descending(size_t count) const { return List({}, MapSearch::kAtOrBelow, count); }
  Task<Entries> DescendingFrom(KeyIn key, size_t count) const {
    return List(Encode(key), MapSearch::kAtOrBelow, count);
  }

 private:
  Task<Entries> List(std::optional<std::string> key, MapSearch search, size_t count) const {
    auto listing = map_.FetchAndList(std::move(key), search, count);
    const std::vector<MapPosition> found = co_await listing;
    Entries entries;
    for (const MapPosition& position : found) entries.push_back(Base::EntryAt(position, map_));
    co_return entries;
  }
};

}  // namespace troupe
