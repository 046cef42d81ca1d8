// Topics: a message that is published to a topic goes to all who have subscribed to it.
//
//   auto lobby = GetTopic<Guest>(client, "lobby");        // An actor passes context().
//   TopicSubscription sub = co_await lobby.Subscribe(screen);  // An observer of this client.
//   co_await lobby.Subscribe(guest);                      // An actor whose type is Guest.
//   auto said = lobby.Publish([&](auto& all) { all.Said("ann", "hello"); });
//   co_await said;
//
//   // In an actor, publishes only if the running method succeeds:
//   troupe::GetTopic<Guest>(context(), "lobby").Tell([&](auto& all) { all.Said("ann", "hello"); });
//
// The *language* of a topic is the interface of its subscribers. The methods of this interface are
// the messages. Topics with different languages are different topics, even if they have the same
// name. Each topic is an actor of the type troupe::Topic, so a program of the cluster must host
// this type: .Host<troupe::Topic>() (topic_actor.h). Subscribed actors get each message once and in
// order, and one that falls far behind slows the publishers. See docs/semantics.md, "Topics".
//
// The objects of the classes below are values, like refs. Use them only on the event loop of the
// client or actor that made them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "capnp/schema.h"
#include "kj/async.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/any_ref.h"
#include "troupe/actors/call_origin.h"
#include "troupe/actors/client.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/module_context.h"
#include "troupe/patterns/topic_actor.h"
#include "troupe/patterns/topic_subscription.h"
#include "troupe/runtime/task.h"

namespace troupe {

// The part of TopicOf that does not depend on the interface of the subscribers.
class AnyTopic {
 public:
  const std::string& name() const { return name_; }
  const ActorId& id() const { return id_; }  // The id of the Topic actor.

 protected:
  // `actor` is null for a client. Throws FAILED if the name is empty or too long.
  AnyTopic(kj::Own<CallOrigin> origin, ActorContext* actor, uint64_t language,
           std::string_view name);

  // Records the calls that are made through a ref, instead of sending them.
  class Recorder final : public CallOrigin {
   public:
    kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                              Payload params, const SendOptions& options) override;
    kj::Promise<Payload> Refuse(kj::Exception&& why) override;
    std::vector<TopicMessage> messages;
  };
  static AnyRef Into(Recorder& recorder, uint64_t language);
  Task<uint64_t> Publish(Recorder& recorder) const;
  void Tell(Recorder& recorder) const;

  Task<uint64_t> Subscribe(const ActorId& subscriber, std::optional<uint64_t> from) const;
  Task<bool> Unsubscribe(const ActorId& subscriber) const;
  void TellSubscribe(const ActorId& subscriber, std::optional<uint64_t> from) const;
  void TellUnsubscribe(const ActorId& subscriber) const;
  void EraseWithActor() const;  // Lets the erasure of the actor erase the messages.

 private:
  kj::Own<CallOrigin> origin_;
  ActorContext* actor_;
  ActorId id_;
  std::string name_;
};

struct SubscribeOptions {
  // The number of the first message to deliver, if the topic's log still has this message. If not
  // set, a new subscriber gets all messages from now on, and an existing subscriber continues with
  // its next message.
  std::optional<uint64_t> from = std::nullopt;
};

template <typename Language>
class TopicOf : public AnyTopic {
 public:
  // Publishes messages: each call that `say` makes on its argument goes to all subscribers. The
  // calls keep their order, and no message of another publisher comes between them. `say` runs at
  // once. Once the messages are replicated, resolves to the number of the first one, without
  // waiting for subscribers. Rejects with FAILED, naming the limit, if the messages together are
  // too large for the topic's log. While a subscribed actor is far behind, a client gets
  // OVERLOADED, and an actor is refused or slowed down as by ActorContext::Tell().
  template <typename Say>
  Task<uint64_t> Publish(Say&& say) const {
    auto recorder = Listen(say);
    return AnyTopic::Publish(*recorder);
  }

  // Subscribes an actor. The subscriber gets each message from now on, or from
  // `options.from` on, even if nodes die, until Unsubscribe(). Resolves to the number of the first
  // message that the subscriber gets. Rejects with FAILED if the topic has too many
  // subscribers. A client can change only the subscriptions that were made with its credentials.
  Task<uint64_t> Subscribe(const typename Language::Ref& subscriber,
                           const SubscribeOptions& options = {}) const {
    return AnyTopic::Subscribe(subscriber.id(), options.from);
  }
  // Unsubscribes an actor. Returns false if it was not subscribed. Messages that are
  // already being sent may still arrive.
  Task<bool> Unsubscribe(const typename Language::Ref& subscriber) const {
    return AnyTopic::Unsubscribe(subscriber.id());
  }

