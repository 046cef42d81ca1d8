#include "troupe/transactions/protocol/transaction_message.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "capnp/serialize.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/wire_id.h"
#include "troupe/rpc/words.h"
#include "troupe/transactions/protocol/run_checks.h"
#include "troupe/transactions/transaction.capnp.h"

namespace troupe {
namespace {

void SetGrant(const Grant& from, wire::Grant::Builder out) {
  out.setLineage(from.lineage);
  out.setTurn(from.turn);
}
Grant GetGrant(wire::Grant::Reader in) { return {in.getLineage(), in.getTurn()}; }

kj::StringPtr Text(const std::string& from) { return {from.c_str(), from.size()}; }
std::string Text(capnp::Text::Reader in) { return {in.begin(), in.size()}; }

// Reads a message that is contained in another message. Throws if the inner message is malformed.
Payload Inner(capnp::Data::Reader in) {
  KJ_REQUIRE(in.size() % sizeof(capnp::word) == 0, "a message must consist of whole words",
             in.size());
  auto words = CopyWords(in);
  CheckMessage(words);
  return Payload::Own(kj::mv(words));
}

capnp::ReaderOptions Options() {
  capnp::ReaderOptions options;
  options.traversalLimitInWords = 4 * kCallBytesMax / sizeof(capnp::word);
  return options;
}

}  // namespace

Payload Encode(const TransactedCall& from) {
  capnp::MallocMessageBuilder message(static_cast<unsigned>(from.params.words().size()) + 64);
  auto out = message.initRoot<wire::TransactedCall>();
  WriteId(from.stamp.id, out.initId());
  out.setAge(from.stamp.age);
  out.setLimitMs(static_cast<uint32_t>(absl::ToInt64Milliseconds(from.stamp.limit)));
  EncodeActor(from.stamp.decider, out.initDecider());
  SetGrant(from.stamp.grant, out.initGrant());
  out.setIsFirstCall(from.stamp.is_first_call);
  out.setCallerShard(from.stamp.caller.shard);
  out.setCallerEpoch(from.stamp.caller.epoch);
  out.setInterface(from.interface_id);
  out.setMethod(from.method_id);
  out.setParams(from.params.words().asBytes());
  return Payload::Of(message);
}

TransactedCall DecodeTransactedCall(const Payload& payload) {
  capnp::FlatArrayMessageReader reader(payload.words(), Options());
  auto in = reader.getRoot<wire::TransactedCall>();
  TransactedCall out;
  const auto limit = absl::Milliseconds(in.getLimitMs());
  out.stamp = {ReadId(in.getId()), in.getAge(),
               std::clamp<absl::Duration>(limit, absl::Milliseconds(1), kLockLimitMax),
               DecodeActor(in.getDecider()), GetGrant(in.getGrant())};
  out.stamp.is_first_call = in.getIsFirstCall();
  out.stamp.caller = {in.getCallerShard(), in.getCallerEpoch()};
  KJ_REQUIRE(!out.stamp.id.IsZero(), "a transaction has no id");
  out.interface_id = in.getInterface();
  KJ_REQUIRE(out.interface_id != kActivationInterface,
             "a transaction can only call the methods of actors");
  out.method_id = in.getMethod();
  out.params = Inner(in.getParams());
  return out;
}

Payload Encode(const TransactedAnswer& from) {
  capnp::MallocMessageBuilder message;
  auto out = message.initRoot<wire::TransactedAnswer>();
  if (const auto* done = std::get_if<TransactedAnswer::Done>(&from.body)) {
    SetGrant(done->grant, out.initDone().initGrant());
    if (const auto* results = std::get_if<Payload>(&done->outcome)) {
      out.getDone().setResults(results->words().asBytes());
    } else {
      EncodeFailure(std::get<kj::Exception>(done->outcome), out.getDone().initFailure());
    }
  } else if (const auto* conflict = std::get_if<TransactedAnswer::Conflict>(&from.body)) {
    out.setConflict(Text(conflict->holder));
  } else {
    out.setGone(Text(std::get<TransactedAnswer::Gone>(from.body).hold));
  }
  return Payload::Of(message);
}

TransactedAnswer DecodeTransactedAnswer(const Payload& payload) {
  capnp::FlatArrayMessageReader reader(payload.words(), Options());
  auto in = reader.getRoot<wire::TransactedAnswer>();
  switch (in.which()) {
    case wire::TransactedAnswer::DONE: {
      auto done = in.getDone();
      if (done.isFailure()) {
        return {
            TransactedAnswer::Done{GetGrant(done.getGrant()), DecodeFailure(done.getFailure())}};
      }
      return {TransactedAnswer::Done{GetGrant(done.getGrant()), Inner(done.getResults())}};
    }
    case wire::TransactedAnswer::CONFLICT:
      return {TransactedAnswer::Conflict{Text(in.getConflict())}};
    case wire::TransactedAnswer::GONE:
      return {TransactedAnswer::Gone{Text(in.getGone())}};
  }
  Throw(Failed("the answer to a call of a transaction has an unknown kind"));
}

Payload Encode(const CommitRequest& from) {
  capnp::MallocMessageBuilder message;
  auto out = message.initRoot<wire::CommitRequest>();
  WriteId(from.id, out.initId());
  SetGrant(from.grant, out.initGrant());
  auto others = out.initOthers(static_cast<unsigned>(from.others.size()));
  for (unsigned i = 0; i < others.size(); ++i) {
    EncodeActor(from.others[i].actor, others[i].initActor());
    SetGrant(from.others[i].grant, others[i].initGrant());
  }
  return Payload::Of(message);
}

CommitRequest DecodeCommitRequest(const Payload& payload) {
  capnp::FlatArrayMessageReader reader(payload.words());
  auto in = reader.getRoot<wire::CommitRequest>();
  CommitRequest out{ReadId(in.getId()), GetGrant(in.getGrant()), {}};
  KJ_REQUIRE(in.getOthers().size() <= kParticipantsMax, "a transaction has too many participants");
  for (auto other : in.getOthers()) {
    out.others.push_back({DecodeActor(other.getActor()), GetGrant(other.getGrant())});
  }
  return out;
}

Payload Encode(const CommitReply& from) {
  capnp::MallocMessageBuilder message;
  auto out = message.initRoot<wire::CommitReply>();
  out.setCommitted(from.committed);
  out.setTrouble(Text(from.trouble));
  return Payload::Of(message);
}

CommitReply DecodeCommitReply(const Payload& payload) {
  capnp::FlatArrayMessageReader reader(payload.words());
  auto in = reader.getRoot<wire::CommitReply>();
  return {in.getCommitted(), Text(in.getTrouble())};
}

Payload Encode(const LockName& from) {
  capnp::MallocMessageBuilder message;
  auto out = message.initRoot<wire::LockName>();
  WriteId(from.id, out.initId());
  SetGrant(from.grant, out.initGrant());
  return Payload::Of(message);
}

LockName DecodeLockName(const Payload& payload) {
  capnp::FlatArrayMessageReader reader(payload.words());
  auto in = reader.getRoot<wire::LockName>();
  return {ReadId(in.getId()), GetGrant(in.getGrant())};
}

kj::Own<InboundCall> UnwrapTransacted(kj::Own<InboundCall> call) {
  TransactedCall inner;
  KJ_IF_MAYBE (e,
               kj::runCatchingExceptions([&] { inner = DecodeTransactedCall(call->params()); })) {
    call->Finish(Failed(absl::StrCat("a call of a transaction could not be read: ", Words(*e))));
    return {};
  }
  if (inner.interface_id == kActivationInterface) {
    call->Finish(Failed("a transaction can call only the methods of an actor's own interfaces"));
    return {};
  }
  CallHeader header = call->header();
  header.interface_id = inner.interface_id;
  header.method_id = inner.method_id;
  inner.stamp.id = BoundRunId(inner.stamp.id, header);
  inner.stamp.owner = OwnerOfRun(header);
  header.claim = std::make_shared<const TransactionClaim>(
      TransactionClaim{{Transactions::kTable, inner.stamp.id},
                       std::move(inner.stamp),
                       call->arrived(),
                       header.metadata});
  const absl::Time deadline = call->deadline();
  return kj::heap<InboundCall>(
      std::move(header), std::move(inner.params), deadline,
      [call = kj::mv(call)](CallOutcome&& outcome) mutable { call->Finish(std::move(outcome)); });
}

}  // namespace troupe
