// Codecs that copy plain C++ values out of Cap'n Proto messages, and into them. Only for the files
// that capnpc-troupe generates.
//
// The generator composes a codec as the schema composes the type: Troupe.Map(Text, List(UInt8)) has
// the codec plain::Map<plain::Bytes, plain::List<plain::Scalar<uint8_t>>>. Each codec has the C++
// type `Value`, a function Read(), and a Shape, which says how it is written.
#pragma once

#include <concepts>
#include <cstring>
#include <iosfwd>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "absl/time/time.h"
#include "capnp/any.h"
#include "capnp/blob.h"
#include "capnp/message.h"
#include "capnp/schema.h"
#include "troupe/actors/calls/any_capability.h"
#include "troupe/actors/containers.h"

namespace troupe {

inline std::string ToString(capnp::Text::Reader text) { return {text.begin(), text.size()}; }
inline std::string ToString(capnp::Data::Reader data) {
  const auto chars = data.asChars();
  return {chars.begin(), chars.size()};
}

// Room() returns the size that a field needs for a text or a list. Fill() copies a text into a
// field of this size.
unsigned Room(const auto& value) { return static_cast<unsigned>(value.size()); }
void Fill(auto out, std::string_view bytes) {
  if (!bytes.empty()) std::memcpy(out.begin(), bytes.data(), bytes.size());
}

namespace plain {

enum class Shape {
  kDirect,  // out.setField(Codec::ToWire(value))
  kSized,   // Codec::Write(value, out.initField(Codec::Size(value)))
  kStruct,  // Codec::Write(value, out.initField())
};

// Writes `value` into a field, given the field's functions init and set.
template <typename Codec>
void Put(const typename Codec::Value& value, [[maybe_unused]] auto init,
         [[maybe_unused]] auto set) {
  if constexpr (Codec::kShape == Shape::kDirect) set(Codec::ToWire(value));
  if constexpr (Codec::kShape == Shape::kSized) Codec::Write(value, init(Codec::Size(value)));
  if constexpr (Codec::kShape == Shape::kStruct) Codec::Write(value, init());
}

// Bounds the depth and the memory of one value with all values inside it, because a message of a
// few bytes can claim to have millions of items. A Budget lives while a struct or list is copied,
// and throws FAILED at a limit. The same limits hold for reading and for writing, so that an actor
// cannot save a state that it could never load.
class Budget {
 public:
  // `levels` is the number of Cap'n Proto's nesting levels that the struct or list takes.
  explicit Budget(unsigned levels);
  Budget(const Budget&) = delete;
  ~Budget();

  // Counts the items of a list, map or set. `item_bytes` is the size of one in memory.
  void CountItems(size_t items, size_t item_bytes) const;
  // Counts items that take no room in the message, and so cost its sender nothing.
  void CountEmptyItems(size_t items) const;

  // Counts a list of a message. `list` is its reader.
  template <typename Reader>
  void Count(Reader list, size_t item_bytes) const {
    if (list.size() == 0) return;
    using Item = decltype(list[0]);
    if constexpr (std::is_same_v<Item, capnp::Void>) {
      CountEmptyItems(list.size());
    } else if constexpr (requires { Item::Reads::_capnpPrivate::dataWordSize; }) {
      if (IsEmpty(list[0])) CountEmptyItems(list.size());  // All items have the same size.
    }
    CountItems(list.size(), item_bytes);
  }

 private:
  static bool IsEmpty(capnp::AnyStruct::Reader item);

  const unsigned levels_;
};

// Suspends the open Budget while it lives.
class Uncounted {
 public:
  Uncounted();
  Uncounted(const Uncounted&) = delete;
  ~Uncounted();

