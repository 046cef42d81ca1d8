// The numbers of a topic's methods. topic.capnp has their parameters and results.
//
// Pure.
#pragma once

#include <cstdint>

#include "troupe/actors/calls/part_method.h"
#include "troupe/patterns/topic_actor.h"

namespace troupe {

// Of the interface Topic.
inline constexpr uint16_t kTopicPublish = 0;
inline constexpr uint16_t kTopicRead = 4;

// Of TopicPart. They are urgent, so that they pass the one-way calls which wait for room in the
// topic, and need no room themselves. Otherwise a subscriber that also publishes would block its
// own receipts.
inline constexpr uint16_t kReceiptMethod = PartMethod(Topics::kTable, 0, kUrgent);
inline constexpr uint16_t kSurviveMethod = PartMethod(Topics::kTable, 1, kUrgent);
// For operators. Both return a TopicSubscriberList. The second takes an ActorRef, and lists the
// subscriber that it has removed.
inline constexpr uint16_t kListSubscribersMethod =
    PartMethod(Topics::kTable, 2, kUrgent | kForClients);
inline constexpr uint16_t kRemoveSubscriberMethod =
    PartMethod(Topics::kTable, 3, kUrgent | kRecorded | kForClients);
// Erases the messages of a topic whose actor was erased (own_topics.h). It has no parameters. It is
// not urgent, because it must keep its place among that actor's messages.
inline constexpr uint16_t kForgetMethod = PartMethod(Topics::kTable, 4, 0);

}  // namespace troupe
