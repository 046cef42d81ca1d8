#include "troupe/actors/channels/shard_channels.h"

#include <algorithm>
#include <cstring>
#include <set>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/actors/registry.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/state/begun_turn.h"
#include "troupe/actors/state/replica_mutations.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/error.h"

namespace troupe {
namespace {

constexpr absl::Duration kChannelsTick = absl::Milliseconds(20);
// Discarded letters need no batch of their own, unless no other batch is made for this long.
constexpr absl::Duration kTidyAfter = absl::Milliseconds(500);
// The bytes of a letter that is gone stay in the log for at most this long (P6.32).
constexpr absl::Duration kRenewLogEvery = absl::Minutes(5);
constexpr absl::Duration kChannelStuck = absl::Seconds(2);
// While its disks are full, a shard still takes this many bytes of letters, because an urgent
// letter may be behind them on the channel.
constexpr size_t kHeldBytesWithoutRoom = 16 << 10;
constexpr size_t kWhyReturnedBytesMax = 1024;

// Returns true if the call could not run, and an untrusted caller may have chosen its target or
// method. Such a call leaves no dead letter, because anybody could otherwise fill the memory.
bool MayBeMadeUp(const HeldLetter& told, const kj::Exception& failure) {
  const ErrorCode code = ErrorCodeOf(failure);
  return ReplyNoteOf(told).lapses != ReplyNote().lapses && !told.has_run &&
         (failure.getType() == kj::Exception::Type::UNIMPLEMENTED ||
          code == ErrorCode::kNotAllowed || code == ErrorCode::kNeedsToken);
}

}  // namespace

ShardChannels::ShardChannels(Host& host, ChannelWorker& worker, ShardCommits& commits,
                             const ShardSpace& space, Owner& owner)
    : host_(host),
      worker_(worker),
      commits_(commits),
      space_(space),
      owner_(owner),
      log_(id_, host.RandomId().lo),
      outbox_(id_, lineage_, last_.epoch, log_, worker.parcels()),
      journals_(host, log_, *this),
      clients_(host.clock(), log_, worker.quotas(), *this),
      deliveries_(host, worker_, *this) {
  last_.seq = log_.sender() / 2;  // Random, because nothing is loaded yet (C2).
}

// The loaded letters may leave at once, because a new primary serves only after it has brought all
// in-sync replicas to its own state (P3.9).
void ShardChannels::Load(const ChannelLog::Segments& segments) {
  ChannelLog::Loaded loaded =
      log_.Load(segments, commits_.store().Find(segments.rbegin()->first)->written);
  Held safe;
  std::vector<HeldLetter*> lost;
  std::set<ShardId> receivers;
  for (HeldLetter* letter : loaded.letters) {
    if (!letter->travels()) {
      LoadKept(*letter);
      continue;
    }
    const bool fits =
        (letter->kind() != Letter::Kind::kAnswer || letter->postmark().to != id_) &&
        std::max(letter->postmark().from, letter->postmark().to) < map().shards.size();
    if (fits) {
      receivers.insert(letter->postmark().to);
      MayHaveReachedLostShard(*letter) ? lost.push_back(letter) : safe.letters.Push(*letter);
    } else {
      log_.Remove(*letter);
    }
    loaded.malformed |= !fits;
  }
  if (loaded.malformed) {
    host_.log().Error("calls may be lost or run twice: the shard's log of them is malformed",
                      {{"shard", id_}});
  }
  clients_.LoadSenders();
  has_strays_ = true;
  Release(safe);
  for (HeldLetter* told : lost) FailAsLost(*told);
  for (const ShardId to : receivers) NoteLineage(to);
  CarryOutWills();
  TickAt(absl::InfinitePast());
}

void ShardChannels::Restore(SenderId backup, uint64_t number, HeldLetter letter) {
  const Letter::Postmark& postmark = letter.postmark();
  KJ_REQUIRE(!letter.travels() || (postmark.to == id_ && postmark.from < map().shards.size()),
             "a message of the backup is for another shard");
  const LetterNumber taken = log_.TakenFrom(backup);
  log_.SetTaken(backup, {0, std::max(taken.seq, number)});
  MarkDirty();
  commits_.AskForAwaitedBatch();
  if (number <= taken.seq) return;
  if (letter.kind() == Letter::Kind::kAnswer) return Take(host_.clock().Now(), {}, letter);
  if (Wills::Concern(letter))
    return TakeWill(letter, ShardOf(ActorId(letter.content().caller), map()));
  HeldLetter& held = log_.Add(letter);
  held.deadline = letter.deadline;
  if (held.travels()) return deliveries_.Add(held);
  LoadKept(held);
  if (letter.kind() == Letter::Kind::kWill) CarryOutWills();
}

void ShardChannels::LoadKept(HeldLetter& letter) {
  if (letter.kind() == Letter::Kind::kStep) return journals_.Load(letter);
  if (letter.kind() == Letter::Kind::kWill) return wills_.Load(letter);
  letter.kind() == Letter::Kind::kDead ? dead_.Load(letter) : clients_.Load(letter);
}

void ShardChannels::WriteMark(uint64_t name, LetterNumber value) {
  log_.WriteMark(name, value);
  MarkDirty();
}

// ---- The loss of another shard

// The mark with the number of a receiver has the lineage for which this shard holds its letters.
// Without a mark, that is the first. So a cluster that has lost nothing stores none.
void ShardChannels::NoteLineage(ShardId to) {
  const uint64_t next = NextLineage(map().shards[to]);
  if (next > 1 && to != id_ && ReadMark(to).seq != next) WriteMark(to, {0, next});
}

// Below that level, the earlier primary may have been a node that writes no marks.
bool ShardChannels::MayHaveReachedLostShard(const Letter& loaded) const {
  const ShardId to = loaded.postmark().to;
  return to != id_ && map().format_level >= kLevelOfLosses &&
         NextLineage(map().shards[to]) > std::max<uint64_t>(ReadMark(to).seq, 1) &&
         FailsWithItsReceiver(loaded);
}

// The call may have had effects, of which nothing is known any more, so it is not sent again (C18).
void ShardChannels::FailAsLost(HeldLetter& told) {
  const Letter::Content call = told.content();
  const ReplyNote reply = ReplyNoteOf(told);
  if (reply.wanted()) Post(MakeReply(call, LostWithItsReceiver(told)));
  if (!reply.takes_errors()) {
    const std::string what = NameOfCall(ActorId(call.target), call.interface_id, call.method_id);
    dead_.Load(log_.Add(MakeDeadLetterOfLost(told, what, worker_.WallNow())));
    worker_.OnToldCallFailed();
    OnKept(what, Words(LostWithItsReceiver(told)));
  }
  log_.Remove(told);
  MarkDirty();
}

void ShardChannels::TakeWill(const Letter& call, ShardId from) {
  wills_.Take(call, {from, map().shards[from].lineage});
  if (map().shards[from].state == ShardState::kLost) CarryOutWills();
}

void ShardChannels::CarryOutWills() {
  for (Letter& call : wills_.TakeDue(map())) Post(std::move(call));
}

// ---- Letters that leave

// The shard of an actor is known only once some node hosts its type. Until then, letters to that
// actor wait in this shard as *strays*, and so do later letters that would overtake them.
void ShardChannels::Post(Letter letter) {
  const ActorView target = letter.target();
  const HostedType* const type = map().FindType(target.type);
  const bool known = type != nullptr || worker_.registry().Find(target.type);
  has_strays_ |= !known;
  const bool stays =
      !known || IsOutsideOfShards(target) || (has_strays_ && deliveries_.HasLaneOf(letter));
  const ShardId to = stays ? id_ : ShardOf(target, type, map());
  if (to == id_ && Wills::Concern(letter)) return;  // It would be lost with its testator.
  PostTo(to, std::move(letter));
}

Id128 ShardChannels::PostTo(ShardId to, Letter letter, absl::Time deadline) {
  ++last_.seq;
  letter.Stamp({log_.sender(), last_, id_, to});
  HeldLetter& held = log_.Add(std::move(letter));
  held.deadline = deadline;
  NoteLineage(to);
  MarkDirty();
  to == id_ && !IsOutsideOfShards(held.target()) ? deliveries_.Add(held) : next_.letters.Push(held);
  return held.id();
}

void ShardChannels::MarkDirty() {
  if (std::exchange(dirty_, true)) return;
  commits_.AskForBatch();
  TickAt(next_look_);
}

void ShardChannels::Write(uint64_t batch, ActorSource::Take take) {
  dirty_ = false;
  tidy_at_ = absl::InfiniteFuture();
  journals_.Write();
  next_.batch = log_.Write(take, log_.has_timed() ? host_.clock().Recent() : absl::Time())
                    ? batch
                    : batch - 1;
  if (!next_.letters.empty() || !next_.confirmations.empty() || next_.floor != LetterNumber())
    held_.push_back(std::exchange(next_, {}));
}

void ShardChannels::OnSafe(uint64_t batch) {
  auto end = held_.begin();
  for (; end != held_.end() && end->batch <= batch; ++end) Release(*end);
  held_.erase(held_.begin(), end);
  if (deliveries_.has_ready()) DeliverSoon();
}

void ShardChannels::Release(Held& held) {
  for (const Parcel& confirmation : held.confirmations) worker_.parcels().Send(confirmation);
  if (held.floor != LetterNumber()) worker_.floors().Raise(id_, log_.sender(), held.floor);
  if (held.letters.empty()) return;
  const absl::Time now = host_.clock().Recent();
  while (!held.letters.empty()) {
    HeldLetter& letter = held.letters.Pop();
    letter.postmark().to == id_ ? deliveries_.Add(letter) : outbox_.Add(now, map(), letter);
  }
  outbox_.Flush(now);
  TickAt(now + kChannelsTick);
}

// ---- Letters that arrive

void ShardChannels::OnParcel(absl::Time now, const Parcel& parcel, std::string_view body) {
  if (parcel.to_lineage != lineage_ || parcel.from >= map().shards.size()) return;
  if (parcel.from_lineage != map().shards[parcel.from].lineage) return;
  if (parcel.kind != Parcel::Kind::kLetters) return outbox_.OnReply(now, parcel);
  const bool outdated =
      parcel.from_epoch < map().shards[parcel.from].epoch || parcel.to_epoch != epoch();
  if (outdated && !Mutated(kForgottenLetterTaken)) return;
  if (!AdmitsLetters(LaneKind::kAwaited)) return;  // The sender will ask again.
  LetterNumber before = log_.TakenFrom(parcel.sender);
  if (before == LetterNumber() && !Mutated(kForgottenLetterTaken))
    before = worker_.floors().Of(parcel.sender);
  if (parcel.number > before) return (void)worker_.parcels().Send(parcel.Reply(Parcel::Kind::kGap));
  const bool disks_full = !space_.WhyNoRoom().empty();
  LetterNumber taken = before;
  while (!body.empty()) {
    const Letter letter = Letter::Take(body);
    if (letter.number() <= taken) continue;
    if (disks_full && !letter.urgent() &&
        deliveries_.bytes() + letter.bytes().size() > kHeldBytesWithoutRoom)
      break;
    taken = letter.number();
    Take(now, parcel, letter.Copy());
  }
  if (taken > before) log_.SetTaken(parcel.sender, taken);
  MarkDirty();
  const bool all_run = parcel.body_bytes == 0 && deliveries_.bytes() == 0;
  next_.confirmations.push_back(
      parcel.Reply(all_run ? Parcel::Kind::kAllRun : Parcel::Kind::kConfirmation, taken));
}

void ShardChannels::Take(absl::Time now, const Parcel& parcel, Letter letter) {
  if (letter.kind() == Letter::Kind::kAnswer)
    return journals_.Hear(letter.target(), letter.content().caller, letter.note<StepNote>(),
                          letter.params());
  if (letter.kind() == Letter::Kind::kAsk) {
    // The call is for a lost lineage of this shard. Its sender learns that from the cluster map.
    if (letter.note<AskNote>().lineage != lineage_) return;
    HeldLetter& ask = log_.Add(std::move(letter));
    if (ask.timed()) ask.deadline = DeadlineHere(now, ask.time());
    return deliveries_.Add(ask);
  }
  if (Wills::Concern(letter)) return TakeWill(letter, parcel.from);
  if (letter.kind() != Letter::Kind::kHasRun) return deliveries_.Add(log_.Add(std::move(letter)));
  LetterNumber number;
  const auto params = letter.content().params.asChars();
  std::string_view in(params.begin(), params.size());
  if (TakeFlat(in, number)) outbox_.OnHasRun(now, parcel, number);
}

void ShardChannels::Deliver(const Letter& letter, kj::Own<InboundCall> call) {
  if (letter.postmark().from == id_) call->ChangeHeader().local_epoch = last_.epoch;
  if (IsKeyed(letter) && !keyed_.Admit(*call)) return;
  if (owner_.DeliverLetter(call)) return;
  if (!letter.told()) {
    return call->Finish(
        Failed(absl::StrCat(Describe(*call), " did not run: its type has changed its shards")));
  }
  PostTo(ShardOf(call->header().actor, map()), letter.Copy());
  call->Finish(Payload());
}

std::string ShardChannels::Describe(const InboundCall& call) const {
  return absl::StrCat(call.method != nullptr ? call.method->name : "a call", " on ",
                      worker_.NameOf(call.header().actor));
}

kj::Own<InboundCall> ShardChannels::Reopen(const BegunTurn& cut) {
  if (cut.kind == BegunTurn::Kind::kLetter) {
    auto call = deliveries_.Reopen(cut.header);
    if (call.get() != nullptr && IsKeyed(*LetterOf(call->header().id))) keyed_.Reopen(*call);
    return call;
  }
  const auto journal = journals_.Find(cut.header.actor);
  const Payload params = journal == nullptr ? Payload() : journal->KeptParams();
  if (params.empty()) return {};
  // The client's connection was to the old primary, so this call has nobody to answer. The client
  // sends it again, and gets the stored answer.
  auto call = kj::heap<InboundCall>(cut.header, params, cut.deadline, [](CallOutcome&&) {});
  if (const ActorType* type = worker_.registry().Find(cut.header.actor.type))
    call->method = type->FindMethod(cut.header.interface_id, cut.header.method_id);
  if (!clients_.Reopen(*call)) return {};
  return call;
}

// ---- Calls that end

void ShardChannels::StoreOutcome(const CallHeader& call, const CallOutcome& outcome,
                                 absl::Duration idempotency_ttl) {
  clients_.Store(call, outcome, idempotency_ttl);
  MarkDirty();
}

void ShardChannels::Answer(const HeldLetter& ask, const CallOutcome& outcome) {
  const auto& asked = ask.note<AskNote>();
  const auto* error = outcome.error();
  const bool is_refusal =
      error != nullptr && !ask.has_run && error->getType() != kj::Exception::Type::FAILED;
  // A call that has succeeded is an effect only if `has_run` is set, which it never is for a read.
  const StepNote note{.step = asked.step,
                      .ask = ask.id(),
                      .outcome = error == nullptr ? Ending::kResults
                                 : is_refusal     ? Ending::kRefusal
                                                  : Ending::kError,
                      .is_effect = error == nullptr ? ask.has_run : HasEffects(ask)};
  Payload params = EncodeOutcome(outcome);
  const ActorView caller = ask.content().caller;
  if (ask.postmark().from == id_)
    return journals_.Hear(caller, ask.target(), note, std::move(params));
  PostTo(ask.postmark().from, Letter({.caller = ask.target(),
                                      .target = caller,
                                      .params = params.words(),
                                      .kind = Letter::Kind::kAnswer,
                                      .note = BytesOfNote(note)}));
}

void ShardChannels::OnDone(HeldLetter& letter, const CallOutcome& outcome) {
  const auto* error = outcome.error();
  const ReplyNote reply = ReplyNoteOf(letter);
  if (IsKeyed(letter)) keyed_.OnDone(letter, outcome, HasEffects(letter));
  if (!letter.told()) {
    Answer(letter, outcome);
  } else if (error != nullptr && !reply.takes_errors()) {
    const bool lapsed = error->getType() == kj::Exception::Type::UNIMPLEMENTED && !reply.optional;
    if (lapsed || error->getType() == kj::Exception::Type::FAILED) OnFailure(letter, *error);
  }
  // The results are empty if Deliver() has passed the letter on.
  if (reply.wanted() && (error != nullptr || !outcome.results()->empty()))
    Post(MakeReply(letter.content(), outcome));
  if (const Letter::Postmark& postmark = letter.postmark();
      letter.told() && HoldsUntilRun(map(), letter)) {
    const kj::ArrayPtr<const capnp::word> number(
        reinterpret_cast<const capnp::word*>(&postmark.number),
        sizeof postmark.number / sizeof(capnp::word));
    PostTo(postmark.from, Letter({.params = number, .kind = Letter::Kind::kHasRun}));
  }
  log_.Remove(letter);
  MarkDirty();
}

void ShardChannels::OnFailure(const HeldLetter& letter, const kj::Exception& failure) {
  Letter::Content call = letter.content();
  if (IsObserverKey(call.target.key)) return;  // Calls to observers may be lost anyway.
  if (HasFlag(call, kReturns) && call.kind != Letter::Kind::kReturned) {
    std::swap(call.caller, call.target);
    call.kind = Letter::Kind::kReturned;
    call.metadata = {{kWhyReturned, Words(failure).substr(0, kWhyReturnedBytesMax)}};
    return Post(Letter(call));
  }
  worker_.OnToldCallFailed();
  const Journal* const journal = journals_.FindWithEffects(letter);
  DeadLetter dead{.at = worker_.WallNow(),
                  .what = NameOfCall(ActorId(call.target), call.interface_id, call.method_id),
                  .error = Words(failure),
                  .effects = journal ? journal->DescribeEffects() : std::vector<std::string>()};
  if (letter.dropped ||
      (ReplyNoteOf(letter).ignores_declared_errors && IsDeclared(letter, failure)))
    return host_.log().Debug("a one-way call has failed",
                             {{"call", dead.what}, {"error", dead.error}});
  if (!MayBeMadeUp(letter, failure) && !Mutated(kDeadLetterDropped))
    return Keep(letter.postmark(), call, dead);
  if (const auto held_back = worker_.retry_warnings().Admit(host_.clock().Now())) {
    host_.log().Warning("a one-way call is dropped: its callee does not exist or does not allow it",
                        {{"call", dead.what}, {"error", dead.error}, {"not_logged", *held_back}});
  }
}

bool ShardChannels::IsDeclared(const Letter& told, const kj::Exception& failure) const {
  const Letter::Content call = told.content();
  const ActorType* const type = worker_.registry().Find(call.target.type);
  return type != nullptr && type->Declares(call.interface_id, call.method_id, failure);
}

// ---- Dead letters

void ShardChannels::Keep(const Letter::Postmark& postmark, const Letter::Content& call,
                         const DeadLetter& dead) {
  dead_.Add(postmark, call, dead);
  OnKept(dead.what, dead.error);
}

void ShardChannels::OnKept(const std::string& what, const std::string& error) {
  worker_.OnNewDeadLetter();
  MarkDirty();
  if (const auto held_back = worker_.retry_warnings().Admit(host_.clock().Now())) {
    host_.log().Error("a dead letter is kept: see `troupe dead-letters`",
                      {{"what", what}, {"error", error}, {"not_logged", *held_back}});
  }
}

void ShardChannels::KeepDeadLetter(DeadLetter dead) {
  if (dead.params.size_bytes() > kOneWayCallBytesMax) {
    dead.params = {};
    if (dead.effects.empty()) dead.effects = {"none, but the call is too large to be kept"};
  }
  dead.at = worker_.WallNow();
  const Letter::Content call{.target = dead.actor,
                             .interface_id = dead.interface_id,
                             .method_id = dead.method_id,
                             .params = dead.params.words(),
                             .metadata = dead.metadata};
  ++last_.seq;
  Keep({log_.sender(), last_, id_, id_}, call, dead);
}

void ShardChannels::EraseDeadLetters(const ActorId& actor) {
  host_.log().Warning("dead letters are erased with their actor",
                      {{"actor", worker_.NameOf(actor)}, {"count", dead_.DiscardAllOf(actor)}});
  MarkDirty();
}

void ShardChannels::ForEachDeadLetter(
    absl::FunctionRef<DeadLetters::Visit(const DeadLetter&)> visit) {
  const size_t before = dead_.size();
  for (Letter& retried : dead_.ForEach(visit)) Post(std::move(retried));
  if (dead_.size() == before) return;
  MarkDirty();
  commits_.AskForAwaitedBatch();
}

// ---- Time

void ShardChannels::TickAt(absl::Time time) {
  if (time >= next_tick_) return;
  next_tick_ = time;
  worker_.OnEarlierWork(id_);
}

void ShardChannels::OnMap() {
  const absl::Time now = host_.clock().Now();
  const std::vector<HeldLetter*> lost = outbox_.TakeLost(now, map());
  outbox_.OnMap(now, map());
  outbox_.ForEachReceiver([this](ShardId to) { NoteLineage(to); });
  for (HeldLetter* told : lost) FailAsLost(*told);
  CarryOutWills();
  journals_.OnMap(now);
}

void ShardChannels::Tick(absl::Time now) {
  if (owner_.ExpiresCalls()) clients_.Expire(now);
  // The shards of a worker begin together, but must not all write their logs at once.
  renew_at_ = std::min(renew_at_, now + kRenewLogEvery - absl::Seconds(id_ % 60));
  if (now >= renew_at_) {
    log_.Renew();
    renew_at_ = absl::InfiniteFuture();
  }
  if (now >= floors_at_) LookAtFloors(now);
  const absl::Time deadline = journals_.Tick(now);
  if (now < next_tick_ && !(log_.IsUntidy() && tidy_at_ == absl::InfiniteFuture())) return;
  if (now >= next_look_ || !has_letters()) LookForCongestion(now);
  outbox_.Probe(now);
  has_strays_ &= deliveries_.bytes() > 0;
  if (log_.IsUntidy()) tidy_at_ = std::min(tidy_at_, now + kTidyAfter);
  if (now >= tidy_at_ && AdmitsLetters(LaneKind::kTold)) MarkDirty();
  next_tick_ = !outbox_.empty()                   ? now + kChannelsTick
               : has_letters() || log_.IsUntidy() ? next_look_
                                                  : absl::InfiniteFuture();
  next_tick_ = std::min(next_tick_, deadline);
  deliveries_.Tick(now);
}

// Raises this shard's floor. The new floor is announced only when the next batch is safe, because
// that batch tells the replicas which letters the outbox has discarded. Until then, a new primary
// could still resend these letters.
void ShardChannels::LookAtFloors(absl::Time now) {
  floors_at_ = now + worker_.floors().every() * (64 + id_ % 17) / 64;  // Spread over ticks.
  log_.ForgetTaken(worker_.floors());
  const LetterNumber floor = outbox_.Floor();
  if (floor <= floor_ || !AdmitsLetters(LaneKind::kTold)) return;
  next_.floor = floor_ = floor;
  MarkDirty();
}

void ShardChannels::LookForCongestion(absl::Time now) {
  next_look_ = now + kCongestionEvery;
  trouble_.clear();
  if (!has_letters()) return;
  Congestion& congestion = worker_.congestion();
  const bool has_memory = space_.WhyNoMemory(MemoryLevel::kFull).empty();
  const size_t limit = has_memory ? kCongestedBytes : kCongestedBytesWithoutMemory;
  const size_t flood =
      space_.WhyNoMemory(MemoryLevel::kLow).empty() ? kFloodedBytes : kCongestedBytes;
  const auto note = [&](Congestion::Place place, size_t bytes) {
    congestion.Note(now, place);
    if (bytes >= flood) congestion.Note(now, Congestion::OfFlood(place));
  };
  if (const Letter* refused = deliveries_.FindRefused()) {
    trouble_ = absl::StrCat("a call to ", worker_.NameOf(ActorId(refused->target())),
                            " is refused again and again: the log says why");
  }
  outbox_.ForEachWaiting([&](const Letter& oldest, size_t bytes, absl::Time progress) {
    const ShardId to = oldest.postmark().to;
    if (bytes >= limit) note(Congestion::OfChannel(id_, to), bytes);
    if (now - progress < kChannelStuck || !trouble_.empty()) return;
    trouble_ = absl::StrCat("shard ", to, " has taken no calls of shard ", id_, " for ",
                            absl::ToInt64Seconds(now - progress), " s");
  });
  if (!has_memory && deliveries_.bytes() + dead_.bytes() >= limit) {
    congestion.Note(now, Congestion::OfShard(id_));
    trouble_ = absl::StrCat("memory is full, so one-way calls to shard ", id_, " are held back");
  }
  const uint64_t memory = worker_.memory().budget().limit_bytes();
  const size_t lane_bytes = memory == 0 ? 0 : kCongestedBytes * kMemoryPerCaller / memory;
  for (const auto& [place, backlog] : deliveries_.FindBacklogs(kCongestedBytes, lane_bytes)) {
    note(place, backlog.second);
    trouble_ = absl::StrCat(backlog.second >> 20, " MiB of one-way calls wait for ",
                            worker_.NameOf(ActorId(backlog.first->target())),
                            ", so new work that would add to them is refused or slowed down");
  }
}

}  // namespace troupe
