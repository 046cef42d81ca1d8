#include "troupe/fetch/fetch.h"

#include "absl/strings/str_cat.h"
#include "troupe/fetch/recorded_answer.h"
#include "troupe/fetch/web_client.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// As RFC 9110 defines it: the request changes nothing.
bool IsSafe(const std::string& method) {
  return method == "GET" || method == "HEAD" || method == "OPTIONS";
}

// Throws FAILED if the request needs a key, and the calling code has none that would be the same
// whenever it runs again.
void AddKey(ActorContext& context, WebRequest& request) {
  constexpr char kHeader[] = "Idempotency-Key";
  if (!FindHeader(request.headers, kHeader).empty()) return;
  if (const auto id = context.TakeEffectId(request.url)) {
    return (void)request.headers.emplace_back(kHeader, id->ToString());
  }
  const std::string method = MethodOf(request);
  if (IsSafe(method) || method == "PUT" || method == "DELETE") return;  // These are idempotent.
  kj::throwFatalException(Failed(absl::StrCat(
      "Fetch(): this ", method, " to ", request.url.substr(0, request.url.find('?')),
      " needs a header Idempotency-Key that names the work, such as the number of an order. troupe "
      "has no key that would be the same in a second attempt: not in "
      "timers, OnActivate(), OnDeactivate(), $Troupe.readOnly methods and children")));
}

Payload Pack(const std::string& bytes) {
  capnp::MallocMessageBuilder message;
  message.getRoot<capnp::AnyPointer>().setAs<capnp::Data>(
      kj::arrayPtr(bytes.data(), bytes.size()).asBytes());
  return Payload::Of(message);
}

std::string_view Unpack(const Payload& packed) {
  capnp::FlatArrayMessageReader message(packed.words());
  const auto bytes = message.getRoot<capnp::AnyPointer>().getAs<capnp::Data>().asChars();
  return {bytes.begin(), bytes.size()};
}

OutsideRequest ForJournal(const WebRequest& request) {
  std::string content = absl::StrCat(request.method, " ", request.content_type);
  for (const auto& [name, value] : request.headers)
    absl::StrAppend(&content, "\n", name, ":", value);
  return {.target = request.url,
          .content = Pack(absl::StrCat(content, "\n\n", request.body)),
          .has_effect = !IsSafe(MethodOf(request)),
          .says_try_later = [](const Payload& packed) {
            return SaysTryLater(DecodeHead(Unpack(packed)));
          }};
}

kj::Promise<Payload> Send(ActorContext& context, WebRequest request) {
  ActorContext::Effect effect = context.BeginEffect("Fetch()");
  request.timeout = std::min(request.timeout, effect.time_left);
  auto send = [&host = context.node().host, request = std::move(request)]() mutable {
    return WebClient::Of(host).Send(std::move(request));
  };
  return effect.may_begin.then(kj::mv(send)).then([](WebAnswer&& answer) {
    return Pack(EncodeAnswer(answer));
  });
}

}  // namespace

NamedTask<WebAnswer> Fetch(ActorContext& context, WebRequest request) {
  AddKey(context, request);
  return context.Request(ForJournal(request), [&] { return Send(context, std::move(request)); })
      .then([](Payload&& packed) { return DecodeAnswer(Unpack(packed)); });
}

}  // namespace troupe
