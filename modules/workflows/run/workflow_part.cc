#include "troupe/workflows/run/workflow_part.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/framework_methods.h"
#include "troupe/actors/activation/newer_calls.h"
#include "troupe/actors/names/long_poll_ids.h"
#include "troupe/json/json_message.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/rpc/words.h"
#include "troupe/runtime/backoff.h"
#include "troupe/runtime/hashed_id.h"
#include "troupe/workflows/hosted_type.h"
#include "troupe/workflows/run/compensate.h"
#include "troupe/workflows/run/dead_compensation.h"
#include "troupe/workflows/run/marker_board.h"
#include "troupe/workflows/run/shown_values.h"
#include "troupe/workflows/run/start_again.h"

namespace troupe::workflows {
namespace {

constexpr Backoff kStuckAgain{absl::Milliseconds(250), absl::Minutes(5)};
constexpr Backoff kRefusedAgain{absl::Milliseconds(250), absl::Seconds(5)};
constexpr uint16_t kRefusalsWorthShowing = 5;  // They take seconds, and most overloads pass sooner.

// A shorter history costs less to replay than its coroutine costs to keep. A longer one stays, and
// its coroutine is small beside the rows that are in memory anyway.
constexpr uint32_t kStepsWorthKeeping = 16;
// A test replays at each wake, but not at each answer of a wide workflow.
constexpr uint32_t kStepsReplayedInTests = 200;
// A workflow that is always due must not keep its signals out.
constexpr int kWakesBeforeSignalMax = 8;
// The turn that ends a workflow tells them all. One generation of another workflow cannot have
// more.
constexpr uint16_t kWaitersMax = kWorkflowStepsMax;
constexpr uint16_t kWaitersBetweenSweeps = 1000;

// The parameters of kOutcomeMethod: the note of the waiter's call, whether the workflow has failed,
// and its results or its error.
using OutcomeLetter = std::tuple<std::string, bool, std::string>;

std::string_view NoteOfLetter(const InboundCall& call) {
  const CallId& id = call.header().id;
  return IsToldLetter(id) ? ToldCall(id)->letter->content().note : std::string_view();
}

std::optional<std::pair<CallNote, std::string>> ReadNote(std::string_view in) {
  CallNote note;
  std::string_view id;
  if (!TakeFlat(in, note) || note.reply.method != kReplyMethod || !TakeBytes(in, note.id_bytes, id))
    return std::nullopt;
  return std::pair(note, std::string(id));
}

std::string NameOfWorkflow(const std::string& id) {
  return absl::StrCat("workflow \"", absl::Utf8SafeCEscape(id), "\"");
}

// If the actor is only in memory, the shard of each waiter keeps an outcome for the case that the
// actor is lost (C24).
void LeaveWillForWaiter(ActorParts& actor, const Waiter& waiter) {
  if (!Will::IsNeeded(actor.self.worker.map(), actor.self.shard.id())) return;
  const kj::Exception lost =
      Failed("StateLost: the awaited workflow was lost with its shard, and may be half done",
             ErrorCode::kStateLost);
  const Will will{
      .name = HashedId(waiter.note).lo,
      .method = kOutcomeMethod,
      .params = PackBytes(recorded::Encode(OutcomeLetter(waiter.note, true, EncodeError(lost))))};
  actor.kept.TellPart(waiter.actor, kWillMethod, will.Encode());
}

void RevokeWillForWaiter(ActorParts& actor, const Waiter& waiter) {
  if (!Will::IsNeeded(actor.self.worker.map(), actor.self.shard.id())) return;
  actor.kept.TellPart(waiter.actor, kWillMethod, Will{.name = HashedId(waiter.note).lo}.Encode());
}

DeadLetter DeadLetterOfActor(const ActorId& actor, DeadCompensation dead) {
  return {.what = std::move(dead.what),
          .error = std::move(dead.error),
          .effects = std::move(dead.effects),
          .actor = actor,
          .callee = std::move(dead.callee),
          .interface_id = dead.interface_id,
          .method_id = dead.method_id,
          .params = dead.params.empty() ? Payload() : PayloadOf(dead.params),
          .metadata = DecodeEntries(dead.metadata)};
}

}  // namespace

std::optional<std::pair<CallNote, std::string>> NoteOf(const InboundCall& call) {
  return ReadNote(NoteOfLetter(call));
}

WorkflowPart::WorkflowPart(ActorAccess& access, absl::Duration kept)
    : actor(ActorParts::Of(access)),
      histories(access.rows(Workflows::kTable, MapPage::IsWellFormed)),
      kept_(kept),
      history_kept_(KeepHistoriesOf(actor.type()).value_or(kept)) {}

WorkflowPart& WorkflowPart::Of(const ActorContext& context) {
  constexpr char kCalled[] = "a function for workflows";
  ActorAccess& access = ModuleContext::Of(const_cast<ActorContext&>(context)).Access(kCalled);
  return static_cast<WorkflowPart&>(access.Part(Workflows::kTable, "troupe::Workflows", kCalled));
}

// ---- Changes of a workflow

void WorkflowPart::Add(const std::string& id, Record& record, Input input) {
  histories.Add(id, record, std::move(input), Now());
  may_be_due_ = true;
}

void WorkflowPart::Cancel(const std::string& id, Record& record) {
  if (!std::exchange(record.cancelled, true)) Add(id, record, {{Input::Kind::kCancel}});
}

void WorkflowPart::RetryNow(const std::string& id, Record& record) {
  record.due = absl::ToUnixNanos(Now());
  record.failures = 0;
  if (record.stall) record.stall->repeat_at = 0;
  for (uint32_t number = 0; record.failing && number < record.steps; ++number) {
    Step step = histories.ReadStep(id, number);
    if (step.kind != Step::Kind::EFFECT || step.due <= record.due) continue;
    step.due = 0;
    histories.Write(id, number, step);
  }
  if (const auto found = executions_.find(id); found != executions_.end())
    found->second.effects().EndPauses();
  histories.Write(id, record);
  may_be_due_ = true;
}

void WorkflowPart::LeaveRemains(const std::string& id, const Record& record,
                                const std::string& why) {
  const Remains remains = RemainsOf(histories, id, record);
  std::optional<ShownValues> values;
  for (const Owed& owed : remains.owed) KeepDeadLetter(id, record, owed, why, values);
  for (const uint32_t effect : remains.open_effects)
    NoteFailing(id, effect, histories.ReadStep(id, effect), absl::InfinitePast());

  // The children are cancelled in the name of whoever has started their parent, as always.
  CallMetadata& metadata = actor.kept.turn->metadata;
  const CallMetadata own = std::exchange(metadata, DecodeEntries(histories.ReadInput(id, 0).name));
  KJ_DEFER(metadata = own);
  const std::string note = NoteOfCall(id, record, kNoStep, CallNote::Purpose::kCancelChild);
  for (const OtherWorkflow& child : remains.children) {
    actor.kept.Tell(child.actor, child.result_interface, kResultMethod, ParamsForResult(child.id),
                    {}, note, KeptState::Pacing::kByCaller);
  }
}

void WorkflowPart::End(const std::string& id, Record& record, const Input& outcome) {
  record.signals = static_cast<uint16_t>(histories.UnreadSignals(id, record).size());
  // Somebody has to look into any other end. Unread signals were answered, and must not get lost.
  const bool is_plain = record.status == Status::COMPLETED && record.signals == 0;
  if (is_plain && !keeps_histories()) histories.EraseHistory(id, record);
  record.due = TimeToForget(record, Now());
  record.failing = false;
  record.stall.reset();
  lessons_.erase(id);
  TellWaiters(id, record, outcome);
  Input dated = outcome;
  dated.at = absl::ToUnixNanos(Now());
  histories.WriteOutcome(id, dated);
  histories.Write(id, record);
  to_review_.insert(id);
  ended_.insert(id);
}

absl::Time WorkflowPart::EndOf(const std::string& id, const Record& record) const {
  const int64_t at = histories.ReadOutcome(id).at;
  return at != 0 ? absl::FromUnixNanos(at) : absl::FromUnixNanos(record.due) - kept_;
}

// Returns when the history of an ended workflow goes, or else its record (W18). A node of
// 1.0.0-rc.1 erases both at that time, so it must not be told an earlier one.
int64_t WorkflowPart::TimeToForget(const Record& record, absl::Time end) const {
  const bool history_goes_first = record.inputs > 0 && keeps_histories() && history_kept_ < kept_ &&
                                  format_level() >= kLevelOfDetails;
  return absl::ToUnixNanos(end +
                           (history_goes_first ? history_kept_ : std::max(kept_, history_kept_)));
}

// The program may have chosen other times since the workflow has ended.
void WorkflowPart::Forget(const std::string& id, Record record, absl::Time now) {
  const absl::Time end = EndOf(id, record);
  if (now >= end + std::max(kept_, history_kept_)) return histories.Erase(id);
  if (keeps_histories() && now >= end + history_kept_) histories.EraseHistory(id, record);
  Input outcome = histories.ReadOutcome(id);
  if (std::exchange(outcome.at, absl::ToUnixNanos(end)) == 0) histories.WriteOutcome(id, outcome);
  record.due = TimeToForget(record, end);
  histories.Write(id, record);
}

void WorkflowPart::TellWaiters(const std::string& id, Record& record, const Input& outcome) {
  for (const Waiter& waiter : histories.TakeWaiters(id, record)) {
    const OutcomeLetter letter(waiter.note, outcome.kind == Input::Kind::kError, outcome.value);
    actor.kept.TellPart(waiter.actor, kOutcomeMethod, PackBytes(recorded::Encode(letter)));
    RevokeWillForWaiter(actor, waiter);
  }
}

void WorkflowPart::OnErase() {
  // Damaged rows must not prevent an erasure.
  (void)kj::runCatchingExceptions([&] {
    const Input outcome = Input::ErrorOfCall(0, EndedByErasure("a workflow of " + actor.Name()));
    for (const Status status : {Status::RUNNING, Status::STUCK}) {
      for (auto id = histories.IdAfter("", status); id; id = histories.IdAfter(*id, status)) {
        Record record = histories.Find(*id).value();
        TellWaiters(*id, record, outcome);
        LeaveRemains(*id, record, "the actor of its workflow was erased");
      }
    }
  });
  executions_.clear();
  lessons_.clear();
  histories.EraseAll();
  was_erased_ = true;
}

// ---- The turns of workflows

WakeTime WorkflowPart::NextWake() const {
  const int64_t at = histories.FirstDue().at;
  return at == kNever ? WakeTime() : WakeTime{absl::FromUnixNanos(at)};
}

void WorkflowPart::Wake(absl::Time now, std::optional<std::string_view>) {
  turn_.reset();
  const std::string id =
      signalled_.empty() ? histories.FirstDue().id : std::exchange(signalled_, {});
  const std::optional<Record> record = histories.Find(id);
  if (!record || record->due > absl::ToUnixNanos(now)) return;
  may_be_due_ = true;
  if (record->ended()) return Forget(id, *record, now);
  auto found = executions_.find(id);
  if (found == executions_.end() || !found->second.Matches(*record)) {
    executions_.erase(id);
    auto learned = lessons_.extract(id);
    Execution::Lessons lessons = learned ? std::move(learned.mapped()) : Execution::Lessons();
    Execution::Owner& owner = *this;
    found = executions_.try_emplace(id, owner, histories, id, std::move(lessons)).first;
  }
  turn_ = id;
  to_review_.insert(id);
  const Id128 turn{record->run.hi + record->heard, record->run.lo + record->generation};
  actor.StartTurn({turn, "", [this, &execution = found->second](ActorBase& object) {
                     observer_ = dynamic_cast<TestObserver*>(&object);
                     // A workflow outlives the turn, and sees to its unawaited errors itself (W3).
                     const TaskGroup::Scope no_group({});
                     return execution.Advance(object.Unwrapped()).AsPromise();
                   }});
}

void WorkflowPart::OnTurnEnd(Next) {
  const auto found = turn_ ? executions_.find(*turn_) : executions_.end();
  if (found != executions_.end() && found->second.abort()) Throw(*found->second.abort());
}

// A workflow that needs a newer program is not stuck. It is tried again like one that was refused.
void WorkflowPart::RequireKnownParams(const MethodInfo& method, std::string_view message) {
  const std::string why = HoldNewerParams(actor.self, method, Payload::Own(CopyWords(message)));
  if (!why.empty()) Throw(Overloaded("it waits for a newer program: " + why));
}

void WorkflowPart::RequireKnownResults(uint64_t type, uint64_t interface_id, uint16_t method_id,
                                       std::string_view message) {
  if (!IsOutdated(actor.self, type)) return;
  const std::string why = HoldNewerResults(actor.self, {type, interface_id, method_id},
                                           Payload::Own(CopyWords(message)));
  if (!why.empty()) Throw(Overloaded("it waits for a newer program: " + why));
}

// The turn was undone. Decides when the workflow is tried again (W2).
bool WorkflowPart::TakesFailure(const kj::Exception& failure, Next) {
  if (!turn_) return false;
  const auto undone = executions_.extract(*turn_);
  const Execution* const execution = undone ? &undone.mapped() : nullptr;
  Execution::Lessons lessons = undone ? execution->lessons() : Execution::Lessons();
  const auto thrown = undone ? execution->thrown() : std::nullopt;
  Record record = histories.Find(*turn_).value();
  if (thrown && thrown->alone) {
    histories.Write(*turn_, record.steps++, thrown->step);
    record.bytes += thrown->step.value.size();
    record.markers = execution->markers().Encode();
  } else if (thrown) {
    lessons.alone = thrown->number;
    lessons_[*turn_] = std::move(lessons);
  } else if (undone && execution->next_guess()) {
    lessons.guess = *execution->next_guess();
    lessons_[*turn_] = std::move(lessons);
  } else if (undone && MayRepeat(record, execution->to_repeat())) {
    lessons.repeats.insert(execution->to_repeat().begin(), execution->to_repeat().end());
    lessons_[*turn_] = std::move(lessons);
  } else if (undone && execution->has_repeated() && !IsBug(failure)) {
    // The history does not allow the repetition, so the reason is still the bug.
    Pause(*turn_, record, AsBug(Failed(record.detail)));
  } else {
    Pause(*turn_, record, failure);
  }
  histories.Write(*turn_, record);
  actor.Commit();
  if (metrics_ != nullptr) CountIfStuck(*turn_);
  return true;
}

// After its pause, a stuck workflow makes the steps again whose bugs it has not caught. If it then
// gets stuck at other steps, it repeats those at once (W13).
bool WorkflowPart::MayRepeat(const Record& record, const Repeats& steps) const {
  if (steps.empty() || !record.stall || record.forced) return false;
  const Stall& stall = *record.stall;
  if (stall.repeat_at != kNever) return stall.repeat_at <= absl::ToUnixNanos(Now());
  return std::ranges::none_of(stall.repeated, [&](uint32_t step) { return steps.contains(step); });
}

void WorkflowPart::Pause(const std::string& id, Record& record, const kj::Exception& why) {
  const bool stuck = why.getType() != kj::Exception::Type::OVERLOADED;
  const absl::Duration pause = (stuck ? kStuckAgain : kRefusedAgain).Doubled(record.failures);
  if (stuck && record.status != Status::STUCK && metrics_ != nullptr)
    metrics_->CountStuck(type(), record);
  record.status = stuck ? Status::STUCK : Status::RUNNING;
  record.detail = Words(why);
  record.due = absl::ToUnixNanos(Now() + pause);
  record.failures += record.failures < UINT16_MAX;
  record.only_signals = false;
  if (!stuck) {
    if (record.failures < kRefusalsWorthShowing) return;
    return actor.NoteFailing({.name = NameOfWorkflow(id),
                              .what = "a step of a workflow of " + type().name,
                              .error = record.detail,
                              .until = Now() + 2 * pause});
  }
  Warn("a workflow is stuck", id, record.detail);
  if (!IsBug(why) || record.forced) return record.stall.reset();
  // Inputs that wake the workflow early must not put the repetition off for ever.
  if (record.stall && record.stall->repeat_at > absl::ToUnixNanos(Now()))
    record.due = std::min(record.due, record.stall->repeat_at);
  record.stall = Stall{.repeat_at = record.due};
}

void* WorkflowPart::FindProvided(ActorBase& object, ProvidedType type) const {
  return ContextOf(object).FindProvided(type);
}

std::string WorkflowPart::JsonOf(capnp::DynamicStruct::Reader message) const {
  return ToJsonWithoutSecrets(message, actor.self.worker.map());
}

std::vector<std::string> WorkflowPart::SecretsOfStateIn(std::string_view bytes) {
  const std::optional<capnp::StructSchema>& schema = type().state;
  Redaction redaction;
  if (!state_has_secrets_) state_has_secrets_ = schema && redaction.LearnNames(*schema);
  if (!*state_has_secrets_ || !schema || actor.kept.state.empty()) return {};
  IncomingMessage state(PayloadOf(*actor.kept.state.bytes()), OriginOfTurns());
  redaction.LearnValues(state.root().getAs<capnp::DynamicStruct>(*schema));
  return redaction.ValuesIn(bytes);
}

bool WorkflowPart::IsMarkerOn(std::string_view name) {
  auto* const board = ModuleContext::NodeParts{host(), type().extensions}.Find<MarkerBoard>();
  return board == nullptr || board->IsOn(type().id, name);
}

void WorkflowPart::Tell(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                        const Payload& params, const CallMetadata& metadata,
                        std::string_view note) {
  actor.kept.Tell(target, interface_id, method_id, params, metadata, note);
}

void WorkflowPart::KeepDeadLetter(const std::string& id, const Record& record, const Owed& owed,
                                  std::string error) {
  std::optional<ShownValues> values;
  KeepDeadLetter(id, record, owed, std::move(error), values);
}

// The dead letter of a request quotes it, and so must know the secrets of the history (W17). Those
// of one workflow share `values`, because it reads the whole history.
void WorkflowPart::KeepDeadLetter(const std::string& id, const Record& record, const Owed& owed,
                                  std::string error, std::optional<ShownValues>& values) {
  auto dead = DeadLetterOf({histories, id, record, actor.Name(), OriginOfTurns()}, owed,
                           std::move(error), Now());
  if (!dead) return;
  if (owed.undo.kind == Undo::Kind::kRequest) {
    if (!values) values.emplace(*this, id, record);
    dead->what = values->Prose(dead->what, kFailureTextBytesMax);
    const std::string answer =
        owed.end_step > owed.first_step ? values->Show(owed.end_step - 1).answer : "";
    if (!answer.empty()) dead->error += "; the last answer was: " + CutText(answer, 200);
    dead->error = values->Prose(dead->error, kFailureTextBytesMax);
  }
  actor.kept.TellPart(actor.id(), kKeepDeadMethod, PackBytes(dead->Encode()));
}

// The name of an offload may differ for each workflow, so it cannot be the label of a metric.
void WorkflowPart::NoteFailing(const std::string& id, uint32_t number, const Step& step,
                               absl::Time until) {
  constexpr std::string_view kRequest = "request";
  actor.NoteFailing({.name = absl::StrCat("step ", number, " of ", NameOfWorkflow(id)),
                     .what = step.name.starts_with(kRequest)
                                 ? "a request of a workflow" + step.name.substr(kRequest.size())
                                 : "an Offload of a workflow of " + type().name,
                     .error = Describe(step),
                     .until = until});
}

void WorkflowPart::OnError(const std::string& id, const Record& record,
                           const kj::Exception& error) {
  if (observer_ == nullptr) return;
  const MethodInfo* method = type().FindMethod(record.interface_id, record.method_id);
  observer_->OnWorkflowError(method != nullptr ? method->name : "", id, error);
}

void WorkflowPart::Warn(const char* what, const std::string& id, const std::string& why) {
  const auto held_back = actor.self.worker.retry_warnings().Admit(actor.self.Now());
  if (!held_back) return;
  log().Warning(what,
                {{"actor", actor.Name()}, {"id", id}, {"error", why}, {"not_logged", *held_back}});
}

// ---- Between turns

void WorkflowPart::BetweenTurns() {
  if (actor.kept.savepoint != nullptr) return;  // What is stored now could still be undone.
  if (std::exchange(was_erased_, false)) held_.ReleaseAll();
  for (const std::string& id : std::exchange(to_review_, {})) Review(id);
  turn_.reset();
  // The shard would wake the actor, too, but only at its next tick. After a failure, it knows best.
  if (std::exchange(may_be_due_, false) && actor.self.supervisor == nullptr &&
      NextWake().at <= Now())
    actor.PutDueWakes(Now());
}

// Does what had to wait until a change of the workflow could no longer be undone.
void WorkflowPart::Review(const std::string& id) {
  if (metrics_ != nullptr && metrics_->any_stuck()) CountIfStuck(id);
  const std::optional<Record> record = histories.Find(id);
  if (ended_.erase(id) > 0 && record && record->ended()) OnEnded(id, *record);
  const auto found = executions_.find(id);
  if (found == executions_.end()) return;
  Execution& execution = found->second;
  if (!record || !execution.Matches(*record)) return (void)executions_.erase(found);
  // An input that it has not heard may be a cancellation, or the outcome of this very effect.
  const bool has_heard_all = record->heard == record->inputs;
  if (has_heard_all) execution.effects().StartDue(*this);
  execution.effects().Store(*this, histories);
  actor.Commit();
  const uint32_t steps = execution.history_steps();
  const bool is_worth_keeping = observer_ != nullptr
                                    ? execution.expects_soon() && steps >= kStepsReplayedInTests
                                    : execution.expects_soon() || steps >= kStepsWorthKeeping;
  if (has_heard_all && !is_worth_keeping && !execution.effects().running())
    executions_.erase(found);
}

// Called once for each workflow, when its end is final.
void WorkflowPart::OnEnded(const std::string& id, const Record& record) {
  held_.Release(id);
  if (metrics_ != nullptr) metrics_->CountEnd(type(), record, histories, id);
  if (record.status == Status::FAILED) Warn("a workflow has failed", id, record.detail);
  if (record.signals == 0) return;
  log().Warning("a workflow has ended without reading all its signals",
                {{"actor", actor.Name()}, {"id", id}, {"unread", record.signals}});
}

void WorkflowPart::CountIfStuck(const std::string& id) {
  const auto record = histories.Find(id);
  if (!record || record->status != Status::STUCK) return metrics_->RemoveStuck(actor.Name(), id);
  // While it waits for a call that it has made again, it may have no time at which it is due.
  const absl::Time latest = Now() + kStuckAgain.Doubled(UINT16_MAX);
  metrics_->AddStuck(actor.Name(), id, std::min(absl::FromUnixNanos(record->due), latest));
}

bool WorkflowPart::busy() const {
  return !held_.empty() || std::ranges::any_of(executions_, [](auto& named) {
    return named.second.effects().running();
  });
}

void WorkflowPart::OnAttemptEnd(const std::string& id) {
  to_review_.insert(id);
  may_be_due_ = true;
  actor.self.tasks.add(kj::evalLater([this] { actor.self.turns.RunReady(); }));
}

// ---- Calls

// Sees the calls of signals and of results. Whatever is wrong with one, its method will say.
DeepPart::Screening WorkflowPart::Screen(kj::Own<InboundCall>& call) {
  std::string id;
  std::optional<Record> record;
  (void)kj::runCatchingExceptions([&] {
    id = IdIn(IncomingMessage(call->params(), {}).Struct());
    record = histories.Find(id);
  });
  const int wakes = std::exchange(wakes_before_signal_, 0);
  if (!record || record->ended()) return Screening::kRun;

  const uint64_t interface_id = call->header().interface_id;
  if (!IsLongPollInterface(interface_id)) {
    // Only a workflow that has done all that is due knows whether it can still receive (W6).
    if (record->due > absl::ToUnixNanos(Now()) || record->failures > 0 ||
        wakes == kWakesBeforeSignalMax)
      return Screening::kRun;
    wakes_before_signal_ = wakes + 1;
    signalled_ = id;
    return Screening::kWakeFirst;
  }

  if (interface_id != LongPollInterfaceOf(record->interface_id, record->method_id) ||
      call->header().method_id != kResultMethod)
    return Screening::kRun;
  if (!IsToldLetter(call->header().id)) {
    held_.Hold(id, kj::mv(call));
    return Screening::kTaken;
  }
  CallOutcome outcome;
  KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { outcome = AddWaiter(id, *record, *call); })) {
    actor.kept.Rows().Undo();
    outcome = *e;
  }
  actor.Commit();
  actor.calls.Answer(kj::mv(call), std::move(outcome));
  return Screening::kTaken;
}

