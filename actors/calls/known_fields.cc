#include "troupe/actors/calls/known_fields.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/ref_message.h"

// The layout of structs: https://capnproto.org/encoding.html

namespace troupe {
namespace known_fields {
namespace {

// Generic structs can nest without end, as `struct T(X) { next @0 :T(List(X)); }` does.
constexpr size_t kStructsMax = 4096;

uint16_t ReadTag(capnp::AnyStruct::Reader in, uint32_t offset) {
  const auto data = in.getDataSection();
  const size_t at = size_t{offset} * 2;
  return at + 2 <= data.size() ? static_cast<uint16_t>(data[at] | data[at + 1] << 8) : 0;
}

bool Selects(const auto& tags, capnp::AnyStruct::Reader in) {
  return std::ranges::all_of(tags, [&](auto tag) { return ReadTag(in, tag.offset) == tag.value; });
}

void MarkBits(std::vector<uint8_t>& bits, size_t offset, size_t width) {
  for (size_t bit = offset * width; bit < (offset + 1) * width; ++bit)
    bits.at(bit / 8) |= static_cast<uint8_t>(1 << bit % 8);
}

size_t WidthOf(capnp::Type type) {  // In bits. 0 for pointers.
  static constexpr uint8_t kBits[] = {0, 1, 8, 16, 32, 64, 8, 16, 32, 64, 32, 64};  // Type::Which
  const auto which = static_cast<size_t>(type.which());
  return type.isEnum() ? 16 : which < std::size(kBits) ? kBits[which] : 0;
}

// Returns " of `Item`". The structs of parameters and results have no name that a user knows.
std::string OfName(capnp::Schema schema) {
  const std::string name = schema.getShortDisplayName().cStr();
  return name.find('$') == name.npos ? absl::StrCat(" of `", name, "`") : "";
}

capnp::AnyPointer::Reader PointerOf(capnp::AnyStruct::Reader in, uint32_t index) {
  auto pointers = in.getPointerSection();
  return index < pointers.size() ? pointers[index] : capnp::AnyPointer::Reader();
}

// The type is unknown, so a list with one byte of zero passes for an empty text.
bool HasValue(capnp::AnyPointer::Reader pointer) {
  if (pointer.isStruct()) {
    auto in = pointer.getAs<capnp::AnyStruct>();
    for (const auto inner : in.getPointerSection()) {
      if (HasValue(inner)) return true;
    }
    return std::ranges::any_of(in.getDataSection(), [](kj::byte byte) { return byte != 0; });
  }
  if (!pointer.isList()) return !pointer.isNull();
  const auto list = pointer.getAs<capnp::AnyList>();
  if (list.size() != 1) return list.size() > 0;
  return list.getElementSize() != capnp::ElementSize::BYTE || list.getRawBytes()[0] != 0;
}

}  // namespace
}  // namespace known_fields

KnownFields::KnownFields(capnp::StructSchema schema) {
  IndexOf(schema);
  for (size_t i = 0; i < structs_.size(); ++i) {  // Describing one adds those that it uses.
    Struct one = structs_[i];
    if (one.type.isStruct()) {
      one.schema = one.type.asStruct();
      one.what = "a field" + known_fields::OfName(one.schema);
      one.bits.resize(size_t{one.schema.getProto().getStruct().getDataWordCount()} * 8);
      one.pointer_count = one.schema.getProto().getStruct().getPointerCount();
      AddFields(one.schema, {}, one);
    } else {  // An element of a list of values reads as a struct with that one field.
      const size_t width = known_fields::WidthOf(one.type);
      one.what = "a field of the elements of a list";
      one.bits.assign(width / 8, 0xff);
      one.pointer_count = width == 0 && !one.type.isVoid();
      if (one.type.isEnum()) {
        one.choices.push_back({{},
                               0,
                               0,
                               one.type.asEnum().getEnumerants().size(),
                               "an enumerant" + known_fields::OfName(one.type.asEnum())});
      }
    }
    structs_[i] = std::move(one);
  }
}

size_t KnownFields::IndexOf(capnp::Type type) {
  const auto at = std::ranges::find_if(structs_, [&](auto& one) { return one.type == type; });
  if (at != structs_.end()) return static_cast<size_t>(at - structs_.begin());
  structs_.push_back({.schema = {}, .what = "", .type = type});
  return structs_.size() - 1;
}

// `schema` is the struct or one of its groups, and `tags` select that group.
void KnownFields::AddFields(capnp::StructSchema schema, const std::vector<Tag>& tags, Struct& out) {
  const auto layout = schema.getProto().getStruct();
  if (layout.getDiscriminantCount() > 0) {
    known_fields::MarkBits(out.bits, layout.getDiscriminantOffset(), 16);
    out.choices.push_back({tags, layout.getDiscriminantOffset(), 0, layout.getDiscriminantCount(),
                           "a member of a union" + known_fields::OfName(out.schema)});
  }
  for (const auto field : schema.getFields()) {
    std::vector<Tag> own = tags;
    const uint16_t tag = field.getProto().getDiscriminantValue();
    if (tag != capnp::schema::Field::NO_DISCRIMINANT)
      own.push_back({layout.getDiscriminantOffset(), tag});
    field.getProto().isGroup() ? AddFields(field.getType().asStruct(), own, out)
                               : AddField(field, own, out);
  }
}

void KnownFields::AddField(capnp::StructSchema::Field field, const std::vector<Tag>& tags,
                           Struct& out) {
  const auto slot = field.getProto().getSlot();
  capnp::Type type = field.getType();
  known_fields::MarkBits(out.bits, slot.getOffset(), known_fields::WidthOf(type));
  if (type.isEnum()) {
    out.choices.push_back({tags, slot.getOffset(), slot.getDefaultValue().getEnum(),
                           type.asEnum().getEnumerants().size(),
                           "an enumerant" + known_fields::OfName(type.asEnum())});
    return;
  }
  size_t lists = 0;
  for (; type.isList(); ++lists) type = type.asList().getElementType();
  const bool may_grow = type.isStruct() || (lists > 0 && !type.isBool() && !type.isAnyPointer());
  if (may_grow && structs_.size() < known_fields::kStructsMax)
    out.pointers.push_back({tags, slot.getOffset(), lists, IndexOf(type)});
}

std::optional<std::string> KnownFields::FindUnknown(const Payload& message) const {
  const std::string* found = nullptr;
  if (const auto plain = PlainMessage::Read(message.words())) {
    found = FindIn(structs_.front(), *plain);
  } else {
    (void)kj::runCatchingExceptions([&] {
      IncomingMessage in(Payload(nullptr, message.words()), {});
      found = FindIn(structs_.front(), in.Struct());
    });
  }
  return found == nullptr ? std::nullopt : std::optional(*found);
}

const std::string* KnownFields::FindIn(const Struct& layout, capnp::AnyStruct::Reader in) const {
  using namespace known_fields;
  const auto data = in.getDataSection();
  for (size_t i = 0; i < data.size(); ++i) {
    if ((data[i] & ~(i < layout.bits.size() ? layout.bits[i] : 0)) != 0) return &layout.what;
  }
  for (const Choice& choice : layout.choices) {
    const uint32_t value = ReadTag(in, choice.offset) ^ choice.mask;
    if (value >= choice.count && Selects(choice.tags, in)) return &choice.what;
  }
  auto pointers = in.getPointerSection();
  for (uint32_t i = layout.pointer_count; i < pointers.size(); ++i) {
    if (HasValue(pointers[i])) return &layout.what;
  }
  for (const Pointer& field : layout.pointers) {
    if (!Selects(field.tags, in)) continue;
    if (auto* found = FindBelow(structs_[field.inner], PointerOf(in, field.index), field.lists))
      return found;
  }
  return nullptr;
}

// The reader's limit on nesting bounds the recursion.
const std::string* KnownFields::FindBelow(const Struct& layout, capnp::AnyPointer::Reader in,
                                          size_t lists) const {
  if (in.isNull()) return nullptr;
  if (lists == 0) return FindIn(layout, in.getAs<capnp::AnyStruct>());
  const auto list = in.getAs<capnp::AnyList>();
  const bool has_plain_values = lists == 1 && !layout.type.isStruct() && !layout.type.isEnum();
  if (has_plain_values && list.getElementSize() != capnp::ElementSize::INLINE_COMPOSITE)
    return nullptr;
  for (const auto element : list.as<capnp::List<capnp::AnyStruct>>()) {
    // A list of lists reads as a list of structs with one pointer.
    auto* found = lists == 1 ? FindIn(layout, element)
                             : FindBelow(layout, known_fields::PointerOf(element, 0), lists - 1);
    if (found != nullptr) return found;
  }
  return nullptr;
}

}  // namespace troupe
