// Preview: the module compute may change its API in a later release.
//
// Pairs: the keys and values that a MapReduce job (map_reduce.h) has stored in a blob.
//
//   for (auto [word, count] : pairs) std::cout << word << " " << count << "\n";
//
// A key is a std::string, a number, an enum, a std::array of keys, or a plain struct without
// padding. Numbers and enums sort by their values, and arrays element by element. Strings and
// structs sort by their bytes, as memcmp() does. A value is a std::string, a plain type, or
// NoValue.
//
// Format: each pair is the size of its key and the size of its value, both as varints, and then
// the bytes of both. Keys are encoded so that their bytes sort as the keys do.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <iterator>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "troupe/actors/names/varint.h"
#include "troupe/compute/blob.h"
#include "troupe/compute/rank_data.h"

namespace troupe {

struct NoValue {};  // The value of jobs that need only keys. Takes no bytes.

// The type in which functions get a key or a value: std::string_view for a std::string.
template <typename T>
using PassedAs = std::conditional_t<std::is_same_v<T, std::string>, std::string_view, T>;

namespace internal {

[[noreturn]] void ThrowBadPairs();

struct RawPair {
  std::string_view key;
  std::string_view value;
};

// Removes the first pair from `bytes`, and returns it. Throws FAILED if the pair is incomplete.
inline RawPair TakePair(std::string_view& bytes) {
  VarintReader in(bytes);
  const uint64_t key_bytes = in.Number();
  const uint64_t value_bytes = in.Number();
  const RawPair pair{in.Bytes(key_bytes), in.Bytes(value_bytes)};
  if (!in.ok()) ThrowBadPairs();
  bytes = in.rest();
  return pair;
}

void AppendPair(std::string& bytes, std::string_view key, std::string_view value);

template <typename T>
inline constexpr bool kIsStdArray = false;
template <typename T, size_t N>
inline constexpr bool kIsStdArray<std::array<T, N>> = true;

template <size_t kBytes>
using UnsignedOfSize = std::conditional_t<
    kBytes == 1, uint8_t,
    std::conditional_t<kBytes == 2, uint16_t, std::conditional_t<kBytes == 4, uint32_t, uint64_t>>>;

// Converts between a key of fixed size and sizeof(T) bytes that sort as the keys do.
template <typename T>
struct OrderedBytes {
  static_assert(PlainElement<T> && !std::is_same_v<T, std::string_view> &&
                    (std::is_arithmetic_v<T>
                         ? sizeof(T) <= 8
                         : kIsStdArray<T> || std::has_unique_object_representations_v<T>),
                "a key must be a std::string, a number of at most 8 bytes, an enum, a std::array "
                "of these, or a plain struct without padding and without floating-point members");
  using Bits = UnsignedOfSize<sizeof(T)>;
  static constexpr Bits kTop = Bits{1} << (8 * sizeof(Bits) - 1);
  // A char counts as a byte, so that an array of chars sorts like a string.
  static constexpr Bits kSign = std::is_signed_v<T> && !std::is_same_v<T, char> ? kTop : 0;

