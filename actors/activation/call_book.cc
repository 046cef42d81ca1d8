#include "troupe/actors/activation/call_book.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "capnp/serialize.h"
#include "troupe/actors/calls/argument_hash.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/words.h"

namespace troupe {
namespace {

std::string ToBytes(kj::ArrayPtr<const capnp::word> words) {
  const auto bytes = words.asBytes();
  return std::string(reinterpret_cast<const char*>(bytes.begin()), bytes.size());
}

std::string EncodeError(const kj::Exception& exception) {
  capnp::MallocMessageBuilder message;
  EncodeFailure(exception, message.initRoot<wire::Failure>());
  return ToBytes(capnp::messageToFlatArray(message));
}

kj::Exception DecodeError(const std::string& bytes) {
  auto words = CopyWords(bytes);
  capnp::FlatArrayMessageReader reader(words);
  return DecodeFailure(reader.getRoot<wire::Failure>());
}

}  // namespace

CallBook::CallKey CallBook::KeyOf(const CallId& id) {
  if (const auto* client = std::get_if<ClientCall>(&id)) {
    return {ActorId{}, client->client, client->sequence};
  }
  const auto& call = std::get<ActorCall>(id);
  return {call.caller, call.id, ~uint64_t{0}};
}

// ---- Calls that arrive

uint64_t CallBook::HashArguments(const CallHeader& header, const Payload& params) const {
  if (IsLetter(header.id)) return 0;
  // Mix the id of the claim into the hash. So if a call id comes again with another claim, the
  // call is treated as if its arguments differed.
  const uint64_t salt = header.claim != nullptr ? header.claim->id.lo : 0;
  return ArgumentHash(header.interface_id, header.method_id, params) ^ salt;
}

bool CallBook::RunsFrom(const InboundCall& call, const RecordLookup& found) const {
  return found.record != nullptr && found.record->status == RecordStatus::kBegun &&
         self_.InfoOf(call).resumable;
}

// Returns true if the method is idempotent and the actor has no record of this call. Such a call
// may run even if a later call of the same client has already run. Idempotent calls do not always
// leave a record, so this one may just be a harmless retry of a call that ran in order (P6.27).
bool CallBook::MayRunAgain(const InboundCall& call, const RecordLookup& found) const {
  using Kind = RecordLookup::Kind;
  return (found.kind == Kind::kOvertaken || found.kind == Kind::kUnknown) &&
         call.header().interface_id != kActivationInterface && self_.InfoOf(call).idempotent;
}

bool CallBook::WasInterrupted(const InboundCall& call) const {
  const auto& id = call.header().id;
  if (IsLetter(id)) return ByLetterOf(id) == ActorCall::ByLetter::kInterrupted;
  return self_.InfoOf(call).resumable &&
         kept_.records.Lookup(id, HashOf(id), self_.mutations).record != nullptr;
}

bool CallBook::AnswerIfKnown(kj::Own<InboundCall>& call, uint64_t argument_hash) {
  const auto& id = call->header().id;
  if (IsLetter(id)) {
    if (WasInterrupted(*call) && !self_.InfoOf(*call).resumable) call->Finish(Interrupted(*call));
    return call->answered();
  }
  auto mismatch = [&] {
    call->Finish(
        Failed(absl::StrCat("RetryMismatch: ", self_.Describe(*call),
                            " came again under the same id with other arguments: a turn that ran "
                            "again made other calls than before, or two calls have the same id"),
               ErrorCode::kRetryMismatch));
    return true;
  };
  if (self_.mutations.repeat_runs_again) return false;
  if (auto open = open_.find(KeyOf(id)); open != open_.end()) {
    if (open->second.argument_hash != argument_hash) return mismatch();
    open->second.repeats.push_back(kj::mv(call));
    return true;
  }
  const auto found = kept_.records.Lookup(id, argument_hash, self_.mutations);
  if (MayRunAgain(*call, found)) return false;
  switch (found.kind) {
    case RecordLookup::Kind::kUnknown:
      if (!IsOvertaken(id)) return false;
      [[fallthrough]];
    case RecordLookup::Kind::kOvertaken:
      call->Finish(Overloaded(
          absl::StrCat(self_.Describe(*call),
                       " was refused before, or out of time, and a later call of its caller has "
                       "begun; this one did not run, call again")));
      return true;
    case RecordLookup::Kind::kKnown:
      if (RunsFrom(*call, found)) return false;
      // The caller may be repeating this call after its own failover, with a newer epoch. Adopt()
      // notes that epoch, and the caller's calls from older epochs are refused from then on. So
      // skip Adopt() while this actor may still have to run such an older call again (P6.21).
      if (const auto* by = std::get_if<ActorCall>(&id); by != nullptr && !kept_.begins_anew) {
        const auto other = open_.lower_bound({by->caller, Id128(), 0});
        const bool has_open_call = other != open_.end() && std::get<0>(other->first) == by->caller;
        if (!kept_.open() || !has_open_call) kept_.records.Adopt(self_.Now(), *by);
      }
      AnswerRecorded(kj::mv(call), *found.record);
      return true;
    case RecordLookup::Kind::kMismatch:
      return mismatch();
    case RecordLookup::Kind::kStale:
    case RecordLookup::Kind::kRefused:
      call->Finish(Failed(absl::StrCat("Stale: ", self_.Describe(*call),
                                       " was answered before, or its caller has moved on")));
      return true;
  }
  return false;
}

// Returns true if a later call of the same client already waits or runs at this actor. The calls of
// a client arrive in order, so the call `id` must have arrived and been refused before. It must not
// run now, after the later call (P6.9).
bool CallBook::IsOvertaken(const CallId& id) const {
  const auto* client = std::get_if<ClientCall>(&id);
  if (client == nullptr || self_.mutations.overtaken_runs) return false;
  const auto later = open_.upper_bound(KeyOf(id));
  if (later == open_.end()) return false;
  const auto& [actor, caller, sequence] = later->first;
  return actor == ActorId{} && caller == client->client;
}

kj::Exception CallBook::Interrupted(const InboundCall& call) const {
  return Failed(absl::StrCat("Interrupted: ", self_.Describe(call),
                             " had begun when its node was lost, and only its changes up to its "
                             "last call of Persisted() are kept: check the state of the actor, or "
                             "make the method $Troupe.resumable"),
                ErrorCode::kInterrupted);
}

void CallBook::AnswerRecorded(kj::Own<InboundCall> call, const CallRecord& record) {
  CallOutcome outcome;
  switch (record.status) {
    case RecordStatus::kOk:
      outcome.emplace<Payload>(Payload::Own(CopyWords(*record.result)));
      break;
    case RecordStatus::kError:
      outcome.emplace<kj::Exception>(DecodeError(*record.result));
      break;
    case RecordStatus::kTooLarge:
      outcome.emplace<kj::Exception>(
          Failed(absl::StrCat("ResultGone: ", self_.Describe(*call),
                              " was answered, but the answer is not kept: it was over ",
                              kRecordResultBytesMax, " bytes, or the actor has over ",
                              kRecordResultsBytesMax, " bytes of newer answers"),
                 ErrorCode::kResultGone));
      break;
    case RecordStatus::kBegun:
      outcome.emplace<kj::Exception>(Interrupted(*call));
      break;
  }
  if (self_.mutations.repeat_answered_early) return call->Finish(std::move(outcome));
  // The running turn may be waiting for this answer (P6.17), so the answer must not wait for the
  // end of this turn. The answer waits only for the changes of earlier turns.
  const auto kind = kept_.open() ? HoldKind::kOutgoing : HoldKind::kAnswer;
  FinishWhenSafe(kind, kj::mv(call), std::move(outcome));
}

// ---- Calls whose turn has come

bool CallBook::WaitedInVain(kj::Own<InboundCall>& call, absl::Time now) {
  if (IsLetter(call->header().id)) return false;
  PassOn(call, now);
  if (call->deadline() <= now) {
    const auto why = absl::StrCat(self_.Describe(*call), " waited for its turn past its deadline");
    EndLate(kj::mv(call), why);
    return true;
  }
  if (self_.IsRead(*call) || !IsOutdated(*call) || PassOnOutdated(call, now)) return false;
  const auto stale =
      Failed(absl::StrCat("Stale: the caller of ", self_.Describe(*call), " has moved on"));
  FinishRepeats(call->header().id, kj::cp(stale));
  call->Finish(kj::cp(stale));
  return true;
}

// Returns true if the call must not run any more. While the call waited, a newer call of the same
// caller may have shown that the caller has given up this one (P6.4, P6.5).
bool CallBook::IsOutdated(const InboundCall& call) const {
  if (self_.mutations.repeat_runs_again) return false;
  const auto& id = call.header().id;
  const auto found = kept_.records.Lookup(id, HashOf(id), self_.mutations);
  return found.kind != RecordLookup::Kind::kUnknown && !RunsFrom(call, found) &&
         !MayRunAgain(call, found);
}

void CallBook::PassOn(kj::Own<InboundCall>& place, absl::Time now) {
  if (place->deadline() > now || self_.mutations.place_of_first_arrival) return;
  auto open = open_.find(KeyOf(place->header().id));
  if (open == open_.end()) return;  // $readOnly calls have no entry in open_.
  for (auto& repeat : open->second.repeats) {
    if (repeat->deadline() <= place->deadline()) continue;
    std::swap(repeat, place);
    place->TakeHook(*repeat);
  }
}

// `place` is a mailbox entry whose call is outdated, for example because its caller has failed over
// to a new primary. If the caller has since sent a valid duplicate of the call, puts the duplicate
// into `place` and returns true. The outdated call is answered once the duplicate has run.
bool CallBook::PassOnOutdated(kj::Own<InboundCall>& place, absl::Time now) {
  for (auto& repeat : open_.at(KeyOf(place->header().id)).repeats) {
    if (repeat->deadline() <= now || IsOutdated(*repeat)) continue;
    std::swap(repeat, place);
    place->TakeHook(*repeat);
    return true;
  }
  return false;
}

void CallBook::EndLateCalls(Mailbox& mailbox, absl::Time now, kj::Function<std::string()> blocker) {
  const size_t waiting = mailbox.size();
  auto late = mailbox.TakeLate(now, [this, now](kj::Own<InboundCall>& call) { PassOn(call, now); });
  const std::string why_full = late.empty() ? "" : room_.WhyFull();
  for (auto& call : late) {
    const auto why =
        absl::StrCat(self_.Describe(*call), " did not get its turn before its deadline: ", waiting,
                     " calls wait", blocker(), why_full);
    EndLate(kj::mv(call), why);
  }
}

void CallBook::EndLate(kj::Own<InboundCall> call, const std::string& why) {
  if (self_.mutations.place_of_first_arrival) {
    FinishRepeats(call->header().id, Moved{});
  } else {
    FinishRepeats(call->header().id, Overloaded(why));
  }
  call->Finish(Overloaded(why));
}

// ---- Calls that have ended

void CallBook::Answer(kj::Own<InboundCall> call, uint64_t hash, CallOutcome outcome,
                      Recorded recorded) {
  const auto& id = call->header().id;
  if (IsLetter(id)) return FinishLetter(*call, std::move(outcome));
  kept_.MarkDirty();
  if (recorded == Recorded::kNo) {
    FinishRepeats(id, outcome);
  } else if (recorded == Recorded::kNotNeeded) {
    for (auto& repeat : TakeRepeats(id)) {
      FinishWhenSafe(HoldKind::kAnswer, kj::mv(repeat), std::get<Payload>(outcome));
    }
  } else {
    Record(id, hash, outcome);
    AnswerRepeats(id, hash);
  }
  // A caller in the same shard gets its answer without waiting for replication, but only if the
  // call's record can go into the next replication batch. It cannot while a turn is running.
  if (call->header().local_epoch != 0 && !kept_.open()) {
    return FinishLocally(*call, std::move(outcome));
  }
  FinishWhenSafe(HoldKind::kAnswer, kj::mv(call), std::move(outcome));
}

void CallBook::FinishLetter(InboundCall& call, CallOutcome&& outcome) {
  kept_.TieToChannels();
  kept_.MarkDirty();
  call.Finish(std::move(outcome));
}

void CallBook::FinishLocally(InboundCall& call, CallOutcome&& outcome) {
  kept_.Expose();
  call.Finish(std::move(outcome));
}

void CallBook::AnswerAtOnce(kj::Own<InboundCall> call, uint64_t hash, CallOutcome outcome) {
  kept_.records.AdvanceFloor(self_.Now(), call->header().id, self_.mutations);
  Answer(kj::mv(call), hash, std::move(outcome), Recorded::kYes);
}

void CallBook::Record(const CallId& id, uint64_t argument_hash, const CallOutcome& outcome) {
  const absl::Time now = self_.Now();
  if (const auto* results = std::get_if<Payload>(&outcome)) {
    kept_.records.Add(now, id, argument_hash, RecordStatus::kOk, ToBytes(results->words()));
  } else {
    kept_.records.Add(now, id, argument_hash, RecordStatus::kError,
                      EncodeError(std::get<kj::Exception>(outcome)));
  }
}

void CallBook::AnswerRepeats(const CallId& id, uint64_t argument_hash) {
  for (auto& repeat : TakeRepeats(id)) AnswerRepeat(kj::mv(repeat), argument_hash);
}

// Answers a repeated call with the recorded answer. If there is no record any more, answers with an
// error. In this case, the caller has said that it will not repeat the call, or the caller's shard
// has got a new primary.
void CallBook::AnswerRepeat(kj::Own<InboundCall> repeat, uint64_t argument_hash) {
  const auto found = kept_.records.Lookup(repeat->header().id, argument_hash, self_.mutations);
  if (found.record != nullptr) return AnswerRecorded(kj::mv(repeat), *found.record);
  repeat->Finish(
      Failed(absl::StrCat("Stale: the caller of ", self_.Describe(*repeat), " has moved on")));
}

void CallBook::FinishRepeats(const CallId& id, const CallOutcome& outcome) {
  for (auto& repeat : TakeRepeats(id)) {
    if (const auto* results = std::get_if<Payload>(&outcome)) {
      repeat->Finish(*results);
    } else if (const auto* error = std::get_if<kj::Exception>(&outcome)) {
      repeat->Finish(kj::cp(*error));
    }
  }
}

void CallBook::FinishWhenSafe(HoldKind kind, kj::Own<InboundCall> call, CallOutcome outcome,
                              ReadTicket ticket) {
  if (kind == HoldKind::kRead && self_.shard.MayAnswerRead(self_.id, kept_.scope(), ticket)) {
    return call->Finish(std::move(outcome));
  }
  kept_.Hold(kind, ticket, [call = kj::mv(call), outcome = std::move(outcome)](bool ok) mutable {
    if (ok) call->Finish(std::move(outcome));
  });
}

std::vector<kj::Own<InboundCall>> CallBook::TakeRepeats(const CallId& id) {
  auto open = open_.find(KeyOf(id));
  if (open == open_.end()) return {};
  auto repeats = std::move(open->second.repeats);
  open_.erase(open);
  return repeats;
}

}  // namespace troupe
