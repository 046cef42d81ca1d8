#include "troupe/actors/activation/record_room.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/call_book.h"
#include "troupe/actors/activation/mailbox.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// While an actor has no room for another call record, it looks this often for old records that it
// can drop. Each search checks all records of the actor, so it is not done more often.
constexpr absl::Duration kMakeRoomEvery = absl::Milliseconds(500);
// An actor with at least this many call records asks callers that have been silent for long which
// records of their calls it can drop.
constexpr size_t kAskFrom = 1024;
constexpr absl::Duration kAskEvery = absl::Seconds(5);
constexpr absl::Duration kSilentFor = absl::Seconds(10);
constexpr size_t kAskedAtOnce = 1000;
// While the table of call records is full, calls wait in the mailbox. If a caller frees at least
// this many records at once, all waiting calls are checked for room immediately. If it frees fewer,
// only the first call is checked, and the others are checked after kMakeRoomEvery.
constexpr size_t kSearchAgainFrom = 64;

}  // namespace

bool RecordRoom::MustWait(const InboundCall& call) {
  full_ = kept_.records.Excess() > 0;
  return full_ && !HasRoomFor(call) && !IsFilledByCallerOf(call);
}

bool RecordRoom::HasRoomFor(const InboundCall& call) const {
  return IsLetter(call.header().id) || kept_.records.Admits(call.header().id);
}

std::optional<size_t> RecordRoom::FindPassingCall(Mailbox& mailbox) {
  if (std::exchange(search_again_, false)) mailbox.RestartSearch();
  for (; mailbox.skipped() < mailbox.size(); mailbox.Skip()) {
    const Mailbox::Entry& entry = mailbox.at(mailbox.skipped());
    const ActorCall* by = entry.by_actor();
    if (by == nullptr) continue;
    if (HasRoomFor(*entry.call) && !mailbox.HasSkippedCallOf(by->caller)) return mailbox.skipped();
  }
  return std::nullopt;
}

bool RecordRoom::IsFilledByCallerOf(const InboundCall& call) const {
  constexpr size_t kMost = kRecordsMax / 4 * 3;
  const auto* by = std::get_if<ActorCall>(&call.header().id);
  if (by == nullptr || by->told) return false;
  const size_t of_turn = kept_.records.CountOfTurn(*by);
  // Return true if waiting for room in the table of call records is pointless. Case 1: the caller's
  // current turn has filled most of the table. Those records stay until that turn ends, and it may
  // be waiting for this call. Case 2: the caller's current and older turns together have filled
  // most of it. Records from before a failover of the caller stay for minutes.
  return of_turn >= kMost ||
         (of_turn > 0 && kept_.records.CountOf(by->caller) >= kMost && !HasRoomFor(call));
}

bool RecordRoom::RefuseIfFilled(kj::Own<InboundCall>& call) {
  if (!full_ || kept_.begins_anew || !IsFilledByCallerOf(*call)) return false;
  const ActorCall& by = std::get<ActorCall>(call->header().id);
  const size_t of_turn = kept_.records.CountOfTurn(by);
  const bool has_older = kept_.records.CountOf(by.caller) > of_turn;
  const auto why = absl::StrCat(
      self_.Describe(*call), " did not run, because one turn of ", self_.worker.NameOf(by.caller),
      " has already made ", of_turn,
      " calls that change this actor, and the actor has no room for more call records: divide the "
      "calls among several turns, or pass a list in one call",
      has_older ? DescribeUndone() : "");
  calls_.EndLate(kj::mv(call), why);
  return true;
}

// Returns text for an error message, about the call records that are left over from before their
// callers failed over. The text is cached, because building it scans all records, and thousands of
// calls may be refused at once.
const std::string& RecordRoom::DescribeUndone() {
  const absl::Time now = self_.Now();
  if (undone_ == nullptr || now >= undone_->made + kMakeRoomEvery) {
    undone_ = std::make_unique<Description>(Description{now, kept_.records.DescribeUndone(now)});
  }
  return undone_->text;
}

std::string RecordRoom::WhyFull() const {
  if (!full_ || kept_.records.Excess() == 0) return "";
  return absl::StrCat("; it keeps ", std::string(kept_.records.CheckRoom(1).message()),
                      kept_.records.DescribeUndone(self_.Now()));
}

