// DescribeChanges: names only the fields in which two values differ.
#include "troupe/testing/difference.h"

#include <gtest/gtest.h>

namespace troupe::testing {
namespace {

TEST(Difference, NamesThePathOfEachChangedField) {
  EXPECT_EQ(DescribeChanges("(a = 1, b = (c = 2, d = 3))", "(a = 1, b = (c = 2, d = 3))"), "");
  EXPECT_EQ(DescribeChanges("(a = 1, b = (c = 2, d = 3))", "(a = 5, b = (c = 2, d = 4))"),
            "a: 1 -> 5, b.d: 3 -> 4");
  EXPECT_EQ(DescribeChanges("(lines = [(n = 1), (n = 2)])", "(lines = [(n = 1), (n = 3)])"),
            "lines[1].n: 2 -> 3");
}

TEST(Difference, AnInsertionOrRemovalIsOneChange) {
  EXPECT_EQ(DescribeChanges("(l = [1, 2, 3])", "(l = [1, 9, 2, 3])"), "l[1]: nothing -> 9");
  EXPECT_EQ(DescribeChanges("(l = [1, 2, 3])", "(l = [2, 3])"), "l[0]: 1 -> nothing");
  EXPECT_EQ(DescribeChanges("(l = [1])", "(l = [1, 1])"), "l[1]: nothing -> 1");
}

TEST(Difference, EntriesAreFoundByTheirKeys) {
  EXPECT_EQ(DescribeChanges(R"((m = {"a": 1, "b": 2}, s = {1}))", R"((m = {"b": 3}, s = {1, 2}))"),
            R"(m["a"]: 1 -> nothing, m["b"]: 2 -> 3, s[2]: nothing -> present)");
}

TEST(Difference, WhatWasNeverWrittenEqualsWhatIsEmpty) {
  EXPECT_EQ(DescribeChanges("(a = 1)", R"((a = 1, l = [], t = ""))"), "");
  EXPECT_EQ(DescribeChanges("(a = 1)", "(a = 1, l = [7])"), "l[0]: nothing -> 7");
}

TEST(Difference, TextsAndSizesAreNotTakenApart) {
  EXPECT_EQ(DescribeChanges(R"((t = "a, \") = [", n = 1))", R"((t = "a, \") = [", n = 2))"),
            "n: 1 -> 2");
  EXPECT_EQ(DescribeChanges("(40000 bytes)", "(40008 bytes)"), "(40000 bytes) -> (40008 bytes)");
}

}  // namespace
}  // namespace troupe::testing
