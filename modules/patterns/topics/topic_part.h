// TopicPart: what the module Topics adds to a topic. It leads to the rows of the log and of the
// subscribers, wakes the topic when it has something to deliver, and runs the calls that need no
// turn (topic_methods.h).
//
// Used on the topic's event loop. Outlives the topic's objects.
#pragma once

#include <optional>
#include <string_view>

#include "capnp/schema.h"
#include "troupe/actors/activation/actor_parts.h"
#include "troupe/patterns/topics/topic_hold_up.h"
#include "troupe/patterns/topics/topic_log.h"
#include "troupe/patterns/topics/topic_subscribers.h"

namespace troupe {

class TopicPart final : public DeepPart {
 public:
  explicit TopicPart(ActorParts& parts);
  static TopicPart& Of(ActorContext& topic);

  TopicLog log() const { return TopicLog(actor.rows(Topics::kTable)); }
  TopicSubscribers subscribers() const { return TopicSubscribers(actor.rows(Topics::kTable)); }

  // Ends a subscription that nobody has asked to end, and logs why.
  void End(const TopicSubscriber& subscriber, const char* why);
  void ReportGap(const ActorId& subscriber, uint64_t count);

  ActorParts& actor;
  // The interface of the topic's subscribers, if this program has its schema.
  const std::optional<capnp::InterfaceSchema> language;
  TopicTroubles* const troubles;  // Null without a node.
  TopicHoldUp hold_up{actor.self, troubles};

 private:
  WakeTime NextWake() const override { return subscribers().next_delivery(); }
  void Wake(absl::Time now, std::optional<std::string_view> cut) override;
  Names names() const override { return {"a delivery", "a topic"}; }
  void OnErase() override;
  Payload Handle(InboundCall& call) override;

  void Confirm(schema::TopicReceipt::Reader receipt, const CallMetadata& metadata);
  void TakeBack(schema::TopicSurvivors::Reader survivors);
  Payload Remove(const ActorId& subscriber);
  Payload Describe(const std::vector<TopicSubscriber>& listed) const;
  void RequireNoSavepoint() const;
};

}  // namespace troupe
