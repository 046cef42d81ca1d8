// CopyField(): copies one field between two structs of a state whose schema is known at run time.
//
// Pure.
#pragma once

#include "capnp/dynamic.h"

namespace troupe {

// Does nothing for a member of a union that is not set in `from`. A pointer that is null stays so.
inline void CopyField(capnp::StructSchema::Field field, capnp::DynamicStruct::Reader from,
                      capnp::DynamicStruct::Builder to) {
  if (field.getProto().getDiscriminantValue() != capnp::schema::Field::NO_DISCRIMINANT) {
    const kj::Maybe<capnp::StructSchema::Field> which = from.which();
    if (which == nullptr || KJ_ASSERT_NONNULL(which) != field) return;
  }
  if (field.getProto().isGroup()) {
    auto group = to.init(field).as<capnp::DynamicStruct>();
    for (const auto member : group.getSchema().getFields())
      CopyField(member, from.get(field).as<capnp::DynamicStruct>(), group);
  } else if (from.has(field)) {
    to.set(field, from.get(field));
  } else {
    to.clear(field);
  }
}

}  // namespace troupe