// A workflow may wait for months, and its later calls must not wait behind this one. So its call is
// answered at once, and the outcome follows in a message of its own (W9).
CallOutcome WorkflowPart::AddWaiter(const std::string& id, Record& record,
                                    const InboundCall& call) {
  const auto note = NoteOf(call);
  if (!note) return Failed("a one-way call cannot await the result of a workflow");
  if (note->first.purpose == CallNote::Purpose::kCancelChild) {
    if (record.parent != note->first.run.lo) return EmptyResults();  // Another has started it.
    Cancel(id, record);
  }
  // A loop that awaits with a time limit leaves a waiter in each round.
  if (record.waiters % kWaitersBetweenSweeps == 0) {
    for (const Waiter& waiter : histories.TakeWaiters(id, record)) {
      const CallNote old = ReadNote(waiter.note).value().first;
      if (old.run != note->first.run || old.generation >= note->first.generation) {
        histories.AddWaiter(id, record, waiter);
      } else {
        RevokeWillForWaiter(actor, waiter);
      }
    }
  }
  if (record.waiters >= kWaitersMax) {
    histories.Write(id, record);
    return Failed(
        absl::StrCat("more than ", kWaitersMax, " steps await a workflow of ", actor.Name()),
        ErrorCode::kEnded);
  }
  const Waiter waiter{ToldCall(call.header().id)->caller, std::string(NoteOfLetter(call))};
  histories.AddWaiter(id, record, waiter);
  histories.Write(id, record);
  LeaveWillForWaiter(actor, waiter);
  return Failed("its outcome will follow", kWorkflowRunning);
}

