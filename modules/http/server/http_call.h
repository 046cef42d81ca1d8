// Functions for HTTP requests that call actors or publish to topics. They check the request, and
// read the caller's credentials, the time limit and the call's id from it.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "troupe/actors/call_origin.h"
#include "troupe/http/json/json_calls.h"
#include "troupe/http/server/http_message.h"

namespace troupe {

class HttpTopics;
class NodePages;

// Adds what the node knows about a client to the metadata of the client's calls.
using Identify = std::function<CallMetadata(const CallMetadata& sent)>;

// Returns the options for the call that a request asks for. Throws FAILED if the idempotency key is
// too long.
SendOptions OptionsOf(const HttpRequest& request, const Identify& identify);

// Like ProblemOf(), and adds the name and value of an error that the method declares.
HttpReply ProblemOfCall(JsonCalls& calls, const TypeSchema::Method& method,
                        const kj::Exception& error, bool late);

// The call that /actors/TYPE/KEY/METHOD or a webhook asks for.
struct HttpCall {
  // Sets the members after `schema`, or returns what is wrong with the request.
  std::optional<HttpReply> Read(JsonCalls& calls, const HttpRequest& request,
                                const std::string& body, const Identify& identify);
  // Makes the call, and answers with its results in JSON, or with what `answer` makes of them. The
  // references must outlive the promise, but this object need not.
  using Answer = std::function<HttpReply(Payload results)>;
  kj::Promise<HttpReply> Send(Host& host, JsonCalls& calls, NodePages& pages,
                              Answer answer = nullptr);
  // Returns how much larger `params` are than the text from which they were read.
  size_t BytesBeyond(const std::string& body) const {
    return params.size_bytes() > body.size() ? params.size_bytes() - body.size() : 0;
  }

  JsonCalls::SharedSchema schema;  // Of TYPE.
  const TypeSchema::Method* method = nullptr;
  ActorId actor = {};
  Payload params = {};
  SendOptions options = {};
  bool has_session = false;
};

// Answers GET /topics/TYPE/NAME with server-sent events. If `wrap` is set, they come from the
// cursor that it returns.
class TopicCursor;
using WrapCursor = std::function<std::unique_ptr<TopicCursor>(std::unique_ptr<TopicCursor>)>;
kj::Promise<HttpReply> StreamTopic(HttpTopics& topics, const HttpRequest& request,
                                   const Identify& identify, const WrapCursor& wrap = nullptr);

}  // namespace troupe
