#include "troupe/workflows/run/dead_compensation.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "troupe/actors/channels/letter.h"
#include "troupe/actors/module_context.h"
#include "troupe/actors/names/long_poll_ids.h"
#include "troupe/runtime/fail.h"
#include "troupe/workflows/recorded_request.h"
#include "troupe/workflows/run/compensate.h"
#include "troupe/workflows/run/start_again.h"

namespace troupe::workflows {
namespace {

// The id of a workflow that resends a request is that of the first workflow, this, and a suffix.
constexpr char kResendInfix[] = "/retry-";

// The id of the first workflow, the name of the compensation, its arguments, and the effect of the
// step that it undoes.
using Resend = std::tuple<std::string, std::string, std::string, Effect>;

auto MembersOfDead(auto& dead) {
  return std::tie(dead.what, dead.error, dead.effects, dead.callee, dead.interface_id,
                  dead.method_id, dead.metadata, dead.params);
}
using DeadMembers = std::tuple<std::string, std::string, std::vector<std::string>, ActorId,
                               uint64_t, uint16_t, std::string, std::string>;

std::string FirstIdOf(const Debtor& debtor) {
  const bool resends = debtor.record.interface_id == 0;
  return resends ? debtor.id.substr(0, debtor.id.rfind(kResendInfix)) : debtor.id;
}

// The last call or request of a compensation.
struct LastTry {
  uint32_t number;
  Step step;
  std::optional<Input> outcome;