Payload WorkflowPart::Handle(InboundCall& call) {
  if (call.header().method_id == kKeepDeadMethod) {
    const DeadCompensation dead = DeadCompensation::Decode(UnpackBytes(call.params()));
    actor.self.KeepDeadLetter(DeadLetterOfActor(actor.id(), dead));
  } else if (call.header().method_id == kResendMethod) {
    histories.RequireRoom();
    AddResendingWorkflow(histories, call.params(), host().RandomId(), Now());
    may_be_due_ = true;
  } else {
    TakeOutcome(call);
  }
  return EmptyResults();
}

// Takes the outcome of a workflow's call, or of another workflow that it awaits.
void WorkflowPart::TakeOutcome(InboundCall& reply) {
  auto note = NoteOf(reply);
  std::string value(reply.params().bytes());
  bool has_failed = note && note->first.reply.outcome != Ending::kResults;
  if (reply.header().method_id == kOutcomeMethod && IsToldLetter(reply.header().id)) {
    std::string of_call;
    std::tie(of_call, has_failed, value) =
        recorded::Decode<OutcomeLetter>(UnpackBytes(reply.params()));
    note = ReadNote(of_call);
  }
  if (!note) Throw(Failed("only the shard of a called actor can answer a workflow"));
  histories.RequireRoom();
  const auto& [call, id] = *note;
  std::optional<Record> record = histories.Find(id);
  if (!record || record->ended() || record->run != call.run ||
      record->generation != call.generation)
    return;
  if (!has_failed) {
    if (call.step >= kFirstInheritedStep) value.clear();  // Only the child's end matters.
    return Add(id, *record, Input::Value(call.step, std::move(value)));
  }
  const kj::Exception error = DecodeError(value);
  Input input = Input::ErrorOfCall(call.step, error);
  if (call.purpose != CallNote::Purpose::kCall) {
    if (ErrorCodeOf(error) == kWorkflowRunning) return;
    // A workflow that asks too late must not conclude that the other one has had no effect.
    if (ErrorCodeOf(error) == kWorkflowUnknown) input.effect = Effect::kUnknown;
  }
  Add(id, *record, std::move(input));
}

}  // namespace troupe::workflows

