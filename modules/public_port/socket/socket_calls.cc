#include "troupe/public_port/socket/socket_calls.h"

#include <algorithm>
#include <utility>

#include "troupe/actors/calls/proxied_call.h"
#include "troupe/actors/credentials.h"
#include "troupe/json/json_message.h"
#include "troupe/patterns/topics/named_key.h"
#include "troupe/patterns/topics/topic_message.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/hashed_id.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

// With the lag of a connection, this must stay below a minute (S4).
constexpr absl::Duration kHeldCallWaits = absl::Seconds(20);
// The socket is not read meanwhile, so this must stay below the 15 s that a pong may be late.
constexpr absl::Duration kRetryWaitsForRule = absl::Seconds(12);

// Nobody can choose a session that gives the sender of another user or actor.
Id128 SenderOfSession(const SocketSelf& self, const ActorId& actor) {
  const std::string& user = self.user->name;
  const std::string text =
      absl::StrCat("socket ", std::string(self.user->metadata.Find(kUserIssuer)), " ", user.size(),
                   ":", user, self.session.size(), ":", self.session, actor.type, ":", actor.key);
  return HashedId(text);
}

// Makes a call to the topic of that name and language, which has the given call as its message.
void WrapForTopic(CallHeader& header, Payload& params) {
  OutgoingMessage wrapped;
  WriteMessage({header.interface_id, header.method_id, std::move(params)},
               wrapped.root().initAs<schema::Topic::PublishParams>().initMessages(1)[0]);
  params = wrapped.Take();
  header.interface_id = capnp::typeId<schema::Topic>();
  header.method_id = capnp::Schema::from<schema::Topic>().getMethodByName("publish").getOrdinal();
  header.actor = {header.interface_id, NamedKey("topic", header.actor.key, header.actor.type)};
}

kj::Exception HeldTooLong() { return Overloaded("the service cannot answer now: try again"); }

}  // namespace

bool SocketCalls::has_room() const {
  return line_->open < kOpenMax && worker_.call_shares.HasRoom(self_.owner);
}

Task<void> SocketCalls::Begin(SocketMessage& message) {
  if (auto why = WhyOutOfOrder(message)) co_return self_.Refuse(0, *std::move(why));
  const auto type = worker_.users.TypeNamed(message.path[1]);
  const Verb verb = message.type == SocketRequest::kCall ? Verb::kCall : Verb::kPublish;
  if (!type)
    co_return self_.Refuse(message, self_.Logged(worker_.WhyNotOffered(verb, message.path[1])));
  HttpCall call;
  auto found = worker_.calls.SchemaOf(*type);
  call.schema = co_await found;

  Wish wish{verb, *type};
  if (const auto* method = call.schema->Find(message.path[3])) wish.method = method->schema;
  if (!wish.method || !worker_.users.Offers(wish)) {
    const Refusal why =
        worker_.WhyNotOffered(verb, message.path[1], call.schema.get(), message.path[3]);
    co_return self_.Refuse(message, self_.Logged(why));
  }
  if (auto why = Read(message, call)) co_return self_.Refuse(message, *std::move(why));
  self_.ChargeBytes(call.BytesBeyond(message.params));
  wish.key = call.actor.key;
  // A retried call may have run, and a refusal would lose its answer (S5). So it waits for the
  // limit of its rule, if that is soon enough.
  for (const absl::Time late = worker_.self.Now() + kRetryWaitsForRule;;) {
    const std::optional<Refusal> why = worker_.TakeOfRules(*self_.user, wish);
    if (!why) break;
    if (!message.retried || worker_.self.Now() + why->wait > late)
      co_return self_.Refuse(message, self_.Logged(*why));
    co_await worker_.host.timer().afterDelay(ToKj(why->wait + absl::Milliseconds(1)));
  }
  SendIfAllowed(message, call, wish);
}

