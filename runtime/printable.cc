#include "troupe/runtime/printable.h"

#include <charconv>
#include <optional>
#include <utility>

namespace troupe {
namespace {

std::optional<char> EscapedByteAt(std::string_view text, size_t at) {
  if (text.size() - at < 4 || text[at] != '\\' || text[at + 1] != 'x') return std::nullopt;
  unsigned byte = 0;
  const char* const digits = text.data() + at + 2;
  if (std::from_chars(digits, digits + 2, byte, 16).ptr != digits + 2) return std::nullopt;
  return static_cast<char>(byte);
}

}  // namespace

bool Utf8Check::Add(std::string_view part) {
  for (const char next : part) {
    const auto byte = static_cast<uint8_t>(next);
    if (missing_ > 0) {
      if (byte < std::exchange(low_, 0x80) || byte > std::exchange(high_, 0xbf)) return false;
      --missing_;
    } else if (byte >= 0x80) {
      if (byte < 0xc2 || byte > 0xf4) return false;
      missing_ = byte < 0xe0 ? 1 : byte < 0xf0 ? 2 : 3;
      low_ = byte == 0xe0 ? 0xa0 : byte == 0xf0 ? 0x90 : 0x80;   // No overlong forms.
      high_ = byte == 0xed ? 0x9f : byte == 0xf4 ? 0x8f : 0xbf;  // No surrogates, no U+110000.
    }
  }
  return true;
}

bool IsUtf8(std::string_view text) {
  Utf8Check check;
  return check.Add(text) && check.complete();
}

Utf8Character Utf8Character::FirstOf(std::string_view text) {
  const auto byte = [text](size_t i) -> char32_t { return static_cast<unsigned char>(text[i]); };
  if (byte(0) < 0x80) return {byte(0), 1};
  const size_t size = byte(0) >= 0xf0 ? 4 : byte(0) >= 0xe0 ? 3 : 2;
  if (!IsUtf8(text.substr(0, size))) return {};
  char32_t code = byte(0) & (0x7fu >> size);
  for (size_t i = 1; i < size; ++i) code = code << 6 | (byte(i) & 0x3f);
  return {code, size};
}

bool Utf8Character::printable() const {
  const auto in = [this](char32_t first, char32_t last) { return code >= first && code <= last; };
  return !(code < 0x20 || in(0x7f, 0x9f) || code == 0x61c || in(0x200e, 0x200f) ||
           in(0x2028, 0x202e) || in(0x2066, 0x2069) || code == kMalformed);
}

std::string Printable(std::string_view text) {
  constexpr char kDigits[] = "0123456789abcdef";
  std::string out;
  while (!text.empty()) {
    const auto first = Utf8Character::FirstOf(text);
    for (const unsigned char byte : text.substr(0, first.bytes)) {
      if (first.printable()) {
        out += static_cast<char>(byte);
      } else {
        out += {'\\', 'x', kDigits[byte >> 4], kDigits[byte & 15]};
      }
    }
    text.remove_prefix(first.bytes);
  }
  return out;
}

std::string ShownKey(std::string_view key) {
  std::string plain;
  for (size_t i = 0; i < key.size(); ++i) {
    plain += key[i];
    if (EscapedByteAt(key, i)) plain += "x5c";
  }
  return Printable(plain);
}

std::string ParseShownKey(std::string_view shown) {
  std::string out;
  for (size_t i = 0; i < shown.size(); ++i) {
    const std::optional<char> byte = EscapedByteAt(shown, i);
    out += byte.value_or(shown[i]);
    if (byte) i += 3;
  }
  return out;
}

}  // namespace troupe
