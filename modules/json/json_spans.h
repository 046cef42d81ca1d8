// Times and durations in JSON, which are the texts of FormatSpan() and ParseSpan() as strings.
//
// Abseil takes about a microsecond for a time, or as long as a dozen other values take together.
// So these functions convert the usual values themselves: times in UTC with years of four digits,
// and durations in seconds that are not negative.
//
// Pure. `form` is kTime or kDuration.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "troupe/actors/schemas/value_form.h"
#include "troupe/json/json_output.h"
#include "troupe/json/json_slots.h"

namespace troupe {

// The fields of a Troupe.Time or a Troupe.Duration.
struct StoredSpan {
  int64_t seconds = 0;
  uint32_t nanoseconds = 0;
};

std::optional<StoredSpan> ParseJsonSpan(ValueForm form, std::string_view text);
void StoreSpan(StoredSpan span, RawStructBuilder out);

void WriteJsonSpan(ValueForm form, const RawStructReader& span, JsonOutput& out);

}  // namespace troupe
