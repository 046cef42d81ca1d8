// Stored forms: how plain C++ values lie in a Cap'n Proto message. With them, StateEditor compares
// an actor's `state_` with its saved bytes, without encoding it. Only for generated code.
//
// The generator composes a form as the schema composes the type: Troupe.Map(Text, List(UInt8)) has
// the form Map<Text, Numbers>. A form has two functions. IsSame() compares a value with what a
// saved pointer leads to. It runs for all values in each turn, so it is compiled for each type.
// Show() describes one level of a value as a Shape, for the code that all types share.
//
// Source: https://capnproto.org/encoding.html
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <iterator>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <typeinfo>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/time/time.h"
#include "troupe/actors/actor_hooks.h"
#include "troupe/actors/any_ref.h"

namespace troupe::form {

static_assert(std::endian::native == std::endian::little);

// ---- Pointers. The *tag* of a pointer is its kind and its size, without its offset.

using Word = uint64_t;
enum PointerKind : uint8_t { kStructPointer, kListPointer, kFarPointer, kRefPointer };
enum ItemSize : uint8_t { kNoBits, kOneBit, kOneByte, kOnePointer = 6, kOneStruct };
inline constexpr Word kOffsetBits = 0xFFFF'FFFC;

constexpr size_t WordsFor(size_t bytes) { return (bytes + sizeof(Word) - 1) / sizeof(Word); }
constexpr Word StructTag(Word data_words, Word pointers) {
  return data_words << 32 | pointers << 48;
}
constexpr Word ListTag(Word item_size, Word count) {
  return kListPointer | item_size << 32 | count << 35;
}

// A large state is rarely in the cache, and the processor does not prefetch across pages by itself.
inline constexpr ptrdiff_t kAheadBytes = 1 << 10;
inline void Prefetch(const void* base, ptrdiff_t offset) {
  // NOLINTNEXTLINE(performance-no-int-to-ptr): the address need not lie within an object.
  __builtin_prefetch(reinterpret_cast<const void*>(reinterpret_cast<intptr_t>(base) + offset));
}

// ---- The saved message

struct Segment {
  const Word* begin;
  size_t words;
};

struct Place {
  const Word* at;
  const Segment* segment;
  Place operator+(size_t words) const { return {at + words, segment}; }
};

struct RefName {  // An entry of the table of refs (call.capnp).
  // Returns true if `pointer` is a ref with this name.
  bool IsAt(Word pointer, std::span<const RefName> table) const {
    const size_t index = pointer >> 32;
    return static_cast<uint32_t>(pointer) == kRefPointer && index < table.size() &&
           table[index].type == type && table[index].key == key;
  }

  uint64_t type = 0;
  std::string_view key;
};

// What the lists of a value count toward the limits of plain::Budget.
struct Load {
  size_t item_bytes = 0;
  size_t empty_items = 0;
  void operator+=(const Load& other) {
    item_bytes += other.item_bytes;
    empty_items += other.empty_items;
  }
};

// Where the entries of a large map were in memory at the last comparison. A loop over a tree waits
// for each node before it can ask for the next, but with these addresses it can prefetch them.
struct Trail {
  std::vector<const void*> entries;
  bool is_used = false;
};

// All its functions check their bounds, so the bytes may be malformed.
struct Saved {
  // Returns the pointer at `slot`. For a far pointer, moves `slot` to the landing pad first.
  Word Resolve(Place& slot) const {
    const Word pointer = *slot.at;
    const size_t id = pointer >> 32;
    const size_t offset = static_cast<uint32_t>(pointer) >> 3;
    if ((pointer & 7) != kFarPointer || id >= segments.size() || offset >= segments[id].words)
      return pointer;
    slot = {segments[id].begin + offset, &segments[id]};
    return *slot.at;
  }
  // Moves `slot`, which has `pointer`, to its target. Returns false unless that has room for
  // `words`.
  static bool Enter(Place& slot, Word pointer, size_t words) {
    const Segment& segment = *slot.segment;
    const auto at =
        static_cast<size_t>(slot.at - segment.begin + 1 + (static_cast<int32_t>(pointer) >> 2));
    if (at > segment.words || words > segment.words - at) return false;
    slot.at = segment.begin + at;
    return true;
  }
  // Moves `slot` to its target, if its pointer has this tag.
  bool Follow(Place& slot, Word tag, size_t words) const {
    const size_t id = *slot.at >> 32;
    if ((*slot.at & 7) == kFarPointer && id < segments.size()) {
      // A shortcut for the items of long lists, whose targets follow their landing pads.
      const Segment& segment = segments[id];
      const size_t offset = static_cast<uint32_t>(*slot.at) >> 3;
      if (offset + words < segment.words && segment.begin[offset] == tag) [[likely]] {
        slot = {segment.begin + offset + 1, &segment};
        Prefetch(slot.at, kAheadBytes);
        return true;
      }
    }
    const Word pointer = Resolve(slot);
    return (pointer & ~kOffsetBits) == tag && Enter(slot, pointer, words);
  }
  const void** TrailOf(const void* map, size_t entries) const;

