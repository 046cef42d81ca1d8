#include "troupe/actors/node/failed_calls.h"

#include <gmock/gmock.h>

namespace troupe {
namespace {

FailedCall FailedAt(uint64_t second, std::string text) {
  return {{1, second}, absl::FromUnixSeconds(static_cast<int64_t>(second)), std::move(text)};
}

TEST(FailedCalls, AFloodOfOneMethodPushesOutOnlyItsOwnOldestCalls) {
  FailedCalls calls;
  calls.Add(FailedAt(0, "Account.deposit failed"));
  for (uint64_t i = 1; i <= 1000; ++i) calls.Add(FailedAt(i, "Mail.send failed"));
  ASSERT_EQ(calls.size(), FailedCalls::kMax);
  EXPECT_EQ(calls.list().front().text, "Account.deposit failed");
  EXPECT_EQ(calls.list()[1].id.lo, 1002 - FailedCalls::kMax);
}

TEST(FailedCalls, ListsACallOnceThoughEachNodeReportsIt) {
  FailedCalls calls, of_another_node;
  calls.Add(FailedAt(1, "Mail.send failed"));
  of_another_node.Add(FailedAt(1, "Mail.send failed"));
  calls.Add(of_another_node);
  EXPECT_EQ(calls.size(), 1u);
}

}  // namespace
}  // namespace troupe
