#include "troupe/actors/schemas/value_form.h"

#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"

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

std::string FormatSpan(ValueForm form, absl::Duration span) {
  if (absl::AbsDuration(span) == kEndless) return span == kEndless ? "Infinity" : "-Infinity";
  const bool is_time = form == ValueForm::kTime;
  const absl::Time time = absl::UnixEpoch() + (is_time ? span : absl::AbsDuration(span));
  const int64_t seconds = absl::ToUnixSeconds(time);
  // Some parsers take only 3, 6 or 9 digits after the point.
  std::string fraction =
      absl::StrFormat(".%09d", absl::ToInt64Nanoseconds(time - absl::FromUnixSeconds(seconds)));
  while (fraction.ends_with("000")) fraction.resize(fraction.size() - 3);
  if (fraction == ".") fraction.clear();
  if (!is_time) return absl::StrCat(span < absl::ZeroDuration() ? "-" : "", seconds, fraction, "s");
  return absl::StrCat(absl::FormatTime("%E4Y-%m-%dT%H:%M:%S", time, absl::UTCTimeZone()), fraction,
                      "Z");
}

std::optional<absl::Duration> ParseSpan(ValueForm form, std::string_view text) {
  if (text == "Infinity" || text == "-Infinity") return text[0] == '-' ? -kEndless : kEndless;
  const std::string copy(text);
  // Abseil would stop at a zero byte, and skip spaces.
  for (const char c : copy) {
    if (!absl::ascii_isgraph(c)) return std::nullopt;
  }
  absl::Duration span;
  if (form == ValueForm::kTime) {
    // Abseil would take the "30" of "30-01-31" for the year 30.
    absl::Time time;
    if (copy.find('-', 1) < 4 || !absl::ParseTime(absl::RFC3339_full, copy, &time, nullptr))
      return std::nullopt;
    span = time - absl::UnixEpoch();
  } else if (!absl::ParseDuration(copy, &span)) {
    return std::nullopt;
  }
  if (absl::AbsDuration(span) == kEndless) return std::nullopt;  // It has overflowed.
  return absl::Floor(span, absl::Nanoseconds(1));
}

const char* ExpectedSpan(ValueForm form) {
  return form == ValueForm::kTime
             ? "a time with its offset (RFC 3339), such as \"2030-01-31T12:00:00Z\""
             : "a duration with its unit, such as \"1.5s\", \"250ms\" or \"1h30m\"";
}

}  // namespace troupe
