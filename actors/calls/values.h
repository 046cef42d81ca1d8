// Helpers for the values that capnpc-troupe generates: they copy texts and lists out of messages,
// and into them. Only for generated files.
#pragma once

#include <cstring>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "capnp/blob.h"

namespace troupe {

inline std::string ToString(capnp::Text::Reader text) { return {text.begin(), text.size()}; }
inline std::string ToString(capnp::Data::Reader data) {
  const auto chars = data.asChars();
  return {chars.begin(), chars.size()};
}

// Room() returns the size that a field needs for a value. Fill() copies the value into a field of
// this size.
unsigned Room(const auto& value) { return static_cast<unsigned>(value.size()); }
template <typename Builder>
void Fill(Builder out, std::string_view bytes) {
  if (!bytes.empty()) std::memcpy(out.begin(), bytes.data(), bytes.size());
}
template <typename Builder, typename T>
void Fill(Builder out, const std::vector<T>& items) {
  for (unsigned i = 0; i < out.size(); ++i) {
    if constexpr (requires { typename T::value_type; }) {
      Fill(out.init(i, Room(items[i])), items[i]);
    } else if constexpr (requires { T::Read(out[i]); }) {
      items[i].Write(out[i]);
    } else {
      out.set(i, items[i]);
    }
  }
}

// Limits the memory that ToVector() takes for a list and all lists inside it, because a message of
// a few bytes can claim to have millions of empty items. The constructor throws FAILED at the
// limit.
class ListBudget {
 public:
  explicit ListBudget(size_t bytes);
  ~ListBudget();
};

template <typename Vector, typename Reader>
Vector ToVector(Reader in) {
  using T = typename Vector::value_type;
  const ListBudget budget(std::is_class_v<T> ? in.size() * sizeof(T) : 0);
  Vector items;
  items.reserve(in.size());
  for (auto item : in) {
    if constexpr (std::is_same_v<T, std::string>) {
      items.push_back(ToString(item));
    } else if constexpr (requires { typename T::value_type; }) {
      items.push_back(ToVector<T>(item));
    } else if constexpr (requires { T::Read(item); }) {
      items.push_back(T::Read(item));
    } else {
      items.push_back(T(item));
    }
  }
  return items;
}

// Throws FAILED because a member of a union is set, although `which` names another member. `member`
// is its name, such as "Shape.circle".
[[noreturn]] void ThrowNotChosen(const char* member);

}  // namespace troupe
