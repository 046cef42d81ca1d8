#include "troupe/json/json_document.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <functional>

// This file compiles Boost.JSON into troupe's library. Under another namespace, its symbols cannot
// collide with those of a program that uses Boost itself, perhaps in another version.
#define BOOST_NO_USER_CONFIG  // The next macro would change the path of that header.
#define boost troupe_boost
#include <boost/json/basic_parser_impl.hpp>
#include <boost/json/src.hpp>

#include "absl/strings/charconv.h"
#include "absl/strings/str_cat.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

using ParserError = boost::system::error_code;

constexpr size_t kJsonBytesMax = 1 << 30;  // Sizes have 32 bits. All callers allow far less.
constexpr size_t kEscapeBytes = 6;         // As in \ud83d.
constinit const JsonValue kNoJsonValue;

// In an escape, a character beyond U+FFFF is written as two surrogates, a high and then a low one.
enum class Surrogate : uint8_t { kNone, kHigh, kLow };

Surrogate SurrogateAt(std::string_view json, size_t at) {
  if (json.size() - at < kEscapeBytes || json[at] != '\\' || json[at + 1] != 'u')
    return Surrogate::kNone;
  unsigned unit = 0;
  std::from_chars(json.data() + at + 2, json.data() + at + kEscapeBytes, unit, 16);
  if (unit < 0xd800 || unit > 0xdfff) return Surrogate::kNone;
  return unit < 0xdc00 ? Surrogate::kHigh : Surrogate::kLow;
}

// Returns the offsets of the surrogates that have no partner.
std::vector<size_t> FindHalfPairs(std::string_view json) {
  std::vector<size_t> out;
  for (size_t at = json.find('\\'); at != json.npos; at = json.find('\\', at + 2)) {
    const Surrogate first = SurrogateAt(json, at);
    if (first == Surrogate::kHigh && SurrogateAt(json, at + kEscapeBytes) == Surrogate::kLow) {
      at += kEscapeBytes;
    } else if (first != Surrogate::kNone) {
      out.push_back(at);
    }
  }
  return out;
}

// For a byte behind the opening quote of a string.
bool IsEscaped(std::string_view json, size_t at) {
  return (at - json.find_last_not_of('\\', at - 1)) % 2 == 0;
}

// `start` is the string from its opening quote to the byte at which the parser has stopped.
const char* MistakeInString(std::string_view start, const ParserError& error) {
  if (error == boost::json::error::expected_hex_digit)
    return "'\\u' must be followed by 4 hex digits";
  if (error == boost::json::error::incomplete) {
    if (Utf8Check().Add(start)) return "missing closing quote";
  } else if (static_cast<uint8_t>(start.back()) < ' ') {
    return "a control character, such as a line end, must be escaped";
  } else if (IsEscaped(start, start.size() - 1)) {
    return "forbidden character after backslash";
  }
  return "ill-formed UTF-8 byte";
}

// Rounds correctly, which the parser does not. The result is infinite if the number is too large.
double RealOf(std::string_view digits) {
  const char* const end = digits.data() + digits.size();
  double number = 0;
  if (std::from_chars(digits.data(), end, number).ec == std::errc()) return number;
  // The standard function does not say at which end of the range the number lies. Abseil's does.
  const bool is_in_range = absl::from_chars(digits.data(), end, number).ec == std::errc();
  return is_in_range || std::abs(number) < 1 ? number : HUGE_VAL;
}

}  // namespace

// Fills a document from the events of the library's SAX parser. The events have no positions, which
// errors, half pairs and the spelling of an object need. So each moves `passed_` behind its token,
// which the parser has checked by then.
class JsonDocument::Builder {
 public:
  static void Parse(std::string_view json, size_t values_max, JsonDocument& out) {
    boost::json::parse_options options;
    options.max_depth = kDepthMax;  // This also bounds the parser's recursion.
    boost::json::basic_parser<Builder> parser(options, json, values_max, out);
    Builder& builder = parser.handler();
    ParserError error;
    const size_t accepted =
        parser.write_some(/*more=*/false, builder.input_.data(), json.size(), error);
    if (out.ok() && (error || accepted < json.size())) builder.Explain(accepted, error);
    // After an error, partial_root() is well formed, too.
    if (builder.name_waits_) out.values_.pop_back();
    while (builder.depth_ > 0) builder.Close();
  }

  Builder(std::string_view json, size_t values_max, JsonDocument& out)
      : json_(json), values_max_(values_max), out_(out), half_pairs_(FindHalfPairs(json)) {
    // The library would refuse the whole text for half a pair. So it reads a copy with a valid
    // escape in that place, and AddString() marks the value.
    if (!half_pairs_.empty()) {
      mended_ = json;
      for (const size_t at : half_pairs_) mended_.replace(at, kEscapeBytes, "\\ufffd");
      input_ = mended_;
    }
    // A decoded text with its zero byte is never longer than its spelling and the next byte.
    out_.texts_ = std::make_unique_for_overwrite<char[]>(json.size() + 1);
    free_text_ = out_.texts_.get();
    out_.values_.reserve(std::min<size_t>(json.size() / 2 + 1, 32));  // Enough for most.
  }

