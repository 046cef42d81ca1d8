// Turns the results of steps and the arguments of compensations into bytes, and back.
//
// The types are bool, numbers, enums, strings, times, durations, refs and the generated values of
// structs, and optionals, pairs, tuples, vectors, sets and maps of these. The bytes are stored, so
// their format must never change. They do not say their type: a step records the TagOf() its type
// instead, so that a replay with another type is noticed. The cluster compares the schemas of the
// structs and enums in a tag, as it does those of a state. Pure. Only for workflow.h.
#pragma once

#include <bit>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "capnp/schema.h"
#include "troupe/actors/any_ref.h"
#include "troupe/actors/calls/ref_message.h"

namespace troupe::recorded {

// The structs and enums that the program's workflows may record. A function for workflows may serve
// any actor type, so all of them are part of the outline of each type that has workflows. The list
// is complete before main().
std::vector<capnp::Schema>& Schemas();
template <typename Schema>
inline const bool kIsRecorded = (Schemas().push_back(capnp::Schema::from<Schema>()), true);

// Struct<Money::Value> is Money.
template <typename Value, typename Reader>
capnp::FromReader<Reader>* StructOf(Value (*read)(Reader));
template <typename Value>
using Struct = std::remove_pointer_t<decltype(StructOf(&Value::Read))>;

template <typename Value>
std::string EncodeMessage(const Value& value) {
  OutgoingMessage message;
  value.Write(message.Init<Struct<Value>>());
  return std::string(message.Borrow().bytes());
}

// `origin` makes the calls of the refs in the value.
template <typename Value>
Value DecodeMessage(std::string_view bytes, kj::Own<CallOrigin> origin) {
  IncomingMessage message(Payload::Own(CopyWords(bytes)), kj::mv(origin));
  return Value::Read(message.root().getAs<Struct<Value>>());
}

void PutNumber(uint64_t number, std::string& out);
void PutText(std::string_view text, std::string& out);
void PutDuration(absl::Duration duration, std::string& out);
// These take their value from the front of `in`. They throw if it is too short.
uint64_t TakeNumber(std::string_view& in);
std::string_view TakeText(std::string_view& in);
absl::Duration TakeDuration(std::string_view& in);
[[noreturn]] void ThrowNarrowed(uint64_t number);

// The letters are part of the tags.
enum class Kind : char {
  kVoid = 'v',
  kInteger = 'n',
  kFloat = 'f',
  kText = 's',
  kTime = 't',
  kDuration = 'd',
  kRef = 'r',
  kActorId = 'a',
  kStruct = 'm',
  kOptional = 'o',
  kTuple = 'p',
  kList = 'l',  // Also a set, and a map, whose items are pairs.
};

template <typename T>
constexpr Kind KindOf() {
  if constexpr (std::is_void_v<T>) {
    return Kind::kVoid;
  } else if constexpr (std::is_integral_v<T> || std::is_enum_v<T>) {
    return Kind::kInteger;
  } else if constexpr (std::is_floating_point_v<T>) {
    return Kind::kFloat;
  } else if constexpr (std::is_convertible_v<T, std::string_view>) {
    return Kind::kText;
  } else if constexpr (std::is_same_v<T, absl::Time>) {
    return Kind::kTime;
  } else if constexpr (std::is_same_v<T, absl::Duration>) {
    return Kind::kDuration;
  } else if constexpr (std::derived_from<T, AnyRef>) {
    return Kind::kRef;
  } else if constexpr (std::is_same_v<T, ActorId>) {
    return Kind::kActorId;
  } else if constexpr (requires { typename Struct<T>; }) {
    return Kind::kStruct;
  } else if constexpr (requires(T value) { value.has_value(); }) {
    return Kind::kOptional;
  } else if constexpr (requires { std::tuple_size<T>::value; }) {
    return Kind::kTuple;
  } else {
    static_assert(
        requires(T items) { items.insert(items.end(), *items.begin()); },
        "a workflow can record numbers, strings, times, durations, refs and the Values "
        "of structs, and optionals, pairs, vectors, sets and maps of these. A step "
        "cannot wait, so it returns no Task");
    static_assert(
        !requires { typename T::hasher; },
        "a hash table has another order in a replay: use std::map or std::set");
    return Kind::kList;
  }
}

template <typename T>
std::string TagOf() {
  constexpr Kind kKind = KindOf<T>();
  std::string tag(1, static_cast<char>(kKind));
  if constexpr (kKind == Kind::kStruct) {
    (void)&kIsRecorded<Struct<T>>;
    PutNumber(capnp::typeId<Struct<T>>(), tag);
  }
  if constexpr (requires { capnp::schemas::EnumInfo<T>::typeId; }) (void)&kIsRecorded<T>;
  if constexpr (kKind == Kind::kOptional || kKind == Kind::kList)
    tag += TagOf<typename T::value_type>();
  if constexpr (kKind == Kind::kTuple) {
    [&]<size_t... kIndex>(std::index_sequence<kIndex...>) {
      ((tag += TagOf<std::remove_cv_t<std::tuple_element_t<kIndex, T>>>()), ...);
    }
    (std::make_index_sequence<std::tuple_size_v<T>>());
    tag += ')';
  }
  return tag;
}

template <typename T>
void Put(const T& value, std::string& out) {
  constexpr Kind kKind = KindOf<T>();
  if constexpr (kKind == Kind::kInteger) PutNumber(static_cast<uint64_t>(value), out);
  if constexpr (kKind == Kind::kFloat) PutNumber(std::bit_cast<uint64_t>(double{value}), out);
  if constexpr (kKind == Kind::kText) PutText(value, out);
  if constexpr (kKind == Kind::kTime) PutDuration(value - absl::UnixEpoch(), out);
  if constexpr (kKind == Kind::kDuration) PutDuration(value, out);
  if constexpr (kKind == Kind::kRef) Put(value.id(), out);
  if constexpr (kKind == Kind::kActorId) PutNumber(value.type, out), PutText(value.key, out);
  if constexpr (kKind == Kind::kStruct) PutText(EncodeMessage(value), out);
  if constexpr (kKind == Kind::kOptional) {
    PutNumber(value.has_value(), out);
    if (value.has_value()) Put(*value, out);
  }
  if constexpr (kKind == Kind::kTuple)
    std::apply([&](const auto&... items) { (Put(items, out), ...); }, value);
  if constexpr (kKind == Kind::kList) {
    PutNumber(value.size(), out);
    for (const auto& item : value) Put<typename T::value_type>(item, out);
  }
}

template <typename T>
T Take(std::string_view& in, [[maybe_unused]] const kj::Own<CallOrigin>& origin) {
  constexpr Kind kKind = KindOf<T>();
  static_assert(kKind != Kind::kText || std::is_same_v<T, std::string>,
                "use std::string, which owns its text");
  if constexpr (kKind == Kind::kInteger) {
    // All integers have one tag, so that a later build may widen them.
    const uint64_t number = TakeNumber(in);
    if (static_cast<uint64_t>(static_cast<T>(number)) != number) ThrowNarrowed(number);
    return static_cast<T>(number);
  }
  if constexpr (kKind == Kind::kFloat) return static_cast<T>(std::bit_cast<double>(TakeNumber(in)));
  if constexpr (kKind == Kind::kText) return T(TakeText(in));
  if constexpr (kKind == Kind::kTime) return absl::UnixEpoch() + TakeDuration(in);
  if constexpr (kKind == Kind::kDuration) return TakeDuration(in);
  if constexpr (kKind == Kind::kActorId) return {TakeNumber(in), std::string(TakeText(in))};
  if constexpr (kKind == Kind::kRef) {
    ActorId actor = Take<ActorId>(in, origin);
    return actor.type == 0 ? T() : T(Share(origin), std::move(actor), {});
  }
  if constexpr (kKind == Kind::kStruct) return DecodeMessage<T>(TakeText(in), Share(origin));
  if constexpr (kKind == Kind::kOptional)
    return TakeNumber(in) == 0 ? T() : T(Take<typename T::value_type>(in, origin));
  if constexpr (kKind == Kind::kTuple) {
    // Braces evaluate from left to right.
    return [&]<size_t... kIndex>(std::index_sequence<kIndex...>) {
      return T{Take<std::remove_cv_t<std::tuple_element_t<kIndex, T>>>(in, origin)...};
    }
    (std::make_index_sequence<std::tuple_size_v<T>>());
  }
  if constexpr (kKind == Kind::kList) {
    T items;
    for (uint64_t left = TakeNumber(in); left > 0; --left)
      items.insert(items.end(), Take<typename T::value_type>(in, origin));
    return items;
  }
}

template <typename T>
std::string Encode(const T& value) {
  std::string out;
  Put(value, out);
  return out;
}

template <typename Work>
std::string EncodeResultOf(Work work) {
  if constexpr (std::is_void_v<decltype(work())>) {
    return work(), "";
  } else {
    return Encode(work());
  }
}

// `origin` makes the calls of refs.
template <typename T>
T Decode([[maybe_unused]] std::string_view bytes, const kj::Own<CallOrigin>& origin = {}) {
  if constexpr (!std::is_void_v<T>) return Take<T>(bytes, origin);
}

}  // namespace troupe::recorded
