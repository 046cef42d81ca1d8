// The places of values in a Cap'n Proto message: the fields of structs and the elements of lists.
// A *source* is read, and a *target* is written. Fields and elements have the same functions, so
// that one template serves both.
//
// These use Cap'n Proto's layout classes, as its generated code does. Those check the bounds and
// the nesting of a message, but know no schema, so the offsets and types come from a JsonPlan.
#pragma once

#include <cstdint>

#include "capnp/any.h"
#include "capnp/dynamic.h"
#include "capnp/layout.h"
#include "troupe/actors/troupe.capnp.h"
#include "troupe/json/json_plan.h"

namespace troupe {

using RawStructReader = capnp::_::StructReader;
using RawStructBuilder = capnp::_::StructBuilder;
using RawListReader = capnp::_::ListReader;
using RawListBuilder = capnp::_::ListBuilder;

// Only a generated class gives its layout away. Which one does not matter.
inline RawStructReader RawStructOf(capnp::DynamicStruct::Reader value) {
  const capnp::AnyStruct::Reader any = value;
  return capnp::_::PointerHelpers<schema::Time>::getInternalReader(any.as<schema::Time>());
}
inline RawStructBuilder RawStructOf(capnp::DynamicStruct::Builder value) {
  capnp::AnyStruct::Builder any = value;
  return capnp::_::PointerHelpers<schema::Time>::getInternalBuilder(any.as<schema::Time>());
}

struct FieldSource {
  template <typename T>
  T Get() const {
    return parent.getDataField<T>(field.offset, static_cast<capnp::_::Mask<T>>(field.default_bits));
  }
  capnp::_::PointerReader Pointer() const { return parent.getPointerField(field.offset); }
  template <typename T>
  typename T::Reader Blob() const {
    return Pointer().getBlob<T>(field.default_bytes.begin(), field.default_bytes.size());
  }
  RawListReader List(const JsonPlan& element) const {
    return Pointer().getList(element.size_in_list, field.default_object);
  }
  RawStructReader Struct() const {
    return field.is_group ? parent : Pointer().getStruct(field.default_object);
  }

  const RawStructReader& parent;
  const JsonField& field;
};

struct ElementSource {
  template <typename T>
  T Get() const {
    return list.getDataElement<T>(index);
  }
  capnp::_::PointerReader Pointer() const { return list.getPointerElement(index); }
  template <typename T>
  typename T::Reader Blob() const {
    return Pointer().getBlob<T>(nullptr, 0);
  }
  RawListReader List(const JsonPlan& element) const {
    return Pointer().getList(element.size_in_list, nullptr);
  }
  RawStructReader Struct() const { return list.getStructElement(index); }

  const RawListReader& list;
  unsigned index;
};

struct FieldTarget {
  template <typename T>
  void Set(T value) const {
    parent.setDataField<T>(field.offset, value, static_cast<capnp::_::Mask<T>>(field.default_bits));
  }
  capnp::_::PointerBuilder Pointer() const { return parent.getPointerField(field.offset); }

  // Makes the field the member of its union that is set, if it is in one.
  void Select() const {
    if (field.is_in_union())
      parent.setDataField<uint16_t>(field.discriminant_offset, field.discriminant);
  }
  // Selects the field, and gives it its default value.
  void Clear() const {
    Select();
    switch (field.type->size_in_list) {
      case capnp::ElementSize::VOID:
        return;
      case capnp::ElementSize::BIT:
        return parent.setDataField<bool>(field.offset, false);
      case capnp::ElementSize::BYTE:
        return parent.setDataField<uint8_t>(field.offset, 0);
      case capnp::ElementSize::TWO_BYTES:
        return parent.setDataField<uint16_t>(field.offset, 0);
      case capnp::ElementSize::FOUR_BYTES:
        return parent.setDataField<uint32_t>(field.offset, 0);
      case capnp::ElementSize::EIGHT_BYTES:
        return parent.setDataField<uint64_t>(field.offset, 0);
      default:
        if (!field.is_group) return Pointer().clear();
    }
    const JsonPlan::Members& group = field.type->members();
    if (!group.of_union.empty()) FieldTarget{parent, *group.of_union[0]}.Clear();
    for (const JsonField* member : group.non_union) FieldTarget{parent, *member}.Clear();
  }

  RawStructBuilder& parent;
  const JsonField& field;
};

struct ElementTarget {
  template <typename T>
  void Set(T value) const {
    list.setDataElement<T>(index, value);
  }
  capnp::_::PointerBuilder Pointer() const { return list.getPointerElement(index); }

  RawListBuilder& list;
  unsigned index;
};

}  // namespace troupe
