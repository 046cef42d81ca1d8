#include "troupe/runtime/json_text.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "troupe/runtime/printable.h"

namespace troupe {

std::string QuotedJson(std::string_view text) {
  std::string out = "\"";
  for (size_t i = 0; i < text.size(); ++i) {
    const auto c = static_cast<unsigned char>(text[i]);
    if (c >= ' ' && c <= '~') {
      if (c == '"' || c == '\\') out += '\\';
      out += text[i];
      continue;
    }
    const auto next = Utf8Character::FirstOf(text.substr(i));
    if (next.printable()) {
      out += text.substr(i, next.bytes);
    } else if (next.code == Utf8Character::kMalformed) {
      absl::StrAppendFormat(&out, "\\\\x%02x", c);
    } else {
      absl::StrAppendFormat(&out, "\\u%04x", static_cast<uint32_t>(next.code));
    }
    i += next.bytes - 1;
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
