// The cluster map lets no command turn a copy into the service (modules/ops/README.md P6.33).
#include "troupe/membership/map/restoration.h"

#include "gtest/gtest.h"
#include "troupe/membership/map/apply.h"

namespace troupe {
namespace {

TEST(Restoration, OfACopyCanNeitherBeErasedNorWeakened) {
  Founder founder;
  founder.name = "a";
  founder.nonce = {1, 1};
  founder.types = {{77, "Thing"}};
  founder.known_level = kLevelOfMemos;
  const Restoration copy{.changes = 1,
                         .restored_until = absl::FromUnixSeconds(100),
                         .is_copy = true,
                         .hosts = {"a.example", "[::1]:80"}};
  const ClusterState map = Apply(Found({7, 7}, {.shards = 4}, {founder}),
                                 SetMemo{Restoration::kMemoKey, "", copy.Encode()})
                               ->state;
  EXPECT_EQ(Restoration::Of(map), copy);

  const auto may_become = [&](const std::string& next) {
    return Apply(map, SetMemo{Restoration::kMemoKey, copy.Encode(), next}).ok();
  };
  const absl::Time until = copy.restored_until;
  EXPECT_TRUE(
      may_become(Restoration{.changes = 2, .restored_until = until, .is_copy = true}.Encode()));
  EXPECT_FALSE(may_become(Restoration{.changes = 2, .restored_until = until}.Encode()));
  EXPECT_FALSE(may_become(Restoration{.changes = 2, .is_copy = true}.Encode()));
  EXPECT_FALSE(may_become(""));
  EXPECT_FALSE(may_become("malformed"));
}

}  // namespace
}  // namespace troupe
