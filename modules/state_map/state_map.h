// StateMap: a sorted map that is a part of an actor's state, and may be much larger than the state
// that Save() writes.
//
//   class ShopActor final : public Shop::Actor {
//     Task<void> SetPrice(std::string item, int64_t cents) override {
//       prices_.Put(item, cents);
//       co_return;
//     }
//     Task<int64_t> Price(std::string item) override { co_return prices_.Get(item).value_or(0); }
//     troupe::StateMap<std::string, int64_t> prices_{*this, "prices"};
//   };
//
// troupe saves the map itself: Save() and Load() do not mention it. A change of an entry replicates
// a few KiB, however large the map is. A new object of the actor decodes only the entries that it
// asks for. No function waits, because all entries of an active actor are in memory (but see
// disk_map.h).
//
// The map has the guarantees of all state. Its changes are saved together with the other changes of
// the turn, and are undone if the turn fails or its transaction is aborted.
// ActorContext::Erase() deletes all maps of the actor. The program needs the module StateMaps.
//
// Keys are std::string, integers, or a std::pair of keys. They are sorted as in a std::map. Values
// are std::string, numbers, Cap'n Proto structs, or the generated Value classes of such structs. If
// the values are Cap'n Proto structs, Put() takes a Reader, and Get() returns a Reader that owns
// its message.
//
// Make the map a member of the actor's class, so that Host() finds it, and the cluster can refuse a
// program that has renamed or changed it. Any other map must be declared (stored_structs.h).
//
// Use the map only in the actor's own methods and handlers, and not in its constructor or
// destructor. Put(), Erase() and Clear() throw FAILED
//   - outside of a turn that may change the actor, for example in a $readOnly method or in Load(),
//   - if a key or value is too large (untyped_state_map.h),
//   - if the turn has changed 16 MiB of the actor's maps.
// They throw OVERLOADED if 64 MiB of earlier changes still wait to be replicated. See
// docs/guide/state.md.
#pragma once

#include <concepts>
#include <cstddef>
#include <iterator>
#include <optional>
#include <ranges>
#include <string>
#include <string_view>
#include <utility>

#include "troupe/actors/actor.h"
#include "troupe/actors/stored_structs.h"
#include "troupe/state_map/state_map_types.h"
#include "troupe/state_map/untyped_state_map.h"

namespace troupe {

template <typename Key, typename Value>
class DiskMap;

template <typename Key, typename Value>
class StateMap {
  using KeyIn = typename MapKey<Key>::In;
  using ValueIn = typename MapValue<Value>::In;
  using ValueOut = typename MapValue<Value>::Out;

 public:
  // A copy of an entry. To change the entry in the map, call Put().
  struct Entry {
    Key key;
    ValueOut value;
  };

  // An iterator stays valid when the map changes, also across a co_await. It then continues with
  // the key that follows its own key in the changed map.
  class Iterator {
   public:
    using value_type = Entry;
    using difference_type = std::ptrdiff_t;

    Iterator() = default;
    Entry operator*() const { return EntryAt(position_, *map_); }
    Iterator& operator++() {
      map_->Advance(position_, step_);
      return *this;
    }
    void operator++(int) { ++*this; }
    bool operator==(std::default_sentinel_t) const { return !position_; }

   private:
    friend class StateMap;
    Iterator(const UntypedStateMap& map, MapPosition position, MapSearch step)
        : map_(&map), position_(std::move(position)), step_(step) {}

    const UntypedStateMap* map_ = nullptr;
    MapPosition position_;
    MapSearch step_ = MapSearch::kAbove;
  };
  // Entries for a `for` loop, or for views such as std::views::take(10).
  using Range = std::ranges::subrange<Iterator, std::default_sentinel_t>;

  // `name` identifies the map in the actor's stored state. So each map of an actor needs its own
  // name, and later versions of the program must use the same name.
  template <std::derived_from<ActorBase> ActorClass>
  StateMap(ActorClass& actor, std::string name) : StateMap(actor, std::move(name), "") {}

  std::optional<ValueOut> Get(KeyIn key) const {
    const MapPosition found = map_.Find(Encode(key));
    if (!found) return std::nullopt;
    return MapValue<Value>::Decode(found.value(), map_);
  }
  bool Contains(KeyIn key) const { return static_cast<bool>(map_.Find(Encode(key))); }
  size_t size() const { return map_.size(); }
  bool empty() const { return size() == 0; }

  // Adds an entry, or replaces its value.
  void Put(KeyIn key, ValueIn value) { map_.Put(Encode(key), MapValue<Value>::Encode(value)); }
  // Returns false if the map had no such entry.
  bool Erase(KeyIn key) { return map_.Erase(Encode(key)); }
  void Clear() { map_.Clear(); }

  // The map itself is a range of all its entries, the lowest key first.
  //
  //   for (const auto& [item, cents] : prices_) ...
  Iterator begin() const { return Ascend(std::nullopt).begin(); }
  std::default_sentinel_t end() const { return {}; }
  // Returns the entries whose keys are not lower than `key`, the lowest key first.
  Range From(KeyIn key) const { return Ascend(Encode(key)); }
  // Returns all entries, the highest key first.
  Range Descending() const { return Descend(std::nullopt); }
  // Returns the entries whose keys are not higher than `key`, the highest key first.
  Range DescendingFrom(KeyIn key) const { return Descend(Encode(key)); }

 private:
  friend class DiskMap<Key, Value>;
  template <typename ActorClass>
  StateMap(ActorClass& actor, std::string name, const char* code)
      : map_(actor, std::move(name), code + MapKey<Key>::Code() + MapValue<Value>::kCode,
             StructOfValues()) {
    if constexpr (requires { typename ActorClass::ActorInterface; })
      (void)&internal::kSetsHasMaps<typename ActorClass::ActorInterface>;
  }
  static Entry EntryAt(const MapPosition& position, const UntypedStateMap& map) {
    std::string_view key = position.key();
    return {MapKey<Key>::Take(key, &map), MapValue<Value>::Decode(position.value(), map)};
  }
  static std::optional<capnp::StructSchema> StructOfValues() {
    if constexpr (requires { typename MapValue<Value>::Struct; })
      return capnp::Schema::from<typename MapValue<Value>::Struct>();
    return std::nullopt;
  }
  static std::string Encode(KeyIn key) {
    std::string bytes;
    MapKey<Key>::Append(key, bytes);
    return bytes;
  }
  Range Ascend(std::optional<std::string_view> from) const {
    return {Iterator(map_, map_.Seek(from, MapSearch::kAtOrAbove), MapSearch::kAbove), end()};
  }
  Range Descend(std::optional<std::string_view> from) const {
    return {Iterator(map_, map_.Seek(from, MapSearch::kAtOrBelow), MapSearch::kBelow), end()};
  }

  UntypedStateMap map_;
};

}  // namespace troupe
