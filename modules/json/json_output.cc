#include "troupe/json/json_output.h"

#include <algorithm>
#include <bit>
#include <cstdint>
#include <utility>

#include "troupe/json/json_bytes.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

constexpr size_t kJsonEscapeBytes = 6;  // As in \u000a.

char* PutHex(char* out, uint32_t number, int digits) {
  for (int shift = 4 * (digits - 1); shift >= 0; shift -= 4)
    *out++ = "0123456789abcdef"[number >> shift & 15];
  return out;
}

// Beyond ASCII, only characters with one of these first bytes can fail Utf8Character::printable().
bool MayBeUnprintable(char first) { return first == '\xc2' || first == '\xd8' || first == '\xe2'; }

// Copies characters beyond ASCII while they are valid and printable, and returns their bytes.
size_t CopyLetters(const char* in, const char* end, char* out) {
  const char* at = in;
  while (at != end && static_cast<uint8_t>(*at) >= 0x80) {
    // The first byte has as many leading ones as the character has bytes.
    const std::string_view letter =
        std::string_view(at, end).substr(0, std::countl_one(static_cast<uint8_t>(*at)));
    if (!IsUtf8(letter)) break;
    if (MayBeUnprintable(*at) && !Utf8Character::FirstOf(letter).printable()) break;
    at += letter.size();
  }
  if (at != in) std::memcpy(out, in, at - in);
  return at - in;
}

}  // namespace

bool JsonOutput::AddQuoted(std::string_view text) {
  // Besides the rest of the text, there is always room for the quotes and for one escape.
  constexpr size_t kSpareBytes = 2 + kJsonEscapeBytes;
  const char* in = text.data();
  const char* const end = in + text.size();
  char* out = Room(text.size() + kSpareBytes);
  *out++ = '"';
  bool is_utf8 = true;
  while (true) {
    const size_t plain = CopyPlainJson(in, end, out);
    const size_t letters = CopyLetters(in + plain, end, out + plain);
    in += plain + letters;
    out += plain + letters;
    if (in == end) break;
    if (letters > 0) continue;

    *out++ = '\\';
    if (*in == '"' || *in == '\\') {
      *out++ = *in++;
    } else if (const auto next = Utf8Character::FirstOf({in, end});
               next.code == Utf8Character::kMalformed) {
      is_utf8 = false;
      out = PutHex(std::copy_n("\\x", 2, out), static_cast<uint8_t>(*in++), 2);
    } else {
      *out++ = 'u';
      out = PutHex(out, next.code, 4);
      in += next.bytes;
    }
    size_ = out - bytes_.data();
    out = Room(end - in + kSpareBytes);
  }
  *out++ = '"';
  size_ = out - bytes_.data();
  return is_utf8;
}

// The string doubles its capacity by itself. But resize() fills it with zeros, which makes the
// system provide the memory, so the size keeps only a little ahead of the text.
void JsonOutput::Grow(size_t bytes) {
  constexpr size_t kAheadBytesMin = 64, kAheadBytesMax = 16 << 10;
  bytes_.resize(size_ + bytes + std::clamp(size_, kAheadBytesMin, kAheadBytesMax));
}

std::string JsonOutput::Take() && {
  bytes_.resize(size_);
  return std::move(bytes_);
}

}  // namespace troupe
