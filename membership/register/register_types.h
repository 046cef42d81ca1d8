// Register types: the value of the replicated register, and the messages between proposers and
// voters.
//
// Plain data. The register (CASPaxos) replicates one value, the cluster map. The register reads
// only the header of this value: version and voter sets. Rules: docs/protocol.md P2.
// Encoding: register.capnp.
// Source: Rystsov, "CASPaxos: Replicated State Machines without logs", arXiv 1802.07000, 2018.
#pragma once

#include <compare>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "troupe/membership/map/cluster_codec.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

// The number of a proposal; the higher ballot wins. No ballot is ever used for two values: a
// proposer uses each of its ballots once, and `nonce` names the proposer's process. Round 0 means
// that there is no ballot.
struct Ballot {
  uint64_t round = 0;
  std::string node;
  Id128 nonce;
  friend auto operator<=>(const Ballot&, const Ballot&) = default;
};
std::string Describe(const Ballot& ballot);

// A map whose version is more than this above the newest known version cannot be true: no cluster
// makes so many changes while a node is away. (Each recovery raises the version by 2^32.) If nodes
// accepted such a map, one damaged message could raise the version to its maximum, and no newer map
// would be possible.
inline constexpr uint64_t kVersionLeapMax = uint64_t{1} << 44;
constexpr bool VersionLeapsTooFar(uint64_t known, uint64_t version) {
  return version > known && version - known > kVersionLeapMax;
}

struct RegisterValue {
  uint64_t version = 0;
  std::vector<VoterId> voters;   // Sorted, never empty.
  std::vector<VoterId> pending;  // Sorted; empty unless the voters are being changed.
  Bytes contents;                // The whole encoded value, whose header the fields above repeat.
  friend bool operator==(const RegisterValue&, const RegisterValue&) = default;
};
// Null if there is no value. Values are shared because they are big.
using ValuePtr = std::shared_ptr<const RegisterValue>;

bool Same(const ValuePtr& a, const ValuePtr& b);

// Reads the header of an encoded value. Errors: as DecodeClusterHeader().
absl::StatusOr<ValuePtr> ValueOf(Bytes contents);
ValuePtr ValueOf(const ClusterState& state);
absl::StatusOr<ClusterState> StateOf(const RegisterValue& value);

// ---- Requests from a proposer to a voter. `known` is the version of the newest value that the
// proposer knows to be chosen.

struct PrepareRequest {
  Ballot ballot;
  uint64_t known = 0;
  friend bool operator==(const PrepareRequest&, const PrepareRequest&) = default;
};
struct AcceptRequest {
  Ballot ballot;
  Ballot next;  // The proposer's next ballot. A voter that accepts `value` also promises `next`.
  ValuePtr value;
  uint64_t known = 0;
};
// Tells voters that a value is chosen. Voters do not answer this notice.
struct ChosenNotice {
  Ballot ballot;  // The ballot at which the value was chosen.
  // Null if the receiver has the value already: it accepted the value at this ballot.
  ValuePtr value;
};
using VoterRequest = std::variant<PrepareRequest, AcceptRequest, ChosenNotice>;

// ---- Replies from a voter to a proposer. `ballot` is the ballot of the request.

struct PromisedReply {
  Ballot ballot;
  Ballot accepted;  // The ballot of `value`. Round 0: the voter has accepted no value.
  ValuePtr value;
};
struct AcceptedReply {
  Ballot ballot;
};
struct RejectedReply {
  Ballot ballot;
  Ballot promised;
};
// A voter sends this reply instead of a vote if the proposer does not know the newest chosen value.
struct SupersededReply {
  Ballot ballot;
  ValuePtr chosen;
};
using VoterReply = std::variant<PromisedReply, AcceptedReply, RejectedReply, SupersededReply>;

}  // namespace troupe