  std::span<const Segment> segments;
  std::span<const RefName> refs = {};
  std::map<const void*, Trail>* trails = nullptr;
  Load load = {};  // Of the values that were compared. A value may count more than once.
};

// ---- Values, for code that does not know their types

class Items;
struct Part;

// One level of a value. All that it refers to lives only during the call that shows it.
struct Shape {
  enum class Kind : uint8_t { kNull, kStruct, kBytes, kItems, kRef, kOpaque };
  Kind kind = Kind::kNull;
  Word tag = 0;
  size_t words = 0;             // The size of the pointer's target.
  std::string_view bytes = {};  // The numbers of a struct, or a text or list of numbers.
  std::span<const Part> parts = {};
  Items* items = nullptr;
  size_t count = 0;   // Of the items.
  Word item_tag = 0;  // As of a struct.
  RefName ref = {};
  Load load = {};
};
using See = absl::FunctionRef<void(const Shape&)>;

struct Part {  // The target of a pointer. `show` is null for a null pointer.
  template <typename Form, typename Value>
  static Part Of(const Value& value) {
    return {[](const void* own, See see) { Form::Show(*static_cast<const Value*>(own), see); },
            &value};
  }
  void Show(See see) const { show(value, see); }

  void (*show)(const void*, See) = nullptr;
  const void* value = nullptr;
};

// The items of a list of structs or pointers. A pointer appears as a struct with only that field.
// For a map, a call is fast if it begins near where the last one began, or CountSame() ended.
class Items {
 public:
  // Returns how many items from `index` on equal the saved ones from `saved_item` on, up to `most`.
  virtual size_t CountSame(size_t index, Place saved_item, size_t most, Saved& saved) = 0;
  virtual void Show(size_t index, See see) = 0;

 protected:
  ~Items() = default;
};

// ---- Structs

template <typename Value>
void PutNumber(Word* data, size_t offset, Value value, Word default_bits) {
  constexpr size_t kBits = std::is_same_v<Value, bool> ? 1 : 8 * sizeof value;
  Word bits = 0;
  std::memcpy(&bits, &value, sizeof value);
  data[offset * kBits / 64] |= (bits ^ default_bits) << (offset * kBits % 64);
}

// The base of all forms that are structs. Form::ListFields(value, out) calls out.Number() with the
// offset of each number, in multiples of its size, and out.Pointer() with the index of each
// pointer. It leaves out the members that a union does not hold.
template <typename Form, size_t kDataWords, size_t kPointers>
struct Record {
  static constexpr Word kTag = StructTag(kDataWords, kPointers);
  static constexpr size_t kWords = kDataWords + kPointers;

  static bool IsSame(const auto& value, Place slot, Saved& saved) {
    return saved.Follow(slot, kTag, kWords) && HasSameFields(value, slot, saved);
  }
  static bool HasSameFields(const auto& value, Place body, Saved& saved) {
    Comparison out{{}, body + kDataWords, saved};
    Form::ListFields(value, out);
    if (!out.is_same || std::memcmp(out.data, body.at, kDataWords * sizeof(Word)) != 0)
      return false;
    const Word* const pointers = out.pointers.at;
    return out.listed == kPointers ||
           std::cmp_equal(std::count(pointers, pointers + kPointers, Word{0}),
                          kPointers - out.listed + out.nulls);
  }
  static void Show(const auto& value, See see) {
    Listing out;
    Form::ListFields(value, out);
    see({.kind = Shape::Kind::kStruct,
         .tag = kTag,
         .words = kWords,
         .bytes = {reinterpret_cast<const char*>(out.data), kDataWords * sizeof(Word)},
         .parts = out.parts});
  }

