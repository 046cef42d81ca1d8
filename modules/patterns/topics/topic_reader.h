// TopicReader: reads a topic from outside, for a TopicSubscription or a feed. The topic stores
// nothing about it.
//
// For one event loop only. It must outlive its promises.
#pragma once

#include <cstdint>
#include <vector>

#include "troupe/actors/call_origin.h"
#include "troupe/patterns/topic_actor.h"
#include "troupe/patterns/topics/topic_place.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/task.h"

namespace troupe {

// A reader asks again after at most this time. It is short enough for the shard to keep its leases.
inline constexpr absl::Duration kTopicWaitMax = absl::Seconds(55);
// The key of the metadata with which a node reads by its own right. Clients cannot set it.
inline constexpr char kReadByNode[] = "troupe-read-by-node";

// Returns what stands for a result of PublicOwnerOf() in the messages that readers get. 0 for none.
uint64_t HashOfOwner(std::string_view owner);

inline TopicSpan SpanIn(schema::Topic::ReadResults::Reader in) {
  return {in.getLog(), in.getOldest(), in.getNext(), in.getParent(), in.getFork()};
}

struct TopicPage {
  TopicSpan span;
  uint64_t first = 0;                  // The number of the first of `messages`.
  std::vector<TopicMessage> messages;  // Their publisher has only kUser.
  std::vector<uint64_t> owners = {};   // For each message, a HashOfOwner().

  TopicPlace end() const { return {span.log, first + messages.size()}; }
};

class TopicReader {
 public:
  TopicReader(Host& host, kj::Own<CallOrigin> origin, ActorId topic, CallMetadata metadata = {});

  // Reads what the topic has now. Tries for half a minute, unless the error is final.
  Task<TopicPage> Read(TopicPlace from);
  // Waits until the topic has messages from there on, or a gap. Never gives up.
  Task<TopicPage> Await(TopicPlace from);
  // Tells the topic to forget an open Await(), whose promise must then be dropped.
  void Cancel();

 private:
  kj::Promise<TopicPage> Ask(TopicPlace from, absl::Duration wait);

  Host& host_;
  kj::Own<CallOrigin> origin_;
  const ActorId topic_;
  const CallMetadata metadata_;
  const uint64_t id_;
  bool waits_ = false;
};

}  // namespace troupe
