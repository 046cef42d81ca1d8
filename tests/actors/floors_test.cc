#include "troupe/actors/channels/floors.h"

#include <gtest/gtest.h>

namespace troupe {
namespace {

class FloorsTest : public ::testing::Test {
 protected:
  FloorsTest() {
    map_.version = 10;
    map_.shards.resize(2);
  }
  void Hear(ShardId shard, SenderId sender, LetterNumber number, uint64_t map_version = 10) {
    floors_.Raise(shard, sender, number);
    floors_.Hear(map_, floors_.Announce(map_version));
  }

  ClusterState map_;
  Floors floors_{absl::Seconds(1)};
};

TEST_F(FloorsTest, AFloorOfANewerMapDoesNotCount) {
  Hear(0, 7, {1, 5}, 9);
  Hear(0, 7, {1, 6}, 11);
  EXPECT_EQ(floors_.Of(7), (LetterNumber{1, 5}));
}

TEST_F(FloorsTest, EachShardHasOneFloorThatNeverFalls) {
  Hear(0, 7, {1, 5});
  Hear(1, 8, {1, 9});
  Hear(0, 9, {2, 3});
  Hear(0, 7, {1, 6});
  Hear(1, 8, {1, 2});
  Hear(2, 6, {1, 1});
  EXPECT_EQ(floors_.Of(6), LetterNumber());
  EXPECT_EQ(floors_.Of(7), LetterNumber());
  EXPECT_EQ(floors_.Of(8), (LetterNumber{1, 9}));
  EXPECT_EQ(floors_.Of(9), (LetterNumber{2, 3}));
  EXPECT_EQ(floors_.Announce(10), "");
}

}  // namespace
}  // namespace troupe
