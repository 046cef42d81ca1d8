#include "troupe/workflows/run/workflow_part.h"

#include "troupe/actors/activation/framework_methods.h"
#include "troupe/actors/channels/held_letter.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/runtime/backoff.h"

namespace troupe::workflows {
namespace {

constexpr Backoff kStuckAgain{absl::Milliseconds(250), absl::Minutes(5)};
constexpr Backoff kRefusedAgain{absl::Milliseconds(250), absl::Seconds(5)};

}  // namespace

void WorkflowPart::Add(const std::string& id, const Record& record, const Input& input) {
  histories.Add(id, record, input, actor.WallNow());
  may_be_due_ = true;
}

WakeTime WorkflowPart::NextWake() const {
  const int64_t at = histories.FirstDue().at;
  return at == kNever ? WakeTime() : WakeTime{absl::FromUnixNanos(at)};
}

void WorkflowPart::Wake(absl::Time now, std::optional<std::string_view>) {
  turn_.reset();
  const auto [at, id] = histories.FirstDue();
  if (at > absl::ToUnixNanos(now)) return;
  may_be_due_ = true;
  const Record record = histories.Find(id).value();
  if (record.ended()) return histories.Erase(id);
  const auto alone = alone_.extract(id);
  Execution::Owner& owner = *this;
  Execution& execution =
      executions_.try_emplace(id, actor, histories, owner, id, alone ? alone.mapped() : kNoStep)
          .first->second;
  turn_ = id;
  Review(id);
  actor.StartTurn(
      {{record.run.hi + record.heard, record.run.lo}, "", [this, &execution](ActorBase& object) {
         return execution.Advance(object.Unwrapped(), kept).AsPromise();
       }});
}

void WorkflowPart::OnTurnEnd(Next) {
  if (const auto& why = executions_.at(*turn_).abort()) Throw(*why);
}

bool WorkflowPart::TakesFailure(const kj::Exception& failure) {
  if (!turn_) return false;
  const auto execution = executions_.extract(*turn_);
  const auto thrown = execution ? execution.mapped().thrown() : std::nullopt;
  Record record = histories.Find(*turn_).value();
  if (thrown && thrown->alone) {
    histories.Write(*turn_, record.steps++, thrown->step);
    record.bytes += thrown->step.value.size();
  } else if (thrown) {
    alone_[*turn_] = thrown->number;
  } else {
    const bool stuck = failure.getType() != kj::Exception::Type::OVERLOADED;
    const absl::Duration pause = (stuck ? kStuckAgain : kRefusedAgain).Doubled(record.failures);
    record.status = stuck ? Status::STUCK : Status::RUNNING;
    record.detail = Words(failure);
    record.due = absl::ToUnixNanos(actor.WallNow() + pause);
    record.failures += record.failures < UINT16_MAX;
    if (stuck) Warn("a workflow is stuck", *turn_, record.detail);
  }
  histories.Write(*turn_, record);
  actor.Commit();
  if (stuck_ != nullptr) CountIfStuck(*turn_);
  return true;
}

void WorkflowPart::CountIfStuck(const std::string& id) {
  const auto record = histories.Find(id);
  if (!record || record->status != Status::STUCK) return stuck_->Remove(actor.Name(), id);
  stuck_->Add(actor.Name(), id, absl::FromUnixNanos(record->due));
}

void WorkflowPart::Warn(const char* what, const std::string& id, const std::string& why) {
  const auto held_back = actor.self.worker.retry_warnings().Admit(actor.self.Now());
  if (!held_back) return;
  actor.self.host.log().Warning(
      what, {{"actor", actor.Name()}, {"id", id}, {"error", why}, {"not_logged", *held_back}});
}

void WorkflowPart::BetweenTurns() {
  if (actor.kept.savepoint != nullptr) return;  // What is stored now could still be undone.
  for (const std::string& id : std::exchange(to_review_, {})) {
    if (stuck_ != nullptr && stuck_->any()) CountIfStuck(id);
    const auto found = executions_.find(id);
    if (found == executions_.end()) continue;
    Execution& execution = found->second;
    const auto record = histories.Find(id);
    const bool goes_on = record && execution.Matches(*record);
    if (goes_on) {
      execution.StartAttempts();
      execution.StoreAttempts();
      actor.Commit();
    }
    if (record && record->status == Status::FAILED)
      Warn("a workflow has failed", id, record->detail);
    if (!goes_on || !execution.expects_soon()) executions_.erase(found);
  }
  turn_.reset();
  // The shard would wake the actor, too, but only at its next tick. After a failure, it knows best.
  if (std::exchange(may_be_due_, false) && actor.self.supervisor == nullptr &&
      NextWake().at <= actor.WallNow())
    actor.PutDueWakes(actor.WallNow());
}

bool WorkflowPart::busy() const {
  return std::ranges::any_of(executions_, [](auto& named) { return named.second.attempts(); });
}

void WorkflowPart::OnErase() {
  executions_.clear();
  alone_.clear();
  histories.EraseAll();
}

Payload WorkflowPart::Handle(InboundCall& reply) {
  const CallId& call = reply.header().id;
  std::string_view in = IsToldLetter(call) ? ToldCall(call)->letter->content().note : "", name;
  CallNote note;
  if (!TakeFlat(in, note) || !TakeBytes(in, note.id_bytes, name))
    Throw(Failed("only the shard of a called actor can answer a workflow"));
  histories.RequireRoom();
  const std::string id(name), bytes(reply.params().bytes());
  if (const auto record = histories.Find(id);
      record && record->run == note.run && !record->ended()) {
    const bool failed = note.reply.outcome != Ending::kResults;
    Add(id, *record,
        failed ? Input::Error(note.step, DecodeError(bytes)) : Input::Value(note.step, bytes));
  }
  return EmptyResults();
}

void WorkflowPart::OnAttemptEnd(const std::string& id) {
  Review(id);
  may_be_due_ = true;
  actor.self.tasks.add(kj::evalLater([this] { actor.self.turns.RunReady(); }));
}

}  // namespace troupe::workflows

void troupe::Workflows::AddMethods(FrameworkMethods& methods) const {
  methods.Add(*this, {workflows::kReplyMethod, "an answer for a workflow"});
}

std::unique_ptr<troupe::ActorPart> troupe::Workflows::MakePart(ActorAccess& actor) const {
  return std::make_unique<workflows::WorkflowPart>(actor, kept_);
}