  // The library names these members. A function returns false to stop the parser.
  static constexpr size_t max_array_size = kJsonBytesMax, max_object_size = kJsonBytesMax;
  static constexpr size_t max_string_size = kJsonBytesMax, max_key_size = kJsonBytesMax;

  bool on_null(ParserError&) {
    PassWord("null");
    return AddWhole(Kind::kNull, 0);
  }
  bool on_bool(bool truth, ParserError&) {
    PassWord(truth ? "true" : "false");
    return AddWhole(Kind::kBool, truth);
  }
  bool on_uint64(uint64_t number, std::string_view digits, ParserError&) {
    passed_ = OffsetBehind(digits);
    return AddWhole(Kind::kUnsigned, number);
  }
  bool on_int64(int64_t number, std::string_view digits, ParserError&) {
    passed_ = OffsetBehind(digits);
    return AddWhole(number < 0 ? Kind::kNegative : Kind::kUnsigned, static_cast<uint64_t>(number));
  }
  bool on_double(double, std::string_view digits, ParserError&) {
    passed_ = OffsetBehind(digits);
    const double number = RealOf(digits);
    if (std::isinf(number)) return Stop(passed_, "a number is too large");
    Count();
    AddPart(digits);
    AddText(Kind::kReal, digits.size()).number_.real = number;
    return HasRoom();
  }
  bool on_string_part(std::string_view part, size_t, ParserError&) { return AddPart(part); }
  bool on_string(std::string_view last_part, size_t bytes, ParserError&) {
    Count();
    return AddString(last_part, bytes);
  }
  bool on_key_part(std::string_view part, size_t, ParserError&) { return AddPart(part); }
  bool on_key(std::string_view last_part, size_t bytes, ParserError&) {
    name_waits_ = true;
    return AddString(last_part, bytes);
  }
  bool on_array_begin(ParserError&) { return Open(Kind::kList, "["); }
  bool on_object_begin(ParserError&) { return Open(Kind::kObject, "{"); }
  bool on_array_end(size_t, ParserError&) {
    PassWord("]");
    return Close();
  }
  bool on_object_end(size_t, ParserError&) {
    PassWord("}");
    return Close();
  }
  static bool on_document_begin(ParserError&) { return true; }
  static bool on_document_end(ParserError&) { return true; }
  // The parser gets the whole text at once, so only a number that is cut off comes in parts.
  static bool on_number_part(std::string_view, ParserError&) { return true; }
  static bool on_comment_part(std::string_view, ParserError&) { return false; }
  static bool on_comment(std::string_view, ParserError&) { return false; }

 private:
  using Kind = JsonValue::Kind;

  // A list or an object that has not ended yet.
  struct Unfinished {
    uint32_t index;
    uint32_t count;
  };

  size_t OffsetBehind(std::string_view part) const {
    return static_cast<size_t>(part.data() - input_.data()) + part.size();
  }

  // Only white space, and a comma or colon, can come before the word.
  void PassWord(std::string_view word) {
    while (input_[passed_] != word[0]) ++passed_;
    passed_ += word.size();
  }

  // The parser points into the input, unless it had to decode escapes.
  void PassString(std::string_view last_part) {
    if (std::less()(input_.data(), last_part.data()) &&
        std::less()(last_part.data(), input_.data() + input_.size())) {
      passed_ = OffsetBehind(last_part) + 1;
      return;
    }
    PassWord("\"");
    do {
      passed_ = input_.find('"', passed_) + 1;
    } while (IsEscaped(input_, passed_ - 1));
  }

  // For each value but a name.
  void Count() {
    if (depth_ > 0) ++open_[depth_ - 1].count;
    name_waits_ = false;
  }

  [[gnu::always_inline]] JsonValue& Add(Kind kind) {
    if (out_.values_.size() == out_.values_.capacity()) Grow();
    JsonValue& value = out_.values_.emplace_back();
    value.kind_ = kind;
    return value;
  }

  // Doubling the array again and again would cost as much as parsing. So once the start of the text
  // has shown how many bytes a value takes, this makes room for the rest at that rate.
  [[gnu::noinline]] void Grow() {
    constexpr size_t kValuesOfSample = 1024;
    const size_t size = out_.values_.size();
    const size_t likely = size < kValuesOfSample ? 0 : size * json_.size() / passed_;
    out_.values_.reserve(std::max(2 * size, std::min(likely + likely / 8, values_max_)));
  }

  bool AddWhole(Kind kind, uint64_t bits) {
    Count();
    Add(kind).number_.whole = bits;
    return HasRoom();
  }

  bool AddPart(std::string_view part) {
    free_text_ = std::copy_n(part.data(), part.size(), free_text_);
    return true;
  }

  // Makes a value of the last `bytes` that AddPart() has got.
  JsonValue& AddText(Kind kind, size_t bytes) {
    JsonValue& value = Add(kind);
    value.text_ = free_text_ - bytes;
    value.bytes_ = static_cast<uint32_t>(bytes);
    *free_text_++ = '\0';
    return value;
  }