// Lets a query ask for `$workflows contains stuck`. The bits are those of Histories::Statuses()
// and IdLabels().
std::vector<troupe::Module::Label> troupe::Workflows::labels() const {
  std::vector<Label> out;
  for (const auto status : capnp::Schema::from<workflows::Status>().getEnumerants()) {
    if (workflows::Status{status.getOrdinal()} == workflows::Status::ENDING) continue;
    out.push_back({"$workflows", status.getProto().getName().cStr(), 1u << status.getOrdinal()});
  }
  out.push_back({"$workflows", "failing", 1u << static_cast<unsigned>(workflows::kFailing)});
  out.push_back({"$workflowIds", "known", workflows::kLabelOfKnownIds});
  for (uint32_t bit = 0; bit < workflows::kIdBits; ++bit)
    out.push_back({"$workflowIds", absl::StrCat(bit), 1u << (workflows::kFirstIdLabel + bit)});
  return out;
}

void troupe::Workflows::AddMethods(FrameworkMethods& methods) const {
  for (const uint16_t method : {workflows::kReplyMethod, workflows::kOutcomeMethod})
    methods.Add(*this, {method, "an answer for a workflow"});
  methods.Add(*this, {workflows::kKeepDeadMethod, "the report of a compensation"});
  methods.Add(*this, {workflows::kResendMethod, "the retry of a compensation"});
}

std::unique_ptr<troupe::ActorPart> troupe::Workflows::MakePart(ActorAccess& actor) const {
  return std::make_unique<workflows::WorkflowPart>(actor, kept_);
}
