#include "troupe/workflows/workflow.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/module_context.h"
#include "troupe/fetch/recorded_answer.h"
#include "troupe/fetch/web_client.h"

namespace troupe {
namespace {

std::string SayAnswer(const std::string& url, const WebAnswer& answer) {
  return absl::StrCat(WithoutSecrets(url), " answered ", answer.status, ": ",
                      answer.body.substr(0, 200));
}

kj::Promise<std::string> SendOnce(Host& host, WebRequest request, std::string key) {
  constexpr char kHeader[] = "Idempotency-Key";
  if (FindHeader(request.headers, kHeader).empty()) request.headers.emplace_back(kHeader, key);
  request.may_retry = false;
  auto judge = [url = request.url](WebAnswer&& answer) -> kj::Promise<std::string> {
    if (SaysTryLater(answer)) return Overloaded(SayAnswer(url, answer));
    return EncodeAnswer(answer);
  };
  return WebClient::Of(host).Send(std::move(request)).then(std::move(judge));
}

}  // namespace

NamedTask<WebAnswer> AnyWorkflow::Fetch(WebRequest request, RetryPolicy policy) {
  if (!request.may_retry) policy.attempts_max = 1;
  // Hosts and headers are settings, which may change while a workflow waits.
  const std::string url = WithoutSecrets(request.url);
  const std::string path = request.url.substr(
      std::min(request.url.find_first_of("/?", sizeof "https:/"), request.url.size()));
  const std::string what = absl::StrCat(request.method, " ", path, " ", request.body);
  auto attempt = [request = std::move(request)](Host& host, std::string key) {
    return SendOnce(host, request, std::move(key));
  };
  return steps_.Perform("request to " + url, what, policy, std::move(attempt))
      .then([](std::string&& bytes) { return DecodeAnswer(bytes); });
}

void AnyWorkflow::OnFailure(WebRequest request, RetryPolicy policy) {
  steps_.AddCompensation([&steps = steps_, request = std::move(request), policy] {
    return AnyWorkflow(steps).Fetch(request, policy).AsPromise().then([&](WebAnswer&& answer) {
      if (answer.status >= 300) Throw(Failed(SayAnswer(request.url, answer)));
    });
  });
}

kj::Promise<std::string> AnyWorkflow::RunElsewhere(std::string_view name, std::string tag,
                                                   std::function<std::string(std::string)> work,
                                                   RetryPolicy policy) {
  auto attempt = [work = std::move(work), code = UserCode::Current()](Host& host, std::string key) {
    auto result = std::make_shared<std::string>();
    return host.Offload(code.Carry([result, work, key] { *result = work(key); }))
        .then([result]() -> kj::Promise<std::string> { return std::move(*result); },
              [](kj::Exception&& e) -> kj::Promise<std::string> { return Overloaded(Words(e)); });
  };
  const std::string shown = absl::StrCat("effect \"", std::string(name), "\"");
  return steps_.Perform(shown, shown + tag, policy, std::move(attempt));
}

Task<bool> AnyWorkflow::Receive(std::string_view signal, absl::Duration limit) {
  return steps_.Wait(signal, recorded::TagOf<void>(), limit).then([](std::string&& bytes) {
    return !bytes.empty();
  });
}

absl::Time AnyWorkflow::Now() {
  return Workflow<ActorBase>(steps_).Step("Now()",
                                          [](ActorBase& actor) { return ContextOf(actor).Now(); });
}

uint64_t AnyWorkflow::Random() {
  return Workflow<ActorBase>(steps_).Step(
      "Random()", [](ActorBase& actor) { return ContextOf(actor).Random(); });
}

}  // namespace troupe
