#include "troupe/runtime/json_text.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"

namespace troupe {
namespace {

// Returns the size in bytes of the first character of `text`, or 0 if that character is not valid
// UTF-8. The first byte must be above 0x7f.
size_t SizeOfCharacter(std::string_view text) {
  auto byte = [text](size_t i) { return static_cast<unsigned char>(text[i]); };
  const size_t size = byte(0) >= 0xf0 ? 4 : byte(0) >= 0xe0 ? 3 : 2;
  if (byte(0) < 0xc2 || byte(0) > 0xf4 || text.size() < size) return 0;
  for (size_t i = 1; i < size; ++i) {
    if ((byte(i) & 0xc0) != 0x80) return 0;
  }
  // Overlong encodings, surrogates, and code points above U+10FFFF are invalid.
  const bool wrong = (byte(0) == 0xe0 && byte(1) < 0xa0) || (byte(0) == 0xed && byte(1) > 0x9f) ||
                     (byte(0) == 0xf0 && byte(1) < 0x90) || (byte(0) == 0xf4 && byte(1) > 0x8f);
  return wrong ? 0 : size;
}

}  // namespace

std::string QuotedJson(std::string_view text) {
  std::string out = "\"";
  for (size_t i = 0; i < text.size(); ++i) {
    const auto c = static_cast<unsigned char>(text[i]);
    if (c >= 0x80) {
      const size_t size = SizeOfCharacter(text.substr(i));
      out += size == 0 ? "\\ufffd" : std::string(text.substr(i, size));
      i += std::max<size_t>(size, 1) - 1;
    } else if (c == '"' || c == '\\') {
      out += '\\';
      out += static_cast<char>(c);
    } else if (c < 0x20) {
      absl::StrAppendFormat(&out, "\\u%04x", c);
    } else {
      out += static_cast<char>(c);
    }
  }
  return out + '"';
}

Json::Json(double value) : text_(absl::StrCat(value)) {}

Json Json::Object(std::initializer_list<Member> members) {
  Json out;
  out.text_ = "{}";
  out.Add(members);
  return out;
}

Json Json::Raw(std::string text) {
  Json out;
  out.text_ = std::move(text);
  return out;
}

Json Json::Fixed(double value, int digits) {
  Json out;
  out.text_ = absl::StrFormat("%.*f", digits, value);
  return out;
}

Json& Json::Add(std::initializer_list<Member> members) {
  text_.pop_back();  // Removes the closing brace.
  for (const Member& member : members) {
    if (text_.size() > 1) text_ += ',';
    absl::StrAppend(&text_, QuotedJson(member.name), ":", member.value.text_);
  }
  text_ += '}';
  return *this;
}

}  // namespace troupe