 private:
  struct DataSection {
    void Number(size_t offset, auto value, Word default_bits = 0) {
      PutNumber(data, offset, value, default_bits);
    }
    Word data[std::max<size_t>(kDataWords, 1)] = {};
  };
  struct Comparison : DataSection {
    template <typename Target>
    void Pointer(size_t index, const auto& value) {
      ++listed;
      nulls += pointers.at[index] == 0;
      is_same = is_same && Target::IsSame(value, pointers + index, saved);
    }
    Place pointers;
    Saved& saved;
    uint16_t listed = 0;
    uint16_t nulls = 0;  // Among the listed pointers. All others must be null.
    bool is_same = true;
  };
  struct Listing : DataSection {
    template <typename Target>
    void Pointer(size_t index, const auto& value) {
      parts[index] = Part::Of<Target>(value);
    }
    std::array<Part, kPointers> parts = {};
  };
};

template <size_t kDataWords, size_t kPointers>
struct Struct
    : Record<Struct<kDataWords, kPointers>, kDataWords, kPointers> {  // A generated Value.
  static void ListFields(const auto& value, auto& out) { value.ListFields_(out); }
};

struct Boxed : Record<Boxed, 1, 0> {
  static void ListFields(auto number, auto& out) { out.Number(0, number); }
};

template <typename Item>
struct Optional : Record<Optional<Item>, 1, 1> {
  static void ListFields(const auto& value, auto& out) {
    out.Number(0, static_cast<uint16_t>(value.has_value()));
    if (value) out.template Pointer<Item>(0, *value);
  }
};

struct Time : Record<Time, 2, 0> {  // Also a duration.
  static void ListFields(absl::Duration duration, auto& out) {
    ListFields(absl::UnixEpoch() + duration, out);
  }
  static void ListFields(absl::Time time, auto& out) {
    const timespec parts = absl::ToTimespec(time);
    const bool is_infinite = parts.tv_sec == INT64_MAX || parts.tv_sec == INT64_MIN;
    out.Number(0, int64_t{parts.tv_sec});
    out.Number(2, static_cast<uint32_t>(is_infinite ? 0 : parts.tv_nsec));
  }
};

// Lets `write` initialize a struct without pointers, and copies that struct to `data`.
void WriteNumbers(absl::FunctionRef<void(MessageRoot&)> write, std::span<Word> data);

// A class of the user ($Troupe.cppClass) for a struct without pointers.
template <typename Builder, size_t kDataWords>
struct Class : Record<Class<Builder, kDataWords>, kDataWords, 0> {
  static void ListFields(const auto& value, auto& out) {
    WriteNumbers([&](MessageRoot& root) { value.Write(root.Init<typename Builder::Builds>()); },
                 {out.data, kDataWords});
  }
};

// A class of the user for a struct with pointers. Only its own Write() can encode it.
struct Opaque {
  static bool IsSame(const auto&, Place, Saved&) { return false; }
  static void Show(const auto&, See see) { see({.kind = Shape::Kind::kOpaque}); }
};

struct Ref {
  static bool IsSame(const AnyRef& ref, Place slot, Saved& saved) {
    if (IsNull(ref)) return *slot.at == 0;
    return RefName{ref.id().type, ref.key()}.IsAt(*slot.at, saved.refs);
  }
  static void Show(const AnyRef& ref, See see) {
    see({.kind = IsNull(ref) ? Shape::Kind::kNull : Shape::Kind::kRef,
         .ref = {ref.id().type, ref.key()}});
  }
  static bool IsNull(const AnyRef& ref) { return !ref || ref.origin_.get() == nullptr; }
};

// ---- Texts, and lists of numbers

// The base of these forms. Form::ShapeOf(value) returns a shape of the kind kBytes.
template <typename Form>
struct Bytes {
  static bool IsSame(const auto& value, Place slot, Saved& saved) {
    const Shape shape = Form::ShapeOf(value);
    saved.load += shape.load;
    return saved.Follow(slot, shape.tag, shape.words) && Equals(shape.bytes, slot.at);
  }
  static void Show(const auto& value, See see) { see(Form::ShapeOf(value)); }

