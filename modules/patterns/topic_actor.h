// Topic: the actor type that implements topics. Each topic is one actor. A program hosts this type
// like any other actor type.
//
//   troupe::Main(argc, argv).Host<ChatActor>().Host<troupe::Topic>().Run();
//
// Subscribers and messages are its state, so nodes with a data directory keep them on disk.
// To keep a larger log of messages (the options must be the same on every node):
//
//   const troupe::TopicOptions larger{.lasting_bytes = 8 << 20};
//   main.Host<troupe::Topic>([larger] { return std::make_unique<troupe::Topic>(larger); });
//
// Programs use topics through topic.h. A subscribed actor that falls far behind slows the
// publishers, unless TopicOptions::drops says otherwise.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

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
  // The topic keeps each message until it has sent it to all subscribed actors. While one of them
  // is this far behind, the topic slows its publishers, like an actor for which too many one-way
  // calls wait. Each message counts as at least 512 bytes.
  size_t backlog_bytes = 4 << 20;
  // Returns true for the names of topics that never slow their publishers. Their subscribed actors
  // miss the messages that leave the log, and each gap is counted and reported. For example:
  //
  //   .drops = [](std::string_view name) { return name.starts_with("prices/"); }
  bool (*drops)(std::string_view name) = nullptr;
  // Limits for the messages that no subscribed actor waits for. The log keeps these for clients
  // that are slow or reconnect. The defaults hold six seconds of 5,000 messages per second, of 250
  // bytes each.
  size_t messages_max = 32768;
  size_t bytes_max = 8 << 20;
  size_t subscribers_max = 1024;
  // A message leaves the log after at most this time, and not before half of it unless the log is
  // full. So a quiet topic does not keep the data of erased actors. A message that a subscribed
  // actor still waits for leaves when it has been sent. At least 2 s, or infinite.
  absl::Duration age_max = absl::Hours(24);
  // Only a busy topic takes much memory: the log shrinks to `lasting_bytes` as its messages get
  // older than `burst_age`, or at once while memory is low. No more can be published at once.
  size_t lasting_bytes = 256 << 10;
  absl::Duration burst_age = absl::Seconds(15);
};

// The largest options that are allowed. No log is ever larger, also not for a subscriber that is
// behind, because one turn must be able to erase it.
inline constexpr TopicOptions kTopicLargest = {.backlog_bytes = 8 << 20,
                                               .messages_max = 65536,
                                               .bytes_max = 32 << 20,
                                               .subscribers_max = 2048};

struct TopicMessage {
  uint64_t interface_id = 0;
  uint16_t method_id = 0;
  Payload params;
  CallMetadata publisher = {};  // See topic.capnp.
  size_t bytes() const { return params.size_bytes() + publisher.bytes() + 32; }
};

class TopicPart;
struct ListCaller;

class Topic final : public Actor<schema::Topic, schema::TopicState>, public WithReminders {
 public:
  explicit Topic(TopicOptions options = {});

 private:
  friend class TopicPart;

  kj::Promise<void> publish(PublishContext call) override;
  kj::Promise<void> subscribe(SubscribeContext call) override;
  kj::Promise<void> unsubscribe(UnsubscribeContext call) override;
  kj::Promise<void> look(LookContext call) override;
  kj::Promise<void> read(ReadContext call) override;
  Task<void> OnReminder(const DueReminder&) override;
  void Save(schema::TopicState::Builder) const override {}
  void Load(schema::TopicState::Reader) override {}

  const Authorizer* authorizer();
  bool Allows(const CallMetadata& subscribed_by, std::string_view method);
  void ApplyRights();
  void Admit(const ListCaller& caller, const std::vector<TopicMessage>& messages);
  void Deliver();
  bool Shrink(size_t most);

  const TopicOptions options_;
  uint64_t rights_version_ = 0;                  // By which the subscribers were last judged.
  std::optional<const Authorizer*> authorizer_;  // Kept, because finding it is slow.
};

// The module that nodes need to host Topic. It keeps the messages, the subscribers, and the
// readers that wait.
class Topics final : public Module, public RestoredRows {
 public:
  static constexpr TableId kTable = 8;
  TableId table() const override { return kTable; }
  bool built_in() const override { return true; }
  std::unique_ptr<NodeExtension> Extend(NodeSelf& node) const override;
  std::unique_ptr<ActorPart> MakePart(ActorAccess& actor) const override;
  void AddMethods(FrameworkMethods& methods) const override;
  std::shared_ptr<ShardPart> StartShard(ModuleShard& shard) const override;
  std::string RestoredHead(std::string_view row) const override;
};

}  // namespace troupe