 protected:
  TopicOf(kj::Own<CallOrigin> origin, ActorContext* actor, std::string_view name)
      : AnyTopic(kj::mv(origin), actor, capnp::typeId<Language>(), name) {}

  template <typename Say>
  kj::Own<AnyTopic::Recorder> Listen(Say& say) const {
    auto recorder = kj::refcounted<AnyTopic::Recorder>();
    typename Language::Tell all(this->Into(*recorder, capnp::typeId<Language>()));
    say(all);
    return recorder;
  }
};

// The topic object that GetTopic() returns to an actor. The actor's object must outlive it.
template <typename Language>
class ActorTopic : public TopicOf<Language> {
 public:
  ActorTopic(ActorContext& context, std::string_view name)
      : TopicOf<Language>(ModuleContext::Of(context).Origin(), &context, name) {}

  // Publishes messages together with the other changes of the turn, and only if the turn succeeds:
  // see ActorContext::Tell(). That includes its backpressure, while a subscribed actor is far
  // behind.
  template <typename Say>
  void Tell(Say&& say) const {
    auto recorder = this->Listen(say);
    AnyTopic::Tell(*recorder);
  }

  // Like Subscribe() and Unsubscribe(), but as one-way calls: they take effect after the turn, only
  // if it succeeds, and in order with this actor's Tell(). So they also work in OnActivate() and
  // timers. If the topic has no room for the subscriber, the call fails like any one-way call.
  void TellSubscribe(const typename Language::Ref& subscriber,
                     const SubscribeOptions& options = {}) const {
    AnyTopic::TellSubscribe(subscriber.id(), options.from);
  }
  void TellUnsubscribe(const typename Language::Ref& subscriber) const {
    AnyTopic::TellUnsubscribe(subscriber.id());
  }
};

// The topic object that GetOwnTopic() returns. It has no Publish(), because only one-way calls keep
// their order with the erasure of the actor.
template <typename Language>
class OwnTopic : private ActorTopic<Language> {
 public:
  explicit OwnTopic(ActorContext& context) : ActorTopic<Language>(context, context.key()) {}

  using AnyTopic::id;
  using AnyTopic::name;
  // Like ActorTopic::Tell().
  template <typename Say>
  void Tell(Say&& say) const {
    ActorTopic<Language>::Tell(say);
    this->EraseWithActor();
  }
};

// The topic object that GetTopic() returns to a client. The client must outlive it.
template <typename Language>
class ClientTopic : public TopicOf<Language> {
 public:
  ClientTopic(Client& client, std::string_view name)
      : TopicOf<Language>(ClientAccess(client).Origin(), nullptr, name), client_(&client) {}

  using TopicOf<Language>::Subscribe;
  // Subscribes an observer of this client. The observer gets the messages in order, and no message
  // twice, while the observer, the client and the returned TopicSubscription exist. The observer
  // misses messages only if the topic's log no longer has them, because the observer is slow or the
  // client was disconnected for a long time: see TopicSubscription.
  template <typename T>
  requires std::convertible_to<typename T::ActorInterface::Ref, typename Language::Ref>
      Task<TopicSubscription> Subscribe(const Observer<T>& observer,
                                        const SubscribeOptions& options = {})
  const {
    return TopicSubscription::Begin(*client_, this->id(), this->name(), observer.ref().id(),
                                    options.from);
  }

 private:
  Client* client_;
};

// Return the topic with this name, for publishing and subscribing.
template <HasRef Language>
ActorTopic<Language> GetTopic(ActorContext& context, std::string_view name) {
  return ActorTopic<Language>(context, name);
}
template <HasRef Language>
ClientTopic<Language> GetTopic(Client& client, std::string_view name) {
  return ClientTopic<Language>(client, name);
}
// Returns the topic whose name is the actor's key, such as the events of one room. Once the actor
// has published by it, erasing the actor erases all messages of that topic. Users may choose keys,
// so give such topics a language that no shared topic has.
template <HasRef Language>
OwnTopic<Language> GetOwnTopic(ActorContext& context) {
  return OwnTopic<Language>(context);
}

}  // namespace troupe
