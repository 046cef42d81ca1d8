// TopicFeed: the newest messages of one topic, for all HTTP clients of a worker that read the
// topic.
//
// For one event loop only. While clients wait for news, the feed regularly asks the topic for new
// messages. One request serves all waiting clients. The messages are kept as server-sent events
// (the EventSource section of the HTML standard).
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "kj/async.h"
#include "kj/refcount.h"
#include "troupe/http/json/json_calls.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/task.h"

namespace troupe {

// A place in a topic: the log (TopicState in topic.capnp) and the number of the next message.
struct TopicPlace {
  uint64_t log = 0;
  uint64_t next = 0;
};

struct TopicNews {
  TopicPlace place;    // The place after the events.
  std::string events;  // May be empty.
};

class TopicFeed final : public kj::Refcounted {
 public:
  // `language` is the schema of the interface that the topic's subscribers implement. `options` are
  // used for all calls to the topic, and say in whose name they are made. `active` counts the feeds
  // that have waiting clients. If there are many such feeds, each asks its topic less often, so
  // that all feeds together do not ask too often. All arguments passed by reference outlive this
  // object.
  TopicFeed(Host& host, JsonCalls& calls, size_t& active, ActorId topic,
            JsonCalls::SharedSchema language, CallOptions options);
  ~TopicFeed() noexcept(false);

  // Reads the topic's messages from a place on. If `from.next` is 0, returns no messages, but only
  // the place of the next message.
  kj::Promise<TopicNews> Read(TopicPlace from);
  // Waits until the topic has messages from this place on, and resolves to them. If none come for a
  // while, resolves without messages.
  kj::Promise<TopicNews> Await(TopicPlace from);

 private:
  struct Event {
    uint64_t number = 0;
    std::string text;
  };
  struct Part {
    TopicPlace place;
    uint64_t missed = 0;
    std::vector<Event> events;
  };
  kj::Promise<Part> Ask(TopicPlace from);
  Task<void> Watch();
  void Keep(Part part);

  Host& host_;
  JsonCalls& calls_;
  size_t& active_;
  const ActorId topic_;
  const JsonCalls::SharedSchema language_;
  const CallOptions options_;
  TopicPlace place_;          // The place after the newest event in `events_`.
  std::deque<Event> events_;  // The last events, up to a limit.
  size_t bytes_ = 0;
  std::vector<kj::Own<kj::PromiseFulfiller<void>>> waiting_;
  bool watching_ = false;
  kj::Promise<void> watch_ = nullptr;
};

}  // namespace troupe
