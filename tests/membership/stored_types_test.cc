// The map remembers the schemas of all programs, and no node abandons a type (P1.9, P1.12).
#include "troupe/membership/map/stored_types.h"

#include "gmock/gmock.h"
#include "hosting_fixture.h"
#include "troupe/membership/map/cluster_codec.h"
#include "troupe/membership/map/limits.h"

namespace troupe {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

// Returns the type Account, whose state has these fields.
HostedType AccountWith(const std::vector<std::string>& fields) {
  std::string text = "r #0 state\ns State\n";
  for (size_t i = 0; i < fields.size(); ++i)
    text += absl::StrCat("f ", i, " ", fields[i], " 9 - -\n");
  HostedType type = kA;
  type.outline = SharedOutline(text);
  return type;
}
Join Returning(const ClusterState& state, const std::string& node, Types types,
               std::vector<std::string> retires = {}) {
  Join command = Rejoin(node, 1000 + state.version, state.FindNode(node)->boot);
  command.retires = std::move(retires);
  return Hosting(command, std::move(types));
}
std::string WhyRefused(const ClusterState& state, const Command& command) {
  const absl::Status status = Apply(state, command).status();
  EXPECT_EQ(status.code(), kInvalid);
  EXPECT_LT(status.message().size(), 1024u) << "a longer message would be cut";
  return std::string(status.message());
}

TEST(StoredTypes, RefuseASchemaThatDoesNotFitAnEarlierOneThatNobodyRuns) {
  ClusterState state = ClusterOf({{AccountWith({"sum"})}});
  Do(state, Returning(state, "a", {AccountWith({"sum", "debt"})}));
  Do(state, Returning(state, "a", {AccountWith({"sum"})}));
  EXPECT_THAT(WhyRefused(state, Returning(state, "a", {AccountWith({"sum", "bonus"})})),
              AllOf(HasSubstr(" that does not fit what the cluster stores: "),
                    HasSubstr("field 1 of State is `debt` in the cluster and `bonus` in node a")));
}

TEST(StoredTypes, KnowTheSchemasOfAllFounders) {
  const ClusterState state = ClusterOf({{AccountWith({"sum", "debt"})}, {AccountWith({"sum"})}});
  EXPECT_THAT(WhyRefused(state, Joining("x", {AccountWith({"sum", "note", "debt"})})),
              HasSubstr("`debt` is field 1"));
}

TEST(StoredTypes, TakeTheOutlineOfABackupOnce) {
  ClusterState state = ClusterOf({{AccountWith({"sum"})}});
  const AddOutline command{kA.id, AccountWith({"sum", "debt"}).outline};
  EXPECT_TRUE(Do(state, command));
  EXPECT_FALSE(Do(state, command));
  EXPECT_THAT(WhyRefused(state, AddOutline{kA.id, AccountWith({"debt", "sum"}).outline}),
              HasSubstr("does not fit the backup"));
  EXPECT_EQ(CodeOf(state, AddOutline{kB.id, command.outline}), kRefused);
}

TEST(StoredTypes, AreSharedByMapsAndSentOnlyWhenTheyChange) {
  const ClusterState first = ClusterOf({{AccountWith({"sum"})}, {AccountWith({"sum"})}});
  EXPECT_EQ(DecodeClusterState(Encode(first)).value(), first);
  ClusterState next = first;
  Do(next, Returning(next, "b", {AccountWith({"sum"})}));
  const Bytes same = Diff(first, next);
  EXPECT_EQ(ApplyDiff(first, same).value().types[0].outline.text().data(),
            first.types[0].outline.text().data());
  Do(next, Returning(next, "b", {AccountWith({"sum", "debt"})}));
  EXPECT_EQ(ApplyDiff(first, Diff(first, next)).value(), next);
}

TEST(StoredTypes, HaveALimit) {
  ClusterState state = ClusterOf({{kA}});
  Types types = {kA};
  for (uint64_t id = 2; types.size() <= kAllOutlinesBytesMax / kOutlineBytesMax; ++id)
    types.push_back(
        {.id = id, .name = "T", .outline = SharedOutline(std::string(kOutlineBytesMax, '\n'))});
  Do(state, Returning(state, "a", types));
  EXPECT_THAT(WhyRefused(state, Returning(state, "a", {AccountWith({"sum"})}, {"T"})),
              HasSubstr("the outlines of the schemas are too large"));
}

TEST(StoredTypes, AreNotAbandonedUnlessTheyAreRetired) {
  ClusterState state = ClusterOf({{kA, kB}, {kA, kB}});
  EXPECT_THAT(WhyRefused(state, Returning(state, "a", {kA}, {"Brunch"})),
              AllOf(HasSubstr("node a no longer hosts Branch"),
                    HasSubstr("`interface NewName @0x0000000000000002`")));
  Do(state, Returning(state, "a", {kA}, {"Branch", "Account"}));
  EXPECT_FALSE(IsRetired(state, kB.id)) << "b still hosts it";
  Do(state, Returning(state, "b", {kA}));
  EXPECT_TRUE(IsRetired(state, kB.id));
  EXPECT_FALSE(state.FindType(kA.id)->retired) << "the node that named it hosts it";
  Do(state, Returning(state, "b", {kA, kB}));
  EXPECT_EQ(CodeOf(state, Returning(state, "b", {kA})), kInvalid) << "it is in use again";
}

TEST(StoredTypes, OfARoleMayBeGivenUpByAllNodesButTheLast) {
  const HostedType trainer{3, "Trainer", "gpu"};
  ClusterState state = ClusterOf({{kA, trainer}, {kA, trainer}});
  Do(state, Returning(state, "a", {kA}));
  EXPECT_THAT(WhyRefused(state, Returning(state, "b", {kA})), HasSubstr("--retire Trainer"));
}

}  // namespace
}  // namespace troupe
