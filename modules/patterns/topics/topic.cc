#include "troupe/patterns/topic.h"

#include <algorithm>

#include "capnp/schema.h"
#include "troupe/actors/activation/actor_parts.h"
#include "troupe/actors/module_context.h"
#include "troupe/actors/ref.h"
#include "troupe/patterns/topics/named_key.h"
#include "troupe/patterns/topics/own_topics.h"
#include "troupe/patterns/topics/topic_message.h"
#include "troupe/patterns/topics/topic_methods.h"

namespace troupe {
namespace {

schema::Topic::Client TopicAt(kj::Own<CallOrigin> origin, const ActorId& topic,
                              const SendOptions& options = {}) {
  return ReferTo(kj::mv(origin), topic, options).castAs<schema::Topic>();
}

}  // namespace

kj::Promise<Payload> AnyTopic::Recorder::Call(const ActorId&, uint64_t interface_id,
                                              uint16_t method_id, Payload params,
                                              const SendOptions&) {
  messages.push_back({interface_id, method_id, std::move(params)});
  return kj::NEVER_DONE;  // The caller is a TellTo object, which drops this promise.
}

kj::Promise<Payload> AnyTopic::Recorder::Refuse(kj::Exception&& why) { Throw(kj::mv(why)); }

AnyTopic::AnyTopic(kj::Own<CallOrigin> origin, ActorContext* actor, uint64_t language,
                   std::string_view name)
    : origin_(kj::mv(origin)),
      actor_(actor),
      id_{capnp::typeId<schema::Topic>(), NamedKey("topic", name, language)},
      name_(name) {}

AnyRef AnyTopic::Into(Recorder& recorder, uint64_t language) {
  return AnyRef(kj::addRef(recorder), {language, ""}, {});
}

namespace {

auto PublishRequest(schema::Topic::Client topic, const std::vector<TopicMessage>& messages) {
  size_t bytes = 0;
  for (const auto& message : messages) bytes += message.bytes();
  auto request = topic.publishRequest(capnp::MessageSize{bytes / sizeof(capnp::word) + 16, 0});
  auto out = request.initMessages(static_cast<unsigned>(messages.size()));
  for (unsigned i = 0; i < out.size(); ++i) WriteMessage(messages[i], out[i]);
  return request;
}

auto SubscribeRequest(schema::Topic::Client topic, const ActorId& subscriber,
                      std::optional<uint64_t> from) {
  auto request = topic.subscribeRequest();
  WriteActor(subscriber, request.initSubscriber());
  if (from) request.setFrom(std::max<uint64_t>(1, *from));
  return request;
}

auto UnsubscribeRequest(schema::Topic::Client topic, const ActorId& subscriber) {
  auto request = topic.unsubscribeRequest();
  WriteActor(subscriber, request.initSubscriber());
  return request;
}

}  // namespace

// An actor must not wait for room in the topic, because the slow subscriber may be waiting for that
// actor. So the topic takes its call, and the backpressure acts before the call leaves.
Task<uint64_t> AnyTopic::Publish(Recorder& recorder) const {
  if (actor_ != nullptr) {
    KeptState& kept = ActorParts::Of(ModuleContext::Of(*actor_).Access("Publish()")).kept;
    if (kept.open()) kept.CheckCongestion(id_, kTopicPublish);
  }
  const SendOptions options{.params_schema = &capnp::Schema::from<schema::Topic::PublishParams>};
  auto sent = PublishRequest(TopicAt(Share(origin_), id_, options), recorder.messages).send();
  return sent.then([](auto&& results) { return results.getFirst(); });
}

Task<uint64_t> AnyTopic::Subscribe(const ActorId& subscriber, std::optional<uint64_t> from) const {
  auto sent = SubscribeRequest(TopicAt(Share(origin_), id_), subscriber, from).send();
  return sent.then([](auto&& results) { return results.getNext(); });
}

Task<bool> AnyTopic::Unsubscribe(const ActorId& subscriber) const {
  auto sent = UnsubscribeRequest(TopicAt(Share(origin_), id_), subscriber).send();
  return sent.then([](auto&& results) { return results.getWas(); });
}

// These are one-way calls, so they drop the promises of their answers.

void AnyTopic::Tell(Recorder& recorder) const {
  auto told =
      PublishRequest(TopicAt(ModuleContext::Of(*actor_).OneWayOrigin(), id_), recorder.messages)
          .send();
}

void AnyTopic::EraseWithActor() const {
  OwnTopics::Add(ActorParts::Of(ModuleContext::Of(*actor_).Access("GetOwnTopic()")), id_);
}

void AnyTopic::TellSubscribe(const ActorId& subscriber, std::optional<uint64_t> from) const {
  auto told =
      SubscribeRequest(TopicAt(ModuleContext::Of(*actor_).OneWayOrigin(), id_), subscriber, from)
          .send();
}

void AnyTopic::TellUnsubscribe(const ActorId& subscriber) const {
  auto told =
      UnsubscribeRequest(TopicAt(ModuleContext::Of(*actor_).OneWayOrigin(), id_), subscriber)
          .send();
}

}  // namespace troupe
