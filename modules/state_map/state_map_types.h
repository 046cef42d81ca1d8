// MapKey, MapValue: convert the keys and values of a StateMap (state_map.h) to bytes and back.
//
// Only StateMap uses these templates. The bytes are on disks and in backups, so the encodings must
// not change. The bytes of keys are sorted like the keys themselves. Each encoding has a code, by
// which troupe notices that a program reads a map with other types than the map was saved with.
#pragma once

#include <algorithm>
#include <bit>
#include <cmath>
#include <concepts>
#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "absl/time/time.h"
#include "capnp/any.h"
#include "capnp/capability.h"
#include "troupe/actors/names/big_endian.h"
#include "troupe/state_map/untyped_state_map.h"

namespace troupe {

// Throws if a program with a wider type has stored a number that does not fit. `map` is for
// the error, and may be null.
template <typename Number, typename Stored>
Number NarrowStored(Stored stored, const UntypedStateMap* map) {
  const auto number = static_cast<Number>(stored);
  if (static_cast<Stored>(number) != stored && !std::isnan(stored))
    UntypedStateMap::ThrowTooWide(map);
  return number;
}

// ---- Keys
//
// Append() writes a key. Take() removes a key from the front of `bytes`. `In` is the type by which
// callers pass a key.

template <typename Key>
struct MapKey {
  static_assert(sizeof(Key) == 0,
                "the key of a StateMap must be a std::string, an integer, an absl::Time, or a "
                "std::pair of keys");
};

// All integers take 8 bytes. The highest bit of a signed integer is inverted, so that negative
// numbers come first.
template <std::integral Key>
struct MapKey<Key> {
  using In = Key;
  static constexpr uint64_t kInverted = std::is_signed_v<Key> ? uint64_t{1} << 63 : 0;

  static std::string Code() { return std::is_signed_v<Key> ? "i" : "u"; }
  static void Append(In key, std::string& out) {
    out += ToBigEndian(static_cast<uint64_t>(key) ^ kInverted);
  }
  static Key Take(std::string_view& bytes, const UntypedStateMap* map = nullptr) {
    const std::string_view own = bytes.substr(0, 8);
    bytes.remove_prefix(own.size());
    return NarrowStored<Key>(FromBigEndian(own) ^ kInverted, map);
  }
};

// Seconds since 1970, and the quarters of nanoseconds beyond them, which is all that a time has.
// The extreme seconds stand for the infinities.
template <>
struct MapKey<absl::Time> {
  using In = absl::Time;
  static constexpr absl::Duration kSecond = absl::Seconds(1);
  static constexpr int64_t kQuartersOfSecond = 4'000'000'000;

  static std::string Code() { return "t"; }
  static void Append(In key, std::string& out) {
    const int64_t seconds = absl::ToUnixSeconds(key);
    const bool is_infinite = seconds == INT64_MAX || seconds == INT64_MIN;
    MapKey<int64_t>::Append(seconds, out);
    MapKey<int64_t>::Append(
        is_infinite ? 0 : (key - absl::FromUnixSeconds(seconds)) * kQuartersOfSecond / kSecond,
        out);
  }
  static absl::Time Take(std::string_view& bytes, const UntypedStateMap* = nullptr) {
    const int64_t seconds = MapKey<int64_t>::Take(bytes);
    const int64_t quarters = MapKey<int64_t>::Take(bytes);
    if (seconds == INT64_MAX) return absl::InfiniteFuture();
    if (seconds == INT64_MIN) return absl::InfinitePast();
    return absl::FromUnixSeconds(seconds) + kSecond * quarters / kQuartersOfSecond;
  }
};

// A string ends with the byte 0, so that another key can follow it in a pair. Within the string,
// the bytes 0 and 1 are written as 1 1 and 1 2.
template <>
struct MapKey<std::string> {
  using In = std::string_view;

  static std::string Code() { return "s"; }
  static void Append(In key, std::string& out) {
    for (const char byte : key) {
      const bool escaped = byte == 0 || byte == 1;
      if (escaped) out += '\1';
      out += static_cast<char>(byte + escaped);
    }
    out += '\0';
  }
  static std::string Take(std::string_view& bytes, const UntypedStateMap* = nullptr) {
    const std::string_view own = bytes.substr(0, bytes.find('\0'));
    bytes.remove_prefix(std::min(own.size() + 1, bytes.size()));
    std::string key;
    for (size_t i = 0; i < own.size(); ++i) {
      const bool escaped = own[i] == 1 && i + 1 < own.size();
      key += escaped ? static_cast<char>(own[++i] - 1) : own[i];
    }
    return key;
  }
};

template <typename First, typename Second>
struct MapKey<std::pair<First, Second>> {
  using In = const std::pair<First, Second>&;

