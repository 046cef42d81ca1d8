// Finds the fields in which two texts of dynamic_text.h differ, so that a report need not show two
// whole states.
//
// Pure. A text that is no such value counts as one field, whose path is empty.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace troupe::testing {

struct FieldDifference {
  std::string path;  // Such as `balance`, `lines[2].count` or `reported["door"]`.
  // The two values. One of them is "nothing" for an item or entry that only the other text has.
  std::string one, other;
};

std::vector<FieldDifference> DifferingFields(std::string_view one, std::string_view other);

// Returns a text such as `balance: 5 -> 7, bought[0]: nothing -> "book"`, which is empty if no
// field differs.
std::string DescribeChanges(std::string_view before, std::string_view after);

}  // namespace troupe::testing
