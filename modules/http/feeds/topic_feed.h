// TopicFeed: reads one topic for all its readers on a worker.
//
// It has at most two open calls. One waits at the end of the topic. The other serves readers that
// are new or behind, so that they never delay the others.
//
// For one event loop only.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "troupe/http/feeds/message_cache.h"
#include "troupe/http/feeds/topic_feeds.h"
#include "troupe/patterns/topics/topic_reader.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class TopicFeed {
 public:
  TopicFeed(TopicFeeds::Shared& shared, const ActorId& topic);
  KJ_DISALLOW_COPY(TopicFeed);

  std::unique_ptr<TopicCursor> Follow(JsonCalls::SharedSchema language, TopicPlace from,
                                      std::function<void()> wake);
  bool EndIfUnused();  // If it returns true, the feed must be destroyed.

 private:
  class Cursor;
  using Sleepers = std::map<uint64_t, Cursor*>;  // In the order in which they began to wait.
  static constexpr uint64_t kLook = 0;           // In place of a number: reads only the span.
  struct Known {
    uint64_t cached_as = 0;  // The log's id in the cache. 0 until the topic has answered.
    TopicSpan span;
  };

  Task<void> FollowEnd();
  absl::Duration NoteNew(const TopicPage& page);
  void Want(uint64_t number);
  Task<void> FetchWanted();
  Task<void> Fetch(uint64_t number);
  bool Learn(const Known& when_asked, const TopicPage& page);
  MessageCache::Message Convert(const TopicMessage& message);
  const MessageCache::Message* Find(uint64_t number) const;
  Task<void> Wake(Sleepers& sleepers);

  TopicFeeds::Shared& shared_;
  const ActorId& topic_;
  TopicReader reader_;
  JsonCalls::SharedSchema language_;
  Known known_;
  TopicPlace end_;  // Where FollowEnd() reads.
  size_t cursors_ = 0;
  Sleepers at_end_, behind_;
  uint64_t sleeps_ = 0;
  std::set<uint64_t> wanted_;
  bool fetching_ = false;
  uint64_t looks_begun_ = 0, looks_ended_ = 0;
  std::shared_ptr<const kj::Exception> look_error_;
  Tasks tasks_;
};

struct TopicFeeds::Shared {
  Host& host;
  JsonCalls& calls;
  const size_t bytes_max, feeds_max;
  MessageCache cache = {};
  uint64_t reads = 0;
  Note on_new_message = nullptr;
  std::map<ActorId, std::optional<TopicFeed>> feeds = {};
  std::set<ActorId> left = {};  // Feeds that have lost their last reader since the last sweep.
  bool sweeps = false;
  Tasks tasks{host.log(), "feeds could not be tidied"};

  void TrimCache();
  void SweepSoon();
  kj::Promise<void> Sweep();
};

}  // namespace troupe
