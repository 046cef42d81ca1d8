#include "troupe/http/server/http_call.h"

#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/credentials.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/renamed.h"
#include "troupe/actors/schemas/value_form.h"
#include "troupe/actors/who_calls.h"
#include "troupe/http/server/http_session.h"
#include "troupe/http/server/http_topics.h"
#include "troupe/http/server/node_pages.h"
#include "troupe/http/server/webhook.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/hashed_id.h"

namespace troupe {
namespace {

// All anonymous users are one principal, and their addresses change. Only a secret tells them
// apart.
constexpr size_t kAnonymousKeyBytesMin = 20;

// A node that was marked down only because it was paused is back within this time.
constexpr kj::Duration kDownWaits = 2 * kj::SECONDS;

bool IsDown(NodePages& pages) {
  const SharedMap map = pages.map();
  const NodeEntry* node = map == nullptr ? nullptr : map->FindNode(pages.node());
  return node != nullptr && node->state == NodeState::kDown;
}

// A node that is marked down may not reach the actor's node. So if it stays down, it ends a call
// that waits, and the connection, which a load balancer then makes to another node.
kj::Promise<HttpReply> SendElsewhere(Host& host, NodePages& pages) {
  return host.timer().afterDelay(kDownWaits).then([&pages]() -> kj::Promise<HttpReply> {
    if (!IsDown(pages)) return kj::NEVER_DONE;
    HttpReply reply =
        Problem(503, "the cluster has marked this node down: try another one", "disconnected");
    reply.closes = true;
    return reply;
  });
}

// W3C Trace Context lets a server ignore headers that it cannot pass on, but not fail for them.
CallMetadata WithTrace(const CallMetadata& metadata, const HttpRequest& request) {
  constexpr size_t kTraceparentBytesMax = 128, kTracestateBytesMax = 512;
  constexpr size_t kRoomForIdentity = 1024;
  const size_t parent_bytes = request.traceparent.size();
  if (parent_bytes == 0 || parent_bytes > kTraceparentBytesMax) return metadata;
  const std::string state(request.Header(kTracestate));
  const CallMetadata traced = metadata.With(kTraceparent, request.traceparent);
  const bool fits = state.size() <= kTracestateBytesMax &&
                    traced.bytes() + state.size() + kRoomForIdentity <= kCallMetadataBytesMax;
  return fits ? traced.With(kTracestate, state) : traced;
}

// Returns true if a value of this type can be a string in JSON.
bool TakesString(capnp::Type type) {
  const ValueForm form = FormOf(type);
  if (form == ValueForm::kBox || form == ValueForm::kOptional)
    return TakesString(InnerOf(type.asStruct()).getType());
  if (type.isStruct()) return form == ValueForm::kTime || form == ValueForm::kDuration;
  return !type.isBool() && !type.isFloat32() && !type.isFloat64() && !type.isList() &&
         !type.isVoid();
}

// Returns the parameters in the query as a JSON object. The values of Bool, floating-point, list,
// map, set and struct fields must be JSON already, such as `true` in `?dry=true`. All other values
// become JSON strings. Without parameters, the text is empty.
std::string JsonOf(const HttpRequest& request, const TypeSchema::Method& method) {
  std::string out;
  for (const auto& [name, value] : request.query) {
    bool quoted = true;
    for (const auto field : method.params.getFields()) {
      const auto proto = field.getProto();
      if (proto.getName() == name.c_str() || FormerNames(proto.getAnnotations()).contains(name))
        quoted = TakesString(field.getType());
    }
    absl::StrAppend(&out, out.empty() ? "{" : ",", QuotedJson(name), ":",
                    quoted ? QuotedJson(value) : value);
  }
  return out.empty() ? out : out + "}";
}

std::optional<HttpReply> WhyNotCalled(const HttpRequest& request, const std::string& body,
                                      const TypeSchema& type, const TypeSchema::Method* method) {
  if (method == nullptr) {
    std::vector<std::string> names;
    for (const auto& [name, one] : type.methods()) names.push_back(name);
    return Problem(404, absl::StrCat("type ", type.name(), " has no method ", request.path[3],
                                     "; expected one of ", absl::StrJoin(names, ", ")));
  }
  if (!request.reads() && !request.is_webhook() && !request.query.empty()) {
    return Problem(400, absl::StrCat("the parameters of a POST are in its body, as JSON; the query "
                                     "cannot have ",
                                     request.query.front().first));
  }
  if (!body.empty() && !request.is_webhook() &&
      !absl::StartsWithIgnoreCase(request.content_type, "application/json")) {
    return Problem(415, absl::StrCat("header Content-Type: expected application/json, got \"",
                                     request.content_type, "\""));
  }
  return std::nullopt;
}

}  // namespace

SendOptions OptionsOf(const HttpRequest& request, const Identify& identify) {
  CallMetadata metadata;
  if (!request.token.empty()) metadata = metadata.With(kAuthorization, request.token);
  metadata = WithTrace(metadata, request);
  SendOptions options{
      .deadline = request.timeout,
      .metadata = identify(metadata),
      .fail_fast = !request.timeout || request.HeaderHas("troupe-fail-fast", "true")};
  if (request.idempotency_key.size() > kIdempotencyKeyBytesMax) {
    Throw(Failed(absl::StrCat("header Idempotency-Key: expected at most ", kIdempotencyKeyBytesMax,
                              " bytes")));
  }
  if (!request.idempotency_key.empty()) {
    if (const CallerInfo caller = WhoCalls(options.metadata);
        caller.is_public && caller.user.empty() &&
        request.idempotency_key.size() < kAnonymousKeyBytesMin) {
      Throw(Failed(
          absl::StrCat("an idempotency key without a token must be secret: expected at least ",
                       kAnonymousKeyBytesMin, " random characters")));
    }
    // The actor's shard binds this id to the caller, so that nobody gets the answer of another.
    options.id = HashedId(request.idempotency_key);
  }
  return options;
}

HttpReply ProblemOfCall(JsonCalls& calls, const TypeSchema::Method& method,
                        const kj::Exception& error, bool late) {
  HttpReply problem = ProblemOf(error, late);
  if (const auto declared = calls.FindDeclared(method, error)) {
    Json body = Json::Raw(problem.body);
    body.Add({{"error", declared->name}, {"value", Json::Raw(declared->value)}});
    problem.body = body.text();
    problem.cause = nullptr;
  }
  return problem;
}

std::optional<HttpReply> HttpCall::Read(JsonCalls& calls, const HttpRequest& request,
                                        const std::string& body, const Identify& identify) {
  method = schema->Find(request.path[3]);
  if (auto why = WhyNotCalled(request, body, *schema, method)) return *std::move(why);
  const bool reads = request.reads();
  if (request.method != kj::HttpMethod::POST && !(reads && method->read_only)) {
    auto reply = Problem(405, absl::StrCat("method ", method->name, " is called with POST",
                                           method->read_only ? " or GET" : ""));
    reply.allow = method->read_only ? "GET, HEAD, POST, OPTIONS" : "POST, OPTIONS";
    return reply;
  }
  has_session = request.session.has_value();
  std::optional<HttpReply> wrong_session;
  KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] {
                 options = OptionsOf(request, identify);
                 wrong_session = ReadSession(request, calls.map()->format_level, options);
                 actor = {schema->id(), UserKey(request.path[2])};
                 if (actor.key.size() > kKeyBytesMax) {
                   Throw(Failed(absl::StrCat("the key has ", actor.key.size(), " bytes; at most ",
                                             kKeyBytesMax, " are allowed")));
                 }
                 params = request.is_webhook() ? WebhookParams(request, body, *method)
                          : reads              ? calls.ParamsOf(*method, JsonOf(request, *method))
                                               : calls.ParamsOf(*method, body);
               })) {
    return Problem(400, Words(*e));
  }
  if (wrong_session) return wrong_session;
  // A service signs each attempt again, so only the body of a retry stays the same.
  if (request.is_webhook() && options.id) {
    const Id128 hash = HashedId(body);
    options.metadata =
        options.metadata.With(kArgumentsHash, absl::StrCat(absl::Hex(hash.lo, absl::kZeroPad16)));
  }
  return std::nullopt;
}