// A rule may ask a busy actor. Only the later calls to the same actor wait for that.
void SocketCalls::SendIfAllowed(SocketMessage& message, HttpCall& call, const Wish& wish) {
  const bool is_next = held_.empty() || !held_.contains({wish.type, wish.key});
  auto verdict = is_next ? worker_.users.Judge(self_.user, wish, call.params) : std::nullopt;
  if (is_next && !verdict) return Send(message, sequence_, call);
  const auto lane = held_.try_emplace({wish.type, wish.key}).first;
  auto counted = Count(call.params.size_bytes() + message.params.size());
  lane->second.push_back(
      {message, std::move(call), wish, sequence_, worker_.self.Now(), std::move(counted)});
  if (verdict) verdicts_.add(SendHeld(lane, kj::mv(*verdict)));
}

// A question has less time than a call, which should outlast a failover of the asked actor.
kj::Promise<void> SocketCalls::AskUntilKnown(const Held& held, kj::Promise<void> verdict) {
  return verdict.catch_([this, &held](kj::Exception&& e) -> kj::Promise<void> {
    if (ErrorCodeOf(e) != ErrorCode::kBusy || held.message.fail_fast) return kj::mv(e);
    return worker_.host.timer().afterDelay(1 * kj::SECONDS).then([this, &held] {
      return AskUntilKnown(held, worker_.users.Check(self_.user, held.wish, held.call.params));
    });
  });
}

// Sends or refuses the first held call to one actor when its verdict comes, and goes on to the
// next.
kj::Promise<void> SocketCalls::SendHeld(HeldByActor::iterator lane, kj::Promise<void> verdict) {
  Held& held = lane->second.front();
  auto send = [this, &held] {
    Send(held.message, held.sequence, held.call, worker_.self.Now() - held.since);
  };
  auto refuse = [this, &held](kj::Exception&& e) { self_.Refuse(held.message, self_.ByRules(e)); };
  auto fail = [this, &held](kj::Exception&& e) { self_.Refuse(held.message, ProblemOf(e, false)); };
  auto go_on = [this, lane]() -> kj::Promise<void> {
    lane->second.pop_front();
    if (lane->second.empty()) {
      held_.erase(lane);
      return kj::READY_NOW;
    }
    const Held& next = lane->second.front();
    return SendHeld(lane, kj::evalNow([&] {
                      return worker_.users.Check(self_.user, next.wish, next.call.params);
                    }));
  };
  const auto limit = std::min(held.message.timeout.value_or(kHeldCallWaits), kHeldCallWaits);
  const auto left = std::max(held.since + limit - worker_.self.Now(), absl::ZeroDuration());
  auto late = worker_.host.timer().afterDelay(ToKj(left)).then([]() -> kj::Promise<void> {
    return HeldTooLong();
  });
  return AskUntilKnown(held, kj::mv(verdict))
      .exclusiveJoin(kj::mv(late))
      .then(kj::mv(send), kj::mv(refuse))
      .catch_(kj::mv(fail))
      .then(kj::mv(go_on));
}

// Also gives the call its sequence, by which the actor's shard recognizes a retry (S1).
std::optional<HttpReply> SocketCalls::WhyOutOfOrder(const SocketMessage& message) {
  if (self_.resumable && (message.id <= sequence_ || message.oldest == 0))
    return Problem(
        400,
        absl::StrCat("expected a call of a session to have the member oldest, and an id above ",
                     sequence_));
  if (!self_.resumable && message.retried)
    return Problem(400, "expected a session in the hello, because a call is retried");
  sequence_ = self_.resumable ? message.id : sequence_ + 1;
  return std::nullopt;
}

// As by HTTP, so that keys, values and errors are the same.
std::optional<HttpReply> SocketCalls::Read(SocketMessage& message, HttpCall& call) {
  HttpRequest request;
  request.method = kj::HttpMethod::POST;
  request.content_type = "application/json";
  request.path = std::move(message.path);
  request.idempotency_key = std::move(message.idempotency_key);
  return call.Read(worker_.calls, request, message.params,
                   [this](const CallMetadata&) { return self_.user->metadata; });
}

