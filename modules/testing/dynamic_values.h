// Copies plain C++ values out of messages whose schema is known at run time only, and into them.
// So a FakeActor can take and return what the methods of an actor do (docs/guide/schemas.md).
//
// These functions throw if the C++ type does not fit the schema.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>

#include "absl/time/time.h"
#include "capnp/dynamic.h"
#include "troupe/actors/any_ref.h"
#include "troupe/actors/calls/any_capability.h"
#include "troupe/actors/schemas/value_form.h"
#include "troupe/runtime/error.h"

namespace troupe::testing::internal {

// A field of a struct or an item of a list, into which a value is written.
class Slot {
 public:
  Slot(capnp::DynamicStruct::Builder owner, capnp::StructSchema::Field field);
  Slot(capnp::DynamicList::Builder owner, unsigned index);

  void Set(const capnp::DynamicValue::Reader& value);  // Also fills a box.
  void SetBytes(std::string_view bytes);               // Of a Text or a Data.
  void SetRef(const AnyRef& ref);
  capnp::DynamicStruct::Builder InitStruct();
  capnp::DynamicList::Builder InitList(size_t size);

 private:
  capnp::Type type_;
  capnp::DynamicStruct::Builder struct_;
  std::optional<capnp::StructSchema::Field> field_;
  capnp::DynamicList::Builder list_;
  unsigned index_ = 0;
};

std::string ReadBytes(capnp::DynamicValue::Reader text_or_data);
AnyRef ReadRef(capnp::DynamicValue::Reader capability);

template <typename T>
concept IsOptional = std::is_same_v<T, std::optional<typename T::value_type>>;
template <typename T>
concept IsMapOrSet = requires {
  typename T::key_type;
};
template <typename T>
concept IsMap = requires {
  typename T::mapped_type;
};

// Only for decltype: the Cap'n Proto struct of a generated Value.
template <typename Value, typename Reader>
typename Reader::Reads* StructOf(Value (*read)(Reader));
template <typename Value>
using WireOf = std::remove_pointer_t<decltype(StructOf(&Value::Read))>;

template <typename T>
T ReadPlain(capnp::DynamicValue::Reader in) {
  if constexpr (std::is_arithmetic_v<T> || std::is_enum_v<T>) {
    return Unboxed(in).as<T>();
  } else if constexpr (std::is_same_v<T, std::string>) {
    return ReadBytes(in);
  } else if constexpr (std::is_same_v<T, absl::Duration>) {
    return ReadSpan(in.as<capnp::DynamicStruct>());
  } else if constexpr (std::is_same_v<T, absl::Time>) {
    return absl::UnixEpoch() + ReadSpan(in.as<capnp::DynamicStruct>());
  } else if constexpr (std::is_same_v<T, ActorId>) {
    return ReadActor(in.as<schema::ActorRef>());
  } else if constexpr (std::is_same_v<T, AnyRef>) {
    return ReadRef(in);
  } else if constexpr (std::is_base_of_v<AnyRef, T>) {
    return T(in.as<typename T::Interface>());
  } else if constexpr (IsOptional<T>) {
    const auto inner = ReadOptional(in.as<capnp::DynamicStruct>());
    return inner ? T(ReadPlain<typename T::value_type>(*inner)) : std::nullopt;
  } else if constexpr (IsMapOrSet<T>) {
    const auto whole = in.as<capnp::DynamicStruct>();
    const capnp::StructSchema schema = whole.getSchema();
    T out;
    for (auto item : whole.get(EntriesOf(schema)).as<capnp::DynamicList>()) {
      const auto entry = item.as<capnp::DynamicStruct>();
      auto key = ReadPlain<typename T::key_type>(entry.get(EntryKeyOf(schema)));
      if constexpr (IsMap<T>) {
        out[std::move(key)] = ReadPlain<typename T::mapped_type>(entry.get(EntryValueOf(schema)));
      } else {
        out.insert(std::move(key));
      }
    }
    return out;
  } else if constexpr (requires { typename T::value_type; }) {
    T out;
    for (auto item : in.as<capnp::DynamicList>())
      out.push_back(ReadPlain<typename T::value_type>(item));
    return out;
  } else {
    return T::Read(in.as<WireOf<T>>());
  }
}

template <typename T>
void WritePlain(const T& value, Slot out) {
  if constexpr (std::is_arithmetic_v<T> || std::is_enum_v<T>) {
    out.Set(value);
  } else if constexpr (std::is_convertible_v<T, std::string_view>) {
    out.SetBytes(value);
  } else if constexpr (std::is_same_v<T, absl::Duration>) {
    WriteSpan(value, out.InitStruct());
  } else if constexpr (std::is_same_v<T, absl::Time>) {
    WriteSpan(value - absl::UnixEpoch(), out.InitStruct());
  } else if constexpr (std::is_same_v<T, ActorId>) {
    WriteActor(value, out.InitStruct().as<schema::ActorRef>());
  } else if constexpr (std::is_base_of_v<AnyRef, T>) {
    out.SetRef(value);
  } else if constexpr (IsOptional<T>) {
    auto optional = out.InitStruct();
    if (value) WritePlain(*value, Slot(optional, InnerOf(optional.getSchema())));
  } else if constexpr (IsMapOrSet<T>) {
    auto whole = out.InitStruct();
    const capnp::StructSchema schema = whole.getSchema();
    auto entries = Slot(whole, EntriesOf(schema)).InitList(value.size());
    for (unsigned i = 0; const auto& item : value) {
      auto entry = Slot(entries, i++).InitStruct();
      if constexpr (IsMap<T>) {
        WritePlain(item.first, Slot(entry, EntryKeyOf(schema)));
        WritePlain(item.second, Slot(entry, EntryValueOf(schema)));
      } else {
        WritePlain(item, Slot(entry, EntryKeyOf(schema)));
      }
    }
  } else if constexpr (requires { typename T::value_type; }) {
    auto list = out.InitList(value.size());
    for (unsigned i = 0; i < list.size(); ++i)
      WritePlain<typename T::value_type>(value[i], Slot(list, i));
  } else {
    value.Write(out.InitStruct().as<WireOf<T>>());
  }
}

template <typename... T>
void WritePlainResults(const std::tuple<T...>& values, capnp::DynamicStruct::Builder results) {
  const auto fields = results.getSchema().getFields();
  if (fields.size() != sizeof...(T))
    troupe::internal::ThrowFailed("the method has another number of results");
  unsigned i = 0;
  std::apply([&](const T&... value) { (WritePlain(value, Slot(results, fields[i++])), ...); },
             values);
}

// `value` is the method's only result, or the struct that its schema names in place of results.
template <typename T>
void WritePlainResults(const T& value, capnp::DynamicStruct::Builder results) {
  if constexpr (requires { typename WireOf<T>; }) {
    if (results.getSchema().getProto().getId() == capnp::typeId<WireOf<T>>())
      return value.Write(results.as<WireOf<T>>());
  }
  const auto fields = results.getSchema().getFields();
  if (fields.size() != 1) troupe::internal::ThrowFailed("the method has another number of results");
  WritePlain(value, Slot(results, fields[0]));
}

}  // namespace troupe::testing::internal
