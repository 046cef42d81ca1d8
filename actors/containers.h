// Map and Set: the C++ types of Troupe.Map and Troupe.Set in a schema (docs/guide/schemas.md).
//
// They are std::map and std::set. Their order does not depend on the process, as that of a hash
// table does, so entries keep their places in the saved state, and a replay repeats a loop exactly.
// If the keys are std::string, find(), contains() and lower_bound() also take a std::string_view.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <type_traits>

namespace troupe {

template <typename Key>
using KeyOrder = std::conditional_t<std::is_same_v<Key, std::string>, std::less<>, std::less<Key>>;

template <typename Key, typename Value>
using Map = std::map<Key, Value, KeyOrder<Key>>;

template <typename Key>
using Set = std::set<Key, KeyOrder<Key>>;

}  // namespace troupe
