#include "troupe/sql/columns.h"

#include <charconv>
#include <cmath>
#include <limits>
#include <optional>
#include <type_traits>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "troupe/actors/schemas/value_form.h"
#include "troupe/json/json_document.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

template <typename Number>
std::optional<Number> WholeTextAs(std::string_view text) {
  Number number = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), number);
  return error == std::errc() && end == text.end() ? std::optional(number) : std::nullopt;
}

// SQL has no number that is not one, so "NaN" becomes NULL.
SqlValue SqlRealOf(double number) { return std::isnan(number) ? SqlValue() : number; }

// SQLite's functions would end a text at a zero character.
std::string UnquotedForSql(std::string_view json) {
  if (json.find('\\') == json.npos) return std::string(json.substr(1, json.size() - 2));
  return SqlTextOf(JsonDocument(json).root().text());
}

SqlColumn::Kind KindOfScalar(const MapScalar& example) {
  using enum SqlColumn::Kind;
  if (std::holds_alternative<double>(example)) return kReal;
  if (std::holds_alternative<absl::Time>(example)) return kTime;
  if (std::holds_alternative<uint64_t>(example)) return kUnsigned;
  return std::holds_alternative<std::string>(example) ? kText : kInteger;
}

}  // namespace

SqlColumn::Kind SqlColumn::KindOfKeys(std::string_view code) {
  if (code.empty()) return Kind::kAny;
  const std::vector<MapScalar> parts = StoredMapEntry{{}, code, {}, {}}.DecodeKey();
  return parts.size() == 1 ? KindOfScalar(parts.front()) : Kind::kJson;
}

SqlColumn::Kind SqlColumn::KindOfValues(std::string_view code) {
  return code.empty() ? Kind::kAny : KindOfScalar(StoredMapEntry{{}, code, {}, {}}.DecodeValue());
}

SqlColumn::Kind SqlColumn::KindOf(capnp::Type type) {
  switch (FormOf(type)) {
    case ValueForm::kBox:
    case ValueForm::kOptional:
      return KindOf(InnerOf(type.asStruct()).getType());
    case ValueForm::kTime:
      return Kind::kTime;
    case ValueForm::kDuration:
      return Kind::kDuration;
    default:
      break;
  }
  if (type.isVoid()) return Kind::kMark;
  if (type.isBool()) return Kind::kBoolean;
  if (type.isUInt64()) return Kind::kUnsigned;
  if (type.isFloat32() || type.isFloat64()) return Kind::kReal;
  if (type.isList() || type.isStruct()) return Kind::kJson;
  const bool is_text =
      type.isText() || type.isData() || type.isEnum() || type.isInterface() || type.isAnyPointer();
  return is_text ? Kind::kText : Kind::kInteger;
}

std::string_view SqlColumn::declared_type() const {
  switch (kind) {
    case Kind::kMark:
    case Kind::kBoolean:
      return kBooleanColumn;
    case Kind::kInteger:
    case Kind::kUnsigned:
      return "INTEGER";
    case Kind::kReal:
    case Kind::kDuration:
      return "REAL";
    case Kind::kText:
    case Kind::kTime:
      return "TEXT";
    case Kind::kJson:
      return kJsonColumn;
    default:
      return "";
  }
}

std::string SqlColumn::Declaration() const {
  const std::string type(declared_type());
  return kind == Kind::kTime ? absl::StrCat(type, " collate ", kTimeCollation) : type;
}

SqlValue SqlColumn::FromJson(std::string_view json) const {
  if (json == "null") return kind == Kind::kMark ? SqlValue(int64_t{1}) : SqlValue();
  if (json == "true" || json == "false") return int64_t{json == "true"};
  if (json.starts_with('{') || json.starts_with('[')) return std::string(json);
  std::string text = json.starts_with('"') ? UnquotedForSql(json) : std::string(json);
  if (kind == Kind::kInteger || kind == Kind::kUnsigned) {
    if (const auto number = WholeTextAs<int64_t>(text)) return *number;
    if (const auto number = WholeTextAs<uint64_t>(text)) return SqlValueOf(MapScalar(*number));
  } else if (kind == Kind::kReal || kind == Kind::kDuration) {
    const std::string_view digits = std::string_view(text).substr(0, text.rfind('s'));
    if (const auto number = WholeTextAs<double>(digits)) return SqlRealOf(*number);
  } else if (kind == Kind::kTime) {
    return InSqlSpelling(std::move(text));
  }
  return text;  // Also what stands for a secret.
}

std::string SqlTextOf(std::string_view bytes) {
  return IsUtf8(bytes) && bytes.find('\0') == bytes.npos ? std::string(bytes) : ShownKey(bytes);
}

std::string SqlKeyOf(std::string_view bytes) {
  const bool has_escape = bytes.find('\\') != bytes.npos && ParseShownKey(bytes) != bytes;
  return has_escape ? ShownKey(bytes) : SqlTextOf(bytes);
}

SqlValue SqlValueOf(const MapScalar& scalar) {
  const auto convert = []<typename Scalar>(const Scalar& value) -> SqlValue {
    if constexpr (std::is_same_v<Scalar, uint64_t>) {
      // Without the letter, SQLite would turn the text into a rounded number.
      if (value > std::numeric_limits<int64_t>::max()) return absl::StrFormat("%020du", value);
      return static_cast<int64_t>(value);
    } else if constexpr (std::is_same_v<Scalar, int64_t>) {
      return value;
    } else if constexpr (std::is_same_v<Scalar, double>) {
      return SqlRealOf(value);
    } else {
      return SqlTextOf(value);
    }
  };
  return std::visit(convert, scalar);
}

SqlValue SqlValueOf(const std::vector<MapScalar>& key) {
  const auto value_of = [](const MapScalar& part) {
    const auto* const text = std::get_if<std::string>(&part);
    return text != nullptr ? SqlValue(SqlKeyOf(*text)) : SqlValueOf(part);
  };
  if (key.size() == 1) return value_of(key.front());
  std::vector<Json> parts;
  for (const MapScalar& part : key) {  // No key has a fraction.
    const SqlValue value = value_of(part);
    const auto* const number = std::get_if<int64_t>(&value);
    parts.push_back(number != nullptr ? Json(*number) : Json(std::get<std::string>(value)));
  }
  return Json(parts).text();
}

std::string SqlNames::Take(std::string name) {
  while (!taken_.insert(absl::AsciiStrToLower(name)).second) name += '_';
  return name;
}

}  // namespace troupe