  static std::string Code() { return MapKey<First>::Code() + MapKey<Second>::Code(); }
  static void Append(In key, std::string& out) {
    MapKey<First>::Append(key.first, out);
    MapKey<Second>::Append(key.second, out);
  }
  static std::pair<First, Second> Take(std::string_view& bytes,
                                       const UntypedStateMap* map = nullptr) {
    First first = MapKey<First>::Take(bytes, map);
    return {std::move(first), MapKey<Second>::Take(bytes, map)};
  }
};

// ---- Values
//
// `In` is the type by which callers pass a value, and `Out` the type in which they get it back.

template <typename Value>
struct MapValue {
  static_assert(sizeof(Value) == 0,
                "the value of a StateMap must be a std::string, a number, a Cap'n Proto struct, or "
                "the Value class of such a struct");
};

template <>
struct MapValue<std::string> {
  using In = std::string_view;
  using Out = std::string;
  static constexpr char kCode = 's';

  static std::string_view Encode(In value) { return value; }
  static Out Decode(std::string_view bytes, const UntypedStateMap&) { return Out(bytes); }
};

// Integers are written without their leading zero bytes.
template <std::integral Value>
struct MapValue<Value> {
  using In = Value;
  using Out = Value;
  static constexpr char kCode = std::is_signed_v<Value> ? 'i' : 'u';

  static std::string Encode(In value) {
    const auto bits = static_cast<uint64_t>(value);
    return ToBigEndian(bits).substr(static_cast<size_t>(std::countl_zero(bits)) / 8);
  }
  static Out Decode(std::string_view bytes, const UntypedStateMap& map) {
    return NarrowStored<Value>(FromBigEndian(bytes), &map);
  }
};

template <typename Value>
requires std::same_as<Value, double> || std::same_as<Value, float>
struct MapValue<Value> {
  using In = Value;
  using Out = Value;
  static constexpr char kCode = 'f';

  static std::string Encode(double value) { return ToBigEndian(std::bit_cast<uint64_t>(value)); }
  static Out Decode(std::string_view bytes, const UntypedStateMap& map) {
    return NarrowStored<Value>(std::bit_cast<double>(FromBigEndian(bytes)), &map);
  }
};

// A Cap'n Proto struct. A capnp::Response is a Reader that owns its message.
template <typename Value>
requires std::same_as<typename Value::Builder::Builds, Value>
struct MapValue<Value> {
  using Struct = Value;
  using In = typename Struct::Reader;
  using Out = capnp::Response<Struct>;
  static constexpr char kCode = 'm';

  static std::string Encode(In value) {
    return UntypedStateMap::EncodeMessage(
        [&](capnp::AnyPointer::Builder out) { out.setAs<Struct>(value); });
  }
  static Out Decode(std::string_view bytes, const UntypedStateMap& map) {
    auto message = map.DecodeMessage(bytes);
    return Out(message.root.getAs<Struct>(), kj::mv(message.owner));
  }
};

// Only for use in decltype: finds the Cap'n Proto struct that a function Write() writes.
template <typename Value, typename Builder>
typename Builder::Builds* StructWrittenBy(void (Value::*write)(Builder) const);

// A class with Read() and Write(), such as the generated class Money::Value. It is stored like its
// Cap'n Proto struct.
template <typename Value>
requires requires { StructWrittenBy(&Value::Write); }
struct MapValue<Value> {
  using Struct = std::remove_pointer_t<decltype(StructWrittenBy(&Value::Write))>;
  using In = const Value&;
  using Out = Value;
  static constexpr char kCode = MapValue<Struct>::kCode;

  static std::string Encode(In value) {
    return UntypedStateMap::EncodeMessage(
        [&](capnp::AnyPointer::Builder out) { value.Write(out.initAs<Struct>()); });
  }
  static Out Decode(std::string_view bytes, const UntypedStateMap& map) {
    return Value::Read(MapValue<Struct>::Decode(bytes, map));
  }
};

}  // namespace troupe
