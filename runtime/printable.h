// Printable: makes text that others have chosen safe for a terminal or a log.
//
// Pure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace troupe {

// Returns `text` with \xNN for each byte of a character that is not printable. The result is one
// line of valid UTF-8, which a second call leaves as it is.
std::string Printable(std::string_view text);

// Like Printable(), but ParseShownKey() gives `key` back. So a backslash that would look like the
// start of an escape is escaped, too.
std::string ShownKey(std::string_view key);
std::string ParseShownKey(std::string_view shown);

bool IsUtf8(std::string_view text);

struct Utf8Character {
  static constexpr char32_t kMalformed = 0xffffffff;
  static Utf8Character FirstOf(std::string_view text);  // `text` is not empty.

  // False for controls, for what ends a line or changes its direction, and for kMalformed.
  bool printable() const;

  char32_t code = kMalformed;
  size_t bytes = 1;
};

}  // namespace troupe
