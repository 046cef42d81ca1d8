// Json: one JSON value, written as text.
//
//   Json::Object({{"node", name}, {"up", true}, {"shards", numbers}}).text()
//   gives {"node":"a","up":true,"shards":[1,2]}, without spaces and in this order.
//
// Strings are escaped as JSON requires, and UTF-8 characters stay as they are. Each byte that is
// not valid UTF-8, as in a binary key or a truncated text, is spelled like \xff.
//
// troupe does not use Cap'n Proto's JsonCodec, because that writes 64-bit numbers as strings, and
// copies bytes that are not UTF-8.
#pragma once

#include <concepts>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace troupe {

// Returns `text` as a JSON string, in quotes.
std::string QuotedJson(std::string_view text);

class Json {
 public:
  struct Member;  // A name and a value.

  // These constructors are implicit, so that you can pass a value where a Json is expected.
  Json(const char* value) : text_(QuotedJson(value)) {}
  Json(const std::string& value) : text_(QuotedJson(value)) {}
  Json(bool value) : text_(value ? "true" : "false") {}
  Json(double value);  // Writes up to six digits, such as 0.25 or 1.5e+09.
  template <std::integral T>
  Json(T value) : text_(std::to_string(value)) {}
  template <typename T>
  Json(const std::optional<T>& value) : text_(value ? Json(*value).text_ : "null") {}
  template <typename T>
  Json(const std::vector<T>& items) : text_("[") {
    for (const T& item : items) {
      if (text_.size() > 1) text_ += ',';
      text_ += Json(item).text_;
    }
    text_ += ']';
  }

  static Json Object(std::initializer_list<Member> members);
  // Returns `value` as a number with `digits` digits after the decimal point.
  static Json Fixed(double value, int digits);
  static Json Raw(std::string text);  // `text` must be JSON already.

  // Adds members at the end of an object.
  Json& Add(std::initializer_list<Member> members);

  const std::string& text() const { return text_; }

 private:
  Json() = default;

  std::string text_;
};

struct Json::Member {
  std::string_view name;
  Json value;
};

}  // namespace troupe
