// ToJson(), FromJson(): write and read the JSON of a web service, as structs of your schema.
//
//   const std::string body = troupe::ToJson(Charge::Value{.cents = 500, .note = note});
//   const auto payment = troupe::FromJson<Payment::Value>(answer.body);
//
// Both also take a std::vector of such values. They are pure, so a workflow may call them, and
// throw an Error that names the field. See docs/guide/web-services.md.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "capnp/any.h"
#include "capnp/schema.h"

namespace troupe {
namespace internal {

// Only for use in decltype.
template <typename Value, typename Builder>
typename Builder::Builds* StructOfJson(void (Value::*write)(Builder) const);
template <typename Value>
using JsonStruct = std::remove_pointer_t<decltype(StructOfJson(&Value::Write))>;

enum class JsonRoot : uint8_t { kObject, kList };
std::string WriteServiceJson(capnp::StructSchema schema,
                             const std::function<void(capnp::AnyPointer::Builder)>& write);
// Calls `read` for the object, or for each item of the list.
void ReadServiceJson(std::string_view json, JsonRoot root, capnp::StructSchema schema,
                     const std::function<void(capnp::AnyPointer::Reader)>& read);

}  // namespace internal

// Leaves out each Troupe.Optional that has no value. $Troupe.snakeCase and $Troupe.jsonName change
// the names.
template <typename Value, typename Struct = internal::JsonStruct<Value>>
std::string ToJson(const Value& value) {
  return internal::WriteServiceJson(
      capnp::Schema::from<Struct>(),
      [&value](capnp::AnyPointer::Builder out) { value.Write(out.initAs<Struct>()); });
}

template <typename Value>
std::string ToJson(const std::vector<Value>& values) {
  std::string out = "[";
  for (const Value& value : values) out.append(out.size() > 1 ? "," : "").append(ToJson(value));
  return out + "]";
}

// Skips the members that the struct lacks. A field that is missing or null keeps its default. A
// field `paidAt` also reads "paid_at", "paid-at" and "PaidAt".
template <typename Value, typename Struct = internal::JsonStruct<Value>>
Value FromJson(std::string_view json) {
  Value value;
  internal::ReadServiceJson(
      json, internal::JsonRoot::kObject, capnp::Schema::from<Struct>(),
      [&value](capnp::AnyPointer::Reader in) { value = Value::Read(in.getAs<Struct>()); });
  return value;
}

template <typename List, typename Value = typename List::value_type,
          typename Struct = internal::JsonStruct<Value>>
List FromJson(std::string_view json) {
  List values;
  internal::ReadServiceJson(json, internal::JsonRoot::kList, capnp::Schema::from<Struct>(),
                            [&values](capnp::AnyPointer::Reader in) {
                              values.push_back(Value::Read(in.getAs<Struct>()));
                            });
  return values;
}

}  // namespace troupe
