#include "troupe/actors/channels/client_calls.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/argument_hash.h"
#include "troupe/actors/calls/call_fingerprint.h"
#include "troupe/actors/calls/known_fields.h"
#include "troupe/actors/calls/late_calls.h"
#include "troupe/actors/calls/session_call.h"
#include "troupe/actors/channels/principal.h"
#include "troupe/actors/credentials.h"
#include "troupe/actors/state/replica_mutations.h"
#include "troupe/actors/type_table.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/invariant.h"

namespace troupe {
namespace {

// A receiver sees only a part of a frame's delay, so a retry may arrive after its deadline and
// still seem to be in time. The shard must know its sender until then.
constexpr absl::Duration kSenderKeptBeyondDeadline = absl::Minutes(1);
// A proxy or a frozen node may hold a request for long. So a new primary, which does not know the
// `idempotency_ttl` of a session's calls, keeps the session for the default of that (C25).
constexpr absl::Duration kLoadedSessionKept = absl::Minutes(10);
constexpr absl::Duration kSweepSendersEvery = absl::Seconds(10);
constexpr size_t kSlotsMax = 1 << 17;  // Twice as many calls as a Router leaves open.
// When room is short, the calls of senders with more slots than this are sent back first.
constexpr size_t kFewSlots = 64;
// So many free slots stay charged to a sender, so that most calls need not change its account.
constexpr size_t kSpareSlots = 8;
constexpr size_t kSmallResultBytes = 256;  // Such a result is stored even beyond the quota.
constexpr size_t kKeysExpiredAtOnce = 1 << 16;

// Estimates the memory that stored answers take on the primary and in the logs of three replicas.
size_t CostOf(size_t answers, size_t result_bytes) { return 1024 * answers + 4 * result_bytes; }

// Like slots.find(), but quick for the newest slot and beyond, which most calls ask for.
auto FindSlot(auto& slots, uint64_t sequence) {
  if (slots.empty()) return slots.end();
  const auto newest = std::prev(slots.end());
  if (sequence < newest->first) return slots.find(sequence);
  return sequence == newest->first ? newest : slots.end();
}

// Returns true if this call has changed its actor or may still do so. An earlier changing call of
// its lane must then not begin any more.
bool Overtakes(const CallSlot& slot) {
  return slot.stored != nullptr || (slot.changes && (slot.admitted || slot.open != nullptr));
}

bool IsSession(const Id128& sender) { return sender.hi == kSessionSender; }

// Makes a session that of the call's principal, so that no other reads or ends its calls (C25).
void BindSession(CallHeader& call) {
  const Id128 principal = PrincipalOf(call);
  Id128& sender = call.sending.sender;
  sender.lo = DerivedId(sender, {}, principal.lo, 0, principal.hi).lo;
}

// Returns the idempotency key under which the answer of the call is stored. Returns null if the
// call has none, or has a session, in which its slot has the answer.
const Id128* KeyIn(const CallHeader& call) {
  if (!HasKey(call.id) || IsSession(call.sending.sender)) return nullptr;
  return &std::get<ClientCall>(call.id).client;
}

// Returns true if the session has ended the call, or has given its number to another one.
bool ConflictsWithSession(const auto& session, const Sending& sending) {
  if (sending.sequence < session.taken) return true;
  const auto slot = FindSlot(session.slots, sending.sequence);
  return slot != session.slots.end() && slot->second.lane != sending.lane;
}

CallFingerprint FingerprintOfCall(const InboundCall& call) {
  const CallHeader& header = call.header();
  if (const std::string_view given = header.metadata.Find(kArgumentsHash); !given.empty())
    return ArgumentHash(header.interface_id, header.method_id, Payload::Own(CopyWords(given)));
  const KnownFields* const known = call.method == nullptr ? nullptr : call.method->params.get();
  return {header.interface_id, header.method_id, call.params(),
          known == nullptr ? std::nullopt : std::optional(known->schema())};
}

// A program cannot tell what the values of unknown fields mean, such as whether they are defaults.
bool HasUnknownFields(const InboundCall& call) {
  return call.method != nullptr && call.method->params != nullptr &&
         call.method->params->FindUnknown(call.params()).has_value();
}

// Answers a call that does not run. Returns false, which is the result of Admit() for such a call.
bool TurnAway(InboundCall& call, CallOutcome&& why) {
  call.Finish(std::move(why));
  return false;
}

}  // namespace

kj::Exception ResultGone(const std::string& call) {
  return Failed(absl::StrCat("ResultGone: ", call,
                             " was answered, but the answer is not kept: there was no room"),
                ErrorCode::kResultGone);
}

ClientCalls::~ClientCalls() noexcept {
  for (auto& [id, sender] : senders_) {
    quotas_.Charge({AnswerQuotas::Use::kAnswers, sender.principal}, sender.charged, 0);
    for (auto& [sequence, slot] : sender.slots) {
      if (slot.open != nullptr) slot.open->watcher = nullptr;
    }
  }
  for (auto& [id, key] : keys_)
    quotas_.Charge({AnswerQuotas::Use::kKeys, key.principal}, key.charged, 0);
}

ClientCalls::Sender& ClientCalls::SenderOf(const Id128& id) {
  const auto [at, is_new] = senders_.try_emplace(id.lo | kClientBit);
  if (is_new) at->second.id = {id.hi, at->first};
  return at->second;
}

// Finds or adds the sender of a call. Returns null if the sender is new, and its principal has no
// room for it.
ClientCalls::Sender* ClientCalls::SenderFor(const CallHeader& call) {
  const Id128& id = call.sending.sender;
  const auto known = senders_.find(id.lo | kClientBit);
  if (known != senders_.end() && known->second.charged > 0) return &known->second;
  const uint64_t principal = id.hi == kWorkerSender ? kWorkerSender : AccountOf(call);
  if (known == senders_.end() && principal != kWorkerSender && !call.sending.taken &&
      quotas_.IsUsedUp({AnswerQuotas::Use::kAnswers, principal}))
    return nullptr;
  Sender& sender = SenderOf(id);
  sender.principal = principal;
  Charge(sender);
  return &sender;
}

ClientCalls::Slot& ClientCalls::SlotOf(Sender& sender, const Sending& sending) {
  Slot& slot = sender.slots.try_emplace(sender.slots.end(), sending.sequence)->second;
  if (sender.by_lane != nullptr) {
    sender.by_lane->erase(std::pair(slot.lane, sending.sequence));
    sender.by_lane->emplace(sending.lane, sending.sequence);
  }
  slot.lane = sending.lane;
  return slot;
}

ClientCalls::Key* ClientCalls::KeyOf(const CallHeader& call) {
  const auto found = KeyIn(call) == nullptr ? keys_.end() : keys_.find(*KeyIn(call));
  return found == keys_.end() ? nullptr : &found->second;
}

// ---- A new primary

void ClientCalls::Load(HeldLetter& stored) {
  const auto& note = stored.note<StoredNote>();
  if (stored.kind() == Letter::Kind::kKey) {
    const auto [at, is_new] = keys_.try_emplace(note.call.client);
    if (is_new) at->second.principal = note.principal;
    at->second.checksum = note.lane_or_checksum;
    return Keep(at->first, at->second, &stored);
  }
  Sender& sender = SenderOf(note.call.client);
  if (sender.charged == 0) sender.principal = note.principal;
  Slot& slot = sender.slots[note.call.sequence];
  slot.lane = note.lane_or_checksum;
  Keep(sender, slot, &stored);
  Charge(sender);
}

void ClientCalls::LoadSenders() {
  log_.ForEachClient([this](SenderId id, LetterNumber taken) {
    SenderOf({taken.epoch, id}).taken = taken.seq;
  });
  // The log has no deadlines of senders, so assume the latest that is possible.
  for (auto& [id, sender] : senders_)
    sender.deadline = clock_.Now() + (IsSession(sender.id) ? kLoadedSessionKept : kDeadlineMax);
}

bool ClientCalls::Reopen(InboundCall& cut) {
  if (const Key* key = KeyOf(cut.header()); key != nullptr && key->open != nullptr) return false;
  Sending& sending = cut.ChangeHeader().sending;
  sending.taken = true;
  sending.previous = 0;
  Sender& sender = *SenderFor(cut.header());
  Slot& slot = SlotOf(sender, sending);
  if (slot.open != nullptr) return false;
  slot.changes = true;
  Open(cut, sender, slot);
  return true;
}

// ---- Calls that arrive

bool ClientCalls::Admit(kj::Own<InboundCall>& call, Effect effect) {
  CallHeader& header = call->ChangeHeader();
  Sending& sending = header.sending;
  if (IsSession(sending.sender) && !sending.taken) BindSession(header);
  Sender* const known_sender = SenderFor(header);
  if (known_sender == nullptr)
    return TurnAway(*call,
                    RefusalOf(header.patience, OverQuota(*call, AnswerQuotas::Use::kAnswers)));
  Sender& sender = *known_sender;
  const auto out_of_order = [&call] {
    return TurnAway(*call, Moved{0, "an earlier call of its caller was sent back"});
  };
  // This sending was admitted before, and returns from the mailbox of an activation that has ended.
  if (std::exchange(sending.taken, true)) return IsNext(sender, sending) || out_of_order();
  // A late sending may belong to a call whose answer is already deleted, and would run it again
  // (C7). The sendings of a session have no order, so its `taken` is its oldest open call (C25).
  if (IsSession(sender.id) && IsSession(sending.sender)) {
    if (ConflictsWithSession(sender, sending) && !Mutated(kLateSendingTaken))
      return TurnAway(*call, RetryMismatch(owner_.Describe(*call)));
    sender.taken = std::max(sender.taken, sending.first_open);
  } else {
    if (sender.id.hi != sending.sender.hi ||
        ((sending.number <= sender.taken || sending.sequence < sender.first_open) &&
         !Mutated(kLateSendingTaken)))
      return TurnAway(*call, Moved{0, "a later sending of its caller has arrived first"});
    sender.taken = sending.number;
  }
  Release(sender, sending);
  if (!IsNext(sender, sending)) return out_of_order();
  if (!HasRoom(sender, sending))
    return TurnAway(*call, Moved{0, "its caller has too many open calls"});
  Slot& slot = SlotOf(sender, sending);
  slot.admitted = true;
  if (effect != Effect::kNone) {
    // The id will name the run. So replace the id that the client has stated by the one under which
    // the shard knows the call.
    if (auto* id = std::get_if<ClientCall>(&header.id)) {
      *id = !HasKey(header.id)
                ? ClientCall{sending.sender, std::min(sending.sequence, kChosenId - 1)}
                : ClientCall{NameOfKey(id->client, header), kChosenId};
    }
    Key* const key = KeyOf(header);
    if (key != nullptr && !FingerprintOfCall(*call).Matches(key->checksum)) {
      if (!HasUnknownFields(*call)) return TurnAway(*call, RetryMismatch(owner_.Describe(*call)));
      return TurnAway(*call, Overloaded(absl::StrCat(
                                 owner_.Describe(*call),
                                 " cannot be compared with the first call of its idempotency key, "
                                 "because its parameters have fields that this node lacks; call "
                                 "again after the update")));
    }
    Known& known = key != nullptr ? static_cast<Known&>(*key) : slot;
    if (known.open != nullptr || slot.open != nullptr) {
      // The call is still open, so this arrival is a retry, and waits for the same answer.
      Known& first = known.open != nullptr ? known : slot;
      first.open->ExtendDeadline(call->deadline());  // Its place in the mailbox serves both.
      // A run may wait for days while its caller keeps retrying, so drop the retries that are late.
      const auto late = TakeLateCalls(first.retries, clock_.Now());
      first.retries.push_back(kj::mv(call));
      return false;
    }
    if (!Mutated(kRetryRunsAgain) && Answer(*call, known)) return false;
    if (known.stored == nullptr && !MayBegin(*call, sender)) return false;
  }
  if (slot.open != nullptr) return true;  // A read may run beside its first arrival.
  slot.changes = effect != Effect::kNone;
  Open(*call, sender, slot);
  return true;
}

// A known sender's call is first admitted as a read, or the next call of its lane would be sent
// back. If the sender is a worker, that next call even belongs to another caller.
void ClientCalls::Refuse(kj::Own<InboundCall> call, kj::Exception why) {
  if (!senders_.contains(call->header().sending.sender.lo | kClientBit) ||
      Admit(call, Effect::kNone))
    call->Finish(kj::mv(why));
}

// Returns true if the previous call of the same lane has ended or was admitted, so that this call
// does not overtake it (C8).
bool ClientCalls::IsNext(const Sender& sender, const Sending& sending) const {
  if (sending.previous == 0 || sending.previous < sender.first_open) return true;
  const auto previous = FindSlot(sender.slots, sending.previous);
  return (previous != sender.slots.end() && previous->second.admitted) || Mutated(kOvertaking);
}

// Returns true if the call has a slot, or if the sender's quota allows one more. Charges for it.
bool ClientCalls::HasRoom(Sender& sender, const Sending& sending) {
  const size_t slots = sender.slots.size();
  const size_t cost = CostOf(slots + 1, sender.result_bytes);
  if (cost <= sender.charged || FindSlot(sender.slots, sending.sequence) != sender.slots.end())
    return true;
  const AnswerQuotas::Account account{AnswerQuotas::Use::kAnswers, sender.principal};
  if (slots < kFewSlots ? sender.principal != kWorkerSender && quotas_.IsOverdrawn(account)
                        : slots >= kSlotsMax || quotas_.IsUsedUp(account))
    return false;
  quotas_.Charge(account, sender.charged, cost);
  return true;
}

// Returns true if a later changing call of the same lane was admitted. Usually there are few later
// slots, and a scan is enough. If there are many, the sender gets an index.
bool ClientCalls::IsOvertaken(Sender& sender, const Sending& sending) const {
  if (sender.by_lane == nullptr) {
    auto later = sender.slots.upper_bound(sending.sequence);
    for (size_t left = kFewSlots; left > 0; --left, ++later) {
      if (later == sender.slots.end()) return false;
      if (later->second.lane == sending.lane && Overtakes(later->second)) return true;
    }
    sender.by_lane = std::make_unique<decltype(sender.by_lane)::element_type>();
    for (const auto& [sequence, slot] : sender.slots) sender.by_lane->emplace(slot.lane, sequence);
  }
  // Slots that do not overtake are dropped from the index. Such a slot can only begin to overtake
  // when a call arrives for it, and SlotOf() then lists it again.
  for (auto later = sender.by_lane->upper_bound({sending.lane, sending.sequence});
       later != sender.by_lane->end() && later->first == sending.lane;
       later = sender.by_lane->erase(later)) {
    if (Overtakes(sender.slots.at(later->second))) return true;
  }
  return false;
}

// Decides whether a changing call that has not run yet may do so now. Otherwise refuses the call.
bool ClientCalls::MayBegin(InboundCall& call, Sender& sender) {
  const CallHeader& header = call.header();
  if (!Mutated(kOvertakenRuns) && IsOvertaken(sender, header.sending)) {
    return TurnAway(call, Overloaded(absl::StrCat(
                              owner_.Describe(call),
                              " was refused before, or out of time, and a later call of its caller "
                              "has begun; this one did not run, call again")));
  }
  using enum AnswerQuotas::Use;
  if (KeyIn(header) != nullptr) {
    return !quotas_.IsUsedUp({kKeys, AccountOf(header)}) || TurnAway(call, OverQuota(call, kKeys));
  }
  const AnswerQuotas::Account account{kAnswers, sender.principal};
  if (!quotas_.IsUsedUp(account)) return true;
  // A client with few answers goes on, although others of its principal have stored many.
  Charge(sender);
  return (sender.charged < kStoredResultsBytesMax &&
          (sender.principal == kWorkerSender || !quotas_.IsOverdrawn(account))) ||
         TurnAway(call, OverQuota(call, kAnswers));
}

kj::Exception ClientCalls::OverQuota(const InboundCall& call, AnswerQuotas::Use use) const {
  return Overloaded(
      absl::StrCat(owner_.Describe(call), " did not run: the ",
                   use == AnswerQuotas::Use::kKeys ? "idempotency keys" : "stored answers",
                   " of callers with these credentials have used up their answer quota of ",
                   quotas_.BytesMax({use, AccountOf(call.header())}),
                   " bytes; call again when some have expired"));
}

// Gives `retry` the stored answer. Returns false if there is none.
bool ClientCalls::Answer(InboundCall& retry, const Known& known) {
  if (known.stored == nullptr) return false;
  const Ending outcome = known.stored->note<StoredNote>().outcome;
  if (outcome == Ending::kGone) retry.Finish(ResultGone(owner_.Describe(retry)));
  if (!retry.answered()) retry.Finish(DecodeOutcome(outcome, known.stored->params()));
  return true;
}

void ClientCalls::Open(InboundCall& call, Sender& sender, Slot& slot) {
  // A call runs once: further arrivals wait for the open one as its retries (C7).
  TROUPE_INVARIANT(slot.open == nullptr, call.header().sending.sequence);
  slot.open = &call;
  call.watcher = this;
  if (!slot.changes) return;
  sender.deadline = std::max(sender.deadline, call.deadline());
  if (const Id128* id = KeyIn(call.header())) {
    const auto [at, is_new] = keys_.try_emplace(*id);
    Key& key = at->second;
    // An idempotency key has one open call, even if several clients use it (C19).
    TROUPE_INVARIANT(key.open == nullptr, *id);
    key.open = &call;
    key.checksum = FingerprintOfCall(call).AtLevel(owner_.map().format_level);
    if (is_new) {
      key.principal = AccountOf(call.header());
      quotas_.Charge({AnswerQuotas::Use::kKeys, key.principal}, key.charged, CostOf(1, 0));
    }
  }
}

// ---- Calls that end

void ClientCalls::Store(const CallHeader& call, const CallOutcome& outcome,
                        absl::Duration idempotency_ttl) {
  Sender& sender = SenderOf(call.sending.sender);
  Key* const key = KeyOf(call);
  Payload params = EncodeOutcome(outcome);
  StoredNote note =
      key != nullptr
          ? StoredNote{0, std::get<ClientCall>(call.id), key->checksum, key->principal}
          : StoredNote{0, {sender.id, call.sending.sequence}, call.sending.lane, sender.principal};
  note.outcome = outcome.results() != nullptr ? Ending::kResults : Ending::kError;
  // The size of a result was not known when its call was admitted. If it does not fit, the shard
  // stores only that the call has run, and a retry gets ResultGone.
  const auto fits = [&, bytes = params.size_bytes()] {
    const AnswerQuotas::Use use =
        key != nullptr ? AnswerQuotas::Use::kKeys : AnswerQuotas::Use::kAnswers;
    if (key == nullptr && sender.result_bytes >= kStoredResultsBytesMax) return false;
    return Fits(bytes, {use, note.principal});
  };
  if (note.outcome == Ending::kResults && !fits()) {
    note.outcome = Ending::kGone;
    params = {};
  }
  const ActorId place = key != nullptr ? Pseudonym(call.actor) : ActorId();
  HeldLetter& stored = log_.Add(Letter({.target = place,
                                        .params = params.words(),
                                        .kind = key ? Letter::Kind::kKey : Letter::Kind::kStored,
                                        .note = BytesOfNote(note)}));
  if (key == nullptr) {
    if (IsSession(sender.id)) {  // It stands for the key, and so must last as long.
      sender.deadline =
          std::max(sender.deadline, clock_.Now() + idempotency_ttl - kSenderKeptBeyondDeadline);
    }
    Keep(sender, sender.slots[call.sending.sequence], &stored);
    if (CostOf(sender.slots.size(), sender.result_bytes) > sender.charged) Charge(sender);
    return;
  }
  stored.deadline = clock_.Now() + idempotency_ttl;
  // The slot has no answer of its own, so the key must last as long as this sender may retry.
  if (key->open != nullptr)
    stored.deadline = std::max(stored.deadline, key->open->deadline() + kSenderKeptBeyondDeadline);
  Keep(note.call.client, *key, &stored);
  // A key does not say which call of its lane it has answered. But an earlier call that is still
  // open may have been refused, and no later primary may run its retry behind this one (C8).
  const Sending& sending = call.sending;
  if (sending.previous == 0 || sending.previous < sender.first_open) return;
  StoredNote place_in_lane{0, {sender.id, sending.sequence}, sending.lane, sender.principal};
  place_in_lane.outcome = Ending::kGone;
  Keep(sender, sender.slots[sending.sequence],
       &log_.Add(Letter({.kind = Letter::Kind::kStored, .note = BytesOfNote(place_in_lane)})));
}

bool ClientCalls::Fits(size_t result_bytes, AnswerQuotas::Account account) const {
  return result_bytes <= kSmallResultBytes ||
         (result_bytes <= kStoredResultBytesMax && !quotas_.IsOverdrawn(account));
}

// An effect cannot be refused, so it is charged to its principal, whose next keys are refused.
void ClientCalls::StoreEffect(const Id128& name, const CallHeader& call, uint64_t checksum,
                              const CallOutcome& outcome) {
  const EffectKey effect = std::get<ActorCall>(call.id).key;
  const auto [at, is_new] = keys_.try_emplace(name);
  Key& key = at->second;
  if (is_new) key.principal = AccountOf(call);
  key.checksum = checksum;
  Payload params = EncodeOutcome(outcome);
  StoredNote note{0, {name, kChosenId}, checksum, key.principal};
  note.outcome = outcome.results() != nullptr ? Ending::kResults : Ending::kError;
  note.lineage = effect.lineage();
  if (note.outcome == Ending::kResults &&
      !Fits(params.size_bytes(), {AnswerQuotas::Use::kKeys, key.principal})) {
    note.outcome = Ending::kGone;
    params = {};
  }
  HeldLetter& stored = log_.Add(Letter({.target = Pseudonym(call.actor),
                                        .params = params.words(),
                                        .kind = Letter::Kind::kKey,
                                        .note = BytesOfNote(note)}));
  stored.deadline = clock_.Now() + effect.ttl();
  Keep(name, key, &stored);
}

const HeldLetter* ClientCalls::FindEffect(const Id128& name) const {
  const auto found = keys_.find(name);
  return found == keys_.end() ? nullptr : found->second.stored;
}

// Both forms of Keep() replace a stored answer by `stored`, which may be null, and remove the old
// one from the log.
void ClientCalls::Keep(Sender& sender, Slot& slot, HeldLetter* stored) {
  if (stored != nullptr) sender.result_bytes += stored->params_bytes();
  HeldLetter* const before = std::exchange(slot.stored, stored);
  if (before == nullptr) return;
  sender.result_bytes -= before->params_bytes();
  log_.Remove(*before);
}

void ClientCalls::Keep(const Id128& id, Key& key, HeldLetter* stored) {
  if (HeldLetter* before = std::exchange(key.stored, stored)) {
    expiries_.erase({before->deadline, id});
    log_.Remove(*before);
  }
  if (stored != nullptr) expiries_.emplace(stored->deadline, id);
  quotas_.Charge({AnswerQuotas::Use::kKeys, key.principal}, key.charged,
                 stored == nullptr ? 0 : CostOf(1, stored->params_bytes()));
}

void ClientCalls::Charge(Sender& sender) {
  quotas_.Charge({AnswerQuotas::Use::kAnswers, sender.principal}, sender.charged,
                 CostOf(std::max<size_t>(sender.slots.size(), 1), sender.result_bytes));
}

// Called when an open call is destroyed, because its answer has left or because it was sent back.
void ClientCalls::OnClosed(InboundCall& call) {
  Sender& sender = SenderOf(call.header().sending.sender);
  const auto at = FindSlot(sender.slots, call.header().sending.sequence);
  // The shard knows a call for as long as it is open, or a retry would run beside it (C7).
  TROUPE_INVARIANT(at != sender.slots.end() && at->second.open == &call,
                   call.header().sending.sequence);
  Slot& slot = at->second;
  Key* const key = slot.changes ? KeyOf(call.header()) : nullptr;
  Known& known = key != nullptr ? static_cast<Known&>(*key) : slot;
  slot.open = known.open = nullptr;
  slot.admitted &= !call.sent_back();
  // Answering a retry may cause the next call at once, so the retries are answered last, from a
  // copy of the answer. Those that get no answer are sent back when they are destroyed.
  const auto strays = key != nullptr ? std::move(slot.retries) : decltype(slot.retries)();
  auto retries = std::move(known.retries);
  std::optional<HeldLetter> answer;
  if (!retries.empty() && known.stored != nullptr && owner_.serves()) answer.emplace(*known.stored);
  if (key != nullptr && key->stored == nullptr) Forget(keys_.find(*KeyIn(call.header())));
  if (slot.ended) End(sender, at);
  for (auto& retry : retries) Answer(*retry, {nullptr, answer ? &*answer : nullptr, {}});
}

absl::Time ClientCalls::EndLateRetries(InboundCall& call,
                                       absl::FunctionRef<kj::Exception()> error) {
  Sender& sender = SenderOf(call.header().sending.sender);
  Slot& slot = FindSlot(sender.slots, call.header().sending.sequence)->second;
  Key* const key = slot.changes ? KeyOf(call.header()) : nullptr;
  Known& known = key != nullptr ? static_cast<Known&>(*key) : slot;
  if (known.retries.empty()) return absl::InfiniteFuture();
  auto late = TakeLateCalls(known.retries, clock_.Now());
  absl::Time next = absl::InfiniteFuture();
  for (const auto& retry : known.retries) next = std::min(next, retry->deadline());
  for (auto& retry : late) retry->Finish(error());
  return next;
}

// ---- Forgetting

// Ends the slots of all calls that the sender has finished with, according to this sending.
void ClientCalls::Release(Sender& sender, const Sending& sending) {
  for (auto at = sender.slots.lower_bound(sender.first_open);
       at != sender.slots.end() && at->first < sending.first_open;)
    at = End(sender, at);
  sender.first_open = std::max(sender.first_open, sending.first_open);
  for (const uint64_t sequence : sending.ended) {
    if (const auto at = sender.slots.find(sequence); at != sender.slots.end()) End(sender, at);
  }
  if (sender.charged >= CostOf(sender.slots.size() + kSpareSlots, sender.result_bytes))
    Charge(sender);
}

// Deletes a slot, or lets OnClosed() do so if its call is open. Returns the next slot. A late
// sending cannot run the call again, because `taken` is higher than its number. So `taken` goes
// into the log in the batch that removes the answer (C7).
ClientCalls::Slots::iterator ClientCalls::End(Sender& sender, Slots::iterator at) {
  Slot& slot = at->second;
  slot.ended = true;
  if (slot.open != nullptr) return ++at;
  if (slot.stored != nullptr) log_.SetTaken(sender.id.lo, {sender.id.hi, sender.taken});
  Keep(sender, slot, nullptr);
  if (sender.slots.size() == 1) sender.by_lane = nullptr;
  if (sender.by_lane != nullptr) sender.by_lane->erase(std::pair(slot.lane, at->first));
  return sender.slots.erase(at);
}

void ClientCalls::Forget(Keys::iterator key) {
  // An idempotency key does not expire while its call is open (C19).
  TROUPE_INVARIANT(key->second.open == nullptr, key->first);
  Keep(key->first, key->second, nullptr);
  keys_.erase(key);
}

void ClientCalls::Expire(absl::Time now) {
  for (size_t left = kKeysExpiredAtOnce;
       left > 0 && !expiries_.empty() && expiries_.begin()->first <= now; --left) {
    const auto at = keys_.find(expiries_.extract(expiries_.begin()).value().second);
    if (Key& key = at->second; key.open != nullptr) {
      expiries_.emplace(key.stored->deadline = now + kSweepSendersEvery, at->first);
    } else {
      Forget(at);
    }
  }
  if (now < next_sweep_) return;
  next_sweep_ = now + kSweepSendersEvery;
  for (auto at = senders_.begin(); at != senders_.end();) {
    Sender& sender = (at++)->second;
    const bool has_called = std::exchange(sender.taken_at_sweep, sender.taken) != sender.taken;
    if (has_called || now < sender.deadline + kSenderKeptBeyondDeadline) continue;
    if (std::ranges::any_of(sender.slots, [](auto& slot) { return slot.second.open; })) continue;
    for (auto& [sequence, slot] : sender.slots) Keep(sender, slot, nullptr);
    quotas_.Charge({AnswerQuotas::Use::kAnswers, sender.principal}, sender.charged, 0);
    log_.ForgetTaken(sender.id.lo);
    senders_.erase(std::prev(at));
  }
}

}  // namespace troupe
