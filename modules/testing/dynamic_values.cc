#include "troupe/testing/dynamic_values.h"

namespace troupe::testing::internal {

Slot::Slot(capnp::DynamicStruct::Builder owner, capnp::StructSchema::Field field)
    : type_(field.getType()), struct_(owner), field_(field) {}

Slot::Slot(capnp::DynamicList::Builder owner, unsigned index)
    : type_(owner.getSchema().getElementType()), list_(owner), index_(index) {}

void Slot::Set(const capnp::DynamicValue::Reader& value) {
  if (FormOf(type_) == ValueForm::kBox) return InitStruct().set(InnerOf(type_.asStruct()), value);
  field_ ? struct_.set(*field_, value) : list_.set(index_, value);
}

void Slot::SetBytes(std::string_view bytes) {
  const std::string text(bytes);  // A Text needs a zero byte at its end.
  const capnp::Text::Reader reader(text.c_str(), text.size());
  type_.isData() ? Set(capnp::Data::Reader(reader.asBytes())) : Set(reader);
}

void Slot::SetRef(const AnyRef& ref) {
  if (type_.isInterface())
    return Set(ToCapability(ref).castAs<capnp::DynamicCapability>(type_.asInterface()));
  auto pointer = (field_ ? struct_.get(*field_) : list_[index_]).as<capnp::AnyPointer>();
  pointer.setAs<capnp::Capability>(ToCapability(ref));
}

capnp::DynamicStruct::Builder Slot::InitStruct() {
  return (field_ ? struct_.init(*field_) : list_[index_]).as<capnp::DynamicStruct>();
}

capnp::DynamicList::Builder Slot::InitList(size_t size) {
  const auto count = static_cast<unsigned>(size);
  return (field_ ? struct_.init(*field_, count) : list_.init(index_, count))
      .as<capnp::DynamicList>();
}

std::string ReadBytes(capnp::DynamicValue::Reader text_or_data) {
  const auto chars = text_or_data.as<capnp::Data>().asChars();
  return {chars.begin(), chars.size()};
}

AnyRef ReadRef(capnp::DynamicValue::Reader capability) {
  if (capability.getType() == capnp::DynamicValue::CAPABILITY)
    return ToRef(capability.as<capnp::DynamicCapability>());
  return ToRef(capability.as<capnp::AnyPointer>().getAs<capnp::Capability>());
}

}  // namespace troupe::testing::internal
