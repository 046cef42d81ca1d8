// Register codec: the messages of the register, and a voter's state on disk (register.capnp).
//
// Pure functions, which complete the generated ones of register.codec.h. Decoders check all limits,
// and the header of each value in a message. Errors: see rpc/codec.h.
#pragma once

#include <span>
#include <vector>

#include "absl/status/statusor.h"
#include "troupe/membership/map/history.h"
#include "troupe/membership/register.capnp.h"
#include "troupe/membership/register/coordinator.h"
#include "troupe/membership/register/register_acceptor.h"
#include "troupe/membership/register/register_types.h"

namespace troupe {

struct AddressedRequest {
  VoterId to;  // The receiver answers only if this is its own id.
  VoterRequest request;
  uint64_t generation = 0;  // The register's generation: rises when a cluster is recovered (P2.12).
  MapHistory history = {};  // Of the proposer's cluster map.
};

struct AddressedReply {
  VoterId from;
  VoterReply reply;
};

// A voter's state as the data directory stores it. A voter with another id must not use this state.
struct StoredAcceptor {
  VoterId voter;
  AcceptorState state;
};
Bytes Encode(const StoredAcceptor& stored);
absl::StatusOr<StoredAcceptor> DecodeStoredAcceptor(std::span<const std::byte> bytes);

// Commands that a node has sent to a voter.
struct CommandBatch {
  std::vector<CommandItem> items;
  // An answer with Unavailable for each command that is malformed or over a limit.
  std::vector<CommandAnswer> refusals;
};
void Write(std::span<const CommandItem> items, wire::CommandBatch::Builder out);
void ReadInto(wire::CommandBatch::Reader in, CommandBatch& batch);

struct CommandReplies {
  std::vector<CommandAnswer> replies;
};

// A null value is sent as no bytes.
capnp::Data::Reader ToData(const ValuePtr& value);
void ReadInto(capnp::Data::Reader in, ValuePtr& value);

// The checks that register.capnp names.
absl::Status CheckRound(const Ballot& ballot);
absl::Status CheckProposal(const Ballot& ballot);
absl::Status CheckPresent(const ValuePtr& value);
template <typename Vote>
absl::Status CheckAccepted(const Vote& vote) {
  if ((vote.accepted.round == 0) == (vote.value == nullptr)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "a voter has a value without a ballot, or a ballot without a value");
}

}  // namespace troupe
