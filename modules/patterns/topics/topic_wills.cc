#include "troupe/patterns/topics/topic_wills.h"

#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/channels/notes.h"
#include "troupe/patterns/topics/topic_methods.h"

namespace troupe {
namespace {

bool TopicLeavesWills(const ActorParts& topic) {
  return Will::IsNeeded(topic.self.worker.map(), topic.self.shard.id());
}

}  // namespace

void LeaveWillFor(ActorParts& topic, const TopicSubscribers::Who& who, const TopicSubscriber& one) {
  if (!TopicLeavesWills(topic)) return;
  OutgoingMessage message;
  auto survivor = message.root().initAs<schema::TopicSurvivors>().initSubscribers(1)[0];
  who.Write(survivor.initWho());
  survivor.setOwner(one.owner);
  survivor.setMayHold(one.may_hold);
  survivor.setOnTrial(one.on_trial);
  survivor.setMissed(TopicSubscriber::kGapOfLoss);
  const Will will{
      .method = kSurviveMethod, .callee = Will::Callee::kTestator, .params = message.Take()};
  topic.kept.TellPart(who.id, kWillMethod, will.Encode());
}

void RevokeWillFor(ActorParts& topic, const ActorId& subscriber) {
  if (TopicLeavesWills(topic)) topic.kept.TellPart(subscriber, kWillMethod, Will().Encode());
}

}  // namespace troupe
