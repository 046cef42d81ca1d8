#include "troupe/runtime/reread.h"

#include "kj/debug.h"

#include "sim_test_util.h"

namespace troupe {
namespace {

class RereadTest : public SimTest {};

TEST_F(RereadTest, GoesOnAfterAFailedRead) {
  int reads = 0;
  std::vector<int> taken;
  const auto read = [&reads] {
    if (++reads == 2) Throw(KJ_EXCEPTION(OVERLOADED, "no thread"));
    return reads;
  };
  Pending<void> following(KeepRereading(host("a"), 1 * kj::SECONDS, [&] {
    return Reread(host("a"), read, [&taken](int number) { taken.push_back(number); });
  }));
  ASSERT_TRUE(world_.RunUntil([&] { return taken.size() == 2; }, absl::Seconds(10)));
  EXPECT_EQ(taken, (std::vector<int>{1, 3}));
}

}  // namespace
}  // namespace troupe
