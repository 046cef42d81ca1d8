// Tests of CallMetadata.
#include "troupe/actors/call_metadata.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "troupe/rpc/status.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

template <typename Work>
std::string ErrorOf(Work work) {
  std::string text = "no error";
  KJ_IF_MAYBE (e, kj::runCatchingExceptions(work)) text = Words(*e);
  return text;
}

TEST(CallMetadata, HoldsTextByKey) {
  CallMetadata none;
  EXPECT_TRUE(none.empty());
  const CallMetadata two{{"b", "2"}, {"a", "1"}};
  EXPECT_EQ(two.Find("a"), "1");
  EXPECT_EQ(two.Find("c"), "");
  EXPECT_EQ(two.With("a", "3").Find("a"), "3");
  EXPECT_EQ(two.Find("a"), "1");
  EXPECT_TRUE(two.With("a", "").With("b", "").empty());
  EXPECT_EQ(two.And({{"b", "own"}, {"c", "3"}}),
            (CallMetadata{{"a", "1"}, {"b", "own"}, {"c", "3"}}));
  EXPECT_EQ(none.And(two), two);
  EXPECT_EQ(two.And(none), two);
}

TEST(CallMetadata, IsBounded) {
  CallMetadata full;
  for (size_t i = 0; i < kMetadataMax; ++i) full = full.With("k" + std::to_string(i), "v");
  EXPECT_THAT(ErrorOf([&] { (void)full.With("more", "v"); }),
              HasSubstr("metadata of a call: more than 16 entries, with more"));
  EXPECT_EQ(full.With("k1", "w").Find("k1"), "w");
  EXPECT_THAT(ErrorOf([] { (void)CallMetadata().With("", "v"); }), HasSubstr("a key has 0 bytes"));
  EXPECT_THAT(ErrorOf([] { (void)CallMetadata().With("k", std::string(5000, 'v')); }),
              HasSubstr("5001 bytes with k, expected at most 4096"));
}

}  // namespace
}  // namespace troupe