  bool AddString(std::string_view last_part, size_t bytes) {
    PassString(last_part);
    const size_t before = half_pairs_passed_;
    while (half_pairs_passed_ < half_pairs_.size() && half_pairs_[half_pairs_passed_] < passed_)
      ++half_pairs_passed_;
    AddPart(last_part);
    AddText(half_pairs_passed_ == before ? Kind::kString : Kind::kHalfPair, bytes);
    return HasRoom();
  }

  bool Open(Kind kind, std::string_view bracket) {
    PassWord(bracket);
    Count();
    Add(kind).text_ = json_.data() + passed_ - 1;
    open_[depth_++] = {static_cast<uint32_t>(out_.values_.size() - 1), 0};
    return HasRoom();
  }

  bool Close() {
    const auto [index, count] = open_[--depth_];
    JsonValue& value = out_.values_[index];
    value.number_.inside = {count, static_cast<uint32_t>(out_.values_.size() - index - 1)};
    value.bytes_ = static_cast<uint32_t>(json_.data() + passed_ - value.text_);
    return true;
  }

  bool HasRoom() {
    return out_.values_.size() <= values_max_ || Stop(passed_, "it has too many values");
  }

  // The library calls most mistakes a "syntax error". What it has accepted since the last event
  // shows which it is.
  void Explain(size_t accepted, const ParserError& error) {
    const size_t byte = std::min(accepted + 1, input_.size());
    const std::string_view begun = input_.substr(passed_, accepted - passed_);
    if (error == boost::json::error::too_deep) {
      Stop(byte, "the values are nested too deeply");
    } else if (error == boost::json::error::exponent_overflow) {
      Stop(byte, "the exponent of a number is too large");
    } else if (const size_t quote = begun.find('"'); quote != begun.npos) {
      const std::string_view start = input_.substr(0, byte).substr(passed_ + quote);
      Stop(byte, absl::StrCat("invalid string: ", MistakeInString(start, error)));
    } else if (begun.find_first_of("-0123456789") != begun.npos) {
      Stop(byte, "invalid number: expected a digit");
    } else {
      Stop(byte, absl::StrCat(accepted == input_.size() ? "unexpected end of input; " : "",
                              "expected ", Expected(begun)));
    }
  }

  const char* Expected(std::string_view begun) const {
    constexpr const char* kValue = "a string, a number, true, false, null, '[' or '{'";
    if (depth_ == 0) return out_.values_.empty() ? kValue : "end of input";
    const bool has_separator = begun.find_first_of(",:") != begun.npos;
    if (name_waits_) return has_separator ? kValue : "':'";
    const auto [index, count] = open_[depth_ - 1];
    const bool is_object = out_.values_[index].is_object();
    if (count > 0 && !has_separator) return is_object ? "',' or '}'" : "',' or ']'";
    return is_object ? "a name in double quotes" : kValue;
  }

  // The first byte has the number 1.
  [[gnu::cold]] bool Stop(size_t byte, const std::string& why) {
    out_.error_ = absl::StrCat("at byte ", byte, ": ", why);
    return false;
  }

  const std::string_view json_;
  const size_t values_max_;
  JsonDocument& out_;
  const std::vector<size_t> half_pairs_;
  size_t half_pairs_passed_ = 0;
  std::string mended_;
  std::string_view input_ = json_;  // What the parser reads.
  size_t passed_ = 0;               // The offset behind the token of the last event.
  char* free_text_ = nullptr;
  std::array<Unfinished, kDepthMax> open_;
  size_t depth_ = 0;
  bool name_waits_ = false;  // The last value is the name of a member that has no value yet.
};

JsonDocument::JsonDocument(std::string_view json, size_t values_max) {
  // Editors show neither, so the sender would not understand an error about a token.
  if (json.find('\0') != json.npos || json.starts_with("\xef\xbb\xbf")) {
    error_ = "it has a zero byte, or begins with a byte order mark";
  } else if (json.size() > kJsonBytesMax) {
    error_ = absl::StrCat("it has more than ", kJsonBytesMax, " bytes");
  } else {
    Builder::Parse(json, values_max, *this);
  }
}

const JsonValue& JsonDocument::root() const { return ok() ? values_[0] : kNoJsonValue; }

const JsonValue& JsonDocument::partial_root() const {
  return values_.empty() ? kNoJsonValue : values_[0];
}

double JsonValue::real() const {
  if (kind_ == Kind::kNegative) return static_cast<double>(*as_negative());
  if (kind_ == Kind::kUnsigned) return static_cast<double>(number_.whole);
  return kind_ == Kind::kReal ? number_.real : 0;
}

std::string JsonValue::Spelling() const {
  if (kind_ == Kind::kNegative) return absl::StrCat(*as_negative());
  if (kind_ == Kind::kUnsigned) return absl::StrCat(number_.whole);
  return kind_ == Kind::kReal || is_object() ? std::string(text_, bytes_) : "";
}

const JsonValue& JsonValue::operator[](std::string_view name) const {
  for (const Member member : members()) {
    if (member.name.is_string() && member.name.text() == name) return member.value;
  }
  return kNoJsonValue;
}

}  // namespace troupe
