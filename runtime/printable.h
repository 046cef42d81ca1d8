// Printable: makes text that others have chosen safe for a terminal or a log.
//
// Pure.
#pragma once

#include <cstddef>
#include <cstdint>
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

// Checks that a text is UTF-8 (RFC 3629), also if it arrives in parts. Overlong forms, surrogates
// and codes above U+10FFFF are not valid.
class Utf8Check {
 public:
  // Returns false at the first byte that cannot be right. Do not use the object after that.
  bool Add(std::string_view part);
  bool complete() const { return missing_ == 0; }  // False in the middle of a character.

 private:
  uint8_t missing_ = 0;
  uint8_t low_ = 0x80, high_ = 0xbf;  // The range of the next byte within a character.
};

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
