// HttpTopics: publishes to topics and reads topics for clients that use HTTP.
//
// For one event loop only.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "kj/async.h"
#include "troupe/http/json/json_calls.h"
#include "troupe/http/server/http_call.h"
#include "troupe/http/server/http_message.h"
#include "troupe/http/server/topic_feed.h"
#include "troupe/runtime/host.h"

namespace troupe {

class HttpTopics {
 public:
  // Both arguments outlive this object.
  HttpTopics(Host& host, JsonCalls& calls) : host_(host), calls_(calls) {}
  KJ_DISALLOW_COPY(HttpTopics);

  // Handles POST /topics/TYPE/NAME/METHOD.
  kj::Promise<HttpReply> Publish(const HttpRequest& request, std::string body,
                                 const Identify& identify);

  // Handles GET /topics/TYPE/NAME. `news` are the first events. If the topic cannot be read, `feed`
  // is null, and `problem` is the answer. The promise never rejects.
  struct Opened {
    kj::Own<TopicFeed> feed;
    TopicNews news;
    HttpReply problem;
  };
  kj::Promise<Opened> Open(const HttpRequest& request, const Identify& identify);

 private:
  kj::Own<TopicFeed> FeedOf(const ActorId& topic, JsonCalls::SharedSchema language,
                            const CallOptions& options);

  Host& host_;
  JsonCalls& calls_;
  size_t active_feeds_ = 0;  // Feeds that ask their topics for news.
  // The open feeds, by topic and client credentials. Clients with the same credentials share a
  // feed.
  std::map<std::pair<ActorId, std::string>, kj::Own<TopicFeed>> feeds_;
};

}  // namespace troupe
