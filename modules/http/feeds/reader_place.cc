#include "troupe/http/feeds/reader_place.h"

#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace troupe {

std::optional<ReaderPlace> ReaderPlace::Parse(const std::string& text) {
  const std::vector<std::string> parts = absl::StrSplit(text, absl::MaxSplits('-', 2));
  ReaderPlace out;
  if (parts.size() < 2 || !absl::SimpleAtoi(parts[0], &out.place.log) ||
      !absl::SimpleAtoi(parts[1], &out.place.next) || ++out.place.next == 0)
    return std::nullopt;
  if (parts.size() == 3 && !absl::SimpleHexAtoi(parts[2], &out.signature)) return std::nullopt;
  return out;
}

std::string ReaderPlace::ToString() const {
  if (signature == 0) return absl::StrCat(place.log, "-", place.next - 1);
  return absl::StrCat(place.log, "-", place.next - 1, "-", absl::Hex(signature, absl::kZeroPad16));
}

}  // namespace troupe
