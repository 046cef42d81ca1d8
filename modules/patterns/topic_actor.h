// Topic: the actor type that implements topics. Each topic is one actor. A program hosts this type
// like any other actor type.
//
//   troupe::Main(argc, argv).Host<ChatActor>().Host<troupe::Topic>().Run();
//
// With Host<troupe::Topic>({.durable = true}), subscribers and messages are kept on disk.
// To keep a larger log of messages (the options must be the same on every node):
//
//   const troupe::TopicOptions larger{.messages_max = 10000, .bytes_max = 1 << 20};
//   main.Host<troupe::Topic>([larger] { return kj::heap<troupe::Topic>(larger); });
//
// Programs use topics through topic.h. Publishers do not wait for subscribers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "troupe/actors/actor.h"
#include "troupe/actors/call_metadata.h"
#include "troupe/patterns/topic.capnp.h"
#include "troupe/reminders/reminders.h"
#include "troupe/rpc/payload.h"

namespace troupe {

// These options must be the same on every node that hosts topics.
struct TopicOptions {
  // Limits for the topic's log, which keeps the latest messages for subscribers that are slow or
  // reconnect. The whole log is written with each change of the topic. At a few hundred messages
  // per second of a few hundred bytes each, the default holds about one second of messages, which
  // covers the failover of a subscriber's node.
  size_t messages_max = 1024;
  size_t bytes_max = 256 << 10;
  size_t subscribers_max = 1024;
  // A message leaves the log after at most this time, and not before half of it unless the log is
  // full. So a quiet topic does not keep the data of erased actors. At least 2 s, or infinite.
  absl::Duration age_max = absl::Hours(24);
};

// The largest options that are allowed. A topic of this size still fits into the state of an actor.
inline constexpr TopicOptions kTopicLargest = {
    .messages_max = 65536, .bytes_max = 4 << 20, .subscribers_max = 2048};

struct TopicMessage {
  uint64_t interface_id = 0;
  uint16_t method_id = 0;
  Payload params;
  CallMetadata publisher = {};  // See topic.capnp.
  size_t bytes() const { return params.size_bytes() + publisher.bytes() + 32; }
};

class Authorizer;
class TopicBook;
class TopicPush;

class Topic final : public Actor<schema::Topic, schema::TopicState>, public Reminded {
 public:
  explicit Topic(TopicOptions options = {});
  ~Topic() noexcept(false);

 private:
  kj::Promise<void> publish(PublishContext call) override;
  kj::Promise<void> subscribe(SubscribeContext call) override;
  kj::Promise<void> unsubscribe(UnsubscribeContext call) override;
  kj::Promise<void> isSubscribed(IsSubscribedContext call) override;
  kj::Promise<void> look(LookContext call) override;
  kj::Promise<void> read(ReadContext call) override;
  kj::Promise<void> confirm(ConfirmContext call) override;
  Task<void> OnReminder(const DueReminder&) override;
  void Save(schema::TopicState::Builder out) const override;
  void Load(schema::TopicState::Reader in) override;

  std::string Name();  // The topic's name, without the id of the subscribers' interface.
  bool tentative();
  void BeginTurn();
  void DropForbidden();
  void EndTurn();
  void TurnAfter(absl::Duration pause, ActorTimer& timer);

  const std::unique_ptr<TopicBook> book_;
  std::optional<bool> reminded_;  // Whether the reminder for deliveries is set, if that is known.
  std::optional<const Authorizer*> authorizer_;
  uint64_t rights_version_ = 0;  // By which the subscribers were last judged.
  ActorTimer soon_, quiet_;
  ActorTimer keeps_object_;  // The pushes would end with it.
  kj::Own<TopicPush> push_;
};

}  // namespace troupe
