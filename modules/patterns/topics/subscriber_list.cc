#include "troupe/patterns/topics/subscriber_list.h"

#include <algorithm>

#include "troupe/actors/any_ref.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/client_access.h"
#include "troupe/patterns/topics/topic_methods.h"

namespace troupe {
namespace {

std::vector<ListedSubscriber> DecodeSubscribers(const Payload& results) {
  capnp::FlatArrayMessageReader message(results.words());
  std::vector<ListedSubscriber> all;
  for (const auto one : message.getRoot<schema::TopicSubscriberList>().getSubscribers())
    all.push_back({ReadActor(one.getRef()), one.getBehind(), one.getMissed()});
  std::ranges::stable_sort(all, std::ranges::greater(), &ListedSubscriber::behind);
  return all;
}

}  // namespace

kj::Promise<std::vector<ListedSubscriber>> ListSubscribers(Client& client, const ActorId& topic) {
  return ClientAccess(client)
      .Origin()
      ->Call(topic, kActivationInterface, kListSubscribersMethod, EmptyResults(), {})
      .then([](Payload&& results) { return DecodeSubscribers(results); });
}

kj::Promise<std::optional<ListedSubscriber>> RemoveSubscriber(Client& client, const ActorId& topic,
                                                              const ActorId& subscriber) {
  OutgoingMessage message;
  WriteActor(subscriber, message.root().initAs<schema::ActorRef>());
  return ClientAccess(client)
      .Origin()
      ->Call(topic, kActivationInterface, kRemoveSubscriberMethod, message.Take(), {})
      .then([](Payload&& results) -> std::optional<ListedSubscriber> {
        std::vector<ListedSubscriber> removed = DecodeSubscribers(results);
        if (removed.empty()) return std::nullopt;
        return std::move(removed.front());
      });
}

}  // namespace troupe
