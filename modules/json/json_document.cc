#include "troupe/json/json_document.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <iterator>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

constexpr size_t kJsonBytesMax = 1 << 30;  // Sizes have 32 bits. All callers allow far less.
constexpr size_t kEscapeBytes = 6;         // As in \ud83d.
constinit const JsonValue kNoJsonValue;

// Hands the parser its bytes, and so tells how far it has come, which its callbacks do not.
struct WatchedBytes {
  using iterator_category = std::input_iterator_tag;
  using value_type = char;
  using difference_type = std::ptrdiff_t;
  using pointer = const char*;
  using reference = char;

  char operator*() const { return **at; }
  WatchedBytes& operator++() {
    ++*at;
    return *this;
  }
  bool operator==(const WatchedBytes& other) const { return *at == *other.at; }

  const char** at;
};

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

// The library says "[json.exception...] ... while parsing value - invalid literal; last read: 'x'".
// Only the words in the middle are for the sender, and the last part can be a secret or megabytes.
std::string_view ReasonIn(const nlohmann::json::exception& error) {
  constexpr int kNumberOverflow = 406;
  if (error.id == kNumberOverflow) return "a number is too large";
  std::string_view words = error.what();
  words = words.substr(0, words.find("; last read"));
  const size_t dash = words.find(" - ");
  return dash == words.npos ? "syntax error" : words.substr(dash + 3);
}

}  // namespace

// Fills a document from the events of the library's SAX parser, which names the public functions.
// Each returns false to stop the parser.
class JsonDocument::Builder {
 public:
  using Kind = JsonValue::Kind;

  Builder(std::string_view json, size_t values_max, JsonDocument& out)
      : json_(json), values_max_(values_max), out_(out), half_pairs_(FindHalfPairs(json)) {
    // A decoded text with its zero byte is never longer than its spelling and the next byte.
    out_.texts_ = std::make_unique_for_overwrite<char[]>(json.size() + 1);
    free_text_ = out_.texts_.get();
    out_.values_.reserve(std::min<size_t>(json.size() / 2 + 1, 32));  // Enough for most.
  }

  void Parse() {
    // The library would refuse the whole text for half a pair. So it reads a copy with a valid
    // escape in that place, and string() marks the value.
    std::string mended(half_pairs_.empty() ? "" : json_);
    for (const size_t at : half_pairs_) mended.replace(at, kEscapeBytes, "\\ufffd");
    begin_ = at_ = half_pairs_.empty() ? json_.data() : mended.data();
    const char* end = begin_ + json_.size();
    nlohmann::json::sax_parse(WatchedBytes{&at_}, WatchedBytes{&end}, this);
    while (depth_ > 0) Close();  // After an error, partial_root() is well formed, too.
  }

  bool null() {
    Add(Kind::kNull);
    return HasRoom();
  }
  bool boolean(bool truth) { return AddWhole(Kind::kBool, truth); }
  bool number_unsigned(uint64_t number) { return AddWhole(Kind::kUnsigned, number); }
  bool number_integer(int64_t number) {
    return AddWhole(number < 0 ? Kind::kNegative : Kind::kUnsigned, static_cast<uint64_t>(number));
  }
  bool number_float(double number, const std::string& digits) {
    JsonValue* const value = Add(Kind::kReal);
    value->number_.real = number;
    return KeepText(digits, *value);
  }
  bool string(const std::string& text) { return KeepText(text, *Add(KindOfString())); }
  bool key(const std::string& name) {
    JsonValue& value = out_.values_.emplace_back();
    value.kind_ = KindOfString();
    name_waits_ = true;
    return KeepText(name, value);
  }
  bool start_array(size_t) { return Open(Kind::kList); }
  bool start_object(size_t) { return Open(Kind::kObject); }
  bool end_array() { return Close(); }
  bool end_object() { return Close(); }
  bool binary(nlohmann::json::binary_t&) { return false; }  // Only other formats have these.
  bool parse_error(size_t, const std::string&, const nlohmann::json::exception& error) {
    return Stop(ReasonIn(error));
  }

 private:
  size_t offset() const { return static_cast<size_t>(at_ - begin_); }

  JsonValue* Add(Kind kind) {
    if (depth_ > 0) ++out_.values_[open_[depth_ - 1]].number_.inside.count;
    name_waits_ = false;
    JsonValue& value = out_.values_.emplace_back();
    value.kind_ = kind;
    return &value;
  }

  bool AddWhole(Kind kind, uint64_t bits) {
    Add(kind)->number_.whole = bits;
    return HasRoom();
  }

  // For the string that has just ended.
  Kind KindOfString() {
    const size_t before = half_pairs_passed_;
    while (half_pairs_passed_ < half_pairs_.size() && half_pairs_[half_pairs_passed_] < offset())
      ++half_pairs_passed_;
    return half_pairs_passed_ == before ? Kind::kString : Kind::kHalfPair;
  }

  bool KeepText(const std::string& text, JsonValue& value) {
    value.text_ = free_text_;
    value.bytes_ = static_cast<uint32_t>(text.size());
    free_text_ = std::copy_n(text.c_str(), text.size() + 1, free_text_);
    return HasRoom();
  }

  // The parser reports a bracket or brace before it reads any further.
  bool Open(Kind kind) {
    if (depth_ == kDepthMax) return Stop("the values are nested too deeply");
    JsonValue* const value = Add(kind);
    value->text_ = json_.data() + offset() - 1;
    value->number_.inside = {0, 0};
    open_[depth_++] = out_.values_.size() - 1;
    return HasRoom();
  }

  bool Close() {
    const size_t index = open_[--depth_];
    JsonValue& value = out_.values_[index];
    value.number_.inside.values = static_cast<uint32_t>(out_.values_.size() - index - 1);
    value.bytes_ = static_cast<uint32_t>(json_.data() + offset() - value.text_);
    return true;
  }

  bool HasRoom() { return out_.values_.size() <= values_max_ || Stop("it has too many values"); }

  bool Stop(std::string_view why) {
    if (name_waits_) out_.values_.pop_back();
    out_.error_ = absl::StrCat("at byte ", offset(), ": ", std::string(why));
    return false;
  }

  const std::string_view json_;
  const size_t values_max_;
  JsonDocument& out_;
  const std::vector<size_t> half_pairs_;
  size_t half_pairs_passed_ = 0;
  const char* begin_ = nullptr;  // Of what the parser reads.
  const char* at_ = nullptr;
  char* free_text_ = nullptr;
  std::array<size_t, kDepthMax> open_;  // The indexes of the unfinished lists and objects.
  size_t depth_ = 0;
  bool name_waits_ = false;  // The last value is the name of a member that has no value yet.
};

JsonDocument::JsonDocument(std::string_view json, size_t values_max) {
  // The library would take a zero byte for the end of the text, and skip a byte order mark.
  if (json.find('\0') != json.npos || json.starts_with("\xef\xbb\xbf")) {
    error_ = "it has a zero byte, or begins with a byte order mark";
  } else if (json.size() > kJsonBytesMax) {
    error_ = absl::StrCat("it has more than ", kJsonBytesMax, " bytes");
  } else {
    Builder(json, values_max, *this).Parse();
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
