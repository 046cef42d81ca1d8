// HttpTopics: publishes to topics and reads topics for clients that use HTTP.
//
// For one event loop only.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "kj/async.h"
#include "troupe/http/feeds/topic_events.h"
#include "troupe/http/json/json_calls.h"
#include "troupe/http/server/http_call.h"
#include "troupe/http/server/http_message.h"
#include "troupe/runtime/host.h"

namespace troupe {

class HttpTopics {
 public:
  // Both arguments outlive this object.
  HttpTopics(Host& host, JsonCalls& calls) : host_(host), calls_(calls), feeds_(host, calls) {}
  KJ_DISALLOW_COPY(HttpTopics);

  // Handles POST /topics/TYPE/NAME/METHOD.
  kj::Promise<HttpReply> Publish(const HttpRequest& request, std::string body,
                                 const Identify& identify);
  // Publishes a call that was read from `request`. The promise may outlive the request.
  kj::Promise<HttpReply> Publish(const HttpRequest& request, HttpCall call);

  // Handles GET /topics/TYPE/NAME. If the topic cannot be read, `events` is null, and `problem` is
  // the answer. The promise never rejects. A user of the public port must have been judged there.
  struct Opened {
    kj::Own<TopicEvents> events;
    HttpReply problem;
  };
  kj::Promise<Opened> Open(const HttpRequest& request, const Identify& identify,
                           const WrapCursor& wrap);

  TopicFeeds& feeds() { return feeds_; }

 private:
  TopicEvents::Judge JudgeOf(ActorId topic, CallMetadata reader);
  kj::Promise<void> Judge(const ActorId& topic, const CallMetadata& reader);

  Host& host_;
  JsonCalls& calls_;
  TopicFeeds feeds_;
  // The open calls of Judge(), which readers with the same metadata share.
  using Judged = std::pair<ActorId, std::vector<CallMetadata::Entry>>;
  std::map<Judged, std::weak_ptr<kj::ForkedPromise<void>>> judging_;
};

}  // namespace troupe
