// Pins the hashes that are sent or stored, or that decide what a seed of the simulator does. If one
// of these tests fails, a format has changed (docs/formats.md).
#include <string>
#include <string_view>

#include "gtest/gtest.h"
#include "troupe/membership/gossip/gossip_digest.h"
#include "troupe/membership/map/placement.h"
#include "troupe/runtime/fnv.h"
#include "troupe/runtime/random.h"

namespace troupe::stable_hashes_test {

// Has bytes above 127, which are negative where char is signed.
constexpr std::string_view kName = "n\xc3\xb6\xff-1";

TEST(Fnv1a, GivesTheVectorsOfItsSpecification) {
  EXPECT_EQ(Fnv1a(""), 0xcbf29ce484222325u);
  EXPECT_EQ(Fnv1a("a"), 0xaf63dc4c8601ec8cu);
  EXPECT_EQ(Fnv1a("foobar"), 0x85944171f73967e8u);
}

TEST(StableHashes, OfTheNamesOfGenerators) {
  EXPECT_EQ(Random(0).Fork("").Next(), 14087677454934409008u);
  EXPECT_EQ(Random(7).Fork(kName).Next(), 2622253677558724269u);
}

TEST(StableHashes, OfGossip) {
  EXPECT_EQ(BucketOf(kName), 25);
  EXPECT_EQ(DigestOf({std::string(kName), {1, 2}, 3}, 4, MemberState::kSuspect),
            4562165374735695253u);
}

TEST(StableHashes, OfPlacement) {
  EXPECT_EQ(PlacementScore(0, "a"), 9451894974833730488u);
  EXPECT_EQ(PlacementScore(255, kName), 1567622092023319579u);
}

}  // namespace troupe::stable_hashes_test
