#include "literals.h"

#include <bit>
#include <cmath>
#include <cstdio>
#include <string_view>

namespace troupe::capnpc {
namespace {

std::string Quoted(std::string_view text) {
  std::string out = "\"";
  for (char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (c == '"' || c == '\\') {
      out += '\\';
      out += c;
    } else if (byte < 0x20 || byte >= 0x7f || c == '?') {
      // Always writes three octal digits. With fewer digits, C++ would read a digit that follows in
      // the text as a part of the number.
      char octal[5];
      std::snprintf(octal, sizeof octal, "\\%03o", byte);
      out += octal;
    } else {
      out += c;
    }
  }
  return out + "\"";
}

std::string Bytes(std::string_view bytes) {
  if (bytes.empty()) return "";
  // Without an explicit size, the string would end at the first zero byte.
  if (bytes.find('\0') == std::string_view::npos) return Quoted(bytes);
  return "{" + Quoted(bytes) + ", " + std::to_string(bytes.size()) + "}";
}

std::string Real(double value, const std::string& type) {
  if (std::isnan(value)) return "::std::numeric_limits<" + type + ">::quiet_NaN()";
  if (std::isinf(value)) {
    return std::string(value < 0 ? "-" : "") + "::std::numeric_limits<" + type + ">::infinity()";
  }
  if (value == 0) return "";  // capnpc-c++ also treats -0 as 0.
  char text[40];
  std::snprintf(text, sizeof text, "%.17g", value);
  return text;
}

std::string Whole(int64_t value) {
  if (value == 0) return "";
  return value == INT64_MIN ? "INT64_MIN" : std::to_string(value);
}

std::string Unsigned(uint64_t value, const char* end) {
  return value == 0 ? "" : std::to_string(value) + end;
}

}  // namespace

std::string Literal(capnp::schema::Value::Reader value) {
  switch (value.which()) {
    case capnp::schema::Value::BOOL:
      return value.getBool() ? "true" : "";
    case capnp::schema::Value::INT8:
      return Whole(value.getInt8());
    case capnp::schema::Value::INT16:
      return Whole(value.getInt16());
    case capnp::schema::Value::INT32:
      return Whole(value.getInt32());
    case capnp::schema::Value::INT64:
      return Whole(value.getInt64());
    case capnp::schema::Value::UINT8:
      return Unsigned(value.getUint8(), "");
    case capnp::schema::Value::UINT16:
      return Unsigned(value.getUint16(), "");
    case capnp::schema::Value::UINT32:
      return Unsigned(value.getUint32(), "u");
    case capnp::schema::Value::UINT64:
      return Unsigned(value.getUint64(), "u");
    case capnp::schema::Value::FLOAT32:
      return Real(static_cast<double>(value.getFloat32()), "float");
    case capnp::schema::Value::FLOAT64:
      return Real(value.getFloat64(), "double");
    case capnp::schema::Value::TEXT:
      return Bytes({value.getText().begin(), value.getText().size()});
    case capnp::schema::Value::DATA:
      return Bytes({value.getData().asChars().begin(), value.getData().size()});
    default:
      return "";
  }
}

std::string DefaultBits(capnp::schema::Value::Reader value) {
  const auto bits = [](uint64_t number) { return Unsigned(number, "u"); };
  switch (value.which()) {
    case capnp::schema::Value::BOOL:
      return bits(value.getBool());
    case capnp::schema::Value::INT8:
      return bits(static_cast<uint8_t>(value.getInt8()));
    case capnp::schema::Value::INT16:
      return bits(static_cast<uint16_t>(value.getInt16()));
    case capnp::schema::Value::INT32:
      return bits(static_cast<uint32_t>(value.getInt32()));
    case capnp::schema::Value::INT64:
      return bits(static_cast<uint64_t>(value.getInt64()));
    case capnp::schema::Value::FLOAT32:
      return value.getFloat32() == 0 ? "" : bits(std::bit_cast<uint32_t>(value.getFloat32()));
    case capnp::schema::Value::FLOAT64:
      return value.getFloat64() == 0 ? "" : bits(std::bit_cast<uint64_t>(value.getFloat64()));
    case capnp::schema::Value::ENUM:
      return bits(value.getEnum());
    default:
      return Literal(value);
  }
}

}  // namespace troupe::capnpc
