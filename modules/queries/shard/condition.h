// Condition: the `where` of a query, bound to the schema of a state.
//
//   condition   = all {"or" all}
//   all         = one {"and" one}
//   one         = "not" one | "(" condition ")" | path operator value
//   path        = "$key" | labels | field {"." field | "." key | "[" key "]"} [".size"]
//   labels      = the name of a list of Module::labels(), such as "$workflows"
//   operator    = "=" | "!=" | "<" | "<=" | ">" | ">=" | "contains"
//   value       = a word, or a text in " or ', in which a backslash protects the next character
//
// Pure. Errors are thrown as FAILED, and say what was expected.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string_view>
#include <vector>

#include "capnp/dynamic.h"
#include "troupe/actors/module.h"

namespace troupe {

// These limit the time that one actor takes, and the depth of the stack.
inline constexpr size_t kConditionBytesMax = 1024;
inline constexpr size_t kConditionPartsMax = 32;

struct Condition {
  struct Actor {
    std::string_view key;
    uint32_t labels = 0;
    capnp::DynamicStruct::Reader state = {};  // Needed only if `reads_state`.
  };
  std::function<bool(const Actor&)> holds;  // Throws kj::Exception if the state is malformed.
  bool reads_state = false;
  bool reads_labels = false;
};

// `state` is missing for a type that keeps none.
Condition ParseCondition(std::string_view text, std::optional<capnp::StructSchema> state,
                         const std::vector<Module::Label>& labels = {});

}  // namespace troupe
