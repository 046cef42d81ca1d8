#include "troupe/public_port/server/user_request.h"
#include "troupe/public_port/users/reader_start.h"

#include <utility>

#include "troupe/runtime/kj_time.h"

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

 private:
  const decltype(HttpReply::events) events_;
  std::optional<std::string> last_;
  kj::ForkedPromise<void> ended_;
};

std::string LastEvent(const HttpReply& why) {
  return absl::StrCat("event: troupe-end\ndata: ", why.body, "\n\n");
}

// Resolves to the next events when their reader's rate allows it.
kj::Promise<std::string> NextInTurn(PublicWorker& worker, EndingEvents& events,
                                    const Owner& owner) {
  auto next = [&worker, &events, &owner] {
    return events.Next().then([&worker, &owner](std::string&& text) {
      size_t events = 0;  // Each ends with an empty line.
      for (size_t end = 0; (end = text.find("\n\n", end)) != text.npos; end += 2) ++events;
      worker.subscriptions.ChargeRead(worker.self.Now(), owner, events, text.size());
      return std::move(text);
    });
  };
  const absl::Duration wait = worker.subscriptions.WaitToRead(worker.self.Now(), owner);
  if (wait == absl::ZeroDuration()) return next();
  return worker.host.timer().afterDelay(ToKj(wait)).then(kj::mv(next));
}

// Returns how to answer with the results of a call. That may happen after its request has ended.
HttpCall::Answer ChargedAnswer(PublicWorker& worker, const Owner& owner, const std::string& address,
                               const TypeSchema::Method& method) {
  return [&worker, owner, address, &method](Payload results) {
    const absl::Time now = worker.self.Now();
    const size_t droppable = method.read_only ? results.size_bytes() : 0;
    if (auto why = worker.limits.WhyDropResults(now, owner, droppable))
      return worker.refusals.Refuse(*why, {owner.user(), address});
    HttpReply reply{.body = worker.calls.ResultsOf(method, std::move(results))};
    worker.limits.ChargeBytes(now, owner, reply.body.size());
    return reply;
  };
}

}  // namespace

size_t CostOfHead(const HttpRequest& request) {
  constexpr size_t kBytesPerPart = 32;  // Many tiny parts take longer to read than a large one.
  size_t bytes = kBytesPerPart * (request.path.size() + request.query.size());
  for (const auto& [name, value] : request.headers)
    bytes += kBytesPerPart + name.size() + value.size();
  return PublicLimits::CostOf(bytes);
}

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
  std::string token = std::exchange(request_.token, "");
  auto identified = worker_.users.Identify(token, address_);
  auto user = co_await Settled(identified);
  if (user.ok()) {
    user_ = user.value();
    owner_ = Owner(user_->name, address_);
    seat_.Identify(worker_.self.Now(), owner_);
  }
  if (auto refusal = worker_.limits.Take(worker_.self.Now(), owner_, CostOfHead(request_)))
    co_return Refuse(*refusal);
  if (!user.ok()) co_return worker_.refusals.OfToken(user.error(), client());
  if (!worker_.bans.loaded() && !user_->is_anonymous()) co_await worker_.bans.WhenLoaded();
  if (auto refusal = worker_.bans.WhyShutOut(*user_)) co_return Refuse(*refusal);

  const auto type = worker_.users.TypeNamed(request_.path[1]);
  if (!type) co_return Refuse(worker_.WhyNotOffered(verb, request_.path[1]));
  // For readers, HttpTopics looks the name up again, and must find the type that is judged here.
  if (verb != Verb::kCall && worker_.calls.TypeNamed(request_.path[1]).value_or(0) != *type) {
    co_return Refuse({PublicReason::kUnknownType,
                      absl::StrCat("the program lacks Know<", request_.path[1], ">()")});
  }
  wish_ = {verb, *type, request_.path[2]};
  if (verb == Verb::kRead) co_return co_await Stream(std::move(token));

  JsonCalls::SharedSchema schema = worker_.calls.KnownSchemaOf(*type);
  if (schema == nullptr) {
    auto found = worker_.calls.SchemaOf(*type);
    schema = co_await found;
  }
  if (const auto* method = schema->Find(request_.path[3])) wish_.method = method->schema;
  if (!wish_.method || !worker_.users.Offers(wish_))
    co_return Refuse(worker_.WhyNotOffered(verb, request_.path[1], schema.get(), request_.path[3]));
  if (auto refusal = worker_.limits.WhyNoFanOut(worker_.self.Now(), owner_))
    co_return Refuse(*refusal);
  auto answered = http_.WithBody(
      [this, schema](std::string body) { return Send(schema, std::move(body)).AsPromise(); });
  HttpReply reply = co_await answered;
  if (reply.status != 200)  // Results are paid for when they arrive, but errors have values, too.
    worker_.limits.ChargeBytes(worker_.self.Now(), owner_, reply.body.size());
  co_return reply;
}

