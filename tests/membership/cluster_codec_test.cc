// Tests of the cluster codec: decoding returns what was encoded, and refuses damaged, foreign and
// newer values.
#include "troupe/membership/map/cluster_codec.h"

#include "capnp/serialize.h"
#include "cluster_fixture.h"
#include "fuzz/register_bytes.h"
#include "troupe/membership/map/format_level.h"
#include "troupe/membership/map/limits.h"
#include "troupe/runtime/os/crc32c.h"
#include "troupe/runtime/random.h"

namespace troupe {
namespace {

// Returns the encoding of `state` after `change` has edited the message.
template <typename Function>
Bytes Encoded(const ClusterState& state, Function change) {
  capnp::MallocMessageBuilder message;
  auto root = message.initRoot<wire::ClusterState>();
  Write(state, root);
  change(root);
  auto words = capnp::messageToFlatArray(message);
  auto bytes = std::as_bytes(std::span(words.begin(), words.size()));
  return Bytes(bytes.begin(), bytes.end());
}

TEST(ClusterCodec, RoundTrips) {
  ClusterState state = MakeCluster(4, 256);
  state.nodes[1].roles = {"voter", "gpu"};
  state.nodes[1].zone = std::string("with\0nul", 8);
  state.nodes[2].storage = Id128{3, 4};
  Bytes bytes = Encode(state);
  EXPECT_LT(bytes.size(), 64u << 10);
  absl::StatusOr<ClusterState> decoded = DecodeClusterState(bytes);
  ASSERT_TRUE(decoded.ok()) << decoded.status();
  EXPECT_EQ(*decoded, state);
}

// The figures are those of 1.0.0-rc.1. If they change, a cluster that is being upgraded can no
// longer change its map: see map_of_level_1.capnp.
TEST(ClusterCodec, WritesLevel1ByteForByteAsItWasReleased) {
  ClusterState state;
  state.format_level = 1;
  state.version = 7;
  state.voters = {{"a", {1, 2}}};
  state.nodes.resize(2);
  state.shards.resize(300);
  state.shards[0].isr = {1, 2};
  state.types.resize(1);
  state.roles.resize(1);
  state.bugs.resize(1);
  const Bytes bytes = Encode(state);
  EXPECT_EQ(bytes.size(), 24744u);
  EXPECT_EQ(Crc32c(bytes), 2164555014u);
}

TEST(ClusterCodec, RefusesTypesThatNoStateHas) {
  ClusterState state = MakeCluster(3);
  using Builder = wire::ClusterState::Builder;
  auto code = [&](auto change) {
    return DecodeClusterState(Encoded(state, change)).status().code();
  };
  auto invalid = absl::StatusCode::kInvalidArgument;
  EXPECT_EQ(code([](Builder b) { b.disownTypes(); }), invalid)
      << "the nodes host types that are not in the table";
  EXPECT_EQ(code([](Builder b) { b.initTypes(kTypesMax + 1); }), invalid);
  EXPECT_EQ(code([](Builder b) { b.getTypes()[0].setName(""); }), invalid);
  EXPECT_EQ(code([](Builder b) { b.getTypes()[0].setName(std::string(300, 'n')); }), invalid);
  EXPECT_EQ(code([](Builder b) { b.getNodes()[1].initTypes(kTypesMax + 1); }), invalid);
  EXPECT_EQ(code([](Builder b) {
              auto types = b.getNodes()[1].initTypes(2);
              types.set(0, 77);
              types.set(1, 77);
            }),
            invalid);
  EXPECT_EQ(code([](Builder b) {
              auto types = b.initTypes(2);
              types[0].setId(77);
              types[1].setId(3);
              types[0].setName("Thing");
              types[1].setName("Other");
            }),
            invalid)
      << "the types are not sorted";
}

TEST(ClusterCodec, RefusesAFormatLevelThatItDoesNotKnow) {
  ClusterState state = MakeCluster(3);
  Bytes bytes = Encoded(state, [](wire::ClusterState::Builder out) {
    out.setFormatLevel(NewestFormatLevel() + 1);
    out.disownShards();
  });
  EXPECT_EQ(DecodeClusterState(bytes).status().code(), absl::StatusCode::kUnimplemented);
  EXPECT_EQ(DecodeClusterHeader(bytes).status().code(), absl::StatusCode::kUnimplemented);
}

TEST(ClusterCodec, RefusesAHeaderThatNamesAVoterTwice) {
  ClusterState state = MakeCluster(3);
  state.voters[1] = state.voters[0];
  EXPECT_EQ(DecodeClusterHeader(Encode(state)).status().code(), absl::StatusCode::kInvalidArgument);
}

TEST(ClusterCodec, RefusesWhatNoStateIs) {
  ClusterState state = MakeCluster(3);
  using Builder = wire::ClusterState::Builder;
  auto code = [&](auto change) {
    return DecodeClusterState(Encoded(state, change)).status().code();
  };
  auto invalid = absl::StatusCode::kInvalidArgument;
  EXPECT_EQ(code([](Builder b) { b.setVersion(0); }), invalid);
  // A map whose version is lower than a node's boot number (the id of its process) is invalid. Node
  // c has the boot number 3, so the decoder must reject version 2.
  EXPECT_EQ(code([](Builder b) { b.setVersion(2); }), invalid);
  EXPECT_EQ(code([](Builder b) { b.initVoters(0); }), invalid);
  EXPECT_EQ(code([](Builder b) { b.initVoters(kVotersMax + 1); }), invalid);
  EXPECT_EQ(code([](Builder b) { b.initNodes(kNodesMax + 1); }), invalid);
  EXPECT_EQ(code([](Builder b) { b.initShards(kShardsMax + 1); }), invalid);
  EXPECT_EQ(code([](Builder b) { b.getConfig().setShards(0); }), invalid);
  EXPECT_EQ(code([](Builder b) { b.getRoles()[0].setShards(5); }), invalid);
  EXPECT_EQ(code([](Builder b) { b.getRoles()[0].setMinIsr(0); }), invalid);
  EXPECT_EQ(code([](Builder b) { b.getRoles()[0].setName(""); }), invalid);
  EXPECT_EQ(code([](Builder b) { b.initRoles(kRolesMax + 1); }), invalid);
  EXPECT_EQ(code([](Builder b) { b.getTypes()[0].setRole("gpu"); }), invalid)
      << "the role gpu has no shards";
  EXPECT_EQ(code([](Builder b) { b.getShards()[3].setPrimary(9); }), invalid);
  EXPECT_EQ(code([](Builder b) { b.getShards()[3].setEpoch(0); }), invalid);
  EXPECT_EQ(code([](Builder b) { b.getShards()[3].getIsr().set(0, 77); }), invalid);
  EXPECT_EQ(code([](Builder b) { b.getShards()[3].setState(static_cast<wire::ShardState>(9)); }),
            invalid);
  EXPECT_EQ(code([](Builder b) { b.getNodes()[1].setName("zzz"); }), invalid);
  EXPECT_EQ(code([](Builder b) { b.getNodes()[1].setBoot(1); }), invalid);
  EXPECT_EQ(code([](Builder b) { b.getNodes()[1].setZone(std::string(300, 'z')); }), invalid);
  EXPECT_EQ(code([](Builder) {}), absl::StatusCode::kOk);
}

TEST(ClusterCodec, SurvivesDamage) {
  Random random(1);
  ClusterState state = MakeCluster(3);
  ClusterState next = state;
  Do(next, MarkDownOf(next, "a"));
  std::vector<Bytes> good = {Encode(state), Diff(state, next),
                             Encode(Command(MarkDownOf(state, "a")))};
  for (int i = 0; i < 6000; ++i) {
    Bytes bytes = good[i % good.size()];
    for (uint64_t n = 1 + random.Below(3); n > 0; --n) {
      bytes[random.Below(bytes.size())] = static_cast<std::byte>(random.Below(256));
    }
    if (random.Chance(0.3)) bytes.resize(random.Below(bytes.size()));
    // Any result is fine, as long as the decoders do not crash.
    (void)DecodeClusterState(bytes);
    (void)DecodeClusterHeader(bytes);
    (void)DecodeCommand(bytes);
    (void)ApplyDiff(state, bytes);
  }
}

TEST(ClusterDiff, CarriesOnlyWhatChanged) {
  ClusterState from = MakeCluster(3, 256), to = from;
  Do(to, AlterOf(to, 17, {to.shards[17].primary}));
  Bytes diff = Diff(from, to);
  EXPECT_LT(diff.size(), 1024u);
  absl::StatusOr<ClusterState> patched = ApplyDiff(from, diff);
  ASSERT_TRUE(patched.ok()) << patched.status();
  EXPECT_EQ(*patched, to);
}

TEST(ClusterDiff, CarriesTheTypesOnlyWhenTheyChange) {
  std::vector<HostedType> types;
  for (uint64_t id = 1; id <= 200; ++id) types.push_back({id, "ATypeWithALongishName"});
  std::vector<Founder> founders = {MakeFounder("a", 1)};
  founders.front().types = types;
  const ClusterState from = Found(Id128{7, 7}, ClusterConfig{}, founders);
  ClusterState down = from, upgraded = from;
  Do(down, MarkDownOf(down, "a"));
  types.push_back({1000, "Another"});
  Join command = Rejoin("a", 40, 1);
  command.types = types;
  Do(upgraded, command);
  const Bytes without = Diff(from, down), with = Diff(from, upgraded);
  EXPECT_LT(without.size() + 200 * 24, with.size());
  for (const auto& [diff, to] : {std::pair(without, down), std::pair(with, upgraded)}) {
    absl::StatusOr<ClusterState> patched = ApplyDiff(from, diff);
    ASSERT_TRUE(patched.ok()) << patched.status();
    EXPECT_EQ(*patched, to);
  }
}

TEST(ClusterDiff, CarriesANewRoleWithItsShards) {
  const ClusterState from = MakeCluster(3, 12);
  ClusterState to = from;
  Join command = Rejoin("g", 40, 0);
  command.types.push_back({100, "Trainer", "gpu"});
  Do(to, command);
  ASSERT_EQ(to.shards.size(), 24u);
  absl::StatusOr<ClusterState> patched = ApplyDiff(from, Diff(from, to));
  ASSERT_TRUE(patched.ok()) << patched.status();
  EXPECT_EQ(*patched, to);
  absl::StatusOr<ClusterState> whole = DecodeClusterState(Encode(to));
  ASSERT_TRUE(whole.ok()) << whole.status();
  EXPECT_EQ(*whole, to);
}

TEST(ClusterDiff, AppliesOnlyToItsBase) {
  ClusterState from = MakeCluster(3), to = from;
  Do(to, MarkDownOf(to, "a"));
  Bytes diff = Diff(from, to);
  EXPECT_EQ(ApplyDiff(to, diff).status().code(), absl::StatusCode::kFailedPrecondition);
  ClusterState foreign = from;
  foreign.cluster = Id128{8, 8};
  EXPECT_EQ(ApplyDiff(foreign, diff).status().code(), absl::StatusCode::kFailedPrecondition);
  ClusterState older = from;
  older.generation = 2;
  EXPECT_EQ(ApplyDiff(older, diff).status().code(), absl::StatusCode::kFailedPrecondition);
}

TEST(ClusterDiff, CarriesNodesThatAreGone) {
  ClusterState from = MakeCluster(4, 1), to = from;
  to.nodes.pop_back();
  to.version += 1;
  for (ShardEntry& shard : to.shards) {
    shard.isr = {1};
    shard.primary = 1;
  }
  to.roles[0].min_isr = 1;
  absl::StatusOr<ClusterState> patched = ApplyDiff(from, Diff(from, to));
  ASSERT_TRUE(patched.ok()) << patched.status();
  EXPECT_EQ(*patched, to);
}

}  // namespace
}  // namespace troupe
