// Topic: the actor type that implements topics. Each topic is one actor. A program hosts this type
// like any other actor type.
//
//   troupe::Main(argc, argv).Host<ChatActor>().Host<troupe::Topic>().Run();
//
// With Host<troupe::Topic>({.durable = true}), subscribers and messages are kept on disk.
// To keep a larger log of messages (the options must be the same on every node):
//
//   const troupe::TopicOptions larger{.lasting_bytes = 8 << 20};
//   main.Host<troupe::Topic>([larger] { return kj::heap<troupe::Topic>(larger); });
//
// Programs use topics through topic.h. Publishers do not wait for subscribers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "troupe/actors/actor.h"
#include "troupe/actors/authorizer.h"
#include "troupe/actors/call_metadata.h"
#include "troupe/actors/module.h"
#include "troupe/actors/state/restored_rows.h"
#include "troupe/patterns/topic.capnp.h"
#include "troupe/reminders/reminders.h"
#include "troupe/rpc/payload.h"

namespace troupe {

// These options must be the same on every node that hosts topics.
struct TopicOptions {
  // Limits for the topic's log, which keeps the latest messages for subscribers that are slow or
  // reconnect. The defaults hold six seconds of 5,000 messages per second, of 250 bytes each.
  size_t messages_max = 32768;
  size_t bytes_max = 8 << 20;
  size_t subscribers_max = 1024;
  // A message leaves the log after at most this time, and not before half of it unless the log is
  // full. So a quiet topic does not keep the data of erased actors. At least 2 s, or infinite.
  absl::Duration age_max = absl::Hours(24);
  // Only a busy topic takes much memory: the log shrinks to `lasting_bytes` as its messages get
  // older than `burst_age`, or at once while memory is low. No more can be published at once.
  size_t lasting_bytes = 256 << 10;
  absl::Duration burst_age = absl::Seconds(15);
};

// The largest options that are allowed. One turn must be able to erase such a topic.
inline constexpr TopicOptions kTopicLargest = {
    .messages_max = 65536, .bytes_max = 32 << 20, .subscribers_max = 2048};

struct TopicMessage {
  uint64_t interface_id = 0;
  uint16_t method_id = 0;
  Payload params;
  CallMetadata publisher = {};  // See topic.capnp.
  size_t bytes() const { return params.size_bytes() + publisher.bytes() + 32; }
};

class TopicSubscribers;

class Topic final : public Actor<schema::Topic, schema::TopicState>, public Reminded {
 public:
  explicit Topic(TopicOptions options = {});
  ~Topic() noexcept(false);

 private:
  kj::Promise<void> publish(PublishContext call) override;
  kj::Promise<void> subscribe(SubscribeContext call) override;
  kj::Promise<void> unsubscribe(UnsubscribeContext call) override;
  kj::Promise<void> look(LookContext call) override;
  kj::Promise<void> read(ReadContext call) override;
  kj::Promise<void> confirm(ConfirmContext call) override;
  Task<void> OnReminder(const DueReminder&) override;
  void Save(schema::TopicState::Builder out) const override;
  void Load(schema::TopicState::Reader in) override;

  void DropForbidden();
  void Deliver();
  void DeliverSoon();
  bool Shrink(size_t most);

  const TopicOptions options_;
  const std::unique_ptr<TopicSubscribers> subscribers_;
  std::optional<bool> reminded_;  // Whether the reminder for deliveries is set, if that is known.
  uint64_t rights_version_ = 0;   // By which the subscribers were last judged.
  std::optional<const Authorizer*> authorizer_;  // Kept, because finding it is slow.
  ActorTimer soon_;
};

// The module that nodes need to host Topic. It keeps the messages, and the readers that wait.
class Topics final : public Module, public RestoredRows {
 public:
  static constexpr TableId kTable = 8;
  TableId table() const override { return kTable; }
  bool built_in() const override { return true; }
  std::unique_ptr<ActorPart> MakePart(ActorAccess& actor) const override;
  std::shared_ptr<ShardPart> StartShard(ActivationShard& shard) const override;
  std::string RestoredHead(std::string_view row) const override;
};

}  // namespace troupe