  bool has_succeeded() const { return outcome && outcome->kind == Input::Kind::kValue; }
};

std::optional<LastTry> FindLastTry(const Debtor& debtor, uint32_t first_step, uint32_t end_step) {
  for (uint32_t number = end_step; number-- > first_step;) {
    Step step = debtor.histories.ReadStep(debtor.id, number);
    if (step.is_wait()) continue;
    return LastTry{number, std::move(step),
                   OutcomeOf(debtor.histories, debtor.id, debtor.record, number)};
  }
  return std::nullopt;
}

void AddRequest(const Debtor& debtor, const Owed& owed, const std::optional<LastTry>& last,
                absl::Time now, DeadCompensation& dead) {
  RecordedRequest again = RecordedRequest::Decode(owed.undo.arguments);
  absl::StrAppend(&dead.what, ": ", again.Show());
  if (last && last->outcome && last->outcome->effect == Effect::kNone) {
    again.DropKey();  // The service would answer that key with the same refusal.
  } else if (last) {
    again.KeepKey(KeyOfEffect(debtor.record, last->number, last->step),
                  absl::FromUnixNanos(last->step.began));
  }
  if (again.key_used_since) {
    const std::string key(FindHeader(again.request.headers, kIdempotencyKeyHeader));
    const std::string unknown = "its request with the idempotency key " + key + " may have run";
    if (!again.request.may_retry) {
      dead.effects.push_back(unknown + ", and the service does not recognize a retry");
    } else if (again.MayBeForgotten(now)) {
      dead.effects.push_back(unknown + ", and the service may have forgotten that key");
    }
  }
  dead.interface_id = kActivationInterface;
  dead.method_id = kResendMethod;
  const Resend resend(FirstIdOf(debtor), owed.undo.name, again.Encode(), owed.effect);
  dead.params = PackBytes(recorded::Encode(resend)).bytes();
}

// A plain start would do nothing, because the workflow that has failed still has the id.
void StartInPlaceOfFailedRun(const Debtor& debtor, const Owed& owed, const LastTry& result,
                             DeadCompensation& dead) {
  const auto start = FindLastTry(debtor, owed.first_step, result.number);
  std::string run;
  if (start && start->outcome && start->has_succeeded())
    run = ReadStart(IncomingMessage(PayloadOf(start->outcome->value), {}).Struct()).run;
  if (run.empty()) return dead.effects.push_back("it has started a workflow, which has failed");
  IncomingMessage sent(PayloadOf(dead.params), Share(debtor.origin));
  OutgoingMessage plain, again;
  capnp::AnyStruct::Reader params = sent.Struct();
  if (IsLongPollInterface(dead.interface_id)) params = WithoutEndedRun(params, plain);
  AddEndedRun(params, run, again);
  dead.params = again.Borrow().bytes();
  dead.interface_id = OtherWorkflow::Decode(result.step.value).result_interface;
  dead.method_id = kStartAgainMethod;
}

// Returns false if the call has succeeded.
bool AddCall(const Debtor& debtor, const Owed& owed, const std::optional<LastTry>& last,
             DeadCompensation& dead) {
  std::string_view rest = owed.undo.arguments;
  std::string own_metadata;
  std::tie(dead.callee, dead.interface_id, dead.method_id, own_metadata, dead.params) =
      recorded::Take<CompensatingCall>(rest, {});
  const CallMetadata of_start = DecodeEntries(debtor.histories.ReadInput(debtor.id, 0).name);
  dead.metadata = EncodeEntries(of_start.And(DecodeEntries(own_metadata)));
  if (!last) return true;

  const bool is_result = last->step.kind == Step::Kind::RESULT;
  if (last->has_succeeded() && (is_result || rest.empty())) return false;
  if (!last->outcome || last->has_succeeded()) {
    dead.effects.push_back("its " + last->step.name + " was under way, and may have run");
  } else if (!MayCallAgain(DecodeError(last->outcome->value))) {
    dead.effects.push_back("its " + last->step.name + " may have done a part of its work");
  } else if (is_result) {
    StartInPlaceOfFailedRun(debtor, owed, *last, dead);
  }
  return true;
}

}  // namespace

std::string DeadCompensation::Encode() const {
  return recorded::Encode(DeadMembers(MembersOfDead(*this)));
}

DeadCompensation DeadCompensation::Decode(std::string_view bytes) {
  DeadCompensation out;
  MembersOfDead(out) = recorded::Decode<DeadMembers>(bytes);
  return out;
}

std::optional<DeadCompensation> DeadLetterOf(const Debtor& debtor, const Owed& owed,
                                             std::string error, absl::Time now) {
  DeadCompensation dead{
      .what = absl::StrCat(owed.undo.name, " of workflow \"",
                           absl::Utf8SafeCEscape(FirstIdOf(debtor)), "\" of ", debtor.actor_name),
      .error = std::move(error)};
  if (!owed.open_step.empty()) {
    dead.effects.push_back("the " + owed.open_step +
                           " was under way, and needs this compensation only if it has succeeded");
  }
  if (owed.undo.kind != Undo::Kind::kRequest && owed.undo.kind != Undo::Kind::kCall) {
    dead.effects.emplace_back("the step that it should have undone");
    return dead;
  }
  const std::optional<LastTry> last = FindLastTry(debtor, owed.first_step, owed.end_step);
  if (owed.undo.kind == Undo::Kind::kCall)
    return AddCall(debtor, owed, last, dead) ? std::optional(std::move(dead)) : std::nullopt;
  if (last && last->has_succeeded()) return std::nullopt;
  AddRequest(debtor, owed, last, now, dead);
  return dead;
}

std::vector<std::string> CompletedResends(const Histories& histories, const std::string& id,
                                          const Record& record) {
  const std::string prefix = id + kResendInfix;
  std::vector<std::string> ids;
  for (auto next = histories.IdAfter(prefix, Status::COMPLETED); next && next->starts_with(prefix);
       next = histories.IdAfter(*next, Status::COMPLETED)) {
    const std::optional<Record> resend = histories.Find(*next);
    if (resend && resend->interface_id == 0 && resend->started >= record.started)
      ids.push_back(*next);
  }
  return ids;
}

// Its history says that its function has noted the request and has ended, so a replay needs no code
// (W8). A note that names itself has a step with an unknown outcome.
void AddResendingWorkflow(Histories& histories, const Payload& params, Id128 run, absl::Time now) {
  const auto [first_id, name, arguments, effect] = recorded::Decode<Resend>(UnpackBytes(params));
  const std::string id = absl::StrCat(first_id, kResendInfix, absl::Hex(run.lo, absl::kZeroPad16));
  const int64_t began = absl::ToUnixNanos(now);
  histories.Write(id, 0,
                  {{.kind = Step::Kind::NOTE,
                    .heard = 1,
                    .began = began,
                    .link = effect == Effect::kUnknown ? 0 : kNoStep},
                   name,
                   static_cast<char>(Undo::Kind::kRequest) + arguments});
  histories.Write(id, 1,
                  {{.kind = Step::Kind::END,
                    .heard = 1,
                    .began = began,
                    .failures = 1,
                    .link = static_cast<uint32_t>(Status::COMPLETED)},
                   "retry of a dead letter",
                   EncodeError(Failed("an operator has retried a compensation"))});
  Record record{{.run = run, .started = began, .steps = 2, .sections = 1, .closed = true}};
  histories.Add(id, record, {{Input::Kind::kStart}}, now);
}

}  // namespace troupe::workflows