void SocketCalls::Send(const SocketMessage& message, uint64_t sequence, HttpCall& call,
                       absl::Duration waited) {
  const TypeSchema::Method& method = *call.method;
  CallHeader header{std::move(call.actor), method.interface_id, method.id};
  if (message.type == SocketRequest::kPublish) {
    KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { WrapForTopic(header, call.params); }))
      return self_.Refuse(message, Problem(400, Words(*e)));
  }
  header.metadata = call.options.metadata;
  header.is_read = method.read_only && message.type != SocketRequest::kPublish;
  if (call.options.id) header.id = ClientCall{*call.options.id, kChosenId};
  if (message.fail_fast) header.patience = wire::Patience::FAIL_FAST;
  Number(message, sequence, header);

  const size_t bytes = call.params.size_bytes();
  if (auto why = worker_.WhyNoMemoryFor(bytes))
    return self_.Refuse(message, ProblemOf(*why, false));
  const absl::Time now = worker_.self.Now();
  if (self_.endpoint.CloseIfLagging(now)) return;
  const absl::Duration limit =
      std::min(message.timeout.value_or(method.deadline.value_or(kDeadlineDefault)), kDeadlineMax) -
      waited;
  if (limit <= absl::ZeroDuration()) return self_.Refuse(message, self_.ByRules(HeldTooLong()));
  auto answer = [this, &worker = worker_, owner = self_.owner, &line = *line_, &method,
                 id = message.id, type = message.type](Payload&& results) {
    const absl::Time arrived = worker.self.Now();
    const size_t size = results.size_bytes();
    // The actor has done the work, even if nobody listens any more.
    if (line.closed) return worker.limits.ChargeBytes(arrived, owner, size);
    if (auto why = worker.limits.WhyDropResults(arrived, owner, method.read_only ? size : 0))
      return self_.Refuse(id, self_.Logged(*why));
    self_.Answer(id, ResultsOf(type, method, std::move(results)));
  };
  auto fail = [this, &line = *line_, &method, id = message.id, retried = message.retried,
               late = now + limit * 0.9](kj::Exception&& e) {
    if (line.closed) return;
    const HttpReply problem = ProblemOfCall(worker_.calls, method, e, worker_.self.Now() > late);
    const bool is_known = !retried || IsFromCallee(e) || ErrorCodeOf(e) == ErrorCode::kResultGone;
    self_.Refuse(id, is_known ? problem : MayHaveRun(problem));
  };
  auto sent = line_->caller.Call(std::move(header), std::move(call.params), now + limit);
  worker_.open_calls.add(
      sent.then(kj::mv(answer)).catch_(kj::mv(fail)).attach(kj::mv(call.schema), Count(bytes)));
}

// Makes the session the sender of the call, in place of this node, which may be dead at the retry.
void SocketCalls::Number(const SocketMessage& message, uint64_t sequence,
                         CallHeader& header) const {
  SetProxied({.sender = SenderOfSession(self_, header.actor),
              .proxy = self_.connection,
              .sequence = sequence,
              .first_open = self_.resumable ? message.oldest : sequence,
              .may_have_run = message.retried},
             header);
}

std::string SocketCalls::ResultsOf(SocketRequest type, const TypeSchema::Method& method,
                                   Payload payload) {
  if (type != SocketRequest::kPublish) return worker_.calls.ResultsOf(method, std::move(payload));
  IncomingMessage results(std::move(payload), worker_.calls.origin());
  return absl::StrCat(R"({"number":)",
                      results.root().getAs<schema::Topic::PublishResults>().getFirst(), "}");
}

std::shared_ptr<void> SocketCalls::Count(size_t bytes) {
  ++line_->open;
  auto of_user = worker_.call_shares.Count(self_.owner, bytes);
  return std::shared_ptr<void>(nullptr, [line = line_, of_user](void*) { --line->open; });
}

}  // namespace troupe
