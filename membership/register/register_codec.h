// Register codec: encodes the messages of the register, and a voter's state (register.capnp).
//
// Pure functions. Decoders check all limits, and the header of each value in a message. Errors:
// InvalidArgument for malformed bytes; Unimplemented for an unknown kind of message. Read() throws
// where Cap'n Proto's readers do.
#pragma once

#include <span>
#include <vector>

#include "absl/status/statusor.h"
#include "troupe/membership/register.capnp.h"
#include "troupe/membership/register/coordinator.h"
#include "troupe/membership/register/register_acceptor.h"
#include "troupe/membership/register/register_types.h"

namespace troupe {

struct AddressedRequest {
  VoterId to;  // The receiver answers only if this is its own id.
  VoterRequest request;
  uint64_t generation = 0;  // The register's generation: rises when a cluster is recovered (P2.12).
};
void Write(const AddressedRequest& message, wire::VoterRequest::Builder out);
absl::StatusOr<AddressedRequest> Read(wire::VoterRequest::Reader in);

struct AddressedReply {
  VoterId from;
  VoterReply reply;
};
void Write(const AddressedReply& message, wire::VoterReply::Builder out);
absl::StatusOr<AddressedReply> Read(wire::VoterReply::Reader in);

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
  // An answer with Unavailable for each command that this program does not know. Another voter may
  // know the command.
  std::vector<CommandAnswer> refusals;
};
void Write(std::span<const CommandItem> items, wire::CommandBatch::Builder out);
absl::StatusOr<CommandBatch> Read(wire::CommandBatch::Reader in);
void Write(std::span<const CommandAnswer> answers, wire::CommandReplies::Builder out);
absl::StatusOr<std::vector<CommandAnswer>> Read(wire::CommandReplies::Reader in);

}  // namespace troupe
