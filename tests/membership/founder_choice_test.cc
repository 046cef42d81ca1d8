#include "troupe/membership/joining/founder_choice.h"

#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

std::vector<Member> Here(const std::vector<std::string>& names) {
  std::vector<Member> members;
  for (const auto& name : names) {
    Member member;
    member.id.name = name;
    member.rpc_address = name + ":7";
    members.push_back(member);
  }
  return members;
}

std::vector<SeedPlace> Seeds(const std::vector<std::string>& names, bool shared = false) {
  std::vector<SeedPlace> places;
  for (const auto& name : names) places.push_back({name + ":7", "", shared});
  return places;
}

std::vector<std::string> Founders(const FounderChoice& choice) {
  std::vector<std::string> names;
  for (const Member& member : choice.founders()) names.push_back(member.id.name);
  return names;
}

TEST(FounderChoice, TakesTheSeedsFirstThenThisNodeThenTheLowestNames) {
  const auto here = Here({"a", "b", "c", "x"});
  EXPECT_THAT(Founders(FounderChoice("a", 3, Seeds({"x"}), here)), ElementsAre("a", "b", "x"));
  EXPECT_THAT(Founders(FounderChoice("c", 3, Seeds({"x"}), here)), ElementsAre("a", "c", "x"));
  EXPECT_THAT(Founders(FounderChoice("x", 3, {}, here)), ElementsAre("a", "b", "x"));
  EXPECT_THAT(Founders(FounderChoice("x", 5, {}, here)), IsEmpty());
}

TEST(FounderChoice, WaitsForEachSeedWhereAllOfThemAreExpected) {
  const FounderChoice choice("c", 3, Seeds({"a", "b"}), Here({"b", "c", "d", "e"}));
  EXPECT_THAT(Founders(choice), IsEmpty());
  EXPECT_THAT(choice.silent(), ElementsAre("a:7"));
  EXPECT_FALSE(choice.Allows({"b", "c", "d"}));
}

TEST(FounderChoice, DoesWithoutSomeSeedsWhereFewerAreExpected) {
  const FounderChoice choice("c", 3, Seeds({"a", "b", "d", "e"}), Here({"b", "c", "d", "f"}));
  EXPECT_THAT(Founders(choice), ElementsAre("b", "c", "d"));
  EXPECT_TRUE(choice.Allows({"b", "c", "d"}));
  EXPECT_FALSE(choice.Allows({"b", "c", "f"})) << "no seed names node f";
}

TEST(FounderChoice, WaitsForEachAddressOfAName) {
  const auto seeds = Seeds({"a", "b", "d", "e"}, true);
  EXPECT_THAT(Founders(FounderChoice("c", 3, seeds, Here({"b", "c", "d", "e"}))), IsEmpty());
  EXPECT_THAT(Founders(FounderChoice("c", 3, seeds, Here({"a", "b", "c", "d", "e"}))),
              ElementsAre("a", "b", "c"));
}

TEST(FounderChoice, KnowsANodeBehindAnotherAddressByItsAnswer) {
  std::vector<SeedPlace> seeds = {{"outside:7", "b", false}};
  EXPECT_THAT(Founders(FounderChoice("a", 2, seeds, Here({"a", "b"}))), ElementsAre("a", "b"));
  EXPECT_THAT(Founders(FounderChoice("a", 1, seeds, Here({"a", "b"}))), ElementsAre("a", "b"));
}

TEST(FounderChoice, WithoutANumberTakesExactlyTheSeedsAndThisNode) {
  const auto here = Here({"a", "b", "c", "d"});
  const FounderChoice choice("c", 1, Seeds({"b", "d"}), here);
  EXPECT_THAT(Founders(choice), ElementsAre("b", "c", "d"));
  EXPECT_TRUE(choice.Allows({"b", "c", "d"}));
  EXPECT_FALSE(choice.Allows({"a", "b", "c", "d"}));
  EXPECT_THAT(Founders(FounderChoice("c", 1, Seeds({"b", "e"}), here)), IsEmpty());
  EXPECT_THAT(Founders(FounderChoice("c", 1, Seeds({"b"}, true), here)), IsEmpty());
  EXPECT_THAT(Founders(FounderChoice("c", 1, {}, here)), IsEmpty())
      << "a node without seeds starts a cluster alone";
}

}  // namespace
}  // namespace troupe
