#include "troupe/sql/columns.h"

#include <charconv>
#include <cmath>
#include <limits>
#include <optional>
#include <type_traits>

#include "absl/strings/ascii.h"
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

// Spells a time of RFC 3339 as SQLite's datetime() does. Such texts sort like their times, also if
// only one of them has a fraction of a second.
std::string InSqlSpelling(std::string time) {
  const size_t separator = time.find('T');
  if (separator == time.npos || !time.ends_with('Z')) return time;
  time[separator] = ' ';
  time.pop_back();
  return time;
}

}  // namespace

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
  if (type.isUInt64()) return Kind::kUInt64;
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
      return "INTEGER";
    case Kind::kReal:
    case Kind::kDuration:
      return "REAL";
    case Kind::kText:
    case Kind::kTime:
      return "TEXT";
    case Kind::kJson:
      return kJsonColumn;
    default:  // SQLite would round a UInt64 that it cannot have as an integer.
      return "";
  }
}

SqlValue SqlColumn::FromJson(std::string_view json) const {
  if (json == "null") return kind == Kind::kMark ? SqlValue(int64_t{1}) : SqlValue();
  if (json == "true" || json == "false") return int64_t{json == "true"};
  if (json.starts_with('{') || json.starts_with('[')) return std::string(json);
  std::string text = json.starts_with('"') ? UnquotedForSql(json) : std::string(json);
  if (kind == Kind::kInteger || kind == Kind::kUInt64) {
    if (const auto number = WholeTextAs<int64_t>(text)) return *number;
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

std::string SqlTextOf(absl::Time time) {
  return InSqlSpelling(FormatSpan(ValueForm::kTime, time - absl::UnixEpoch()));
}

SqlValue SqlValueOf(const MapScalar& scalar) {
  const auto convert = []<typename Scalar>(const Scalar& value) -> SqlValue {
    if constexpr (std::is_same_v<Scalar, uint64_t>) {
      if (value > std::numeric_limits<int64_t>::max()) return std::to_string(value);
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
  if (key.size() == 1) return SqlValueOf(key.front());
  std::vector<Json> parts;
  for (const MapScalar& part : key) {  // No key has a fraction.
    const SqlValue value = SqlValueOf(part);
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