 protected:
  static Shape Of(Word item_size, size_t count, std::string_view bytes, Load load = {}) {
    return {.kind = Shape::Kind::kBytes,
            .tag = ListTag(item_size, count),
            .words = WordsFor(bytes.size()),
            .bytes = bytes,
            .load = load};
  }

 private:
  // Most texts are short, and a call of memcmp() would take longer than comparing them.
  static bool Equals(std::string_view bytes, const Word* saved) {
    const char* const other = reinterpret_cast<const char*>(saved);
    const size_t size = bytes.size();
    if (size < 8 || size > 32) return bytes == std::string_view(other, size);
    const auto is_same_at = [&](size_t at) {
      return std::memcmp(bytes.data() + at, other + at, 8) == 0;
    };
    return is_same_at(0) && is_same_at(size - 8) &&
           (size <= 16 || (is_same_at(8) && is_same_at(size - 16)));
  }
};

struct Text : Bytes<Text> {
  static Shape ShapeOf(const std::string& text) {
    return Of(kOneByte, text.size() + 1, {text.c_str(), text.size() + 1});
  }
};

struct Data : Bytes<Data> {
  static Shape ShapeOf(std::string_view data) { return Of(kOneByte, data.size(), data); }
};

struct Numbers : Bytes<Numbers> {  // Also a list of enums.
  template <typename Number>
  static Shape ShapeOf(const std::vector<Number>& list) {
    const size_t bytes = list.size() * sizeof(Number);
    return Of(kOneByte + std::countr_zero(sizeof(Number)), list.size(),
              {reinterpret_cast<const char*>(list.data()), bytes}, {.item_bytes = bytes});
  }
};

struct Voids : Bytes<Voids> {
  static Shape ShapeOf(const auto& list) {
    return Of(kNoBits, list.size(), {}, {.item_bytes = list.size(), .empty_items = list.size()});
  }
};

struct Bools : Bytes<Bools> {
  struct Packed {
    explicit Packed(const std::vector<bool>& list);
    size_t count;
    std::string bytes;
  };
  static bool IsSame(const std::vector<bool>& list, Place slot, Saved& saved) {
    return Bytes::IsSame(Packed(list), slot, saved);
  }
  static void Show(const std::vector<bool>& list, See see) { Bytes::Show(Packed(list), see); }
  static Shape ShapeOf(const Packed& list) {
    return Of(kOneBit, list.count, list.bytes, {.item_bytes = list.count});
  }
};

struct ActorRef : Record<ActorRef, 1, 1> {  // Also a RefName.
  static void ListFields(const auto& actor, auto& out) {
    out.Number(0, actor.type);
    out.template Pointer<Data>(0, actor.key);
  }
};

// ---- Other lists

inline constexpr size_t kTreeNodeBytes = 4 * sizeof(void*);  // What std::map adds to an entry.

template <typename Item, typename Range>
class ItemsOf final : public Items {
 public:
  static constexpr bool kIsTree = !std::contiguous_iterator<typename Range::const_iterator>;

  explicit ItemsOf(const Range& range)
      : range_(range), near_{range.begin(), 0}, far_{range.begin(), 0} {}

