// Writes plain values into a string of bytes, and reads them from bytes that nobody has checked.
// Use it for formats that are appended to or passed on without being decoded, which Cap'n Proto
// does not allow.
#pragma once

#include <bit>
#include <cstring>
#include <string>
#include <string_view>
#include <type_traits>

namespace troupe {

static_assert(std::endian::native == std::endian::little, "The formats are little-endian");

// A number, or a struct of numbers without padding.
template <typename T>
concept Flat = std::has_unique_object_representations_v<T>;

template <Flat T>
void AppendFlat(const T& value, auto& out) {
  out.append(reinterpret_cast<const char*>(&value), sizeof value);
}

// These two remove the first bytes of `in`. They return false if `in` is too short.
inline bool TakeBytes(std::string_view& in, size_t size, std::string_view& bytes) {
  if (in.size() < size) return false;
  bytes = {in.data(), size};
  in.remove_prefix(size);
  return true;
}
template <Flat T>
bool TakeFlat(std::string_view& in, T& value) {
  std::string_view bytes;
  if (!TakeBytes(in, sizeof value, bytes)) return false;
  std::memcpy(&value, bytes.data(), sizeof value);
  return true;
}

}  // namespace troupe
