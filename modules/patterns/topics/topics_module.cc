// The module Topics, which topic_actor.h declares.
#include "troupe/actors/activation/framework_methods.h"
#include "troupe/actors/calls/wait_method.h"
#include "troupe/actors/channels/notes.h"
#include "troupe/patterns/topic_actor.h"
#include "troupe/patterns/topics/own_topics.h"
#include "troupe/patterns/topics/topic_methods.h"
#include "troupe/patterns/topics/topic_part.h"
#include "troupe/patterns/topics/topic_troubles.h"
#include "troupe/patterns/topics/topic_waits.h"

namespace troupe {

std::unique_ptr<NodeExtension> Topics::Extend(NodeSelf&) const {
  return std::make_unique<TopicTroubles>();
}

std::shared_ptr<ShardPart> Topics::StartShard(ModuleShard& shard) const {
  if (shard.worker.registry().Find(capnp::typeId<schema::Topic>()) == nullptr) return nullptr;
  return MakeTopicWaits(shard);
}

void Topics::AddMethods(FrameworkMethods& methods) const {
  using enum FrameworkMethod::Flags;
  methods.Add(*this, {kWaitMethod, "a read that waits", kOpenToClients | kReadOnly, "read"});
  for (const uint16_t id :
       {kReceiptMethod, kSurviveMethod, kListSubscribersMethod, kRemoveSubscriberMethod})
    methods.Add(*this, {id, "a call about subscribers"});
  methods.Add(*this, {kForgetMethod, "the erasure of a topic's messages"});
}

// A caller can name this table in a call to any actor, but only a TopicPart takes calls.
std::unique_ptr<ActorPart> Topics::MakePart(ActorAccess& actor) const {
  if (actor.id().type != capnp::typeId<schema::Topic>())
    return std::make_unique<OwnTopics>(ActorParts::Of(actor));
  return std::make_unique<TopicPart>(ActorParts::Of(actor));
}

std::string Topics::RestoredHead(std::string_view row) const {
  return OwnTopics::IsHead(row) ? std::string(row) : TopicLog::RestoredHead(row);
}

}  // namespace troupe
