#include "troupe/actors/schemas/value_form.h"

#include <utility>

namespace troupe {
namespace {

// Ids as in troupe.capnp.
constexpr std::pair<uint64_t, ValueForm> kFormsById[] = {
    {0xe8a1c5d27b3f6001, ValueForm::kMap},
    {0xe8a1c5d27b3f6003, ValueForm::kSet},
    {0xe8a1c5d27b3f6005, ValueForm::kOptional},
    {0xe8a1c5d27b3f6006, ValueForm::kTime},
    {0xe8a1c5d27b3f6007, ValueForm::kDuration}};
constexpr uint64_t kBoxedMark = 0xd3b8e61f7a4c9026;

constexpr absl::Duration kEndless = absl::InfiniteDuration();

capnp::StructSchema EntryOf(capnp::StructSchema map_or_set) {
  return EntriesOf(map_or_set).getType().asList().getStructElementType();
}

}  // namespace

ValueForm FormOf(capnp::Type type) {
  if (!type.isStruct()) return ValueForm::kPlain;
  const auto proto = type.asStruct().getProto();
  for (const auto& [id, form] : kFormsById) {
    if (proto.getId() == id) return form;
  }
  for (const auto annotation : proto.getAnnotations()) {
    if (annotation.getId() == kBoxedMark && proto.getStruct().getFields().size() == 1)
      return ValueForm::kBox;
  }
  return ValueForm::kPlain;
}

capnp::StructSchema::Field InnerOf(capnp::StructSchema box_or_optional) {
  const auto fields = box_or_optional.getFields();
  return fields[fields.size() - 1];
}
capnp::StructSchema::Field EntriesOf(capnp::StructSchema map_or_set) {
  return map_or_set.getFields()[0];
}
capnp::StructSchema::Field EntryKeyOf(capnp::StructSchema map_or_set) {
  return EntryOf(map_or_set).getFields()[0];
}
capnp::StructSchema::Field EntryValueOf(capnp::StructSchema map) {
  return EntryOf(map).getFields()[1];
}

capnp::Type Unboxed(capnp::Type type) {
  return FormOf(type) == ValueForm::kBox ? InnerOf(type.asStruct()).getType() : type;
}

capnp::DynamicValue::Reader Unboxed(capnp::DynamicValue::Reader value) {
  if (value.getType() != capnp::DynamicValue::STRUCT) return value;
  const auto box = value.as<capnp::DynamicStruct>();
  if (FormOf(box.getSchema()) != ValueForm::kBox) return value;
  return box.get(InnerOf(box.getSchema()));
}

std::optional<capnp::DynamicValue::Reader> ReadOptional(capnp::DynamicStruct::Reader optional) {
  const auto some = InnerOf(optional.getSchema());
  KJ_IF_MAYBE (member, optional.which()) {
    if (*member == some) return optional.get(some);
  }
  return std::nullopt;
}

absl::Duration ReadSpan(capnp::DynamicStruct::Reader in) {
  const auto fields = in.getSchema().getFields();
  const int64_t seconds = in.get(fields[0]).as<int64_t>();
  if (seconds == INT64_MAX || seconds == INT64_MIN) return seconds > 0 ? kEndless : -kEndless;
  return absl::Seconds(seconds) + absl::Nanoseconds(in.get(fields[1]).as<int64_t>());
}

void WriteSpan(absl::Duration span, capnp::DynamicStruct::Builder out) {
  const auto fields = out.getSchema().getFields();
  const int64_t seconds = absl::ToUnixSeconds(absl::UnixEpoch() + span);  // Rounds down.
  out.set(fields[0], seconds);
  if (seconds != INT64_MAX && seconds != INT64_MIN)
    out.set(fields[1], absl::ToInt64Nanoseconds(span - absl::Seconds(seconds)));
}

const char* ExpectedSpan(ValueForm form) {
  return form == ValueForm::kTime
             ? "a time with its offset (RFC 3339), such as \"2030-01-31T12:00:00Z\""
             : "a duration with its unit, such as \"1.5s\", \"250ms\" or \"1h30m\"";
}

}  // namespace troupe
