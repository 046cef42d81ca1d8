#include "troupe/membership/map/cluster_codec.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/membership/cluster.codec.h"
#include "troupe/membership/map/format_level.h"
#include "troupe/membership/map/limits.h"
#include "troupe/membership/map/shard_rules.h"
#include "troupe/membership/map/stored_types.h"
#include "troupe/membership/map_of_level_1.codec.h"

namespace troupe {
namespace {

absl::Status CheckBase(const ClusterState& base, const ClusterDifference& diff) {
  const ClusterHeader& header = diff.header;
  if (diff.from_version != base.version || header.cluster != base.cluster ||
      header.generation != base.generation) {
    return absl::FailedPreconditionError(
        absl::StrCat("the difference is from version ", diff.from_version, " of generation ",
                     header.generation, " of cluster ", header.cluster.ToString(), ", expected ",
                     base.version, " of ", base.generation, " of ", base.cluster.ToString()));
  }
  if (header.version <= base.version) {
    return absl::InvalidArgumentError("the difference does not lead to a later version");
  }
  return absl::OkStatus();
}

// Replaces or adds `node` in a list sorted by name.
void Put(std::vector<NodeEntry>& nodes, NodeEntry node) {
  auto at = std::lower_bound(nodes.begin(), nodes.end(), node.name,
                             [](const NodeEntry& n, const std::string& k) { return n.name < k; });
  if (at != nodes.end() && at->name == node.name) {
    *at = std::move(node);
  } else {
    nodes.insert(at, std::move(node));
  }
}

}  // namespace

absl::Status CheckLevelOfMap(uint32_t level) {
  if (level == 0) return absl::InvalidArgumentError("the cluster map has no format level");
  return CheckKnowsLevel("the cluster map", level);
}

absl::Status CheckClusterHeader(const ClusterHeader& header) {
  // A voter that stood in a list twice would count twice towards a majority.
  for (const std::vector<VoterId>* voters : {&header.voters, &header.pending}) {
    if (std::set(voters->begin(), voters->end()).size() != voters->size()) {
      return absl::InvalidArgumentError("the value of the register names a voter twice");
    }
  }
  if (header.version != 0 && !header.voters.empty()) return absl::OkStatus();
  const char* missing = header.version == 0 ? "version" : "voters";
  return absl::InvalidArgumentError(absl::StrCat("the value of the register has no ", missing));
}

absl::StatusOr<ClusterState> Read(wire::ClusterState::Reader in) {
  return codec::Read<ClusterState>(in);
}

capnp::Data::Reader ToData(const SharedOutline& from) {
  return codec::AsKj(std::as_bytes(std::span(from.text())));
}

void ReadInto(capnp::Data::Reader in, SharedOutline& to) {
  to = SharedOutline(std::string(in.asChars().begin(), in.size()));
}

template <typename Root>
static Bytes EncodeMapAs(const ClusterState& state) {
  capnp::MallocMessageBuilder message;
  auto out = message.initRoot<Root>();
  Write(state, out);
  auto outlines = out.initOutlines(static_cast<unsigned>(state.types.size()));
  for (unsigned i = 0; i < outlines.size(); ++i) outlines.set(i, ToData(state.types[i].outline));
  return codec::ToBytes(message);
}

Bytes Encode(const ClusterState& state) {
  return state.format_level == 1 ? EncodeMapAs<wire::MapOfLevel1>(state)
                                 : EncodeMapAs<wire::ClusterState>(state);
}

absl::StatusOr<ClusterState> DecodeClusterState(std::span<const std::byte> bytes) {
  ClusterState state;
  const absl::Status read = codec::Parse(bytes, kValueBytesMax, [&](auto root) {
    const auto in = root.template getAs<wire::ClusterState>();
    codec::Require(CheckLevelOfMap(in.getFormatLevel()));
    ReadInto(in, state);
    const auto outlines = in.getOutlines();
    codec::Limit("outlines", outlines.size(), state.types.size());
    for (unsigned i = 0; i < outlines.size(); ++i) ReadInto(outlines[i], state.types[i].outline);
    codec::Require(CheckOutlineBytes(state.types));
  });
  if (!read.ok()) return read;
  return state;
}

absl::StatusOr<ClusterHeader> DecodeClusterHeader(std::span<const std::byte> bytes) {
  return codec::Decode<wire::ClusterHeader, ClusterHeader>(bytes, kValueBytesMax);
}

Bytes Diff(const ClusterState& from, const ClusterState& to) {
  ClusterDifference diff;
  diff.from_version = from.version;
  diff.header = {to.version, to.generation, to.cluster, to.voters, to.pending, to.format_level};
  diff.config = to.config;
  for (const NodeEntry& node : to.nodes) {
    const NodeEntry* old = from.FindNode(node.name);
    if (old == nullptr || *old != node) diff.nodes.push_back(node);
  }
  for (const NodeEntry& node : from.nodes) {
    if (to.FindNode(node.name) == nullptr) diff.gone.push_back(node.name);
  }
  for (ShardId id = 0; id < to.shards.size(); ++id) {
    const bool same = id < from.shards.size() && from.shards[id] == to.shards[id];
    if (!same) diff.shards.push_back({id, to.shards[id]});
  }
  if (to.types != from.types) diff.types = to.types;
  if (to.roles != from.roles) diff.roles = to.roles;
  if (to.joins != from.joins) diff.joins = to.joins;
  if (to.bugs != from.bugs) diff.bugs = to.bugs;
  if (to.memos != from.memos) diff.memos = to.memos;
  return codec::Encode<wire::ClusterDifference>(diff);
}

absl::StatusOr<ClusterState> ApplyDiff(const ClusterState& base, std::span<const std::byte> bytes) {
  auto diff = codec::Decode<wire::ClusterDifference, ClusterDifference>(bytes, kValueBytesMax);
  if (!diff.ok()) return diff.status();
  if (absl::Status s = CheckBase(base, *diff); !s.ok()) return s;
  ClusterState state = base;
  state.version = diff->header.version;
  state.format_level = diff->header.format_level;
  state.voters = std::move(diff->header.voters);
  state.pending = std::move(diff->header.pending);
  state.config = diff->config;
  for (const std::string& name : diff->gone) {
    std::erase_if(state.nodes, [&](const NodeEntry& node) { return node.name == name; });
  }
  for (NodeEntry& node : diff->nodes) Put(state.nodes, std::move(node));
  for (auto& [id, shard] : diff->shards) {
    if (id > state.shards.size() || id >= kShardsMax) {
      return codec::TooMany("shards", size_t{id} + 1, state.shards.size() + 1);
    }
    if (id == state.shards.size()) state.shards.emplace_back();
    state.shards[id] = std::move(shard);
  }
  if (diff->types) state.types = *std::move(diff->types);
  if (diff->roles) state.roles = *std::move(diff->roles);
  if (diff->joins) state.joins = *std::move(diff->joins);
  if (diff->memos) state.memos = *std::move(diff->memos);
  if (diff->bugs) state.bugs = *std::move(diff->bugs);
  if (absl::Status s = Validate(state); !s.ok()) return s;
  return state;
}

}  // namespace troupe
