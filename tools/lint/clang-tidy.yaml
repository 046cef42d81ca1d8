# The checks of clang-tidy for new C++ files. These are left out:
# - easily-swappable-parameters, narrowing-conversions, implicit-widening-of-multiplication-result
#   and enum-size speak of most ordinary code.
# - exception-escape speaks of each main() that lets an exception end the program.
# - unchecked-optional-access does not know KJ_REQUIRE, and may not end on a long function.
Checks: >
  -*,
  bugprone-*,
  -bugprone-easily-swappable-parameters,
  -bugprone-exception-escape,
  -bugprone-implicit-widening-of-multiplication-result,
  -bugprone-narrowing-conversions,
  -bugprone-unchecked-optional-access,
  performance-*,
  -performance-enum-size,
  readability-function-cognitive-complexity
CheckOptions:
  readability-function-cognitive-complexity.Threshold: 25
  # The branches inside EXPECT_EQ or KJ_REQUIRE cost a reader nothing.
  readability-function-cognitive-complexity.IgnoreMacros: true