  static void Write(const T& key, char* out) {
    if constexpr (std::is_enum_v<T>) {
      OrderedBytes<std::underlying_type_t<T>>::Write(std::underlying_type_t<T>(key), out);
    } else if constexpr (kIsStdArray<T>) {
      using Element = typename T::value_type;
      for (const Element& element : key) {
        OrderedBytes<Element>::Write(element, std::exchange(out, out + sizeof(Element)));
      }
    } else if constexpr (std::is_arithmetic_v<T>) {
      Bits bits = std::bit_cast<Bits>(key == T{} ? T{} : key);  // -0.0 and 0.0 are one key.
      bits = std::is_floating_point_v<T> && (bits & kTop) ? ~bits : bits ^ kSign;
#pragma GCC unroll 8
      for (size_t i = 0; i < sizeof(T); ++i) out[i] = char(bits >> 8 * (sizeof(T) - 1 - i));
    } else {
      std::memcpy(out, &key, sizeof(T));
    }
  }
  static T Read(const char* in) {
    T key{};
    if constexpr (std::is_enum_v<T>) {
      key = T(OrderedBytes<std::underlying_type_t<T>>::Read(in));
    } else if constexpr (kIsStdArray<T>) {
      using Element = typename T::value_type;
      for (Element& element : key) {
        element = OrderedBytes<Element>::Read(std::exchange(in, in + sizeof(Element)));
      }
    } else if constexpr (std::is_arithmetic_v<T>) {
      Bits bits = 0;
#pragma GCC unroll 8
      for (size_t i = 0; i < sizeof(T); ++i) bits = Bits(bits << 8 | static_cast<uint8_t>(in[i]));
      bits = std::is_floating_point_v<T> && !(bits & kTop) ? ~bits : bits ^ kSign;
      key = std::bit_cast<T>(bits);
    } else {
      std::memcpy(&key, in, sizeof(T));
    }
    return key;
  }
};

// The bytes of a key, valid as long as this object and the key.
template <typename Key>
class EncodedKey {
 public:
  explicit EncodedKey(const Key& key) { OrderedBytes<Key>::Write(key, bytes_); }
  std::string_view bytes() const { return {bytes_, sizeof(Key)}; }
  static Key Decode(std::string_view bytes) {
    if (bytes.size() != sizeof(Key)) ThrowBadPairs();
    return OrderedBytes<Key>::Read(bytes.data());
  }

 private:
  char bytes_[sizeof(Key)];
};
template <>
class EncodedKey<std::string> {
 public:
  explicit EncodedKey(std::string_view key) : bytes_(key) {}
  std::string_view bytes() const { return bytes_; }
  static std::string_view Decode(std::string_view bytes) { return bytes; }

 private:
  std::string_view bytes_;
};

template <typename Value>
std::string_view ValueBytes(const PassedAs<Value>& value) {
  if constexpr (std::is_same_v<Value, std::string>) {
    return value;
  } else {
    static_assert(PlainElement<Value> && !std::is_same_v<Value, std::string_view>,
                  "a value must be a std::string, a plain type without pointers, or NoValue");
    return {reinterpret_cast<const char*>(&value), std::is_empty_v<Value> ? 0 : sizeof(Value)};
  }
}

template <typename Value>
PassedAs<Value> DecodeValue(std::string_view bytes) {
  PassedAs<Value> value{};
  if constexpr (std::is_same_v<Value, std::string>) {
    value = bytes;
  } else if constexpr (!std::is_empty_v<Value>) {
    if (bytes.size() != sizeof(Value)) ThrowBadPairs();
    std::memcpy(&value, bytes.data(), sizeof(Value));
  }
  return value;
}

}  // namespace internal

// A range of std::pair<PassedAs<Key>, PassedAs<Value>>. The views are valid as long as the Pairs
// object or a copy of it exists. Iterating throws FAILED if the bytes are no pairs of these types.
template <typename Key, typename Value>
class Pairs {
 public:
  class Iterator {
   public:
    using value_type = std::pair<PassedAs<Key>, PassedAs<Value>>;
    using difference_type = ptrdiff_t;

    explicit Iterator(std::string_view bytes = {}) : rest_(bytes) { ++*this; }
    value_type operator*() const {
      return {internal::EncodedKey<Key>::Decode(pair_.key),
              internal::DecodeValue<Value>(pair_.value)};
    }
    Iterator& operator++() {
      ended_ = rest_.empty();
      if (!ended_) pair_ = internal::TakePair(rest_);
      return *this;
    }
    void operator++(int) { ++*this; }
    bool operator==(std::default_sentinel_t) const { return ended_; }

   private:
    std::string_view rest_;
    internal::RawPair pair_;
    bool ended_;
  };

  explicit Pairs(SharedBytes bytes = {}) : bytes_(std::move(bytes)) {}
  Iterator begin() const { return Iterator(bytes_.text()); }
  std::default_sentinel_t end() const { return {}; }

 private:
  SharedBytes bytes_;
};

}  // namespace troupe
