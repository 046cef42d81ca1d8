// JsonDocument: a JSON text (RFC 8259), parsed into values that can only be read. All JSON that
// troupe receives goes through this class: parameters, the messages of sockets, tokens and keys.
//
//   const JsonDocument document(text);
//   if (!document.ok()) return Refuse(document.error());
//   for (const JsonValue& key : document.root()["keys"].items()) Use(key["kid"].text());
//
// The text comes from strangers, so a value takes only 24 bytes besides its text, and
// parsing recurses at most kDepthMax levels. Integers of up to 64 bits are exact. The members of
// an object keep their order, and a repeated name is kept for the caller to refuse.
//
// Pure. The parser is Boost.JSON, which only json_document.cc includes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

namespace troupe {

// One value of a document, used by reference. Asking for what it does not have is no error: a
// number has no items, and a missing member is null.
class JsonValue {
 public:
  enum class Kind : uint8_t {
    kNull,
    kBool,
    kNegative,  // An integer below 0 that fits into int64_t.
    kUnsigned,  // An integer that fits into uint64_t.
    kReal,      // Any other finite number, also 1e3 and 1.0.
    kString,    // Valid UTF-8, which may contain zero bytes.
    // A string with an escape such as \ud83d that lacks its other half, as JavaScript writes it
    // when a text is cut within an emoji. UTF-8 cannot express it, so it has no text().
    kHalfPair,
    kList,
    kObject,
  };
  struct Member {
    const JsonValue& name;
    const JsonValue& value;
  };

  JsonValue() = default;
  explicit JsonValue(bool truth) : kind_(Kind::kBool), number_{.whole = truth} {}
  JsonValue(JsonValue&&) = default;  // Only for the document, because a value's items follow it.

  Kind kind() const { return kind_; }
  bool is_null() const { return kind_ == Kind::kNull; }
  bool is_bool() const { return kind_ == Kind::kBool; }
  bool is_number() const { return kind_ >= Kind::kNegative && kind_ <= Kind::kReal; }
  bool is_string() const { return kind_ == Kind::kString; }
  bool is_list() const { return kind_ == Kind::kList; }
  bool is_object() const { return kind_ == Kind::kObject; }

  bool is_true() const { return is_bool() && number_.whole != 0; }
  std::optional<int64_t> as_negative() const {
    return kind_ == Kind::kNegative ? std::optional<int64_t>(number_.whole) : std::nullopt;
  }
  std::optional<uint64_t> as_unsigned() const {
    return kind_ == Kind::kUnsigned ? std::optional(number_.whole) : std::nullopt;
  }
  double real() const;  // Any number, rounded if necessary. Otherwise 0.
  // The decoded bytes of a string, which a zero byte follows. Empty for other values.
  std::string_view text() const { return is_string() ? std::string_view(text_, bytes_) : ""; }
  // A number in digits, or an object as the document's text has it. Empty for other values.
  std::string Spelling() const;

  // What items() and members() return, for a `for` loop.
  template <typename Element>
  class Range;
  Range<const JsonValue&> items() const;
  Range<Member> members() const;
  size_t size() const { return is_list() || is_object() ? number_.inside.count : 0; }
  // Returns the first member with this name. It looks at each, so use members() for large objects.
  const JsonValue& operator[](std::string_view name) const;

 private:
  friend class JsonDocument;

  // A document keeps its values in one array, in the order of the text. So what a list or an object
  // contains comes right behind it, and each member is two values: its name, and then its value.
  const JsonValue* after() const {
    return this + 1 + (is_list() || is_object() ? number_.inside.values : 0);
  }

  Kind kind_ = Kind::kNull;
  uint32_t bytes_ = 0;
  const char* text_ = nullptr;  // Of a string, a real or an object.
  union {
    uint64_t whole;
    double real;
    struct {
      uint32_t count;   // Of items or members.
      uint32_t values;  // At any depth.
    } inside;
  } number_ = {0};
};

template <typename Element>
class JsonValue::Range {
 public:
  Range(const JsonValue* at, const JsonValue* end) : at_(at), end_(end) {}

  // A range is its own iterator.
  Range begin() const { return *this; }
  const JsonValue* end() const { return end_; }
  bool operator==(const JsonValue* end) const { return at_ == end; }
  void operator++() { at_ = (kOfMembers ? at_ + 1 : at_)->after(); }
  Element operator*() const {
    if constexpr (kOfMembers) {
      return {at_[0], at_[1]};
    } else {
      return *at_;
    }
  }

 private:
  static constexpr bool kOfMembers = std::is_same_v<Element, Member>;
  const JsonValue* at_;
  const JsonValue* end_;
};

inline JsonValue::Range<const JsonValue&> JsonValue::items() const {
  return {is_list() ? this + 1 : after(), after()};
}
inline JsonValue::Range<JsonValue::Member> JsonValue::members() const {
  return {is_object() ? this + 1 : after(), after()};
}

class JsonDocument {
 public:
  // Lists and objects may be nested so deeply, which bounds the recursion of those who walk them.
  // It is twice what the parameters of a call may have, so that their reader can name the field.
  static constexpr size_t kDepthMax = 128;

  // `json` must outlive the document. It is an error if it has more values, counting names.
  explicit JsonDocument(std::string_view json, size_t values_max = SIZE_MAX);

  bool ok() const { return error_.empty(); }
  // Says what is wrong, and at which byte. It quotes nothing, because the text may be a secret.
  const std::string& error() const { return error_; }

  const JsonValue& root() const;  // Null unless ok().
  // What was read before the error, for example to find the id of a malformed request.
  const JsonValue& partial_root() const;

 private:
  class Builder;

  std::vector<JsonValue> values_;
  std::unique_ptr<char[]> texts_;
  std::string error_;
};

}  // namespace troupe
