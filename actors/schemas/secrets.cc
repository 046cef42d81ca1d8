#include "troupe/actors/schemas/secrets.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace troupe {
namespace {

constexpr uint64_t kSecretAnnotation = 0xd3b8e61f7a4c9028;  // As in troupe.capnp.

// A struct may contain itself, so `seen` has those that were searched already. A generic struct is
// searched once for each list of arguments.
bool ContainsSecret(capnp::Type type, std::vector<capnp::StructSchema>& seen) {
  while (type.isList()) type = type.asList().getElementType();
  if (!type.isStruct() || std::ranges::count(seen, type.asStruct()) > 0) return false;
  for (const auto field : seen.emplace_back(type.asStruct()).getFields()) {
    if (IsSecret(field) || ContainsSecret(field.getType(), seen)) return true;
  }
  return false;
}

std::string TextOfValue(capnp::DynamicValue::Reader value, capnp::Type type);

std::string TextOfFields(capnp::DynamicStruct::Reader value) {
  std::vector<std::string> fields;
  for (const auto field : value.getSchema().getFields()) {
    if (!value.has(field)) continue;  // A null pointer, or another member of the union is set.
    fields.push_back(absl::StrCat(
        field.getProto().getName().cStr(), " = ",
        IsSecret(field) ? kHiddenSecret : TextOfValue(value.get(field), field.getType())));
  }
  return absl::StrCat("(", absl::StrJoin(fields, ", "), ")");
}

std::string TextOfValue(capnp::DynamicValue::Reader value, capnp::Type type) {
  if (type.isFloat32()) return kj::str(value.as<float>()).cStr();
  if (std::vector<capnp::StructSchema> seen; !ContainsSecret(type, seen))
    return kj::str(value).cStr();
  if (type.isStruct()) return TextOfFields(value.as<capnp::DynamicStruct>());
  std::vector<std::string> items;
  for (const auto item : value.as<capnp::DynamicList>())
    items.push_back(TextOfValue(item, type.asList().getElementType()));
  return absl::StrCat("[", absl::StrJoin(items, ", "), "]");
}

}  // namespace

bool IsSecret(capnp::StructSchema::Field field) {
  for (const auto annotation : field.getProto().getAnnotations()) {
    if (annotation.getId() == kSecretAnnotation) return true;
  }
  return false;
}

std::string TextWithoutSecrets(capnp::DynamicStruct::Reader value) {
  return TextOfValue(value, value.getSchema());
}

}  // namespace troupe
