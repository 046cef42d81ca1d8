#include "troupe/workflows/workflow.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "troupe/fetch/web_client.h"

namespace troupe {
namespace {

// As HTTP itself writes it: the status, a line for each header, an empty line, and the body.
std::string EncodeAnswer(const WebAnswer& answer) {
  std::string out = absl::StrCat(answer.status);
  for (const auto& [name, value] : answer.headers) absl::StrAppend(&out, "\n", name, ":", value);
  return absl::StrCat(out, "\n\n", answer.body);
}

WebAnswer DecodeAnswer(const std::string& bytes) {
  const size_t end = bytes.find("\n\n");
  const std::vector<std::string> lines = absl::StrSplit(bytes.substr(0, end), '\n');
  WebAnswer answer{static_cast<unsigned>(std::stoul(lines[0])), {}, bytes.substr(end + 2)};
  for (size_t i = 1; i < lines.size(); ++i)
    answer.headers.push_back(absl::StrSplit(lines[i], absl::MaxSplits(':', 1)));
  return answer;
}

std::string WithoutQuery(const std::string& url) { return url.substr(0, url.find('?')); }

std::string SayAnswer(const std::string& url, const WebAnswer& answer) {
  return absl::StrCat(WithoutQuery(url), " answered ", answer.status, ": ",
                      answer.body.substr(0, 200));
}

kj::Promise<std::string> SendOnce(Host& host, WebRequest request, std::string key) {
  constexpr char kHeader[] = "Idempotency-Key";
  if (FindHeader(request.headers, kHeader).empty()) request.headers.emplace_back(kHeader, key);
  request.repeats = false;
  auto judge = [url = request.url](WebAnswer&& answer) -> kj::Promise<std::string> {
    const bool passing = answer.status == 408 || answer.status == 429 || answer.status >= 500;
    if (passing) return Overloaded(SayAnswer(url, answer));
    return EncodeAnswer(answer);
  };
  return WebClient::Of(host).Send(std::move(request)).then(std::move(judge));
}

}  // namespace

NamedTask<WebAnswer> AnyWorkflow::Fetch(WebRequest request, RetryPolicy policy) {
  if (!request.repeats) policy.attempts_max = 1;
  // Hosts and headers are settings, which may change while a workflow waits.
  const std::string url = WithoutQuery(request.url);
  const std::string path =
      request.url.substr(std::min(url.find('/', sizeof "https:/"), url.size()));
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
  return Workflow<ActorBase>(steps_).Step(
      "Now()", [](ActorBase& actor) { return ContextOf(actor).WallNow(); });
}

uint64_t AnyWorkflow::Random() {
  return Workflow<ActorBase>(steps_).Step(
      "Random()", [](ActorBase& actor) { return ContextOf(actor).node().host.RandomId().lo; });
}

}  // namespace troupe