void RecordRoom::HearOf(const CallId& id) {
  if (IsLetter(id)) return;
  // Ignore a caller that has no records here. There is nothing to drop, and AdvanceFloor() would
  // add an entry for this caller to a table that is already full.
  const auto* by = std::get_if<ActorCall>(&id);
  if (by != nullptr && kept_.records.CountOf(by->caller) == 0) return;
  if (by == nullptr && !kept_.records.HasClient(std::get<ClientCall>(id).client)) return;
  const size_t before = kept_.records.record_count();
  kept_.records.AdvanceFloor(self_.Now(), id, self_.mutations);
  NoteDropped(before);
}

void RecordRoom::NoteDropped(size_t count_before) {
  search_again_ |= kept_.records.record_count() + kSearchAgainFrom <= count_before;
  kept_.MarkDirty();
}

void RecordRoom::Look(absl::Time now) {
  if (full_ && now >= made_room_ + kMakeRoomEvery) {
    made_room_ = now;
    const size_t excess = kept_.records.Excess();
    kept_.moved.all_records |= kept_.records.Age(now);
    kept_.records.Relieve(now);
    if (kept_.records.Excess() < excess) kept_.MarkDirty();
    full_ = kept_.records.Excess() > 0;
    search_again_ = true;
    self_.turns.RunReady();
  }
  AskSilentCallers(now);
}

bool RecordRoom::TakeMark(const ActorCall& last) {
  const size_t before = kept_.records.record_count();
  if (!kept_.records.TakeMark(self_.Now(), last)) return false;
  NoteDropped(before);
  if (full_) self_.turns.RunReady();
  return true;
}

void RecordRoom::DeliverMark(kj::Own<InboundCall> call) {
  const auto* last = std::get_if<ActorCall>(&call->header().id);
  if (last == nullptr) return call->Finish(Failed("a client cannot send a mark: only actors can"));
  auto results = EmptyResults();
  ActorCall mark = *last;
  mark.deadline = absl::InfinitePast();  // None of the caller's calls can still be under way.
  if (!TakeMark(mark)) return call->Finish(std::move(results));
  // The answer tells the caller that the records of its calls are gone for good. So the answer
  // waits until all in-sync copies have dropped these records.
  calls_.FinishWhenSafe(HoldKind::kAnswer, kj::mv(call), std::move(results));
}

// Asks calling actors that have been silent for long which records of their calls can be dropped.
// Usually callers say this without being asked. But if the node of a caller has died, the caller no
// longer knows which actors it had called.
void RecordRoom::AskSilentCallers(absl::Time now) {
  if (kept_.records.record_count() < kAskFrom || now < asked_ + kAskEvery || self_.stopped) return;
  asked_ = now;
  for (const ActorId& caller : kept_.records.ListSilent(now - kSilentFor, kAskedAtOnce)) {
    // Skip keys with a newline. Such a "caller" is not a real actor that could answer. It is only
    // the name of a stream of calls, such as the messages of a topic to one subscriber (P6.19).
    if (caller.key.find('\n') == std::string::npos) AskMark(caller);
  }
}

void RecordRoom::AskMark(const ActorId& caller) {
  CallHeader header{
      .actor = caller, .interface_id = kActivationInterface, .method_id = kAskMarkMethod};
  header.id = self_.CallOf(kept_.next_turn, kept_.OldestRepeatable(), Id128());
  auto take_mark = [this, caller](Payload&& reply) {
    if (self_.stopped) return;
    IncomingMessage message(reply, {});
    const auto mark = message.root().getAs<wire::MarkResults>();
    ActorCall last{caller, mark.getLineage(), mark.getEpoch(), mark.getMark(), mark.getMark(), {}};
    last.shard = ShardOf(caller, self_.worker.map());
    last.deadline = absl::InfinitePast();
    TakeMark(last);
  };
  // A caller that does not answer is asked again later.
  self_.tasks.add(
      self_.caller.Call(std::move(header), EmptyResults(), self_.Now() + kAskEvery, nullptr)
          .then(kj::mv(take_mark), [](kj::Exception&&) {}));
}

void RecordRoom::DeliverAskMark(kj::Own<InboundCall> call) {
  const auto* asking = std::get_if<ActorCall>(&call->header().id);
  if (asking == nullptr)
    return call->Finish(
        Failed("a client cannot ask which calls an actor may repeat: only actors can"));
  capnp::MallocMessageBuilder message;
  auto results = message.initRoot<wire::MarkResults>();
  results.setLineage(self_.shard.lineage());
  results.setEpoch(self_.shard.epoch());
  results.setMark(kept_.OldestRepeatable());
  calls_.FinishWhenSafe(kept_.open() ? HoldKind::kOutgoing : HoldKind::kAnswer, kj::mv(call),
                        Payload::Of(message));
}

}  // namespace troupe
