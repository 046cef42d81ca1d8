#include "troupe/actors/activation/record_room.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/call_book.h"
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

}  // namespace

bool RecordRoom::MustWait(const InboundCall& call) {
  full_ = !kept_.records.CheckRoom(1).ok() && call.deadline() > self_.Now();
  return full_ && !IsFilledByCallerOf(call);
}

bool RecordRoom::IsFilledByCallerOf(const InboundCall& call) const {
  const auto* by = std::get_if<ActorCall>(&call.header().id);
  return by != nullptr && !by->told && kept_.records.CountOfTurn(*by) >= kRecordsMax / 4 * 3;
}

bool RecordRoom::RefuseIfFilled(kj::Own<InboundCall>& call) {
  if (!full_ || !IsFilledByCallerOf(*call)) return false;
  const ActorCall& by = std::get<ActorCall>(call->header().id);
  const auto why = absl::StrCat(
      self_.Describe(*call), " did not run, because one turn of ", self_.worker.NameOf(by.caller),
      " has already made ", kept_.records.CountOfTurn(by),
      " calls that change this actor, and the actor has no room for more call records: divide the "
      "calls among several turns, or pass a list in one call");
  calls_.EndLate(kj::mv(call), why);
  return true;
}

std::string RecordRoom::WhyFull() const {
  if (!full_) return "";
  return absl::StrCat("; it keeps ", std::string(kept_.records.CheckRoom(1).message()));
}

void RecordRoom::HearOf(const CallId& id) {
  kept_.records.AdvanceFloor(self_.Now(), id, self_.mutations);
  kept_.MarkDirty();
}

void RecordRoom::Look(absl::Time now) {
  if (full_ && now >= made_room_ + kMakeRoomEvery) {
    made_room_ = now;
    kept_.moved.all_records |= kept_.records.Age(now);
    kept_.records.Relieve(now);
    if (kept_.records.CheckRoom(1).ok()) {
      kept_.MarkDirty();
      self_.turns.RunReady();
    }
  }
  AskSilentCallers(now);
}

bool RecordRoom::TakeMark(const ActorCall& last) {
  if (!kept_.records.TakeMark(self_.Now(), last)) return false;
  kept_.MarkDirty();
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
    // If the key contains a newline, the caller is not an actor but one sequence of numbered calls,
    // such as the messages of a topic to one subscriber (P6.19). There is nobody to ask then.
    if (caller.key.find('\n') == std::string::npos) AskMark(caller);
  }
}

void RecordRoom::AskMark(const ActorId& caller) {
  CallHeader header{
      .actor = caller, .interface_id = kActivationInterface, .method_id = kAskMarkMethod};
  header.id = self_.CallOf(kept_.next_turn, kept_.OldestOpen(), Id128());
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
  results.setMark(kept_.OldestRepeatable(asking->caller));
  calls_.FinishWhenSafe(kept_.open() ? HoldKind::kOutgoing : HoldKind::kAnswer, kj::mv(call),
                        Payload::Of(message));
}

}  // namespace troupe