// Calls or publishes.
Task<HttpReply> UserRequest::Send(JsonCalls::SharedSchema schema, std::string body) {
  worker_.limits.ChargeBytes(worker_.self.Now(), owner_, body.size());
  HttpCall call{schema};
  if (auto why = call.Read(worker_.calls, request_, body, identify_)) co_return *std::move(why);
  worker_.limits.ChargeBytes(worker_.self.Now(), owner_, call.BytesBeyond(body));
  if (wish_.verb == Verb::kCall) wish_.key = call.actor.key;
  std::string().swap(body);  // Only the parameters count as memory of the call.
  if (!worker_.call_shares.HasRoom(owner_))
    co_return Refuse(
        {PublicReason::kOpenCalls, "this user or address has too many open calls; call later"});
  if (auto refusal = worker_.TakeOfRules(*user_, wish_)) co_return Refuse(*refusal);
  auto counted = worker_.call_shares.Count(owner_, call.params.size_bytes());
  auto checked = worker_.users.Check(user_, wish_, call.params);
  if (!IsReadyNow(checked)) {
    auto verdict = co_await Settled(checked);
    if (!verdict.ok()) co_return worker_.refusals.OfRules(verdict.error(), client());
  }
  // A client may hold its body back until its user is banned.
  if (auto refusal = worker_.bans.WhyShutOut(*user_)) co_return Refuse(*refusal);
  auto sent = wish_.verb == Verb::kCall
                  ? call.Send(worker_.host, worker_.calls, worker_.node,
                              ChargedAnswer(worker_, owner_, address_, *call.method))
                  : worker_.topics.Publish(request_, std::move(call));
  // The call stays in its mailbox if the connection is evicted, so it goes on counting.
  auto answered = RunIn(worker_.open_calls, sent.attach(std::move(counted)));
  co_return co_await answered;
}

// Subscribes to a topic. The events last while the token is valid and the rules agree.
Task<HttpReply> UserRequest::Stream(std::string token) {
  if (!worker_.users.Offers(wish_))
    co_return Refuse(worker_.WhyNotOffered(wish_.verb, request_.path[1]));
  if (auto refusal = worker_.TakeOfRules(*user_, wish_)) co_return Refuse(*refusal);
  // Before the rules are judged, so that no kick is missed while an actor is asked.
  auto thrown_out = worker_.bans.WhenKicked(user_->name, wish_.verb, {wish_.type, wish_.key})
                        .exclusiveJoin(worker_.bans.WhenDisconnected(*user_))
                        .exclusiveJoin(worker_.users.WhenSignedOut(user_, std::move(token)));
  const ActorId read{wish_.type, wish_.key};
  // StreamTopic() refuses a malformed place.
  ReaderStart start(worker_.calls.map(), user_, wish_,
                    worker_.bans.StampOfRemovals(user_->name, read),
                    ReaderPlace::Parse(request_.last_event_id).value_or(ReaderPlace()));
  auto checked = worker_.users.Check(user_, wish_);
  auto verdict = co_await Settled(checked);
  if (!verdict.ok()) {
    if (start.resumes()) worker_.bans.NoteRefusal(user_->name, read, verdict.error());
    co_return worker_.refusals.OfRules(verdict.error(), client());
  }
  auto asked = start.AskRules(worker_.users);
  auto answer = co_await Settled(asked);
  if (!answer.ok()) co_return worker_.refusals.OfRules(answer.error(), client());
  if (start.is_denied()) request_.last_event_id.clear();
  if (auto refusal = seat_.BeginStream()) co_return Refuse(*refusal);
  auto end_stream = kj::defer([&seat = seat_] { seat.EndStream(); });
  const auto topic = Subscriptions::IdOf(wish_.type, wish_.key);
  if (auto refusal = worker_.MakeRoomToSubscribe(owner_, topic)) co_return Refuse(*refusal);
  auto evicted = kj::newPromiseAndFulfiller<Refusal>();
  auto counted = kj::heap<Subscriptions::Entry>(
      worker_.subscriptions, owner_, topic,
      [&evict = *evicted.fulfiller](const Refusal& why) { evict.fulfill(Refusal(why)); });
  auto end_by_refusal = evicted.promise.exclusiveJoin(kj::mv(thrown_out))
                            .then([&refusals = worker_.refusals, user = user_](Refusal&& why) {
                              return LastEvent(refusals.Refuse(why, {user->name, user->address}));
                            });
  auto end =
      worker_.users.WhileAllowed(user_, wish_)
          .exclusiveJoin(draining_.addBranch())
          .then([] { return std::string(); },
                [&worker = worker_, user = user_, read, address = address_](kj::Exception&& e) {
                  worker.bans.NoteRefusal(user->name, read, e);
                  return LastEvent(worker.refusals.OfRules(e, {user->name, address}));
                })
          .exclusiveJoin(kj::mv(end_by_refusal))
          .attach(kj::mv(counted), kj::mv(evicted.fulfiller), kj::mv(end_stream));
  auto opened = StreamTopic(worker_.topics, request_, identify_,
                            [start](auto cursor) { return start.Sign(std::move(cursor)); });
  HttpReply reply = co_await opened;
  if (reply.events == nullptr) co_return reply;
  auto events = std::make_shared<EndingEvents>(reply.events, kj::mv(end));
  reply.events = [events, &worker = worker_, owner = owner_] {
    return NextInTurn(worker, *events, owner);
  };
  co_return reply;
}

}  // namespace troupe
