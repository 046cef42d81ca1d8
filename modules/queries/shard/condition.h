// Condition: the `where` of a query, bound to the schema of a state.
//
//   condition   = all {"or" all}
//   all         = one {"and" one}
//   one         = "not" one | "(" condition ")" | path operator value
//   path        = "$key" | field {"." field} [".size"]
//   operator    = "=" | "!=" | "<" | "<=" | ">" | ">=" | "contains"
//   value       = a word, or a text in " or ', in which a backslash protects the next character
//
// Pure. Errors are thrown as FAILED, and say what was expected.
#pragma once

#include <cstddef>
#include <functional>
#include <string_view>

#include "capnp/dynamic.h"

namespace troupe {

// These limit the time that one actor takes, and the depth of the stack.
inline constexpr size_t kConditionBytesMax = 1024;
inline constexpr size_t kConditionPartsMax = 32;

// Throws kj::Exception if the state is malformed.
using Condition = std::function<bool(std::string_view key, const capnp::DynamicStruct::Reader&)>;

Condition ParseCondition(std::string_view text, capnp::StructSchema state);

}  // namespace troupe
