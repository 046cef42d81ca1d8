#include "troupe/http/server/http_topics.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/credentials.h"
#include "troupe/actors/ref.h"
#include "troupe/http/server/http_session.h"
#include "troupe/patterns/topics/named_key.h"
#include "troupe/patterns/topics/topic_message.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/json_text.h"

namespace troupe {
namespace {

ActorId TopicOf(const HttpRequest& request, uint64_t language) {
  return {capnp::typeId<schema::Topic>(), NamedKey("topic", request.path[2], language)};
}

}  // namespace

kj::Promise<HttpReply> HttpTopics::Publish(const HttpRequest& request, std::string body,
                                           const Identify& identify) {
  if (request.method != kj::HttpMethod::POST) {
    auto reply = Problem(405, "messages are published with POST");
    reply.allow = "POST, OPTIONS";
    return reply;
  }
  const auto language = calls_.TypeNamed(request.path[1]);
  if (!language.ok()) return Problem(404, std::string(language.status().message()));
  return calls_.SchemaOf(*language).then(
      [this, &request, &identify,
       body = std::move(body)](JsonCalls::SharedSchema schema) -> kj::Promise<HttpReply> {
        HttpCall call{schema};
        if (auto why = call.Read(calls_, request, body, identify)) return *std::move(why);
        return Publish(request, std::move(call));
      });
}

kj::Promise<HttpReply> HttpTopics::Publish(const HttpRequest& request, HttpCall call) {
  auto topic = ReferTo(calls_.origin(), TopicOf(request, call.actor.type), std::move(call.options))
                   .castAs<schema::Topic>();
  auto publish = topic.publishRequest();
  WriteMessage({call.method->interface_id, call.method->id, std::move(call.params)},
               publish.initMessages(1)[0]);
  return publish.send().then(
      [](auto&& results) {
        return HttpReply{.body = Json::Object({{"number", results.getFirst()}}).text()};
      },
      [has_session = call.has_session](kj::Exception&& e) {
        if (auto conflict = has_session ? SessionConflictOf(e) : std::nullopt) return *conflict;
        return ProblemOf(e, false);
      });
}

TopicEvents::Judge HttpTopics::JudgeOf(ActorId topic, CallMetadata reader) {
  if (!reader.Find(kUser).empty()) return []() -> kj::Promise<void> { return kj::READY_NOW; };
  return
      [this, topic = std::move(topic), reader = std::move(reader)] { return Judge(topic, reader); };
}

// Makes a read without a place, which returns no messages.
kj::Promise<void> HttpTopics::Judge(const ActorId& topic, const CallMetadata& reader) {
  const auto at = judging_.try_emplace({topic, reader.entries()}).first;
  auto call = at->second.lock();
  if (call == nullptr) {
    auto client = ReferTo(calls_.origin(), topic, {.metadata = reader}).castAs<schema::Topic>();
    call.reset(new auto(client.readRequest().send().ignoreResult().fork()),
               [this, at](auto* ended) {
                 judging_.erase(at);
                 delete ended;
               });
    at->second = call;
  }
  auto verdict = call->addBranch();
  return verdict.attach(std::move(call));
}

kj::Promise<HttpTopics::Opened> HttpTopics::Open(const HttpRequest& request,
                                                 const Identify& identify, const WrapCursor& wrap) {
  const auto language = calls_.TypeNamed(request.path[1]);
  if (!language.ok()) {
    return Opened{{}, Problem(404, std::string(language.status().message()))};
  }
  const auto after = ReaderPlace::Parse(request.last_event_id);
  if (!after && !request.last_event_id.empty()) {
    return Opened{{},
                  Problem(400, absl::StrCat("header Last-Event-ID: expected the id of an event, ",
                                            "got \"", request.last_event_id, "\""))};
  }
  const TopicPlace place = after ? after->place : TopicPlace();
  return kj::evalNow([&]() -> kj::Promise<Opened> {
           auto events = kj::heap<TopicEvents>(
               host_, JudgeOf(TopicOf(request, *language), OptionsOf(request, identify).metadata));
           auto begun = calls_.SchemaOf(*language).then([this, &reader = *events, id = *language,
                                                         name = request.path[2], place,
                                                         wrap](JsonCalls::SharedSchema schema) {
             const auto follow = [this, id, schema, name, place, wrap](std::function<void()> wake) {
               auto cursor = feeds_.Follow(id, schema, name, place, std::move(wake));
               return wrap ? wrap(std::move(cursor)) : std::move(cursor);
             };
             return reader.Begin(follow).AsPromise();
           });
           return begun.then([events = kj::mv(events)]() mutable {
             return Opened{kj::mv(events), {}};
           });
         })
      .catch_([](kj::Exception&& e) {
        return Opened{{}, ProblemOf(e, false)};
      });
}

}  // namespace troupe
