// Turns the results of steps and the values of signals into bytes, and back.
//
// The types are void, bool, numbers, enums, strings, absl::Time, refs, and the generated values of
// structs. The bytes begin with a letter for the kind of type. Only for workflow.h.
#pragma once

#include <bit>
#include <string>
#include <string_view>
#include <type_traits>

#include "troupe/actors/any_ref.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/names/big_endian.h"

namespace troupe::recorded {

template <typename Value, typename Reader>
capnp::FromReader<Reader>* StructOf(Value (*read)(Reader));
template <typename Value>
using Struct = std::remove_pointer_t<decltype(StructOf(&Value::Read))>;

template <typename T>
constexpr char KindOf() {
  if constexpr (std::is_void_v<T>) {
    return 'v';
  } else if constexpr (std::is_integral_v<T> || std::is_enum_v<T>) {
    return 'n';
  } else if constexpr (std::is_floating_point_v<T>) {
    return 'f';
  } else if constexpr (std::is_convertible_v<T, std::string_view>) {
    return 's';
  } else if constexpr (std::is_same_v<T, absl::Time>) {
    return 't';
  } else if constexpr (std::derived_from<T, AnyRef>) {
    return 'r';
  } else {
    static_assert(
        requires { typename Struct<T>; },
        "a workflow can record a number, a string, an absl::Time, a ref, or the Value of "
        "a struct. A step cannot wait, so it returns no Task");
    return 'm';
  }
}

// Returns the bytes with which all values of this type begin.
template <typename T>
std::string TagOf() {
  std::string tag(1, KindOf<T>());
  if constexpr (KindOf<T>() == 'm') tag += ToBigEndian(capnp::typeId<Struct<T>>());
  return tag;
}

template <typename T>
std::string Encode(const T& value) {
  constexpr char kKind = KindOf<T>();
  std::string out = TagOf<T>();
  if constexpr (kKind == 'n') out += ToBigEndian(static_cast<uint64_t>(value));
  if constexpr (kKind == 'f') out += ToBigEndian(std::bit_cast<uint64_t>(double{value}));
  if constexpr (kKind == 's') out += value;
  if constexpr (kKind == 't') out += ToBigEndian(absl::ToUnixNanos(value));
  if constexpr (kKind == 'r') out += ToBigEndian(value.id().type) + value.key();
  if constexpr (kKind == 'm') {
    OutgoingMessage message;
    value.Write(message.Init<Struct<T>>());
    out += message.Borrow().bytes();
  }
  return out;
}

template <typename Work>
std::string EncodeResultOf(Work work) {
  if constexpr (std::is_void_v<decltype(work())>) {
    return work(), TagOf<void>();
  } else {
    return Encode(work());
  }
}

// `bytes` begin with TagOf<T>(). `origin` makes the calls of refs.
template <typename T>
T Decode(std::string_view bytes, [[maybe_unused]] kj::Own<CallOrigin> origin) {
  constexpr char kKind = KindOf<T>();
  static_assert(kKind != 's' || std::is_same_v<T, std::string>,
                "use std::string, which owns its text");
  bytes.remove_prefix(TagOf<T>().size());
  [[maybe_unused]] const uint64_t number = FromBigEndian(bytes.substr(0, 8));
  if constexpr (kKind == 'n') return static_cast<T>(number);
  if constexpr (kKind == 'f') return static_cast<T>(std::bit_cast<double>(number));
  if constexpr (kKind == 's') return T(bytes);
  if constexpr (kKind == 't') return absl::FromUnixNanos(static_cast<int64_t>(number));
  if constexpr (kKind == 'r')
    return number == 0 ? T() : T(kj::mv(origin), {number, std::string(bytes.substr(8))}, {});
  if constexpr (kKind == 'm') {
    IncomingMessage message(Payload::Own(CopyWords(bytes)), kj::mv(origin));
    return T::Read(message.root().getAs<Struct<T>>());
  }
}

}  // namespace troupe::recorded
