// The messages between a transaction and its participants, as C++ values. transaction.capnp has the
// wire format.
//
// Decoders throw kj::Exception if a message is malformed or over a limit.
#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/rpc/payload.h"
#include "troupe/transactions/protocol/actor_lock.h"
#include "troupe/transactions/transaction.h"

namespace troupe {

inline constexpr size_t kParticipantsMax = 64;  // How many actors one transaction may call.

inline constexpr uint16_t kTransactedMethod =
    PartMethod(Transactions::kTable, 0, kWraps | kForClients);
inline constexpr uint16_t kCommitMethod =
    PartMethod(Transactions::kTable, 1, kUrgent | kRecorded | kForClients);
inline constexpr uint16_t kReleaseMethod =
    PartMethod(Transactions::kTable, 2, kUrgent | kForClients);
inline constexpr uint16_t kFinishMethod = PartMethod(Transactions::kTable, 3, kUrgent);
inline constexpr uint16_t kAskMethod = PartMethod(Transactions::kTable, 4, kUrgent | kReturns);
inline constexpr uint16_t kOverMethod = PartMethod(Transactions::kTable, 6, kUrgent);

struct TransactedCall {
  TransactionStamp stamp;
  uint64_t interface_id = 0;
  uint16_t method_id = 0;
  Payload params;
};

struct TransactedAnswer {
  struct Done {
    Grant grant;
    std::variant<Payload, kj::Exception> outcome;
  };
  struct Conflict {
    std::string holder;
  };
  struct Gone {
    std::string hold;
  };
  std::variant<Done, Conflict, Gone> body;
};

struct Participant {
  ActorId actor;
  Grant grant;
};

struct CommitRequest {
  Id128 id;
  Grant grant;
  std::vector<Participant> others;
};

struct CommitReply {
  bool committed = false;
  std::string trouble;
};

struct LockName {
  Id128 id;
  Grant grant;
};

Payload Encode(const TransactedCall& from);
Payload Encode(const TransactedAnswer& from);
Payload Encode(const CommitRequest& from);
Payload Encode(const CommitReply& from);
Payload Encode(const LockName& from);

TransactedCall DecodeTransactedCall(const Payload& in);
TransactedAnswer DecodeTransactedAnswer(const Payload& in);
CommitRequest DecodeCommitRequest(const Payload& in);
CommitReply DecodeCommitReply(const Payload& in);
LockName DecodeLockName(const Payload& in);

// `call` belongs to a transaction, and contains the call of an actor's method. Returns this inner
// call, together with the data of its transaction. The answer to the inner call also answers
// `call`. If `call` is malformed, answers it with FAILED and returns null.
kj::Own<InboundCall> UnwrapTransacted(kj::Own<InboundCall> call);

}  // namespace troupe