kj::Promise<HttpReply> HttpCall::Send(Host& host, JsonCalls& calls, NodePages& pages,
                                      Answer answer) {
  const absl::Duration limit =
      options.deadline.value_or(method->deadline.value_or(kDeadlineDefault));
  auto fail = [&host, &calls, schema = schema, method = method, has_session = has_session,
               late = host.clock().Now() + limit * 0.9](kj::Exception&& e) {
    if (auto conflict = has_session ? SessionConflictOf(e) : std::nullopt) return *conflict;
    return ProblemOfCall(calls, *method, e, host.clock().Now() > late);
  };
  auto succeed = [&calls, method = method, answer = std::move(answer), fail](Payload&& results) {
    try {
      if (answer) return answer(std::move(results));
      return HttpReply{.body = calls.ResultsOf(*method, std::move(results))};
    } catch (...) {
      return fail(internal::CaughtException());
    }
  };
  auto reply = calls.Send(*method, actor, std::move(params), std::move(options))
                   .then(kj::mv(succeed), kj::mv(fail));
  if (!IsDown(pages)) return reply;
  return reply.exclusiveJoin(SendElsewhere(host, pages));
}

kj::Promise<HttpReply> StreamTopic(HttpTopics& topics, const HttpRequest& request,
                                   const Identify& identify, const WrapCursor& wrap) {
  return topics.Open(request, identify, wrap).then([](HttpTopics::Opened&& opened) -> HttpReply {
    if (opened.events.get() == nullptr) return std::move(opened.problem);
    const auto events = std::make_shared<kj::Own<TopicEvents>>(kj::mv(opened.events));
    return {.events = [events] { return (*events)->Next(); }};
  });
}

}  // namespace troupe