  // Nearly all the time goes here, so it has the code for an item, up to the lists in that item.
  [[gnu::flatten, gnu::noinline]] size_t CountSame(size_t index, Place saved_item, size_t most,
                                                   Saved& saved) override {
    const void** trail = nullptr;
    if (kIsTree && range_.size() >= kTrailedMin) trail = saved.TrailOf(&range_, range_.size());
    auto at = Seek(index);
    const size_t end = index + most;
    size_t next = index;
    for (; next < end; ++next, ++at, saved_item.at += Item::kWords) {
      Prefetch(saved_item.at, kAheadBytes);
      if constexpr (!kIsTree) {
        Prefetch(&*at, kAheadBytes);
      } else if (trail != nullptr) {
        if (trail[next] != &*at) trail[next] = &*at;
        const void* const later = trail[std::min(next + kAheadEntries, end - 1)];
        Prefetch(later, -ptrdiff_t{kTreeNodeBytes});
        Prefetch(later, sizeof *at - 1);
      }
      if (!Item::HasSameFields(*at, saved_item, saved)) break;
    }
    far_ = {at, next};
    return next - index;
  }
  void Show(size_t index, See see) override { Item::Show(*Seek(index), see); }

 private:
  static constexpr size_t kTrailedMin = 256;   // A smaller map is not worth looking up its trail.
  static constexpr size_t kAheadEntries = 16;  // Comparing them takes as long as a cache miss.

  struct Cursor {
    ptrdiff_t DistanceTo(size_t other) const { return static_cast<ptrdiff_t>(other - index); }
    typename Range::const_iterator at;
    size_t index;
  };
  auto Seek(size_t index) {
    if (std::abs(far_.DistanceTo(index)) < std::abs(near_.DistanceTo(index))) near_ = far_;
    near_ = {std::next(near_.at, near_.DistanceTo(index)), index};
    return near_.at;
  }

  const Range& range_;
  Cursor near_;  // Where the last call began.
  Cursor far_;   // Where the last CountSame() ended.
};

template <typename Item, ItemSize kSize = kOneStruct>
struct Structs {
  template <typename Range>
  static bool IsSame(const Range& range, Place slot, Saved& saved) {
    const Shape shape = ShapeOf(range, nullptr);
    saved.load += shape.load;
    if (!saved.Follow(slot, shape.tag, shape.words)) return false;
    if (kSize == kOneStruct && *slot.at++ != (Item::kTag | shape.count << 2)) return false;
    return range.empty() ||
           ItemsOf<Item, Range>(range).CountSame(0, slot, shape.count, saved) == shape.count;
  }
  template <typename Range>
  static void Show(const Range& range, See see) {
    ItemsOf<Item, Range> items(range);
    see(ShapeOf(range, &items));
  }

 private:
  template <typename Range>
  static Shape ShapeOf(const Range& range, Items* items) {
    const size_t count = range.size();
    const size_t item_bytes =
        sizeof(typename Range::value_type) + (ItemsOf<Item, Range>::kIsTree ? kTreeNodeBytes : 0);
    return {.kind = Shape::Kind::kItems,
            .tag = ListTag(kSize, count * Item::kWords),
            .words = count * Item::kWords + (kSize == kOneStruct ? 1 : 0),
            .items = items,
            .count = count,
            .item_tag = Item::kTag,
            .load = {count * item_bytes, Item::kWords == 0 ? count : 0}};
  }
};

template <typename Target>
struct Holder : Record<Holder<Target>, 0, 1> {  // A struct with only one pointer.
  static void ListFields(const auto& value, auto& out) { out.template Pointer<Target>(0, value); }
};

template <typename Key, typename Item>
struct Entry : Record<Entry<Key, Item>, 0, 2> {
  static void ListFields(const auto& entry, auto& out) {
    out.template Pointer<Key>(0, entry.first);
    out.template Pointer<Item>(1, entry.second);
  }
};

template <typename Item>
using Pointers = Structs<Holder<Item>, kOnePointer>;
template <typename Key, typename Item>
using Map = Holder<Structs<Entry<Key, Item>>>;
template <typename Key>
using Set = Holder<Structs<Holder<Key>>>;

// Returns the `state_` of `actor`, or nothing if the actor is of a subclass of `ActorClass`, which
// may have its own Save().
template <typename ActorClass>
Part PlainStateOf(const ActorHooks& actor) {
  struct Open : ActorClass::WithState {
    static auto Member() { return &Open::state_; }
  };
  if (typeid(actor) != typeid(ActorClass)) return {};
  const auto& own = static_cast<const typename ActorClass::WithState&>(actor);
  return Part::Of<typename ActorClass::ActorInterface::Actor::StateForm_>(own.*Open::Member());
}

}  // namespace troupe::form