 private:
  const unsigned levels_;
  const size_t item_bytes_;
  const size_t empty_items_;
};

// Reads the default value that a schema gives to a field. Reading a struct begins with its
// defaults, but writing does not. If they counted, a state that was saved could be too large to
// load.
template <typename Codec>
auto ReadDefault(auto reader) {
  const Uncounted uncounted;
  return Codec::Read(reader);
}

template <typename Number>  // Also a bool or an enum.
struct Scalar {
  using Value = Number;
  static constexpr Shape kShape = Shape::kDirect;
  static Value Read(Value in) { return in; }
  static Value ToWire(Value value) { return value; }
};

struct Void {
  using Value = std::monostate;
  static constexpr Shape kShape = Shape::kDirect;
  static Value Read(capnp::Void) { return {}; }
  static capnp::Void ToWire(Value) { return {}; }
};

template <typename Ref>
struct TypedRef {
  using Value = Ref;
  static constexpr Shape kShape = Shape::kDirect;
  static Value Read(auto in) { return Value(kj::mv(in)); }
  static auto ToWire(const Value& ref) {
    return ToCapability(ref).template castAs<typename Ref::Interface>();
  }
};

template <typename Interface>
struct UntypedRef {
  using Value = AnyRef;
  static constexpr Shape kShape = Shape::kDirect;
  static Value Read(capnp::Capability::Client in) { return ToRef(kj::mv(in)); }
  static auto ToWire(const Value& ref) { return ToCapability(ref).template castAs<Interface>(); }
};

struct Bytes {  // Text and Data.
  using Value = std::string;
  static constexpr Shape kShape = Shape::kSized;
  static Value Read(auto in) { return ToString(in); }
  static unsigned Size(std::string_view bytes) { return Room(bytes); }
  static void Write(std::string_view bytes, auto out) { Fill(out, bytes); }
};

template <typename Item>
struct List {
  using Value = std::vector<typename Item::Value>;
  static constexpr Shape kShape = Shape::kSized;

  static Value Read(auto in) {
    const Budget budget(1);
    budget.Count(in, sizeof(typename Item::Value));
    Value items;
    items.reserve(in.size());
    for (auto item : in) items.push_back(Item::Read(kj::mv(item)));
    return items;
  }
  static unsigned Size(const Value& items) { return Room(items); }
  static void Write(const Value& items, auto out) {
    const Budget budget(1);
    budget.Count(out.asReader(), sizeof(typename Item::Value));
    for (unsigned i = 0; i < out.size(); ++i) {
      if constexpr (Item::kShape == Shape::kDirect) out.set(i, Item::ToWire(items[i]));
      if constexpr (Item::kShape == Shape::kStruct) Item::Write(items[i], out[i]);
      if constexpr (Item::kShape == Shape::kSized)
        Item::Write(items[i], out.init(i, Item::Size(items[i])));
    }
  }
};

template <typename Class>  // A generated Value, or another class with Read() and Write().
struct Struct {
  using Value = Class;
  static constexpr Shape kShape = Shape::kStruct;

  static Value Read(auto in) {
    const Budget budget(1);
    return Value::Read(in);
  }
  static void Write(const Value& value, auto out) {
    const Budget budget(1);
    value.Write(out);
  }
};

template <typename Number>
struct Boxed {
  using Value = Number;
  static constexpr Shape kShape = Shape::kStruct;
  static Value Read(auto in) { return in.getValue(); }
  static void Write(Value value, auto out) { out.setValue(value); }
};

inline constexpr size_t kTreeNodeBytes = 4 * sizeof(void*);  // What std::map adds to an entry.

template <typename Key>
void PutKey(const typename Key::Value& key, auto entry) {
  Put<Key>(
      key, [&](auto... size) { return entry.initKey(size...); },
      [&](auto wire) { entry.setKey(kj::mv(wire)); });
}

template <typename Key, typename Item>
struct Map {
  using Value = troupe::Map<typename Key::Value, typename Item::Value>;
  static constexpr Shape kShape = Shape::kStruct;

  static Value Read(auto in) {
    const Budget budget(3);
    const auto entries = in.getEntries();
    budget.Count(entries, sizeof(typename Value::value_type) + kTreeNodeBytes);
    Value map;
    for (auto entry : entries)  // With the hint, entries that are in order need no search.
      map.insert_or_assign(map.end(), Key::Read(entry.getKey()), Item::Read(entry.getValue()));
    return map;
  }
  static void Write(const Value& map, auto out) {
    const Budget budget(3);
    budget.CountItems(map.size(), sizeof(typename Value::value_type) + kTreeNodeBytes);
    auto entries = out.initEntries(Room(map));
    unsigned i = 0;
    for (const auto& [key, item] : map) {
      auto entry = entries[i++];
      PutKey<Key>(key, entry);
      Put<Item>(
          item, [&](auto... size) { return entry.initValue(size...); },
          [&](auto wire) { entry.setValue(kj::mv(wire)); });
    }
  }
};

template <typename Key>
struct Set {
  using Value = troupe::Set<typename Key::Value>;
  static constexpr Shape kShape = Shape::kStruct;

