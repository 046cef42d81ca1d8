#include "troupe/public_port/server/user_request.h"

#include <utility>

namespace troupe {
namespace {

// Passes events on until `end` resolves to the last one, which is empty or says why the stream
// ends.
class EndingEvents {
 public:
  EndingEvents(decltype(HttpReply::events) events, kj::Promise<std::string> end)
      : events_(std::move(events)),
        ended_(end.then([this](std::string&& last) { last_ = std::move(last); }).fork()) {}

  kj::Promise<std::string> Next() {
    if (last_) return std::exchange(*last_, "");
    return events_().exclusiveJoin(ended_.addBranch().then([this] { return Next(); }));
  }

  size_t bytes = 0;  // Of the events so far.

 private:
  const decltype(HttpReply::events) events_;
  std::optional<std::string> last_;
  kj::ForkedPromise<void> ended_;
};

}  // namespace

// An EventSource cannot set headers. When it reconnects, its own header names a later event.
void UserRequest::ReadQueryOfEvents() {
  for (const auto& [name, value] : request_.query) {
    if ((name == "access_token" || name == "token") && request_.token.empty())
      request_.token = value;
    if (name == "last_event_id" && request_.last_event_id.empty()) request_.last_event_id = value;
  }
}

// The body is read only after the token and the names have passed, so a stranger cannot make the
// node hold one. Whether the rules allow this key, and the refs in the body, is judged after that.
Task<HttpReply> UserRequest::Answer(Verb verb) {
  if (verb == Verb::kRead) ReadQueryOfEvents();
  request_.traceparent.clear();  // A stranger must not decide what the cluster traces.
  auto identified = worker_.users.Identify(std::exchange(request_.token, ""), address_);
  auto user = co_await Settled(identified);
  if (user.ok()) user_ = user.value();
  if (auto refusal = worker_.limits.Take(worker_.self.Now(), user_name(), address_))
    co_return Refuse(*refusal);
  if (!user.ok()) co_return worker_.refusals.OfToken(user.error(), client());

  const auto type = worker_.users.TypeNamed(request_.path[1]);
  if (!type) co_return Refuse(worker_.WhyNotOffered(verb, request_.path[1]));
  // For readers, HttpTopics looks the name up again, and must find the type that is judged here.
  if (verb != Verb::kCall && worker_.calls.TypeNamed(request_.path[1]).value_or(0) != *type) {
    co_return Refuse({PublicReason::kUnknownType,
                      absl::StrCat("the program lacks Know<", request_.path[1], ">()")});
  }
  wish_ = {verb, *type, request_.path[2]};
  if (verb == Verb::kRead) co_return co_await Stream();

  auto found = worker_.calls.SchemaOf(*type);
  const JsonCalls::SharedSchema schema = co_await found;
  if (const auto* method = schema->Find(request_.path[3])) wish_.method = method->schema;
  if (!wish_.method || !worker_.users.Offers(wish_))
    co_return Refuse(worker_.WhyNotOffered(verb, request_.path[1], schema.get(), request_.path[3]));
  auto answered = http_.WithBody(
      [this, schema](std::string body) { return Send(schema, std::move(body)).AsPromise(); });
  HttpReply reply = co_await answered;
  worker_.limits.ChargeBytes(worker_.self.Now(), user_->name, address_, reply.body.size());
  co_return reply;
}

// Calls or publishes.
Task<HttpReply> UserRequest::Send(JsonCalls::SharedSchema schema, std::string body) {
  worker_.limits.ChargeBytes(worker_.self.Now(), user_->name, address_, body.size());
  HttpCall call{schema};
  if (auto why = call.Read(worker_.calls, request_, body, identify_)) co_return *std::move(why);
  worker_.limits.ChargeBytes(worker_.self.Now(), user_->name, address_, call.BytesBeyond(body));
  if (wish_.verb == Verb::kCall) wish_.key = call.actor.key;
  std::string().swap(body);  // Only the parameters count as memory of the call.
  const std::string payer = PayerOf(user_->name, address_);
  if (!worker_.loads.HasRoom(payer))
    co_return Refuse(
        {PublicReason::kOpenCalls, "this user or address has too many open calls; call later"});
  auto counted = worker_.loads.Count(payer, call.params.size_bytes());
  auto checked = worker_.users.Check(user_, wish_, call.params);
  auto verdict = co_await Settled(checked);
  if (!verdict.ok()) co_return worker_.refusals.OfRules(verdict.error(), client());
  auto sent = wish_.verb == Verb::kCall ? call.Send(worker_.host, worker_.calls, worker_.node)
                                        : worker_.topics.Publish(request_, std::move(call));
  // The call stays in its mailbox if the connection is pushed out, so it goes on counting.
  auto shared = sent.fork();
  worker_.open_calls.add(shared.addBranch()
                             .then([](HttpReply&&) {}, [](kj::Exception&&) {})
                             .attach(std::move(counted)));
  auto answered = shared.addBranch();
  co_return co_await answered;
}

// Subscribes to a topic. The events last while the token is valid and the rules agree.
Task<HttpReply> UserRequest::Stream() {
  if (!worker_.users.Offers(wish_))
    co_return Refuse(worker_.WhyNotOffered(wish_.verb, request_.path[1]));
  auto checked = worker_.users.Check(user_, wish_);
  auto verdict = co_await Settled(checked);
  if (!verdict.ok()) co_return worker_.refusals.OfRules(verdict.error(), client());
  auto seated = worker_.limits.SeatOfUser(user_->name);
  if (seated.refusal) co_return Refuse(*seated.refusal);
  auto end = worker_.users.WhileAllowed(user_, wish_)
                 .exclusiveJoin(draining_.addBranch())
                 .then([] { return std::string(); },
                       [&refusals = worker_.refusals, user = user_,
                        address = address_](kj::Exception&& e) {
                         const HttpReply why = refusals.OfRules(e, {user->name, address});
                         return absl::StrCat("event: troupe-end\ndata: ", why.body, "\n\n");
                       });
  auto opened = StreamTopic(worker_.topics, request_, identify_);
  HttpReply reply = co_await opened;
  if (reply.events == nullptr) co_return reply;
  auto events = std::make_shared<EndingEvents>(reply.events, end.attach(kj::mv(seated.seat)));
  reply.events = [events, &worker = worker_, user = user_, address = address_] {
    return events->Next().then(
        [&bytes = events->bytes, &worker, user, address](std::string&& text) {
          if (std::exchange(bytes, bytes + text.size()) < PublicLimits::kChargedPushBytes)
            worker.limits.ChargeBytes(worker.self.Now(), user->name, address, text.size());
          return std::move(text);
        });
  };
  co_return reply;
}

}  // namespace troupe
