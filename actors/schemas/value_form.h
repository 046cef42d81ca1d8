// ValueForm: what a struct of troupe.capnp stands for, such as a map or a time. This is for code
// that knows its schemas at run time only, and must show the values as generated code does.
//
// Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/time/time.h"
#include "capnp/dynamic.h"

namespace troupe {

enum class ValueForm : uint8_t { kPlain, kBox, kOptional, kMap, kSet, kTime, kDuration };

ValueForm FormOf(
    capnp::Type type);  // kPlain for all other types, also for those that are no struct.

// The fields by which these structs hold their contents.
capnp::StructSchema::Field InnerOf(capnp::StructSchema box_or_optional);
capnp::StructSchema::Field EntriesOf(capnp::StructSchema map_or_set);
capnp::StructSchema::Field EntryKeyOf(capnp::StructSchema map_or_set);  // A field of the entries.
capnp::StructSchema::Field EntryValueOf(capnp::StructSchema map);       // A field of the entries.

// Returns what is in a box, or else the argument.
capnp::Type Unboxed(capnp::Type type);
capnp::DynamicValue::Reader Unboxed(capnp::DynamicValue::Reader value);

// Returns nothing if the optional is `none`.
std::optional<capnp::DynamicValue::Reader> ReadOptional(capnp::DynamicStruct::Reader optional);

// A Time is stored as the Duration since 1970, so these functions take the structs of both forms.
absl::Duration ReadSpan(capnp::DynamicStruct::Reader in);
void WriteSpan(absl::Duration span, capnp::DynamicStruct::Builder out);

// `form` is kTime or kDuration. A time is written as in RFC 3339, such as "2030-01-31T12:00:00Z",
// and a duration in seconds, such as "1.5s". The infinite ones are "Infinity" and "-Infinity".
std::string FormatSpan(ValueForm form, absl::Duration span);
// Also reads times with other offsets than Z, and durations such as "1h30m" or "250ms".
std::optional<absl::Duration> ParseSpan(ValueForm form, std::string_view text);
const char* ExpectedSpan(ValueForm form);  // Says in errors what ParseSpan() reads.

}  // namespace troupe