  static Value Read(auto in) {
    const Budget budget(3);
    const auto entries = in.getEntries();
    budget.Count(entries, sizeof(typename Key::Value) + kTreeNodeBytes);
    Value set;
    for (auto entry : entries) set.insert(set.end(), Key::Read(entry.getKey()));
    return set;
  }
  static void Write(const Value& set, auto out) {
    const Budget budget(3);
    budget.CountItems(set.size(), sizeof(typename Key::Value) + kTreeNodeBytes);
    auto entries = out.initEntries(Room(set));
    unsigned i = 0;
    for (const auto& key : set) PutKey<Key>(key, entries[i++]);
  }
};

template <typename Item>
struct Optional {
  using Value = std::optional<typename Item::Value>;
  static constexpr Shape kShape = Shape::kStruct;

  static Value Read(auto in) {
    if (!in.isSome()) return std::nullopt;
    const Budget budget(1);
    return Value(std::in_place, Item::Read(in.getSome()));
  }
  static void Write(const Value& value, auto out) {
    if (!value) return;
    const Budget budget(1);
    Put<Item>(
        *value, [&](auto... size) { return out.initSome(size...); },
        [&](auto wire) { out.setSome(kj::mv(wire)); });
  }
};

// The default argument for an optional whose type is defined further down in the generated header.
// As a template, it makes the compiler wait for a call before it converts the result.
template <typename>
constexpr std::nullopt_t None() {
  return std::nullopt;
}

struct Time {
  using Value = absl::Time;
  static constexpr Shape kShape = Shape::kStruct;
  static Value Read(schema::Time::Reader in);
  static void Write(Value time, schema::Time::Builder out);
};

struct Duration {
  using Value = absl::Duration;
  static constexpr Shape kShape = Shape::kStruct;
  static Value Read(schema::Duration::Reader in);
  static void Write(Value duration, schema::Duration::Builder out);
};

struct ActorRef {
  using Value = ActorId;
  static constexpr Shape kShape = Shape::kStruct;
  static Value Read(schema::ActorRef::Reader in) { return ReadActor(in); }
  static void Write(const Value& actor, schema::ActorRef::Builder out) { WriteActor(actor, out); }
};

// Both throw FAILED. `member` is a name such as "Shape.circle", and `type` one such as "Shape".
[[noreturn]] void ThrowNotChosen(const char* member);
[[noreturn]] void ThrowUnknownMember(const char* type);

// The storage of a union in a generated Value. It holds one of `Members`, or only the number of a
// member that a newer schema has added.
template <typename... Members>
class Union {
 public:
  Union() = default;
  Union(std::in_place_t, std::variant_alternative_t<0, std::variant<Members...>> first)
      : member_(std::in_place_index<0>, std::move(first)) {}

  uint16_t which() const {
    const auto* unknown = std::get_if<sizeof...(Members)>(&member_);
    return unknown != nullptr ? *unknown : static_cast<uint16_t>(member_.index());
  }

  template <size_t kIndex>
  const auto& Get(const char* name) const {
    if (member_.index() != kIndex) ThrowNotChosen(name);
    return *std::get_if<kIndex>(&member_);
  }
  template <size_t kIndex>
  auto& Get(const char* name) {
    if (member_.index() != kIndex) ThrowNotChosen(name);
    return *std::get_if<kIndex>(&member_);
  }

  template <size_t kIndex>
  auto& Set(auto&&... value) {
    return member_.template emplace<kIndex>(std::forward<decltype(value)>(value)...);
  }
  void SetUnknown(uint16_t which) { Set<sizeof...(Members)>(which); }

  friend bool operator==(const Union&, const Union&) = default;

 private:
  std::variant<Members..., uint16_t> member_;
};

std::string TextOfRoot(capnp::MessageBuilder& message, capnp::StructSchema schema);

// Prints a generated Value as Cap'n Proto prints its struct, for example for a failed test. Hides
// the fields with $Troupe.secret.
template <typename Wire, typename Stream>
Stream& Print(Stream& out, const auto& value) {
  capnp::MallocMessageBuilder message;
  auto root = message.initRoot<Wire>();
  value.Write(root);
  out << TextOfRoot(message, capnp::Schema::from<Wire>());
  return out;
}

}  // namespace plain
}  // namespace troupe
