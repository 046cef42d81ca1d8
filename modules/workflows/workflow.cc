#include "troupe/workflows/workflow.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/module_context.h"
#include "troupe/fetch/recorded_answer.h"
#include "troupe/fetch/web_client.h"
#include "troupe/runtime/cluster_clock.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/type_name.h"
#include "troupe/workflows/recorded_request.h"

namespace troupe {
namespace {

using workflows::Attempted;
using workflows::Earlier;
using workflows::Effect;
using workflows::RecordedRequest;
using workflows::StartOfPath;

// Lets a Cancelled keep its class in a promise, as a declared error does. No struct has this id,
// because its highest bit is not set.
constexpr internal::ErrorClass kCancelledClass{
    .id = 1, .raise = [](const kj::Exception&) { throw Cancelled(); }, .is_cancellation = true};

// These statuses say nothing about an earlier attempt, because the service has not looked at it.
bool IsBlind(unsigned status) {
  return status == 401 || status == 403 || status == 404 || status == 409;
}

Attempted Refusal(const std::string& url, const WebAnswer& answer) {
  const std::string words = absl::StrCat(WithoutSecrets(url), " answered ", answer.status, ": ",
                                         answer.body.substr(0, 200));
  return {.effect = Effect::kUnknown, .error = std::make_shared<Error>(Failed(words))};
}

// Decides about an answer that is not retried anyway.
using Judge = std::function<Attempted(const WebRequest&, const WebAnswer&, Earlier)>;

Attempted JudgeStep(const WebRequest& sent, const WebAnswer& answer, Earlier earlier) {
  constexpr uint32_t kAttemptsAtConflict = 10;
  const unsigned status = answer.status;
  // A service answers 409 while it still works on an earlier attempt with the same key.
  if (earlier.may_have_left && status == 409 && earlier.failures + 1 < kAttemptsAtConflict) {
    Attempted refusal = Refusal(sent.url, answer);
    refusal.retry_after = absl::Seconds(1);
    return refusal;
  }
  if (status < 400) return {EncodeAnswer(answer), Effect::kTaken};
  return {EncodeAnswer(answer),
          earlier.may_have_left && IsBlind(status) ? Effect::kUnknown : Effect::kNone};
}

// A client has chosen the text, and a malformed header would make the request fail.
void AddTrace(const CallMetadata& of_start, WebHeaders& headers) {
  constexpr size_t kTraceparentBytes = 55;
  const std::string_view trace = of_start.Find(kTraceparent);
  if (trace.size() == kTraceparentBytes &&
      trace.find_first_not_of("0123456789abcdef-") == trace.npos &&
      FindHeader(headers, kTraceparent).empty())
    headers.emplace_back(kTraceparent, trace);
}

// `is_too_late` is asked before each attempt, with the cluster's time.
kj::Promise<std::string> Send(workflows::Steps& steps, WebRequest request, RetryPolicy policy,
                              Judge judge, std::function<bool(absl::Time)> is_too_late = nullptr) {
  const bool is_sent_once = !std::exchange(request.may_retry, false);
  if (is_sent_once) policy.attempts_max = 1;
  AddTrace(steps.metadata(), request.headers);
  // Hosts and headers are settings, which may change while a workflow waits.
  const std::string what = absl::StrCat(
      request.method, " ", request.url.substr(StartOfPath(request.url)), " ", request.body);
  const std::string name = "request to " + WithoutSecrets(request.url);
  auto attempt = [request = std::move(request), judge, is_sent_once, is_too_late](
                     Host& host, std::string key, Earlier earlier) -> kj::Promise<Attempted> {
    if (is_sent_once && earlier.may_have_left)
      return Failed("the request may have been sent before a failover, and may not be retried");
    if (is_too_late && is_too_late(ClusterClock::Of(host).Now()))
      return Failed(
          "the request is not sent again, because the service may have forgotten its key");
    WebRequest sent = request;
    if (FindHeader(sent.headers, workflows::kIdempotencyKeyHeader).empty())
      sent.headers.emplace_back(workflows::kIdempotencyKeyHeader, key);
    auto answered = [&host, request, judge, earlier](WebAnswer&& answer) {
      if (!SaysTryLater(answer)) return judge(request, answer, earlier);
      Attempted refusal = Refusal(request.url, answer);
      refusal.retry_after = RetryAfter(answer, host.clock().WallNow()).value_or(absl::Duration());
      return refusal;
    };
    return WebClient::Of(host).Send(std::move(sent)).then(std::move(answered));
  };
  return steps.Perform(name, what, policy, std::move(attempt));
}

// All attempts belong to one step, and so have one key. Otherwise a service might refund twice.
Task<void> SendUndo(workflows::Steps& steps, const std::string& arguments, RetryPolicy policy,
                    Effect of_step) {
  const RecordedRequest undo = RecordedRequest::Decode(arguments);
  auto judge = [of_step, has_old_key = undo.key_used_since.has_value()](
                   const WebRequest& sent, const WebAnswer& answer, Earlier earlier) {
    const unsigned status = answer.status;
    const bool finds_nothing = status == 404 || status == 410;
    if (status < 300 || (finds_nothing && of_step == Effect::kUnknown)) return Attempted();
    Attempted refusal = Refusal(sent.url, answer);
    const bool may_have_run = (earlier.may_have_left || has_old_key) && IsBlind(status);
    if (status >= 400 && !may_have_run) refusal.effect = Effect::kNone;
    if (earlier.failures + 1 < workflows::kUndoAttempts)
      refusal.retry_after = workflows::PauseOfUndo(earlier.failures);
    return refusal;
  };
  auto is_too_late = [undo](absl::Time now) { return undo.MayBeForgotten(now); };
  return Send(steps, undo.request, policy, judge, std::move(is_too_late)).ignoreResult();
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
  return Send(flow.steps_, std::move(request), policy, JudgeStep).then([](std::string&& bytes) {
    return DecodeAnswer(bytes);
  });
}

Compensation Workflow::Later(WebRequest request, RetryPolicy policy) {
  std::string name = "request to " + WithoutSecrets(request.url);
  workflows::Undo undo{workflows::Undo::Kind::kRequest, std::move(name), "",
                       RecordedRequest{std::move(request), policy.key_lifetime}.Encode()};
  undo.run = [policy](workflows::Steps& steps, std::string arguments, Effect effect) {
    return SendUndo(steps, arguments, policy, effect);
  };
  return Compensation(std::move(undo));
}

Task<void> workflows::SendRecordedRequest(Steps& steps, std::string arguments, Effect effect) {
  return SendUndo(steps, arguments, RetryPolicy(), effect);
}

kj::Promise<std::string> Workflow::RunElsewhere(std::string_view name, std::string tag,
                                                std::function<std::string(std::string)> work,
                                                RetryPolicy policy) {
  auto attempt = [work = std::move(work), code = UserCode::Current()](Host& host, std::string key,
                                                                      Earlier) {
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
      return Attempted{.effect = Effect::kUnknown,
                       .error = std::make_shared<Error>(IsBug(error) ? AsBug(last) : kj::cp(last)),
                       .retry_after = absl::ZeroDuration()};
    };
    const UserCode::Scope scope(code);  // The work counts for the share of the actor's type.
    return host.Offload(code.Carry(std::move(run)))
        .then([ended] { return std::move(*ended); }, retry);
  };
  const std::string shown = absl::StrCat("effect \"", std::string(name), "\"");
  return steps_.Perform(shown, shown + tag, policy, std::move(attempt));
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
