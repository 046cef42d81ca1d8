#include "troupe/workflows/workflow.h"

#include <algorithm>
#include <stdexcept>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "troupe/actors/module_context.h"
#include "troupe/fetch/recorded_answer.h"
#include "troupe/fetch/web_client.h"
#include "troupe/runtime/cluster_clock.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/type_name.h"
#include "troupe/workflows/recorded_request.h"
#include "troupe/workflows/redaction.h"
#include "troupe/workflows/step_details.h"

namespace troupe {
namespace {

using workflows::Attempted;
using workflows::Effect;
using workflows::RecordedRequest;
using workflows::StartOfPath;

// Lets a Cancelled keep its class in a promise, as a declared error does. No struct has this id,
// because its highest bit is not set.
constexpr internal::ErrorClass kCancelledClass{
    .id = 1, .raise = [](const kj::Exception&) { throw Cancelled(); }, .is_cancellation = true};

Attempted ErrorOfEffect(kj::Exception error, Effect effect, std::optional<Retry> retry = {}) {
  return {.effect = effect, .error = std::make_shared<Error>(kj::mv(error)), .retry = retry};
}

// The body may repeat a secret that only the history knows, and errors go to callers and to the
// log.
kj::Exception Refusal(const WebRequest& request, const WebAnswer& answer) {
  return Failed(absl::StrCat(WithoutSecrets(request.url), " answered ", answer.status));
}

// A client has chosen the texts, and a malformed header would make the request fail.
void AddTrace(const CallMetadata& of_start, WebHeaders& headers) {
  constexpr size_t kTraceparentBytes = 55;
  const std::string_view trace = of_start.Find(kTraceparent), state = of_start.Find(kTracestate);
  if (trace.size() != kTraceparentBytes ||
      trace.find_first_not_of("0123456789abcdef-") != trace.npos ||
      !FindHeader(headers, kTraceparent).empty())
    return;
  headers.emplace_back(kTraceparent, trace);
  if (!state.empty() && std::ranges::all_of(state, absl::ascii_isprint))
    headers.emplace_back(kTracestate, state);
}

// What is special to a request that is a step, or to one that is a compensation.
struct Purpose {
  // Decides about an answer that the rules of retries.h do not retry.
  std::function<Attempted(const WebAnswer&, const AttemptVerdict&, uint32_t failures)> judge;
  // When its key was first sent, if that was before this step.
  std::optional<absl::Time> key_used_since = std::nullopt;
  absl::Time noted_at = absl::InfiniteFuture();  // Of a compensation.
};

Attempted EndOfAttempt(const WebRequest& request, const WebAttempt& attempt,
                       const AttemptVerdict& verdict, const Purpose& purpose, uint32_t failures) {
  if (!attempt.answer) return ErrorOfEffect(ErrorOfAttempt(attempt), verdict.effect, verdict.retry);
  const WebAnswer& answer = *attempt.answer;
  Attempted out = verdict.retry
                      ? ErrorOfEffect(Refusal(request, answer), verdict.effect, verdict.retry)
                      : purpose.judge(answer, verdict, failures);
  out.status = static_cast<uint16_t>(answer.status);
  out.answer = workflows::ShowAnswer(request, answer);
  return out;
}

kj::Promise<std::string> Send(workflows::Steps& steps, WebRequest request, RetryPolicy policy,
                              Purpose purpose) {
  if (request.give_up_after) policy.give_up_after = *request.give_up_after;
  if (!request.may_retry) policy.attempts_max = 1;
  if (!HasEffect(request)) policy.key_lifetime = absl::InfiniteDuration();
  AddTrace(steps.metadata(), request.headers);
  // Hosts and headers are settings, which may change while a workflow waits.
  const std::string what = absl::StrCat(
      request.method, " ", request.url.substr(StartOfPath(request.url)), " ", request.body);
  const std::string name = "request to " + WithoutSecrets(request.url);
  auto wait = [url = request.url](Host& host) { return WebClient::Of(host).WaitForPlace(url); };
  const auto shared = std::make_shared<const WebRequest>(std::move(request));
  auto describe = [shared](workflows::StepDetails& details) {
    workflows::ShownRequest shown = workflows::ShowRequest(*shared);
    details.request = std::move(shown.line);
    details.arguments = std::move(shown.body);
  };
  auto make = [shared, purpose, lifetime = policy.key_lifetime](
                  Host& host, std::string key, EarlierAttempts earlier) -> kj::Promise<Attempted> {
    if (!shared->may_retry && earlier.may_have_left) return Failed(kNotSentAgain);
    if (WebClient::Of(host).IsOfOriginal(purpose.noted_at))
      return ErrorOfEffect(Failed(kNotSentByCopy), Effect::kNone);
    if (purpose.key_used_since) {
      if (ClusterClock::Of(host).Now() >= EndOfKey(*purpose.key_used_since, lifetime))
        return Failed(
            "the request is not sent again, because the service may have forgotten its key");
      earlier.may_have_left = true;
    }
    WebRequest sent = *shared;
    if (FindHeader(sent.headers, kIdempotencyKeyHeader).empty())
      sent.headers.emplace_back(kIdempotencyKeyHeader, key);
    auto ended = [&host, shared, purpose, earlier](WebAttempt&& attempt) {
      const AttemptVerdict verdict = JudgeAttempt(attempt, earlier, ClusterClock::Of(host).Now());
      return EndOfAttempt(*shared, attempt, verdict, purpose, earlier.failures);
    };
    return WebClient::Of(host).Attempt(std::move(sent)).AsPromise().then(std::move(ended));
  };
  return steps.Perform(name, what, policy, {std::move(make), std::move(wait), std::move(describe)});
}

// All attempts belong to one step, and so have one key. Otherwise a service might refund twice.
Task<void> SendUndo(workflows::Steps& steps, const std::string& arguments, RetryPolicy policy,
                    Effect of_step) {
  const RecordedRequest undo = RecordedRequest::Decode(arguments);
  policy.key_lifetime = undo.key_lifetime;
  auto judge = [of_step, request = undo.request](const WebAnswer& answer,
                                                 const AttemptVerdict& verdict, uint32_t failures) {
    const unsigned status = answer.status;
    const bool finds_nothing = status == 404 || status == 410;
    if (status < 300 || (finds_nothing && of_step == Effect::kUnknown)) return Attempted();
    std::optional<Retry> retry;
    if (!verdict.says_final && failures + 1 < workflows::kUndoAttempts)
      retry = Retry{workflows::PauseOfUndo(failures)};
    return ErrorOfEffect(Refusal(request, answer), status < 400 ? Effect::kUnknown : verdict.effect,
                         retry);
  };
  return Send(steps, undo.request, policy, {judge, undo.key_used_since, undo.noted_at})
      .ignoreResult();
}

workflows::Undo::Run RunOfRequest(RetryPolicy policy) {
  return [policy](workflows::Steps& steps, std::string arguments, Effect effect) {
    return SendUndo(steps, arguments, policy, effect);
  };
}

}  // namespace

Cancelled::Cancelled() : kj::Exception(Failed("the workflow was cancelled", kWorkflowCancelled)) {
  internal::AttachValue(*this, {kCancelledClass.id, ""}, &kCancelledClass);
}

bool workflows::IsCancelled(const kj::Exception& error) {
  const auto value = internal::FindValue(error);
  return value && value->id == kCancelledClass.id;
}

void workflows::ThrowOtherClass(const std::type_info& wanted) {
  Throw(Failed(absl::StrCat("a step takes a ", TypeName(wanted),
                            ", which is not the class of the workflow's actor")));
}

void workflows::ThrowTimedOut(const char* signal) {
  throw Error(absl::StrCat("the signal \"", signal, "\" has not come in time"));
}

Task<WebAnswer> Fetch(Workflow& flow, WebRequest request, RetryPolicy policy) {
  const auto judge = [](const WebAnswer& answer, const AttemptVerdict& verdict, uint32_t) {
    return Attempted{EncodeAnswer(answer), verdict.effect};
  };
  return Send(flow.steps_, std::move(request), policy, {judge}).then([](std::string&& bytes) {
    return DecodeAnswer(bytes);
  });
}

Compensation Workflow::Later(WebRequest request, RetryPolicy policy) {
  std::string name = "request to " + WithoutSecrets(request.url);
  if (request.give_up_after) policy.give_up_after = *request.give_up_after;
  return Compensation({workflows::Undo::Kind::kRequest, std::move(name), "",
                       RecordedRequest{std::move(request), policy.key_lifetime}.Encode(),
                       RunOfRequest(policy)});
}

Compensation Workflow::LaterFromAnswer(std::function<WebRequest(const WebAnswer&)> make,
                                       RetryPolicy policy) {
  workflows::Undo undo{workflows::Undo::Kind::kRequestOfAnswer, "request made from an answer", "",
                       "", RunOfRequest(policy)};
  undo.complete = [make = std::move(make), policy](std::string_view answer) {
    return RecordedRequest{make(DecodeAnswer(answer)), policy.key_lifetime}.Encode();
  };
  return Compensation(std::move(undo));
}

void Workflow::RequireNoAnswer(const Compensation& undo) {
  if (undo.undo_ == nullptr || undo.undo_->complete == nullptr) return;
  throw std::logic_error(
      "a compensation that is made from an answer belongs to a request: write "
      "flow.Undoable(Fetch(flow, request), compensation)");
}

Task<void> workflows::SendRecordedRequest(Steps& steps, std::string arguments, Effect effect) {
  return SendUndo(steps, arguments, RetryPolicy(), effect);
}

kj::Promise<std::string> Workflow::RunElsewhere(std::string_view name, std::string tag,
                                                std::function<std::string(std::string)> work,
                                                RetryPolicy policy) {
  auto attempt = [work = std::move(work), code = UserCode::Current()](Host& host, std::string key,
                                                                      EarlierAttempts) {
    auto ended = std::make_shared<Attempted>();
    auto run = [ended, work, key] {
      try {
        ended->value = work(key);
      } catch (const Error& error) {
        if (error.kind() != ErrorKind::kFailed) throw;
        *ended = {.effect = Effect::kNone, .error = std::make_shared<Error>(error)};
      }
    };
    auto retry = [](kj::Exception&& error) {
      const kj::Exception last = Failed(Words(error));
      return ErrorOfEffect(IsBug(error) ? AsBug(last) : kj::cp(last), Effect::kUnknown, Retry());
    };
    const UserCode::Scope scope(code);  // The work counts for the share of the actor's type.
    return host.Offload(code.Carry(std::move(run)))
        .then([ended] { return std::move(*ended); }, retry);
  };
  const std::string shown = absl::StrCat("effect \"", std::string(name), "\"");
  workflows::Attempt how{std::move(attempt)};
  if (tag != recorded::TagOf<void>())
    how.describe = [tag](workflows::StepDetails& details) { details.tag = tag; };
  return steps_.Perform(shown, shown + tag, policy, std::move(how));
}

Task<void> Workflow::Sleep(absl::Duration time) {
  return steps_.Sleep(time, absl::InfinitePast()).ignoreResult();
}

Task<void> Workflow::SleepUntil(absl::Time time) {
  return steps_.Sleep(absl::ZeroDuration(), time).ignoreResult();
}

absl::Time Workflow::Now() {
  return Step("Now()", [](ActorBase& actor) { return ContextOf(actor).Now(); });
}

uint64_t Workflow::Random() {
  return Step("Random()", [](ActorBase& actor) { return ContextOf(actor).Random(); });
}

std::string Workflow::RandomId() {
  return Step("RandomId()", [](ActorBase& actor) { return ContextOf(actor).RandomId(); });
}

}  // namespace troupe
