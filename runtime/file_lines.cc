#include "troupe/runtime/file_lines.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"

namespace troupe {

std::vector<FileLine> LinesOfFile(std::string_view text) {
  constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
  if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
  const std::string plain = absl::StrReplaceAll(std::string(text), {{"\r\n", "\n"}, {"\r", "\n"}});
  std::vector<FileLine> lines;
  int number = 0;
  for (const absl::string_view line : absl::StrSplit(plain, '\n')) {
    ++number;
    if (absl::StripAsciiWhitespace(line).empty()) continue;
    const absl::string_view entry = absl::StripAsciiWhitespace(line.substr(0, line.find('#')));
    lines.push_back({number, std::string(line), std::string(entry)});
  }
  return lines;
}

std::string WhyTooDeepForToml(std::string_view text) {
  constexpr ptrdiff_t kDotsMax = 4096;  // Enough for a list of a thousand addresses.
  for (const FileLine& line : LinesOfFile(text)) {
    if (std::ranges::count(line.whole, '.') <= kDotsMax) continue;
    return "line " + std::to_string(line.number) + ": expected at most " +
           std::to_string(kDotsMax) + " dots in a line";
  }
  return "";
}

}  // namespace troupe
